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
  # After a stream has lost data, every backup job fails until `relight release`. The backups are still made. Without
  # this, only the first attempt fails, and its retry completes the job.
  failUntilReleased: true

# Variables that are no secrets: RELIGHT_REPOSITORY, AWS_REGION, NATS_CREDS: /etc/relight/app.creds
environment: {}

# Names of secrets that you have made.
secrets:
  # Each entry becomes a variable: RELIGHT_PASSWORD, AWS_SECRET_ACCESS_KEY, AZURE_STORAGE_CONNECTION_STRING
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

# Drills and restores need space for a copy of the streams. A drill that needs more than this does not begin.
temporarySpace: 10Gi

resources:
  requests: { cpu: 100m, memory: 256Mi }
  # A drill starts a nats-server in the same container.
  limits: { memory: 1Gi }

# A service account that may use the bucket, in place of keys.
serviceAccountName: ""
# With these, the chart makes the service account: azure.workload.identity/client-id, iam.gke.io/gcp-service-account or
# eks.amazonaws.com/role-arn.
serviceAccountAnnotations: {}
# Azure's workload identity needs azure.workload.identity/use: "true".
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []

networkPolicy:
  enabled: false
  # Ports of NATS, the store and who is told alarms. Other connections are refused, except to DNS. Google's workload
  # identity also needs 80 and 988, and Azure's managed identity 80.
  connectTo: [4222, 443]
  # Peers as in a NetworkPolicy that may reach the page and the metrics; default: all.
  admit: []

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 1m
  # What your Prometheus selects by: { release: prometheus }
  labels: {}
