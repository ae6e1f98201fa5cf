# A DaemonSet, because a Deployment can put all pods on the node that is ready first.
# The lab simulates its pods: each one answers HTTP with its name.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers: [{ name: web, image: web, ports: [{ containerPort: 80 }] }]
