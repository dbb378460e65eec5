# agent: a StatefulSet that runs backups, verification and drills, and serves the web UI.
# job: a CronJob that runs one command, without an agent.
# restore, drill: a one-off Job. Install it as a separate release, with the agents' values.
mode: agent

# Number of shards. More than one requires a bucket or a ReadWriteMany volume for the repository.
shards: 1

# Create the repository during `helm install` if it does not exist. Upgrades and pod restarts never create it, because
# that would hide a lost repository. Argo CD skips this hook.
init: false

# Run `relight agent --check` with the new values before `helm upgrade`, and abort the upgrade if the check fails.
# Disable this if NATS is down, or if the upgrade creates a required Secret or claim. Argo CD skips this hook.
checkBeforeUpgrade: true

# Override the chart name, the full resource name and the namespace.
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""

image:
  # Image registry. Default: global.image.registry.
  registry: ""
  # In a released chart, `relight` without a registry selects the published image (see `helm show chart`).
  # For the chart in the source tree, build your own image with deploy/docker/Dockerfile.
  repository: relight
  # Default: the chart's appVersion.
  tag: ""
  # Image digest (sha256:...). Overrides the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Merged with imagePullSecrets.
  pullSecrets: []

# Secrets for a private registry, for example [{ name: registry }].
imagePullSecrets: []

# The agent's relight.yaml, as a map or a string. Run `relight agent example` for all keys. Relative paths refer to keys
# in `secrets.files`. The chart sets `listen` if it is missing.
#
# This is stored in a ConfigMap. Put passwords, tokens and webhook URLs in `secrets.environment`, and refer to them as $NAME.
#
# A map works with --set and with multiple values files, and has these defaults (the repository requires `claims.backups`):
#   configuration:
#     server: nats://nats:4222  # unless `context` or `system_context` is set
#     repository: /backups/nats
#
# Helm does not preserve the order of map keys, so in a `targets` map the most specific pattern wins. For an explicit
# order, use a list, where the last match wins: targets: [{ "KV_*": { rpo: 1h } }, { "*_PROD": { rpo: 1m } }]
configuration: null

# Number of agents per shard. One is active. A standby takes over within 30 s if the active agent fails.
replicas: 1

# Limits how many agents a node drain can evict at once.
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

job:
  schedule: "*/15 * * * *"
  # Time zone of the schedule, for example Europe/Berlin. Default: the cluster's time zone.
  timeZone: ""
  # Arguments for `relight`. The repository and server come from `configuration`. To use environment variables instead,
  # set both RELIGHT_REPOSITORY and NATS_URL in `environment`.
  arguments: [backup]
  # After data loss in a stream, mark every backup Job as failed until you run `relight release`. Backups are still taken.
  # If false, only the first attempt fails and the retry succeeds.
  failUntilReleased: true
  # Time limit. A Job that runs longer is terminated and marked as failed.
  deadlineSeconds: 86400
  # Number of retries per shard.
  retries: 1

restore:
  snapshot: latest
  # How to handle existing streams: merge, skip or fail. A merge keeps newer messages, and reads each backup twice.
  ifExists: merge
  # Extra arguments for `relight restore`, for example [ORDERS, --at, "2026-12-18T03:10:00Z"] or [--dry-run].
  arguments: []
  deadlineSeconds: 86400
  # Number of retries per shard. Six retries add about ten minutes of backoff.
  retries: 6

drill:
  snapshot: latest
  # Extra arguments for `relight drill restore`.
  arguments: []
  deadlineSeconds: 86400
  retries: 2

# Non-secret environment variables, for example { AWS_REGION: eu-west-1, NATS_CREDS: /etc/relight/app.creds }.
environment: {}
# Extra `env` entries for the container. Use this for `valueFrom`.
extraEnv: []
# Extra `envFrom` entries for the container, for example [{ secretRef: { name: s3 } }].
envFrom: []

