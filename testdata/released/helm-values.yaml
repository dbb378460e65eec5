# agent: a Deployment that keeps streams backed up, verified and drilled, and serves the page.
# job: a CronJob that runs one command, without an agent.
mode: agent

image:
  # Made with deploy/docker/Dockerfile.
  repository: relight
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # [{ name: registry }]
  pullSecrets: []

# The agent's relight.yaml, without `listen`. `relight agent example` prints all keys. File names refer to
# `secrets.files`.
configuration: |
  server: nats://nats:4222
  repository: /backups/nats

# Two agents: one works, and the other takes over within 30 s of its death.
replicas: 1

job:
  schedule: "*/15 * * * *"
  # For example Europe/Berlin; default: the cluster's.
  timeZone: ""
  # What follows `relight`. It needs RELIGHT_REPOSITORY and NATS_URL in `environment`.
  arguments: [backup]

# Variables that are no secrets: RELIGHT_REPOSITORY, AWS_REGION, NATS_CREDS: /etc/relight/app.creds
environment: {}

# Names of secrets that you have made.
secrets:
  # Each entry becomes a variable: RELIGHT_PASSWORD, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY
  environment: ""
  # Each entry becomes a file in /etc/relight, beside relight.yaml: credentials, contexts, web users, certificates.
  files: ""

# Names of PersistentVolumeClaims that you have made.
claims:
  # /backups, for a repository that is not in a bucket.
  backups: ""
  # The volume for /var/lib/relight. A restore on the web page saves the stream that it replaces there. By default, its
  # content is lost with the pod.
  state: ""

# Drills and restores need space for a copy of the streams.
temporarySpace: 10Gi

resources:
  requests: { cpu: 100m, memory: 256Mi }
  # A drill starts a nats-server in the same container.
  limits: { memory: 1Gi }

# One that may use the bucket, in place of AWS keys.
serviceAccountName: ""
nodeSelector: {}
tolerations: []

networkPolicy:
  enabled: false
  # Ports of NATS, S3 and who is told alarms. Other connections are refused, except to DNS.
  connectTo: [4222, 443]
  # Peers as in a NetworkPolicy that may reach the page and the metrics; default: all.
  admit: []

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 1m
  # What your Prometheus selects by: { release: prometheus }
  labels: {}
