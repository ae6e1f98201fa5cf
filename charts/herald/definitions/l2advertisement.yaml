apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: l2advertisements.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: L2Advertisement
    listKind: L2AdvertisementList
    plural: l2advertisements
    singular: l2advertisement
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
        - name: Interfaces
          jsonPath: .spec.interfaces
          type: string
          description: Interfaces on which the VIPs are announced
        - name: Node Selectors
          jsonPath: .spec.nodeSelectors
          type: string
          description: Label selectors for the eligible nodes
          priority: 10
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: >-
            An L2Advertisement announces the IPs of address pools on the local network, using ARP
            and NDP. One node, the leader, answers for each VIP.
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
              description: The pools to announce, and the nodes and interfaces that announce them.
              type: object
              properties:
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
                    Label selectors for the nodes that are eligible to announce the VIPs. A node
                    must match at least one. If empty, all nodes are selected.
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
                interfaces:
                  description: >-
                    Names of the network interfaces to announce on. A node that has none of them
                    announces nothing. If empty, a node uses its interfaces in the VIP's subnet, or
                    all usable interfaces if it has none in that subnet. It also answers a client on
                    the interface through which it routes to that client.
                  type: array
                  items:
                    type: string
                serviceSelectors:
                  description: >-
                    Label selectors for the Services to announce. A Service must match at least one.
                    If empty, all Services are selected.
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
                preferredNodeSelectors:
                  description: >-
                    Preferences for leader election. Each entry adds its weight to the nodes that it
                    selects, and the node with the highest total is preferred.
                  type: array
                  items:
                    description: A weight, and the nodes that it applies to.
                    type: object
                    required:
                      - weight
                      - preference
                    properties:
                      weight:
                        description: How strongly the selected nodes are preferred.
                        type: integer
                        format: int32
                        minimum: 1
                        maximum: 100
                      preference:
                        description: Selects the nodes that get the weight.
                        type: object
                        x-kubernetes-map-type: atomic
                        properties:
                          matchLabels:
                            description: >-
                              Labels that the object must have. All of them, and all
                              matchExpressions, must match.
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
            status:
              description: Not used.
              type: object