# Names of existing Secrets.
secrets:
  # Each key becomes an environment variable, such as RELIGHT_PASSWORD or AWS_SECRET_ACCESS_KEY.
  environment: ""
  # Each key is mounted as a file in /etc/relight. Use this for credentials, contexts, web UI users and certificates.
  files: ""
  # The key sys.creds contains system account credentials. Sets `system_creds` in the configuration.
  systemCreds: ""
  # Each key contains an account signing key. Sets `signing_keys` and `all_accounts` in the configuration.
  signingKeys: ""

# Names of existing PersistentVolumeClaims.
claims:
  # Mounted at /backups, for a filesystem repository.
  backups: ""
  # Mounted at /var/lib/relight, where restores started from the web UI save their safety backups. Default: an emptyDir.
  state: ""

# Extra volumes for the pod, and their mounts.
extraVolumes: []
extraVolumeMounts: []

# Containers that run before Relight in every pod, including those of Jobs and hooks.
initContainers: []
# Containers that run beside Relight in every pod. In Jobs and hooks they are native sidecars, which start after
# `initContainers` and stop when Relight exits.
extraContainers: []

# Size of each pod's /tmp. A drill needs 1.05 times the stream's size (2.1 times before nats-server 2.12.6). If a stream does
# not fit, the drill restores the newest messages, verifies the rest without restoring them, and estimates the restore time.
temporarySpace: 10Gi
# Storage class of an ephemeral volume for /tmp. Default: an emptyDir on the node's disk.
temporaryStorageClass: ""

resources:
  requests: { cpu: 100m, memory: 256Mi }
  # The limit includes the nats-server that drills run in the same container.
  limits: { memory: 1Gi }

serviceAccount:
  # Create the service account. Default: true if it has annotations.
  create: null
  # Default: the full resource name if the account is created, otherwise the namespace's default account.
  name: ""
  # For workload identity: eks.amazonaws.com/role-arn, iam.gke.io/gcp-service-account or azure.workload.identity/client-id.
  annotations: {}
  labels: {}
  # Mount the Kubernetes API token. Relight does not use it.
  automount: false

# Added to all resources and pods.
commonLabels: {}
commonAnnotations: {}
# Azure workload identity requires the label azure.workload.identity/use: "true".
podLabels: {}
podAnnotations: {}

nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

# The defaults meet the "restricted" Pod Security Standard. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# Service for the web UI.
service:
  type: ClusterIP
  # Default: the agent's `listen` port, 8420.
  port: null
  annotations: {}

# Requires `web.users_file` and `web.public_url` in the configuration.
ingress:
  enabled: false
  className: ""
  host: ""
  # Name of the TLS Secret. Default: the ingress controller's certificate.
  tlsSecret: ""
  annotations: {}

networkPolicy:
  enabled: false
  # Allowed egress ports for NATS, object storage and notification channels. DNS is always allowed. Add 80 and 988 for
  # Google workload identity, or 80 for Azure managed identity.
  connectTo: [4222, 443]
  # NetworkPolicy peers that can access the web UI and metrics. Default: all.
  admit: []

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  # Namespace of the ServiceMonitor. Default: the agents' namespace.
  namespace: ""
  interval: 1m
  # Labels that match your serviceMonitorSelector, for example { release: prometheus }.
  labels: {}
# Installs the alert rules from deploy/prometheus/relight.rules.yaml.
prometheusRule:
  enabled: false
  # How to forward the agent's alarms:
  #   named: alerts such as RelightDataLoss for common alarms, and RelightAlarm for the rest. Recommended.
  #   generic: RelightAlarm for all alarms. This is the default because existing routes may match on that name.
  #   none: use this if the agent notifies you directly, to avoid duplicate pages.
  alarms: generic
  # Base URL of a hosted copy of Relight's docs/ directory. Adds a runbook_url annotation to each alert.
  runbookUrl: ""
  labels: {}

# Extra manifests, as maps or strings. Templates such as {{ .Release.Name }} are rendered.
extraResources: []
