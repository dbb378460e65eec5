{{- if eq .Values.mode "agent" }}
{{- $name := include "relight.name" . }}
{{- $shards := include "relight.shards" . | int }}
{{- $port := include "relight.port" . }}
{{- /* The pod ordinal is the shard index, so each set of standby agents needs its own StatefulSet. */}}
{{- range $replica := until (max 1 .Values.replicas | int) }}
{{- $setName := ternary $name (printf "%s-standby%d" (trunc 42 $name | trimSuffix "-") $replica) (eq $replica 0) }}
{{- $component := ternary "agent" (printf "standby%d" $replica) (eq $replica 0) }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "relight.metadata" (dict "root" $ "name" $setName) | trim | nindent 2 }}
spec:
  replicas: {{ ternary 0 $shards (eq (int $.Values.replicas) 0) }}
  serviceName: {{ $name }}-agents
  # Starts shards independently, and lets an upgrade replace a pod that never became ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "relight.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  template: {{- include "relight.pod" (dict "root" $ "component" $component) | nindent 4 }}
---
{{- end }}
apiVersion: v1
kind: Service
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "annotations" .Values.service.annotations) | trim | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "relight.selector" . | nindent 4 }}
    # Web UI sessions and plans are kept in memory, so route to a single pod. Every pod shows all streams.
    app.kubernetes.io/component: agent
    {{- if gt $shards 1 }}
    apps.kubernetes.io/pod-index: "0"
    {{- end }}
  ports:
    - { name: http, port: {{ .Values.service.port | default $port }}, targetPort: http }
---
apiVersion: v1
kind: Service
metadata: {{- include "relight.metadata" (dict "root" . "name" (printf "%s-agents" $name) "labels" (dict "app.kubernetes.io/component" "agents")) | trim | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- include "relight.selector" . | nindent 4 }}
  ports:
    - { name: metrics, port: {{ $port }}, targetPort: http }
{{- end }}
