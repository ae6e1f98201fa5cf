apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgpsessionstates.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BGPSessionState
    listKind: BGPSessionStateList
    plural: bgpsessionstates
    singular: bgpsessionstate
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Node
          jsonPath: .status.node
          type: string
          description: Name of the node
        - name: Peer
          jsonPath: .status.peer
          type: string
          description: Address or interface of the peer
        - name: VRF
          jsonPath: .status.vrf
          type: string
          description: VRF of the session
        - name: BGP
          jsonPath: .status.bgpStatus
          type: string
          description: State of the BGP session
        - name: BFD
          jsonPath: .status.bfdStatus
          type: string
          description: State of the BFD session
        - name: Prefixes
          jsonPath: .status.prefixesSent
          type: integer
          description: Number of prefixes advertised to the peer
        - name: Since
          jsonPath: .status.since
          type: date
          description: Time since the BGP session last changed state
        - name: Last Error
          jsonPath: .status.lastError
          type: string
          description: Why the session is down, or isn't advertising all routes
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: A BGPSessionState shows the state of the BGP session between one node and one peer.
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
              description: Not used.
              type: object
            status:
              description: The node, the peer, and the session between them.
              type: object
              properties:
                node:
                  description: Name of the node.
                  type: string
                bgpPeer:
                  description: Name of the BGPPeer.
                  type: string
                peer:
                  description: Address or interface of the peer.
                  type: string
                vrf:
                  description: VRF of the session. Empty for the default VRF.
                  type: string
                sourceAddress:
                  description: Address from which the node connects to the peer.
                  type: string
                addressFamilies:
                  description: The address families that the session is configured to carry.
                  type: array
                  maxItems: 2
                  items:
                    type: object
                    required: [family]
                    properties:
                      family:
                        description: The address family.
                        type: string
                        enum: [IPv4, IPv6]
                      nextHop:
                        description: >-
                          Next hop of the routes of this family. Absent while the session sends
                          none of them.
                        type: string
                bgpStatus:
                  description: >-
                    State of the BGP session. Routes are advertised only in the Established state.
                    A session that has failed shows Idle until it is established again.
                  type: string
                  enum: [Idle, Connect, OpenSent, OpenConfirm, Established]
                bfdStatus:
                  description: State of the BFD session. N/A if the peer has no BFD profile.
                  type: string
                since:
                  description: When the BGP session last changed state.
                  type: string
                  format: date-time
                holdTimeSeconds:
                  description: Hold time that the node and the peer have negotiated. 0 means no limit.
                  type: integer
                restartTimeSeconds:
                  description: >-
                    For how long the peer keeps this node's routes if the speaker crashes. It's
                    absent unless both ends have agreed on graceful restart.
                  type: integer
                prefixesSent:
                  description: Number of prefixes that this node advertises to the peer.
                  type: integer
                reason:
                  description: >-
                    What the session waits for, if it isn't the router. OtherSpeaker means that
                    another program on the node has the session. LoadingSecret lasts at most 5
                    seconds.
                  type: string
                  enum: [OtherSpeaker, LoadingSecret]
                lastError:
                  description: >-
                    Human-readable description of the last error. Empty if all routes are
                    advertised.
                  type: string
