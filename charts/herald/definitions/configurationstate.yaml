apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: configurationstates.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: ConfigurationState
    listKind: ConfigurationStateList
    plural: configurationstates
    singular: configurationstate
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Result
          jsonPath: .status.result
          type: string
          description: Whether the configuration is valid
        - name: ErrorSummary
          jsonPath: .status.errorSummary
          type: string
          description: Errors in the configuration
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
          description: Time since the object was created
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: >-
            A ConfigurationState shows whether the controller or a speaker accepts the current
            configuration. Herald maintains one for the controller and one for each node.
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
            status:
              description: Result of validating the configuration.
              type: object
              properties:
                result:
                  description: >-
                    Valid, Invalid, or Unknown. If Invalid, Herald still applies the valid part of
                    the configuration. Unknown until the first validation.
                  type: string
                  enum:
                    - Valid
                    - Invalid
                    - Unknown
                errorSummary:
                  description: >-
                    Messages of all failed conditions, one per line. Empty if there are no errors.
                  type: string
                settings:
                  description: >-
                    Herald's addition, only for the controller. The settings that it runs with.
                  type: object
                  properties:
                    loadBalancerClass:
                      description: Value of --lb-class.
                      type: string
                      maxLength: 317
                    chartWarnings:
                      description: Value of --chart-warnings.
                      type: string
                      maxLength: 32768
                contestedServices:
                  description: >-
                    Herald's addition, only for the controller. Services whose status another
                    program has kept overwriting.
                  type: array
                  maxItems: 100
                  items:
                    description: One Service.
                    type: object
                    required: [service, reason, at]
                    properties:
                      service:
                        description: The Service, as namespace/name.
                        type: string
                        maxLength: 127
                      reason:
                        description: >-
                          StatusContested if the program overwrites the IP addresses, and
                          MetadataContested if it changes only an annotation or a condition.
                        type: string
                        enum:
                          - StatusContested
                          - MetadataContested
                      at:
                        description: When the controller noticed it last.
                        type: string
                        format: date-time
                refusedServices:
                  description: >-
                    Herald's addition, only for the controller. Up to 100 Services whose status
                    the API server refuses to update.
                  type: array
                  maxItems: 100
                  items:
                    description: One Service.
                    type: object
                    required: [service, message]
                    properties:
                      service:
                        description: The Service, as namespace/name.
                        type: string
                        maxLength: 127
                      message:
                        description: The API server's message.
                        type: string
                        maxLength: 1024
                markingObstacles:
                  description: >-
                    Herald's addition, only for the controller. By name of a controller's pod, what
                    would keep it from marking the pods of a node that goes down.
                  type: object
                  maxProperties: 100
                  additionalProperties:
                    description: One obstacle.
                    type: object
                    required: [message, nextStep]
                    properties:
                      message:
                        description: The cause.
                        type: string
                        maxLength: 4096
                      nextStep:
                        description: What to do about it.
                        type: string
                        maxLength: 4096
                refutedReports:
                  description: >-
                    Herald's addition, only for the controller. Reports of speakers that a node is
                    down, although its kubelet has kept renewing its Lease.
                  type: array
                  maxItems: 1000
                  items:
                    description: One report in a SpeakerStatus.
                    type: object
                    required: [node, reporter, since]
                    properties:
                      node:
                        description: The node that doesn't answer.
                        type: string
                        maxLength: 253
                      reporter:
                        description: The node whose speaker reports it.
                        type: string
                        maxLength: 253
                      since:
                        description: The time in the report.
                        type: string
                        format: date-time
                conditions:
                  description: Results of the individual checks.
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
