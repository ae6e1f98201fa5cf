apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: communities.metallb.io
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: Community
    listKind: CommunityList
    plural: communities
    singular: community
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          description: >-
            A Community defines named aliases for BGP community values, for use in
            BGPAdvertisements.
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
              description: The community aliases.
              type: object
              properties:
                communities:
                  description: The aliases. Each name must be unique across all Community resources.
                  type: array
                  items:
                    description: An alias for a community value.
                    type: object
                    properties:
                      name:
                        description: Name to use in BGPAdvertisements.
                        type: string
                      value:
                        description: Value of the community, such as 65535:65282 (RFC 1997) or large:1:2:3 (RFC 8092).
                        type: string
            status:
              description: Not used.
              type: object
