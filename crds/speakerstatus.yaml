apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: speakerstatuses.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: SpeakerStatus
    listKind: SpeakerStatusList
    plural: speakerstatuses
    singular: speakerstatus
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Dead Nodes
          jsonPath: .status.deadNodes[*].node
          type: string
          description: A node that this speaker has declared dead
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
          description: Time since the object was created
      # There is no status subresource, so that a report takes one request.
      schema:
        openAPIV3Schema:
          description: >-
            A SpeakerStatus shows what the speaker of one node observes on the network. It has the
            name of that node.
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
              description: What the speaker observes.
              type: object
              properties:
                deadNodes:
                  description: >-
                    The nodes whose speaker and kernel have stopped answering this speaker. Herald
                    considers a node down when enough speakers list it.
                  type: array
                  maxItems: 100
                  items:
                    type: object
                    required: [node, since]
                    properties:
                      node:
                        description: Name of the node.
                        type: string
                        maxLength: 253
                      since:
                        description: When the node stopped answering.
                        type: string
                        format: date-time
