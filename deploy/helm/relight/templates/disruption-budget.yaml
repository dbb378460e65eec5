{{- $budget := .Values.podDisruptionBudget }}
{{- if and $budget.enabled (eq .Values.mode "agent") }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "relight.metadata" (dict "root" . "name" (include "relight.name" .)) | trim | nindent 2 }}
spec:
  maxUnavailable: {{ $budget.maxUnavailable }}
  # An agent that fails to start must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "relight.selector" . | nindent 6 }}
    # Select agents only. A matching Job pod, such as a failed pre-upgrade check, would block all evictions.
    matchExpressions:
      - key: app.kubernetes.io/component
        operator: In
        values:
          - agent
          {{- range untilStep 1 (int .Values.replicas) 1 }}
          - standby{{ . }}
          {{- end }}
{{- end }}
