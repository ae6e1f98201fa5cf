# What version 0.1.0 stores outside of its status resources.
# The parts of Services and pods that it writes. The controller reads the messages too.
newService:
  metadata:
    annotations: { metallb.io/ip-allocated-from-pool: main }
  status:
    loadBalancer:
      ingress: [{ ip: 192.0.2.10, ipMode: VIP }, { ip: "2001:db8::10", ipMode: VIP }]
    conditions:
      - type: metallb.io/AddressAssigned
        status: "True"
        reason: Assigned
        message: 192.0.2.10 and 2001:db8::10 from pool "main"
        lastTransitionTime: "2026-01-01T00:00:00Z"
      - type: metallb.io/Announced
        status: "False"
        reason: NotAnnouncedYet
        message: The address is new, and no node has announced it yet.
        lastTransitionTime: "2026-01-01T00:00:00Z"
markedPod:
  status:
    conditions:
      - type: Ready
        status: "False"
        reason: NodeDown
        message: >-
          Node node2 is down: it answers neither Herald's speakers nor its controller.
          Herald marked this pod as not ready, so that Services stop using it until the node is back.
          Its speaker was process abc.
unmarkedPod:
  status:
    conditions: [{ type: Ready, status: "True", reason: NodeDownMarkRemoved }]
# From the lab of cluster.yaml.
lease:
  apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    name: herald-controller
    namespace: metallb-system
  spec:
    acquireTime: '2027-01-05T10:12:52.577000Z'
    holderIdentity: controller-65fcb8749b-ppbrp_20fb1a9d-2969-4097-8cda-5c9f448d9696
    leaseDurationSeconds: 40
    leaseTransitions: 0
    renewTime: '2027-01-05T10:14:02.584000Z'
# `ensureMemberlistSecret` with 16 random bytes of 1. A user has added the second key.
memberlistSecret:
  apiVersion: v1
  kind: Secret
  metadata:
    name: herald-memberlist
    namespace: metallb-system
  data:
    secretkey: QVFFQkFRRUJBUUVCQVFFQkFRRUJBUQ==
    secondkey: YSBzZWNvbmQga2V5
# `directPing` of ../messages.ts, encrypted with each of these keys.
datagramsByKey:
  secretkey: SAEU5Jjw0g6h/bOC8znM32BqklG3CQMw5FGWNTTScfa9HwD+Z/OL6W9ed+vz/FWdlrqX3CWCdyUsa8icE1AeGoCqTvorsiF1P52JV9tIpdVSXsGyIRgWLTbhFU0PhDPl2k3TZxe68LbKV/M0tg52
  secondkey: SAEU5Jjw0g6h/bOC8zkOJM7NSEYguIBjXJfoYT9nG51RdEwtwNTb9IRgom55tQHueZ0+Y3lRySRLkKpnQNlZEM7THP9I1LYJFWjr9l80L8n342UKvQyy7yb0Rnz+QuM+XyLlQJ8JNUyx8FXxJ9/j
# `publishCertificate`.
webhookSecret:
  metadata:
    name: metallb-webhook-cert
    namespace: metallb-system
  type: Opaque
  data:
    trusted.crt: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1JSUIxVENDQVh5Z0F3SUJBZ0lRZDRpemNpMXJUZVdWRk9sTzJLZUxiVEFLQmdncWhrak9QUVFEQWpBMU1UTXcKTVFZRFZRUURFeXB0WlhSaGJHeGlMWGRsWW1odmIyc3RjMlZ5ZG1salpTNXRaWFJoYkd4aUxYTjVjM1JsYlM1egpkbU13SUJjTk56QXdNVEF4TURBd01EQXdXaGdQT1RrNU9URXlNekV5TXpVNU5UbGFNRFV4TXpBeEJnTlZCQU1UCkttMWxkR0ZzYkdJdGQyVmlhRzl2YXkxelpYSjJhV05sTG0xbGRHRnNiR0l0YzNsemRHVnRMbk4yWXpCWk1CTUcKQnlxR1NNNDlBZ0VHQ0NxR1NNNDlBd0VIQTBJQUJEc1YvUVErZEhWQzZxVmNQSGFNVjB5YnRRNWt3SUloWUlQcApYT1hBVTFGbTIxajBDeHU2bTM0TndQNFB6cmNkTThGN3ppVFUvNzFnYTFYbjNpT1lmMmlqYkRCcU1Bd0dBMVVkCkV3RUIvd1FDTUFBd0RnWURWUjBQQVFIL0JBUURBZ2VBTUJNR0ExVWRKUVFNTUFvR0NDc0dBUVVGQndNQk1EVUcKQTFVZEVRUXVNQ3lDS20xbGRHRnNiR0l0ZDJWaWFHOXZheTF6WlhKMmFXTmxMbTFsZEdGc2JHSXRjM2x6ZEdWdApMbk4yWXpBS0JnZ3Foa2pPUFFRREFnTkhBREJFQWlBVldCb21na3J6YmJvZUFhem9ES0h5azRMZHlQWG8yN2FjCllEZ2IyWWN4NVFJZ1VRMWdLeGNIUmlhT0hDbWpNQTQwb3ljSE8zVkpNT2xkbjVESllCaVhkdnM9Ci0tLS0tRU5EIENFUlRJRklDQVRFLS0tLS0K
# `Layer2Addresses`.
layer2Pool:
  apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata:
    name: herald
    namespace: metallb-system
    annotations:
      metallb.io/last-applied-spec: '{"addresses":["192.0.2.0/24"]}'
  spec:
    addresses:
      - 192.0.2.0/24
layer2Advertisement:
  apiVersion: metallb.io/v1beta1
  kind: L2Advertisement
  metadata:
    name: herald
    namespace: metallb-system
    annotations:
      metallb.io/last-applied-spec: '{"ipAddressPools":["herald"]}'
  spec:
    ipAddressPools:
      - herald
# `nodeLabelValue`: the label metallb.io/node, and the name of the Node.
nodeLabels:
  node-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-983f2f19: node-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
# From the `managedFields` in the lab of cluster.yaml: who owns each part of a SpeakerStatus.
fieldManagers: { downNodes: herald-speaker, reports: herald-speaker-reports }
