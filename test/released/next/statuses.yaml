# The fields of statuses that are new since the last release.
speakerstatus:
  startingNodes: [node2]
  moves:
    - at: "2026-01-01T00:00:00Z"
      reason: LeaderDead
      isCurrent: true
      services: [default/web]
