# The API server logs each write, except those to Leases, which are renewed at a fixed rate.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: None
    resources: [{ group: coordination.k8s.io }]
  - level: Metadata
    verbs: [create, update, patch, delete, deletecollection]
