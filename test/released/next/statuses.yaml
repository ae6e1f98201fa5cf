# The fields of statuses that are new since the last release.
bgpsessionstate:
  restartTimeSeconds: 4
speakerstatus:
  kubeProxyFails: true
  backupRoutes: KubeProxyFails
