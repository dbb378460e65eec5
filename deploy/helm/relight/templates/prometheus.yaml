{{- if eq .Values.mode "agent" }}
{{- $name := include "relight.name" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "namespace" .Values.serviceMonitor.namespace "labels" .Values.serviceMonitor.labels) | trim | nindent 2 }}
spec:
  {{- if .Values.serviceMonitor.namespace }}
  namespaceSelector:
    matchNames: [{{ include "relight.namespace" . | quote }}]
  {{- end }}
  selector:
    matchLabels: {{- include "relight.selector" . | nindent 6 }}
      app.kubernetes.io/component: agents
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # Keep the job label stable. RelightNoAgent would treat a renamed job as a dead agent.
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }} }
      {{- if eq (include "relight.scheme" .) "https" }}
      scheme: https
      # The certificate is issued for the web UI's hostname, not for the pod IP.
      tlsConfig: { insecureSkipVerify: true }
      {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "labels" .Values.prometheusRule.labels) | trim | nindent 2 }}
{{- $omittedByMode := dict "named" list "generic" (list "relight-named-alarms") "none" (list "relight-named-alarms" "relight-alarms") }}
{{- $omitted := get $omittedByMode .Values.prometheusRule.alarms }}
{{- $groups := list }}
{{- range $group := (.Files.Get "relight.rules.yaml" | fromYaml).groups }}
  {{- range $rule := ternary list $group.rules (empty $.Values.prometheusRule.runbookUrl) }}
    {{- $url := printf "%s/%s" (trimSuffix "/" $.Values.prometheusRule.runbookUrl) (trimPrefix "docs/" $rule.annotations.runbook) }}
    {{- $_ := set $rule.annotations "runbook_url" $url }}
  {{- end }}
  {{- if not (has $group.name $omitted) }}{{ $groups = append $groups $group }}{{ end }}
{{- end }}
spec: {{- dict "groups" $groups | toYaml | nindent 2 }}
{{- end }}
{{- end }}
