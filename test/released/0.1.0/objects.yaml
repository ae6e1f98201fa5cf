# What version 0.1.0 records in Services and pods. The controller reads the messages too.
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
