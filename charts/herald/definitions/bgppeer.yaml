# v1beta2 is the stored version. v1beta1 is deprecated but still served.
#
# Both versions have the same fields, so the API server can convert by changing apiVersion only (conversion strategy None).
# No webhook has to run to read peers, neither during an upgrade nor after Herald is uninstalled.
# A peerPort of 0, which only v1beta1 accepts, means 179 in both versions.
#
# MetalLB's CRD uses a conversion webhook instead, which the chart keeps in a release that can have been MetalLB's.
#
# Checks that MetalLB's CRD lacks belong in templates/resource-policy.yaml.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgppeers.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
  conversion:
    strategy: None
  versions:
    - name: v1beta1
      served: true
      storage: false
      deprecated: true
      deprecationWarning: "BGPPeer of metallb.io/v1beta1 is deprecated: use metallb.io/v1beta2"
      additionalPrinterColumns:
        - name: Address
          jsonPath: .spec.peerAddress
          type: string
          description: IP address of the peer
        - name: ASN
          jsonPath: .spec.peerASN
          type: string
          description: Autonomous system number (ASN) of the peer
        - name: BFD Profile
          jsonPath: .spec.bfdProfile
          type: string
          description: BFD profile of the session
        - name: Multi Hops
          jsonPath: .spec.ebgpMultiHop
          type: string
          description: Whether eBGP multihop is enabled
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: >-
            A BGPPeer is a router that the speakers establish BGP sessions with. This version is
            deprecated.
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
              description: The peer and the session settings.
              type: object
              required:
                - myASN
              properties:
                myASN:
                  description: Local ASN, which the speakers use. Must not be 0.
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                peerASN:
                  description: ASN of the peer. Set either peerASN or dynamicASN.
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                peerAddress:
                  description: IP address of the peer. Set either peerAddress or interface.
                  type: string
                sourceAddress:
                  description: Source IP address of the session. By default, the kernel chooses it.
                  type: string
                peerPort:
                  description: TCP port of the peer. If 0 or unset, port 179 is used.
                  type: integer
                  minimum: 0
                  maximum: 16384
                holdTime:
                  description: >-
                    Hold time to propose to the peer, from 3s to 65535s. If unset or 0s, it's three
                    times keepaliveTime, and at least 3s. If the peer proposes less, that applies
                    (RFC 4271, section 4.2). The session resets if the negotiated hold time changes.
                  type: string
                keepaliveTime:
                  description: >-
                    Interval between KEEPALIVE messages. If unset or less than 1s, it's a third of
                    the hold time, which is 90s by default.
                  type: string
                routerID:
                  description: >-
                    Router ID (BGP identifier) of the speaker in this session, written as an IPv4
                    address.
                  type: string
                nodeSelectors:
                  description: >-
                    Label selectors for the nodes that peer with this router. A node must match at
                    least one. If empty, all nodes are selected.
                  type: array
                  items:
                    description: Selects nodes with matching labels. All fields must match.
                    type: object
                    properties:
                      matchLabels:
                        description: Labels that the object must have.
                        type: object
                        additionalProperties:
                          type: string
                      matchExpressions:
                        description: Label requirements. All of them must match.
                        type: array
                        items:
                          description: "One requirement: a label, an operator, and values."
                          type: object
                          required:
                            - key
                            - operator
                          properties:
                            key:
                              description: The label key.
                              type: string
                            operator:
                              description: In, NotIn, Exists, or DoesNotExist.
                              type: string
                            values:
                              description: Values to compare with.
                              type: array
                              items:
                                type: string
                              minItems: 1
                password:
                  description: >-
                    TCP MD5 password of the session (RFC 2385). Anyone who can read this object can
                    read the password, so prefer passwordSecret. A line break at its end is ignored.
                  type: string
                bfdProfile:
                  description: Name of the BFDProfile for this session. If unset, BFD is disabled.
                  type: string
                ebgpMultiHop:
                  description: >-
                    Enables eBGP multihop, for an external peer that isn't directly connected. peerASN
                    must differ from myASN.
                  type: boolean
                localASN:
                  description: ASN to use with this peer instead of myASN.
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 4294967295
                dynamicASN:
                  description: >-
                    Accepts the ASN that the peer sends, instead of a fixed peerASN. With internal,
                    it must equal myASN. With external, it must differ.
                  type: string
                  enum:
                    - internal
                    - external
                interface:
                  description: >-
                    Interface for an unnumbered BGP session. The peer must be the only neighbor on
                    the link.
                  type: string
                connectTime:
                  description: >-
                    Interval between failed connection attempts (the ConnectRetryTime), in whole
                    seconds from 1s to 65535s. By default, 1s for the first 45 attempts, and then
                    5s. When an established session ends, the first attempt always starts within a
                    second.
                  type: string
                  x-kubernetes-validations:
                    - rule: duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                      message: connectTime must be between 1s and 65535s
                    - rule: duration(self).getMilliseconds() % 1000 == 0
                      message: connectTime must be a whole number of seconds
                passwordSecret:
                  description: >-
                    Secret that holds the password in its password key. It must be in Herald's
                    namespace and have the type kubernetes.io/basic-auth. Set either password or
                    passwordSecret.
                  type: object
                  x-kubernetes-map-type: atomic
                  properties:
                    name:
                      description: Name of the Secret.
                      type: string
                    namespace:
                      description: Namespace of the Secret.
                      type: string
                enableGracefulRestart:
                  description: >-
                    With graceful restart (RFC 4724), the peer keeps the routes while a speaker
                    restarts. By default, it does so for 4 s after a crash and for 20 s in an
                    upgrade, unless bfdProfile is set. true means 120 s, and false turns it off.
                    You can add or remove this field, but not change it.
                  type: boolean
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "enableGracefulRestart cannot be changed: delete the object and create another"
                vrf:
                  description: VRF on the node through which the peer is reached.
                  type: string
                disableMP:
                  description: Deprecated. This has no effect.
                  type: boolean
                dualStackAddressFamily:
                  description: Advertises both IPv4 and IPv6 routes over this session.
                  type: boolean
            status:
              description: Not used.
              type: object
    - name: v1beta2
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Address
          jsonPath: .spec.peerAddress
          type: string
          description: IP address of the peer
        - name: ASN
          jsonPath: .spec.peerASN
          type: string
          description: Autonomous system number (ASN) of the peer
        - name: BFD Profile
          jsonPath: .spec.bfdProfile
          type: string
          description: BFD profile of the session
        - name: Multi Hops
          jsonPath: .spec.ebgpMultiHop
          type: string
          description: Whether eBGP multihop is enabled
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: A BGPPeer is a router that the speakers establish BGP sessions with.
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
              description: The peer and the session settings.
              type: object
              required:
                - myASN
              properties:
                myASN:
                  description: Local ASN, which the speakers use. Must not be 0.
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                peerASN:
                  description: ASN of the peer. Set either peerASN or dynamicASN.
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                dynamicASN:
                  description: >-
                    Accepts the ASN that the peer sends, instead of a fixed peerASN. With internal,
                    it must equal myASN. With external, it must differ.
                  type: string
                  enum:
                    - internal
                    - external
                localASN:
                  description: ASN to use with this peer instead of myASN.
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 4294967295
                peerAddress:
                  description: IP address of the peer. Set either peerAddress or interface.
                  type: string
                interface:
                  description: >-
                    Interface for an unnumbered BGP session. The peer must be the only neighbor on
                    the link.
                  type: string
                sourceAddress:
                  description: Source IP address of the session. By default, the kernel chooses it.
                  type: string
                peerPort:
                  description: TCP port of the peer.
                  type: integer
                  minimum: 1
                  maximum: 16384
                  default: 179
                holdTime:
                  description: >-
                    Hold time to propose to the peer, from 3s to 65535s. If unset or 0s, it's three
                    times keepaliveTime, and at least 3s. If the peer proposes less, that applies
                    (RFC 4271, section 4.2). The session resets if the negotiated hold time changes.
                  type: string
                keepaliveTime:
                  description: >-
                    Interval between KEEPALIVE messages. If unset or less than 1s, it's a third of
                    the hold time, which is 90s by default.
                  type: string
                connectTime:
                  description: >-
                    Interval between failed connection attempts (the ConnectRetryTime), in whole
                    seconds from 1s to 65535s. By default, 1s for the first 45 attempts, and then
                    5s. When an established session ends, the first attempt always starts within a
                    second.
                  type: string
                  x-kubernetes-validations:
                    - rule: duration(self) >= duration('1s') && duration(self) <= duration('65535s')
                      message: connectTime must be between 1s and 65535s
                    - rule: duration(self).getMilliseconds() % 1000 == 0
                      message: connectTime must be a whole number of seconds
                routerID:
                  description: >-
                    Router ID (BGP identifier) of the speaker in this session, written as an IPv4
                    address.
                  type: string
                nodeSelectors:
                  description: >-
                    Label selectors for the nodes that peer with this router. A node must match at
                    least one. If empty, all nodes are selected.
                  type: array
                  items:
                    description: Selects nodes with matching labels.
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      matchLabels:
                        description: >-
                          Labels that the object must have. All of them, and all matchExpressions,
                          must match.
                        type: object
                        additionalProperties:
                          type: string
                      matchExpressions:
                        description: Label requirements. All of them must match.
                        type: array
                        x-kubernetes-list-type: atomic
                        items:
                          description: "One requirement: a label, an operator, and values."
                          type: object
                          required:
                            - key
                            - operator
                          properties:
                            key:
                              description: The label key.
                              type: string
                            operator:
                              description: In, NotIn, Exists, or DoesNotExist.
                              type: string
                            values:
                              description: Values to compare with. In and NotIn need at least one; Exists and DoesNotExist take none.
                              type: array
                              items:
                                type: string
                              x-kubernetes-list-type: atomic
                password:
                  description: >-
                    TCP MD5 password of the session (RFC 2385). Anyone who can read this object can
                    read the password, so prefer passwordSecret. A line break at its end is ignored.
                  type: string
                passwordSecret:
                  description: >-
                    Secret that holds the password in its password key. It must be in Herald's
                    namespace and have the type kubernetes.io/basic-auth. Set either password or
                    passwordSecret.
                  type: object
                  x-kubernetes-map-type: atomic
                  properties:
                    name:
                      description: Name of the Secret.
                      type: string
                    namespace:
                      description: Namespace of the Secret.
                      type: string
                bfdProfile:
                  description: Name of the BFDProfile for this session. If unset, BFD is disabled.
                  type: string
                enableGracefulRestart:
                  description: >-
                    With graceful restart (RFC 4724), the peer keeps the routes while a speaker
                    restarts. By default, it does so for 4 s after a crash and for 20 s in an
                    upgrade, unless bfdProfile is set. true means 120 s, and false turns it off.
                    You can add or remove this field, but not change it.
                  type: boolean
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "enableGracefulRestart cannot be changed: delete the object and create another"
                ebgpMultiHop:
                  description: >-
                    Enables eBGP multihop, for an external peer that isn't directly connected. peerASN
                    must differ from myASN.
                  type: boolean
                vrf:
                  description: VRF on the node through which the peer is reached.
                  type: string
                disableMP:
                  description: Deprecated. This has no effect.
                  type: boolean
                  default: false
                dualStackAddressFamily:
                  description: Advertises both IPv4 and IPv6 routes over this session.
                  type: boolean
                  default: false
            status:
              description: Not used.
              type: object
