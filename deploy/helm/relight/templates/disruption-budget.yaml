{{- $budget := .Values.podDisruptionBudget | default dict }}
{{- if and (dig "enabled" true $budget) (eq .Values.mode "agent") }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "relight.metadata" (dict "root" . "name" (include "relight.name" .)) | trim | nindent 2 }}
spec:
  maxUnavailable: {{ dig "maxUnavailable" 1 $budget }}
  # An agent that cannot start must not keep its node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "relight.selector" . | nindent 6 }}
    # Only the agents. A budget cannot count the pod of a Job, such as a failed check, and would then allow no eviction.
    matchExpressions:
      - key: app.kubernetes.io/component
        operator: In
        values:
          - agent
          {{- range untilStep 1 (int .Values.replicas) 1 }}
          - standby{{ . }}
          {{- end }}
{{- end }}
