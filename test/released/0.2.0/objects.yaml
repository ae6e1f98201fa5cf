# What 0.2.0 added, outside of the fields of statuses.
# It has lost a replacement too, and is about to lose the next one.
serviceWithLostReplacement:
  status:
    loadBalancer:
      ingress: [{ ip: 203.0.113.1, ipMode: VIP }]
    conditions:
      - type: metallb.io/AddressAssigned
        status: "True"
        reason: RequestRefused
        message: >-
          The Service had 192.0.2.10 from pool "main", and gets that back if its pool is opened to
          it before 2026-01-01T01:00:00Z. The Service keeps 203.0.113.1 from pool "third". It later
          had 198.51.100.1 from pool "second". It had 198.51.100.1 despite the namespaceSelectors.
          It had 203.0.113.1 despite autoAssign: false. 203.0.113.1 isn't in any IPAddressPool.
