# spec.addresses has no pattern on purpose. lib/config/ checks the addresses and reports errors in a condition of the pool.
# A pattern here could only reject pools that a running cluster already uses.
# Checks that MetalLB's CRD lacks belong in templates/resource-policy.yaml.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ipaddresspools.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: IPAddressPool
    listKind: IPAddressPoolList
    plural: ipaddresspools
    singular: ipaddresspool
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Auto Assign
          jsonPath: .spec.autoAssign
          type: boolean
          description: Whether IPs from this pool are assigned automatically
        - name: Avoid Buggy IPs
          jsonPath: .spec.avoidBuggyIPs
          type: boolean
          description: Whether IPv4 addresses that end in .0 or .255 are skipped
        - name: Addresses
          jsonPath: .spec.addresses
          type: string
          description: Address ranges of the pool
        - name: Valid
          jsonPath: .status.conditions[?(@.type=="Valid")].status
          type: string
          description: Whether the pool is valid
        - name: Used
          jsonPath: .status.assignedIPv4
          type: integer
          description: Number of assigned IPv4 addresses
        - name: Free
          jsonPath: .status.availableIPv4
          type: integer
          description: Number of free IPv4 addresses
        - name: Used IPv6
          jsonPath: .status.assignedIPv6
          type: integer
          priority: 1
          description: Number of assigned IPv6 addresses
        - name: Free IPv6
          jsonPath: .status.availableIPv6
          type: integer
          priority: 1
          description: Number of free IPv6 addresses
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: An IPAddressPool is a set of IP addresses that Herald can assign to Services of type LoadBalancer.
          type: object
          required:
            - spec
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
              description: The pool's IP addresses, and the Services that can use them.
              type: object
              required:
                - addresses
              properties:
                addresses:
                  description: >-
                    IPv4 or IPv6 addresses, as CIDRs (192.168.10.0/24) or ranges
                    (192.168.9.1-192.168.9.5). A CIDR with host bits means its whole subnet.
                    Write a single address with /32 or /128. A pool needs
                    at least one entry. Entries must not overlap each other or other pools.
                  type: array
                  items:
                    type: string
                autoAssign:
                  description: >-
                    Whether Herald assigns IPs from this pool automatically. If false, a Service
                    must request the pool or one of its IPs.
                  type: boolean
                  default: true
                avoidBuggyIPs:
                  description: >-
                    Skips IPv4 addresses that end in .0 or .255, because some older network
                    equipment drops their traffic.
                  type: boolean
                  default: false
                serviceAllocation:
                  description: >-
                    Reserves the pool for certain Services. If unset, any Service can use the pool.
                  type: object
                  properties:
                    priority:
                      description: >-
                        Order in which Herald tries the pools that are reserved for a Service,
                        lowest number first. Pools with priority 0 or no priority come last.
                      type: integer
                    namespaces:
                      description: Names of the namespaces whose Services can use the pool.
                      type: array
                      items:
                        type: string
                    namespaceSelectors:
                      description: >-
                        Label selectors for the namespaces whose Services can use the pool, in
                        addition to those in namespaces. A namespace must match at least one.
                      type: array
                      items:
                        description: Selects namespaces with matching labels.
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
                    serviceSelectors:
                      description: >-
                        Label selectors for the Services that can use the pool. A Service must match
                        at least one. If the pool also restricts namespaces, the Service must be in
                        one of them.
                      type: array
                      items:
                        description: Selects Services with matching labels.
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
              description: Usage of the pool, as reported by the controller.
              type: object
              required:
                - assignedIPv4
                - assignedIPv6
                - availableIPv4
                - availableIPv6
              properties:
                assignedIPv4:
                  description: Number of assigned IPv4 addresses.
                  type: integer
                  format: int64
                assignedIPv6:
                  description: Number of assigned IPv6 addresses.
                  type: integer
                  format: int64
                availableIPv4:
                  description: Number of free IPv4 addresses.
                  type: integer
                  format: int64
                availableIPv6:
                  description: Number of free IPv6 addresses. 9223372036854775807 means this many or more.
                  type: integer
                  format: int64
                rememberedAddresses:
                  description: Herald's addition. The IPs of Services that were deleted, or changed their type, in case they come back.
                  type: array
                  x-kubernetes-list-type: atomic
                  items:
                    description: What one Service had.
                    type: object
                    required:
                      - service
                      - addresses
                      - until
                    properties:
                      service:
                        description: The Service, as namespace/name.
                        type: string
                      addresses:
                        description: Its IPs.
                        type: array
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      request:
                        description: A digest of its requested IPs, pool, and sharing key.
                        type: string
                      until:
                        description: When the entry expires. It can stay listed for longer.
                        type: string
                        format: date-time
                conditions:
                  description: Herald's addition. Whether the pool is valid and, if not, why.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    description: A standard Kubernetes condition.
                    type: object
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    properties:
                      type:
                        description: Type of the condition.
                        type: string
                        maxLength: 316
                        pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      status:
                        description: Status of the condition. One of True, False, or Unknown.
                        type: string
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                      observedGeneration:
                        description: The metadata.generation that the condition is based on. If it's older than the object's, the condition
                          is out of date.
                        type: integer
                        format: int64
                        minimum: 0
                      lastTransitionTime:
                        description: When the status last changed.
                        type: string
                        format: date-time
                      reason:
                        description: Machine-readable reason for the status.
                        type: string
                        minLength: 1
                        maxLength: 1024
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      message:
                        description: Human-readable explanation of the status.
                        type: string
                        maxLength: 32768
