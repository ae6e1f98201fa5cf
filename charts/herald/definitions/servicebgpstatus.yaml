apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: servicebgpstatuses.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: ServiceBGPStatus
    listKind: ServiceBGPStatusList
    plural: servicebgpstatuses
    singular: servicebgpstatus
  versions:
    - name: v1beta1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Node
          jsonPath: .status.node
          type: string
          description: Node that announces the Service
        - name: Service Name
          jsonPath: .status.serviceName
          type: string
          description: Name of the Service
        - name: Service Namespace
          jsonPath: .status.serviceNamespace
          type: string
          description: Namespace of the Service
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: A ServiceBGPStatus shows which BGP peers a node advertises a Service to.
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
              description: The Service, the node, and the peers.
              type: object
              properties:
                node:
                  description: Name of the node that announces the Service.
                  type: string
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "node cannot be changed: delete the object and create another"
                serviceName:
                  description: Name of the Service.
                  type: string
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "serviceName cannot be changed: delete the object and create another"
                serviceNamespace:
                  description: Namespace of the Service.
                  type: string
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: "serviceNamespace cannot be changed: delete the object and create another"
                peers:
                  description: >-
                    Sorted names of the BGPPeers that the Service is advertised to, regardless of
                    session state. A peer has the route to an IP if its BGPSessionState has a next
                    hop for that address family.
                  type: array
                  items:
                    type: string
