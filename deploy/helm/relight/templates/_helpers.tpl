{{- define "relight.name" -}}
{{- $name := ternary .Release.Name (printf "%s-relight" .Release.Name) (contains "relight" .Release.Name) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "relight.labels" -}}
app.kubernetes.io/name: relight
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The name of the pods' service account. Empty for the namespace's default. */}}
{{- define "relight.serviceAccount" -}}
{{- .Values.serviceAccountName | default (ternary "" (include "relight.name" .) (empty .Values.serviceAccountAnnotations)) -}}
{{- end }}

{{- /* How the agent answers: with TLS, if its configuration names a certificate. */}}
{{- define "relight.scheme" -}}
{{- /* The agent takes keys in any case, and variables where YAML takes none. */ -}}
{{- $text := regexReplaceAll "\\$\\{[^{}]*\\}" (lower .Values.configuration) "x" -}}
{{- $page := (fromYaml $text).page | default dict -}}
{{- ternary "https" "http" (hasKey $page "certificate") -}}
{{- end }}

{{- /* The template of the pods, for agents and jobs. */}}
{{- define "relight.pod" -}}
{{- $hasFiles := or (eq .Values.mode "agent") .Values.secrets.files -}}
metadata:
  labels: {{- include "relight.labels" . | nindent 4 }}
    {{- range $name, $value := .Values.podLabels }}
    {{ $name }}: {{ $value | toString | quote }}
    {{- end }}
  {{- if or (eq .Values.mode "agent") .Values.podAnnotations }}
  annotations:
    {{- if eq .Values.mode "agent" }}
    # A new configuration starts new pods.
    checksum/configuration: {{ sha256sum .Values.configuration }}
    {{- end }}
    {{- range $name, $value := .Values.podAnnotations }}
    {{ $name }}: {{ $value | toString | quote }}
    {{- end }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "relight.serviceAccount" . }}
  serviceAccountName: {{ . }}
  {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if eq .Values.mode "job" }}
  restartPolicy: Never
  {{- end }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: relight
      image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      {{- if eq .Values.mode "agent" }}
      ports:
        - { name: http, containerPort: 8420 }
      # Not /readyz: the Service must lead to the page and the metrics also while the repository fails.
      readinessProbe:
        httpGet: { path: /healthz, port: http, scheme: {{ include "relight.scheme" . | upper }} }
      livenessProbe:
        httpGet: { path: /healthz, port: http, scheme: {{ include "relight.scheme" . | upper }} }
        # The agent begins to answer when it has opened the repository, which may take minutes.
        periodSeconds: 60
        failureThreshold: 5
      {{- else }}
      {{- $arguments := .Values.job.arguments }}
      {{- if and (ne (toString .Values.job.failUntilReleased) "false") (eq (first $arguments | toString) "backup") }}
      {{- $arguments = concat (list "backup" "--fail-until-released") (rest $arguments) }}
      {{- end }}
      args: {{- toYaml $arguments | nindent 8 }}
      {{- end }}
      env:
        {{- if and (eq .Values.mode "agent") (not (hasKey (.Values.environment | default dict) "RELIGHT_CONFIG")) }}
        - { name: RELIGHT_CONFIG, value: /etc/relight/relight.yaml }
        {{- end }}
        {{- if not (hasKey (.Values.environment | default dict) "RELIGHT_DRILL_SPACE") }}
        # A drill that fills the volume would get the pod evicted.
        - { name: RELIGHT_DRILL_SPACE, value: {{ .Values.temporarySpace | toString | quote }} }
        {{- end }}
        {{- range $name, $value := .Values.environment }}
        - { name: {{ $name }}, value: {{ $value | toString | quote }} }
        {{- end }}
      {{- with .Values.secrets.environment }}
      envFrom:
        - secretRef: { name: {{ . }} }
      {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        {{- if $hasFiles }}
        - { name: files, mountPath: /etc/relight, readOnly: true }
        {{- end }}
        - { name: temporary, mountPath: /tmp }
        - { name: state, mountPath: /var/lib/relight }
        {{- if .Values.claims.backups }}
        - { name: backups, mountPath: /backups }
        {{- end }}
  volumes:
    {{- if $hasFiles }}
    - name: files
      projected:
        defaultMode: 0440
        sources:
          {{- if eq .Values.mode "agent" }}
          - configMap: { name: {{ include "relight.name" . }} }
          {{- end }}
          {{- with .Values.secrets.files }}
          - secret: { name: {{ . }} }
          {{- end }}
    {{- end }}
    - name: temporary
      emptyDir: { sizeLimit: {{ .Values.temporarySpace }} }
    - name: state
      {{- if .Values.claims.state }}
      persistentVolumeClaim: { claimName: {{ .Values.claims.state }} }
      {{- else }}
      emptyDir: {}
      {{- end }}
    {{- with .Values.claims.backups }}
    - name: backups
      persistentVolumeClaim: { claimName: {{ . }} }
    {{- end }}
{{- end }}
