{{- if eq .Values.mode "agent" }}
{{- $name := include "relight.name" . }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "labels" .Values.serviceMonitor.labels) | trim | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "relight.selector" . | nindent 6 }}
      app.kubernetes.io/component: agents
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The rules would take another name of the job for an agent that has died.
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }} }
      {{- if eq (include "relight.scheme" .) "https" }}
      scheme: https
      # The certificate has the name of the page, and not the address of a pod.
      tlsConfig: { insecureSkipVerify: true }
      {{- end }}
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "labels" .Values.prometheusRule.labels) | trim | nindent 2 }}
spec: {{- .Files.Get "relight.rules.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
