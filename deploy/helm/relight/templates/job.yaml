{{- define "relight.job" -}}
{{- $given := index .Values .Values.mode -}}
{{- $shards := include "relight.shards" . -}}
completionMode: Indexed
completions: {{ $shards }}
parallelism: {{ $shards }}
activeDeadlineSeconds: {{ $given.deadlineSeconds | int }}
backoffLimitPerIndex: {{ $given.retries | int }}
podFailurePolicy:
  rules:
    # Evicted or interrupted pods do not count as retries.
    - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
    - { action: Ignore, onExitCodes: { containerName: relight, operator: In, values: [130] } }
    # Invalid arguments, missing repository or wrong key: no shard can succeed.
    - { action: FailJob, onExitCodes: { containerName: relight, operator: In, values: [2, 10, 12] } }
    # Damaged backup, failed drill or data loss: a retry would not help. Other shards continue.
    {{- $retriesLoss := and (eq .Values.mode "job") (not $given.failUntilReleased) }}
    - { action: FailIndex, onExitCodes: { containerName: relight, operator: In, values: {{ ternary "[13, 15]" "[13, 15, 16]" $retriesLoss }} } }
    {{- if and (eq .Values.mode "restore") (has "--salvage" ($given.arguments | default list)) }}
    # A retry would skip the salvaged streams and succeed, which would hide the lost messages.
    - { action: FailIndex, onExitCodes: { containerName: relight, operator: In, values: [3] } }
    {{- end }}
    # Retry on failed, incomplete, locked or unreachable. Unlisted codes, such as 137 (SIGKILL), are retried too.
    - { action: Count, onExitCodes: { containerName: relight, operator: In, values: [1, 3, 11, 14] } }
template: {{- include "relight.pod" (dict "root" . "component" .Values.mode) | nindent 2 }}
{{- end }}

{{- if eq .Values.mode "job" }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "relight.metadata" (dict "root" . "name" (include "relight.name" .)) | trim | nindent 2 }}
spec:
  schedule: {{ .Values.job.schedule | quote }}
  {{- with .Values.job.timeZone }}
  timeZone: {{ . }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata: {{- include "relight.metadata" (dict "root" .) | trim | nindent 6 }}
    spec: {{- include "relight.job" . | nindent 6 }}
{{- else if ne .Values.mode "agent" }}
apiVersion: batch/v1
kind: Job
{{- /* Jobs are immutable, so each `helm upgrade` creates a new Job. */}}
metadata: {{- include "relight.metadata" (dict "root" . "name" (printf "%s-%d" (include "relight.name" .) .Release.Revision)) | trim | nindent 2 }}
spec: {{- include "relight.job" . | nindent 2 }}
{{- end }}
