{{- /*
The template of all pods. Takes `root` and `component`, and for the pods of hooks also `arguments` and
`configMap`.
*/}}
{{- define "relight.pod" -}}
{{- $values := .root.Values -}}
{{- $isAgent := and (eq $values.mode "agent") (not .arguments) -}}
{{- $isConfigured := include "relight.isConfigured" .root -}}
{{- $environment := $values.environment | default dict -}}
{{- $labels := merge (dict "app.kubernetes.io/component" .component) ($values.podLabels | default dict) -}}
{{- $annotations := deepCopy ($values.podAnnotations | default dict) -}}
{{- if $isAgent -}}
  {{- /* Restart the pods when the configuration changes. */ -}}
  {{- $_ := set $annotations "checksum/configuration" (include "relight.configuration" .root | sha256sum) -}}
{{- end -}}
metadata: {{- include "relight.metadata" (dict "root" .root "labels" $labels "annotations" $annotations) | trim | nindent 2 }}
spec:
  automountServiceAccountToken: {{ $values.serviceAccount.automount | default false }}
  enableServiceLinks: false
  {{- with include "relight.serviceAccount" .root }}
  serviceAccountName: {{ . }}
  {{- end }}
  {{- $pullSecrets := $values.image.pullSecrets | default list }}
  {{- range $values.imagePullSecrets }}{{ $pullSecrets = append $pullSecrets (ternary (dict "name" .) . (kindIs "string" .)) }}{{ end }}
  {{- range (($values.global).image).pullSecretNames }}{{ $pullSecrets = append $pullSecrets (dict "name" .) }}{{ end }}
  {{- with $pullSecrets }}
  imagePullSecrets: {{- uniq . | toYaml | nindent 4 }}
  {{- end }}
  {{- range $key, $value := pick $values "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" }}
  {{- with $value }}
  {{ $key }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- if not $isAgent }}
  restartPolicy: Never
  {{- end }}
  securityContext: {{- toYaml $values.podSecurityContext | nindent 4 }}
  {{- $initContainers := $values.initContainers | default list }}
  {{- if not $isAgent }}
  {{- /* An ordinary container that keeps running would keep the Job from completing. */}}
  {{- range $values.extraContainers }}{{ $initContainers = append $initContainers (merge (dict "restartPolicy" "Always") .) }}{{ end }}
  {{- end }}
  {{- with $initContainers }}
  initContainers: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: relight
      image: {{ include "relight.image" .root | quote }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args: {{- .arguments | default (include "relight.arguments" .root | fromYaml).words | toYaml | nindent 8 }}
      # Shows the cause of a failure in `kubectl describe`.
      terminationMessagePolicy: FallbackToLogsOnError
      {{- if $isAgent }}
      {{- $scheme := include "relight.scheme" .root | upper }}
      ports:
        - { name: http, containerPort: {{ include "relight.port" .root }} }
      # Do not use /readyz: the web UI and metrics must stay reachable while the repository is unavailable.
      readinessProbe:
        httpGet: { path: /healthz, port: http, scheme: {{ $scheme }} }
        timeoutSeconds: 5
      livenessProbe:
        httpGet: { path: /healthz, port: http, scheme: {{ $scheme }} }
        timeoutSeconds: 10
        # The agent only responds after opening the repository, which can take minutes.
        periodSeconds: 60
        failureThreshold: 5
      {{- end }}
      env:
        {{- if and (include "relight.isSharded" .root) (not .arguments) }}
        - name: SHARD_INDEX
          valueFrom:
            fieldRef:
              {{- if $isAgent }}
              fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
              {{- else }}
              fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
              {{- end }}
        {{- if or (eq $values.mode "restore") (and (eq $values.mode "job") (eq (first $values.job.arguments) "restore")) }}
        # All pods of the Job, including replacements, share one restore plan.
        - name: RELIGHT_RESTORE_ID
          valueFrom:
            fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" }
        {{- end }}
        {{- end }}
        {{- if and $isConfigured (not (hasKey $environment "RELIGHT_CONFIG")) }}
        - { name: RELIGHT_CONFIG, value: /etc/relight/relight.yaml }
        {{- end }}
        {{- if $isAgent }}
        # For the kubectl command that the web UI shows to a visitor without its token.
        - { name: RELIGHT_POD_NAMESPACE, value: {{ include "relight.namespace" .root | quote }} }
        {{- end }}
        {{- if not (hasKey $environment "RELIGHT_DRILL_SPACE") }}
        # An emptyDir sizeLimit is not a quota. The pod sees the node's free space, and is evicted if it exceeds the limit.
        - { name: RELIGHT_DRILL_SPACE, value: {{ $values.temporarySpace | toString | quote }} }
        {{- end }}
        {{- range $name, $value := $environment }}
        - { name: {{ $name }}, value: {{ $value | toString | quote }} }
        {{- end }}
        {{- with $values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- $envFrom := $values.envFrom | default list }}
      {{- with $values.secrets.environment }}{{ $envFrom = prepend $envFrom (dict "secretRef" (dict "name" .)) }}{{ end }}
      {{- with $envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext: {{- toYaml $values.securityContext | nindent 8 }}
      {{- $resources := deepCopy ($values.resources | default dict) }}
      {{- if and (eq $values.mode "drill") (not $values.temporaryStorageClass) }}
      {{- /* The request makes the scheduler choose a node with enough disk space. */}}
      {{- $resources = merge $resources (dict "requests" (dict "ephemeral-storage" $values.temporarySpace)) }}
      {{- end }}
      resources: {{- toYaml $resources | nindent 8 }}
      volumeMounts:
        {{- if or $isConfigured $values.secrets.files }}
        - { name: files, mountPath: /etc/relight, readOnly: true }
        {{- end }}
        {{- if $values.secrets.systemCreds }}
        - { name: system-creds, mountPath: /run/relight/system, readOnly: true }
        {{- end }}
        {{- if $values.secrets.signingKeys }}
        - { name: signing-keys, mountPath: /run/relight/signing-keys, readOnly: true }
        {{- end }}
        - { name: temporary, mountPath: /tmp }
        - { name: state, mountPath: /var/lib/relight }
        {{- if $values.claims.backups }}
        - { name: backups, mountPath: /backups }
        {{- end }}
        {{- with $values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if and $isAgent $values.extraContainers }}
    {{- toYaml $values.extraContainers | nindent 4 }}
    {{- end }}
  volumes:
    {{- if or $isConfigured $values.secrets.files }}
    - name: files
      projected:
        defaultMode: 0440
        sources:
          {{- if $isConfigured }}
          - configMap: { name: {{ .configMap | default (include "relight.name" .root) }} }
          {{- end }}
          {{- with $values.secrets.files }}
          - secret: { name: {{ . }} }
          {{- end }}
    {{- end }}
    {{- with $values.secrets.systemCreds }}
    - name: system-creds
      secret: { secretName: {{ . }}, defaultMode: 0440, items: [{ key: sys.creds, path: sys.creds }] }
    {{- end }}
    {{- with $values.secrets.signingKeys }}
    - name: signing-keys
      secret: { secretName: {{ . }}, defaultMode: 0440 }
    {{- end }}
    - name: temporary
      {{- if $values.temporaryStorageClass }}
      ephemeral:
        volumeClaimTemplate:
          spec:
            accessModes: [ReadWriteOnce]
            storageClassName: {{ $values.temporaryStorageClass }}
            resources: { requests: { storage: {{ $values.temporarySpace }} } }
      {{- else }}
      emptyDir: { sizeLimit: {{ $values.temporarySpace }} }
      {{- end }}
    - name: state
      {{- if $values.claims.state }}
      persistentVolumeClaim: { claimName: {{ $values.claims.state }} }
      {{- else }}
      emptyDir: {}
      {{- end }}
    {{- with $values.claims.backups }}
    - name: backups
      persistentVolumeClaim: { claimName: {{ . }} }
    {{- end }}
    {{- with $values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
