# The fields of statuses that the later builds of 0.1.0 add.
speakerstatus:
  interfaces:
    - { name: eth1, addresses: [192.0.2.1/24, "2001:db8::1/64"], hasIpv6: true, isSecondary: true }
    - { name: br0, addresses: [], isHostOnly: true }
  otherNodeAddresses: [192.0.2.2, "2001:db8::2"]
  checkedAddresses: ["2001:db8::10"]
