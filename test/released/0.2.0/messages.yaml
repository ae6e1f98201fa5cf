# The fields of messages that 0.2.0 added.
kube-proxy works:
  sender: a
  records: []
  body:
    kind: update
    update:
      publisher: a
      base: 4
      version: 5
      info: { isSynced: true, hasQuorum: true, isStopping: false, kubeProxy: works, interfaces: [], macs: [] }
      claims: []
      removed: []
kube-proxy fails:
  sender: a
  records: []
  body:
    kind: update
    update:
      publisher: a
      base: 4
      version: 5
      info: { isSynced: true, hasQuorum: true, isStopping: false, kubeProxy: fails, interfaces: [], macs: [] }
      claims: []
      removed: []
kube-proxy unknown:
  sender: a
  records: []
  body:
    kind: update
    update:
      publisher: a
      base: 4
      version: 5
      info: { isSynced: true, hasQuorum: true, isStopping: false, kubeProxy: unknown, interfaces: [], macs: [] }
      claims: []
      removed: []
