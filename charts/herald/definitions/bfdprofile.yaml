apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bfdprofiles.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BFDProfile
    listKind: BFDProfileList
    plural: bfdprofiles
    singular: bfdprofile
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Passive Mode
          jsonPath: .spec.passiveMode
          type: boolean
          description: Whether the speaker waits for the peer to start the session
        - name: Transmit Interval
          jsonPath: .spec.transmitInterval
          type: integer
          description: Transmit interval in milliseconds
        - name: Receive Interval
          jsonPath: .spec.receiveInterval
          type: integer
          description: Receive interval in milliseconds
        - name: Multiplier
          jsonPath: .spec.detectMultiplier
          type: integer
          description: Number of missed packets after which the peer is declared down
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: A BFDProfile is a set of BFD parameters for BGPPeers.
          type: object
          properties:
            apiVersion:
              description: API version of this object.
              type: string
            kind:
              description: Kind of this object.
              type: string
            metadata:
              type: object
            spec:
              description: The parameters of a BFD session.
              type: object
              properties:
                receiveInterval:
                  description: >-
                    Minimum interval at which the speaker can receive control packets, in
                    milliseconds. Defaults to 300.
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                transmitInterval:
                  description: >-
                    Minimum interval at which the speaker sends control packets, in milliseconds.
                    Defaults to 300.
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                detectMultiplier:
                  description: >-
                    Number of consecutive missed packets after which the peer is declared down.
                    Defaults to 3.
                  type: integer
                  format: int32
                  minimum: 2
                  maximum: 255
                echoInterval:
                  description: Ignored, because Herald doesn't support echo mode.
                  type: integer
                  format: int32
                  minimum: 10
                  maximum: 60000
                echoMode:
                  description: >-
                    Not supported. The session runs without echo mode, and its BGPSessionState
                    reports that.
                  type: boolean
                passiveMode:
                  description: >-
                    If true, the speaker sends no control packets until it receives one from the
                    peer.
                  type: boolean
                minimumTtl:
                  description: >-
                    Minimum TTL of incoming packets in a multihop session. Defaults to 1.
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 254
            status:
              description: Not used.
              type: object
