# agent: a StatefulSet that keeps streams backed up, verified and drilled, and serves the page.
# job: a CronJob that runs one command, without an agent.
# restore, drill: a Job that runs once. Install it as a release of its own, with the values of the agents.
mode: agent

# So many pods share the streams. They need a repository that all of them reach: a bucket, or a ReadWriteMany volume.
shards: 1

# `helm install` makes the repository first, unless it is there. An upgrade or a new pod never does, because that would
# hide a lost repository. Argo CD skips this step, because it cannot tell an install from a sync.
init: false

# `helm upgrade` first runs `relight agent --check` with the new values, and leaves the agents as they are if that fails.
# Switch it off to upgrade while NATS is down, or if the upgrade itself makes a secret or a claim. Argo CD skips this step.
checkBeforeUpgrade: true

# In place of "relight" in names and labels, of the whole name of the objects, and of the namespace of the release.
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""

image:
  # Stands before `repository`. Default: global.image.registry.
  registry: ""
  # Without a registry, `relight` stands for the published image in the chart of a release: see `helm show chart`.
  # The chart in the source tree needs an image of yours, made with deploy/docker/Dockerfile.
  repository: relight
  # Default: the chart's appVersion.
  tag: ""
  # sha256:..., in place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # [{ name: registry }]
  pullSecrets: []

# The agent's relight.yaml: `relight agent example` prints all keys. File names refer to `secrets.files`. The chart adds
# `listen` if it is missing. This default needs `claims.backups`.
configuration: |
  server: nats://nats:4222
  repository: /backups/nats

# Agents for each shard. With two, one works, and the other takes over within 30 s of its death.
replicas: 1

# A drain of nodes stops so many agents at a time.
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

job:
  schedule: "*/15 * * * *"
  # For example Europe/Berlin; default: the cluster's.
  timeZone: ""
  # What follows `relight`. It takes the repository and the server from `configuration`, unless `environment` has
  # RELIGHT_REPOSITORY. Then it needs NATS_URL there too.
  arguments: [backup]
  # After a stream has lost data, every backup job fails until `relight release`. The backups are still made. Without
  # this, only the first attempt fails, and its retry completes the job.
  failUntilReleased: true
  # A job that has not ended by then is stopped, and fails.
  deadlineSeconds: 86400
  # Of each shard.
  retries: 1

restore:
  snapshot: latest
  # merge, skip or fail. A merge keeps what applications have published meanwhile, and reads each backup twice for that.
  ifExists: merge
  # Further words for `relight restore`: [ORDERS, --at, "2026-12-18T03:10:00Z"], or [--dry-run].
  arguments: []
  deadlineSeconds: 86400
  # Of each shard. Six retries wait for ten minutes in all.
  retries: 6

drill:
  snapshot: latest
  # Further words for `relight drill restore`.
  arguments: []
  deadlineSeconds: 86400
  retries: 2

# Variables that are no secrets: RELIGHT_REPOSITORY, AWS_REGION, NATS_CREDS: /etc/relight/app.creds
environment: {}
# Variables as in a container, for those with `valueFrom`.
extraEnv: []

# Names of secrets that you have made.
secrets:
  # Each entry becomes a variable: RELIGHT_PASSWORD, AWS_SECRET_ACCESS_KEY, AZURE_STORAGE_CONNECTION_STRING
  environment: ""
  # Each entry becomes a file in /etc/relight, beside relight.yaml: credentials, contexts, web users, certificates.
  files: ""
  # Its entry sys.creds has the credentials of a user of the system account. The chart adds `system creds` to the
  # configuration.
  systemCreds: ""
  # Each entry is a signing key of an account. The chart adds `signing keys` and `all accounts` to the configuration.
  signingKeys: ""

# Names of PersistentVolumeClaims that you have made.
claims:
  # /backups, for a repository that is not in a bucket.
  backups: ""
  # The volume for /var/lib/relight. A restore on the web page saves the stream that it replaces there. By default, its
  # content is lost with the pod.
  state: ""

# As in a pod and in its container.
extraVolumes: []
extraVolumeMounts: []

# The size of each pod's /tmp. A drill needs 1.05 times a stream's size, or 2.1 times before nats-server 2.12.6. Of a larger
# stream it restores the newest part, verifies the rest by reading it, and estimates the time to restore.
temporarySpace: 10Gi
# With a storage class, each pod gets a volume of that size. Otherwise /tmp is on the node's disk.
temporaryStorageClass: ""

resources:
  requests: { cpu: 100m, memory: 256Mi }
  # A drill starts a nats-server in the same container.
  limits: { memory: 1Gi }

# A service account that may use the bucket, in place of keys.
serviceAccountName: ""
# With these, the chart makes the service account: azure.workload.identity/client-id, iam.gke.io/gcp-service-account or
# eks.amazonaws.com/role-arn.
serviceAccountAnnotations: {}

# For all objects, and for the pods.
commonLabels: {}
commonAnnotations: {}
# Azure's workload identity needs azure.workload.identity/use: "true".
podLabels: {}
podAnnotations: {}

nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

# These meet the Pod Security Standard "restricted". On OpenShift, set the three numbers to null.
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

# Leads to the page.
service:
  type: ClusterIP
  annotations: {}

# Needs `sign in` and `behind proxy` below `page` in the configuration.
ingress:
  enabled: false
  className: ""
  host: ""
  # The secret with the host's certificate; default: that of the ingress controller.
  tlsSecret: ""
  annotations: {}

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
# The alerts of deploy/prometheus/relight.rules.yaml.
prometheusRule:
  enabled: false
  labels: {}

# Further objects of the release, each as a map or a text. They are templates, so {{ .Release.Name }} works.
extraResources: []
