# What the later builds of 0.1.0 add outside of the fields of statuses. The conditions of these
# Services record a former or a gained address.
serviceOnReplacement:
  status:
    loadBalancer:
      ingress: [{ ip: 198.51.100.1, ipMode: VIP }]
    conditions:
      - type: metallb.io/AddressAssigned
        status: "True"
        reason: Assigned
        message: >-
          198.51.100.1 from pool "second". The Service had 192.0.2.10 and 2001:db8::10 from pool
          "main", and gets that back if a pool allows it before 2026-01-01T01:00:00Z.
# It requests 192.0.2.10 and the pool "main", and has the sharing key "key".
serviceWithoutAddress:
  status:
    conditions:
      - type: metallb.io/AddressAssigned
        status: "False"
        reason: AddressNotInPool
        message: >-
          The Service had 192.0.2.10 from pool "main" (request 648b152a), and gets that back if a
          pool allows it. 192.0.2.10 isn't in any IPAddressPool.
serviceWithGainedAddress:
  status:
    loadBalancer:
      ingress: [{ ip: 198.51.100.1, ipMode: VIP }, { ip: "2001:db8::1", ipMode: VIP }]
    conditions:
      - type: metallb.io/AddressAssigned
        status: "True"
        reason: Assigned
        message: >-
          198.51.100.1 and 2001:db8::1 from pool "second". 2001:db8::1 is new, and no node has
          announced it yet. The Service had 192.0.2.10 from pool "main", and gets that back if a
          pool allows it.
# It's on a replacement, and its later request for the pool "third" was refused.
serviceWithRefusedRequest:
  status:
    loadBalancer:
      ingress: [{ ip: 198.51.100.1, ipMode: VIP }]
    conditions:
      - type: metallb.io/AddressAssigned
        status: "True"
        reason: RequestRefused
        message: >-
          The Service had 192.0.2.10 from pool "main", and gets that back if a pool allows it before
          2026-01-01T01:00:00Z. The Service keeps 198.51.100.1 from pool "second". The IPAddressPool
          "third" doesn't exist.
# The label says which pod has written the reports.
speakerStatus:
  metadata:
    name: node1
    labels: { metallb.io/speaker-pod-uid: 0b7d2c1e-6f3a-4c58-9d14-2a8e5b7c9f01 }
