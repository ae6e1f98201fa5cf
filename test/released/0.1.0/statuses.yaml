# Each status with all fields that version 0.1.0 writes, by the name of its file in crds/.
# It's made up, because no cluster shows all fields at once. cluster.yaml is a recording.
servicel2status:
  node: node1
  serviceName: web
  serviceNamespace: default
  interfaces: [{ name: eth0 }]
  since: "2026-01-01T00:00:00Z"
  reason: LeaderDead
  mac: "02:00:00:00:00:01"
  test:
    from: node2
    isFromOtherSubnet: true
    lacksKubeProxy: true
    result: Connected
    address: 192.0.2.10
    mac: "02:00:00:00:00:01"
    node: node3
    ports: [80]
    closedPorts: [443]
    skippedPorts: 2
    connections: { attempts: 4, connected: 3, refused: 1 }
servicebgpstatus:
  node: node1
  serviceName: web
  serviceNamespace: default
  peers: [router]
bgpsessionstate:
  node: node1
  bgpPeer: router
  peer: 192.0.2.254
  vrf: red
  sourceAddress: 192.0.2.1
  addressFamilies: [{ family: IPv4, nextHop: 192.0.2.1 }, { family: IPv6 }]
  bgpStatus: Established
  bfdStatus: Up
  since: "2026-01-01T00:00:00Z"
  holdTimeSeconds: 90
  prefixesSent: 2
  reason: OtherSpeaker
  lastError: An error
speakerstatus:
  process: { id: abc, port: 7472, scheme: HTTPS }
  settings:
    loadBalancerClass: example.com/herald
    ignoreExcludeLb: true
    failback: sticky
    connectionDraining: true
    answerPing: true
    connectionTest: false
  downNodes:
    - { node: node2, since: "2026-01-01T00:00:00Z", neverHeard: true, isUnconfirmed: true }
  unreachableNodes: [node3]
  hasOtherKey: true
  backupRoutes: Booting
  addressConflicts:
    - { address: 192.0.2.10, mac: "02:00:00:00:00:01", node: node3, isUnconfirmed: true }
  addressesWithoutInterface: [192.0.2.10]
  poolWarnings: [{ pool: main, reason: GatewayInPool, address: 192.0.2.10 }]
  draining: [{ address: 192.0.2.10, formerLeader: node2 }]
  firewallProblems: [{ feature: answerPing, reason: NftablesFailed, detail: An error }]
  moves:
    - at: "2026-01-01T00:00:00Z"
      from: node2
      reason: LeaderDead
      services: [default/web]
configurationstate:
  result: Invalid
  errorSummary: An error
  settings: { loadBalancerClass: example.com/herald, chartWarnings: A warning }
  contestedServices:
    - { service: default/web, reason: StatusContested, at: "2026-01-01T00:00:00Z" }
  refusedServices: [{ service: default/web, message: An error }]
  markingObstacles: { controller-x7k2p: { message: A cause, nextStep: A step } }
  refutedReports: [{ node: node2, reporter: node1, since: "2026-01-01T00:00:00Z" }]
  conditions:
    - type: poolReconcilerValid
      status: "False"
      reason: ConfigurationError
      message: An error
      observedGeneration: 1
      lastTransitionTime: "2026-01-01T00:00:00Z"
ipaddresspool:
  assignedIPv4: 1
  assignedIPv6: 1
  availableIPv4: 9
  availableIPv6: 9
  conditions:
    - type: Valid
      status: "True"
      reason: Accepted
      message: Herald uses this pool
      observedGeneration: 1
      lastTransitionTime: "2026-01-01T00:00:00Z"
