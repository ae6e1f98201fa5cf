# What `encodeMessage` of 0.1.0 made of ../messages.ts.
directPing:
  reads: 1
  sender: a
  records: []
  body:
    kind: ping
    sequence: 1
ping:
  reads: 1
  sender: a
  records: []
  body:
    kind: ping
    sequence: 1
    origin: c
pingReq:
  reads: 1
  sender: a
  records: []
  body:
    kind: pingReq
    sequence: 2
    target: b
ack:
  reads: 1
  sender: a
  records: []
  body:
    kind: ack
    sequence: 3
    target: b
    origin: c
    digest: 4000000000
gossip:
  reads: 1
  sender: a
  records:
    - node: a
      incarnation: 1767225600000
      state: alive
      isDown: false
      version: 5
    - node: b
      incarnation: 2
      state: suspect
      isDown: false
      version: 6
    - node: c
      incarnation: 3
      state: dead
      isDown: true
      version: 7
    - node: d
      incarnation: 4
      state: left
      isDown: false
      version: 0
  body:
    kind: gossip
    wantsReply: true
pull:
  reads: 1
  sender: a
  records: []
  body:
    kind: pull
    publishers:
      - b
      - c
update:
  reads: 1
  sender: a
  records: []
  body:
    kind: update
    update:
      publisher: a
      base: 4
      version: 5
      info:
        isSynced: true
        hasQuorum: true
        isStopping: false
        ignoresCordon: true
        hasLostKubeProxy: true
        interfaces:
          - name: eth0
            mac: '02:00:00:00:00:01'
            addresses:
              - 192.0.2.1/24
              - 2001:db8::1/64
            hasIpv6: true
            isSecondary: false
            isNew: true
            former:
              addresses:
                - 192.0.2.2/24
              hasIpv6: false
          - name: br0
            mac: '02:00:00:00:00:01'
            addresses: []
            hasIpv6: false
            isSecondary: true
            isHostOnly: true
            isLost: true
        macs:
          - '02:00:00:00:00:01'
      claims:
        - address: 192.0.2.10
          state: pending
          term: 1767225600000
        - address: 192.0.2.11
          state: leader
          term: 2
        - address: 192.0.2.12
          state: releasing
          term: 3
          successor: b
        - address: 2001:db8::13
          state: conflict
          term: 4
          mac: '02:00:00:00:00:01'
        - address: 192.0.2.15
          state: former
          term: 5
      removed:
        - 192.0.2.14
