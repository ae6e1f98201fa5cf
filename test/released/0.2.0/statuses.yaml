# The fields of statuses that 0.2.0 added.
bgpsessionstate:
  restartTimeSeconds: 4
speakerstatus:
  kubeProxyFails: true
  backupRoutes: KubeProxyFails
ipaddresspool:
  assignedIPv4: 0
  assignedIPv6: 0
  availableIPv4: 10
  availableIPv6: 10
  rememberedAddresses:
    - service: default/web
      addresses: [192.0.2.10, "2001:db8::10"]
      request: 648b152a
      until: "2026-01-01T01:00:00Z"
