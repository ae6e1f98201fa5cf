# localPref accepts the whole range of the attribute (RFC 4271, section 5.1.5: four octets).
# Checks that MetalLB's CRD lacks belong in templates/resource-policy.yaml.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgpadvertisements.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BGPAdvertisement
    listKind: BGPAdvertisementList
    plural: bgpadvertisements
    singular: bgpadvertisement
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: IPAddressPools
          jsonPath: .spec.ipAddressPools
          type: string
          description: Names of the advertised pools
        - name: IPAddressPool Selectors
          jsonPath: .spec.ipAddressPoolSelectors
          type: string
          description: Label selectors for the advertised pools
        - name: Peers
          jsonPath: .spec.peers
          type: string
          description: Peers that receive the routes
        - name: Node Selectors
          jsonPath: .spec.nodeSelectors
          type: string
          description: Label selectors for the eligible nodes
          priority: 10
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: A BGPAdvertisement advertises the IPs of address pools to BGP peers.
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
              description: >-
                The pools to advertise, the peers to advertise them to, and the route attributes.
              type: object
              x-kubernetes-validations:
                - rule: "!has(self.serviceSelectors) || size(self.serviceSelectors) == 0 || ((!has(self.aggregationLength) || self.aggregationLength
                    == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))"
                  message: serviceSelectors cannot be combined with an aggregationLength other than 32 or an aggregationLengthV6 other than 128
              properties:
                aggregationLength:
                  description: >-
                    Prefix length for aggregating IPv4 routes, from 1 to 32. VIPs in the same
                    prefix share one route.
                  type: integer
                  format: int32
                  minimum: 1
                  default: 32
                aggregationLengthV6:
                  description: >-
                    Prefix length for aggregating IPv6 routes, from 0 to 128. VIPs in the same
                    prefix share one route.
                  type: integer
                  format: int32
                  default: 128
                localPref:
                  description: >-
                    LOCAL_PREF attribute of the routes, for iBGP peers, from 0 to 4294967295. Routes
                    with a higher value are preferred.
                  type: integer
                  format: int64
                asPathPrepend:
                  description: >-
                    Number of extra times to prepend the local ASN to the AS_PATH, which makes the
                    routes less preferred.
                  type: integer
                  minimum: 1
                  maximum: 10
                communities:
                  description: >-
                    BGP communities to attach to the routes. Each is a value, such as 65535:65282 or
                    large:1:2:3, or a name from a Community resource.
                  type: array
                  items:
                    type: string
                weightByPods:
                  description: >-
                    Enables weighted ECMP for Services with externalTrafficPolicy Local. Each node
                    attaches the link bandwidth extended community, so that routers send it traffic
                    in proportion to its pods.
                  type: boolean
                ipAddressPools:
                  description: >-
                    Names of the IPAddressPools to advertise. If both ipAddressPools and
                    ipAddressPoolSelectors are empty, all pools are advertised. Names that match no
                    pool are ignored.
                  type: array
                  items:
                    type: string
                ipAddressPoolSelectors:
                  description: >-
                    Label selectors for IPAddressPools to advertise, in addition to those in
                    ipAddressPools. A pool must match at least one.
                  type: array
                  items:
                    description: Selects pools with matching labels.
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
                nodeSelectors:
                  description: >-
                    Label selectors for the nodes that advertise the routes, and so become their
                    next hops. A node must match at least one. If empty, all nodes are selected.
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
                serviceSelectors:
                  description: >-
                    Label selectors for the Services to advertise. A Service must match at least
                    one. If empty, all Services are selected. Can't be combined with
                    aggregationLength or aggregationLengthV6.
                  type: array
                  items:
                    description: Selects Services with matching labels.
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
                peers:
                  description: >-
                    Names of the BGPPeers to advertise the routes to. If empty, all peers are
                    selected.
                  type: array
                  items:
                    type: string
            status:
              description: Not used.
              type: object
