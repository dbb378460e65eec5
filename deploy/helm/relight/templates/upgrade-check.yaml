{{- /* An upgrade replaces all agents at once, so an invalid configuration would stop all backups and alarms. */}}
{{- $isWanted := and (eq .Values.mode "agent") (gt (int .Values.replicas) 0) .Values.checkBeforeUpgrade }}
{{- /* The hook's pod cannot use a service account that this upgrade has yet to create. */}}
{{- $lacksAccount := and (include "relight.makesServiceAccount" .) (not (lookup "v1" "ServiceAccount" (include "relight.namespace" .) (include "relight.serviceAccount" .))) }}
{{- if and $isWanted (not $lacksAccount) }}
{{- $name := printf "%s-check" (include "relight.name" .) }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- /* Argo CD would run the hook at the first sync too, before the secrets exist. */}}
{{- $_ := set $hook "argocd.argoproj.io/hook" "Skip" }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "annotations" $hook) | trim | nindent 2 }}
data: {{- dict "relight.yaml" (include "relight.configuration" .) | toYaml | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
{{- $annotations := merge (dict "helm.sh/hook-weight" "1" "helm.sh/hook-output-log-policy" "hook-failed") $hook }}
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "annotations" $annotations) | trim | nindent 2 }}
spec:
  # Helm waits for five minutes.
  activeDeadlineSeconds: 280
  backoffLimit: 0
  {{- $pod := include "relight.pod" (dict "root" . "component" "check" "arguments" (list "agent" "--check") "configMap" $name) | fromYaml }}
  {{- $_ := unset $pod.spec "topologySpreadConstraints" }}
  {{- /* A ReadWriteOnce volume can be mounted only on the agent's node, which the agents' own anti-affinity may forbid. */}}
  {{- $beside := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" "agent") (include "relight.selector" . | fromYaml))) }}
  {{- $near := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $beside)) }}
  {{- $_ := set $pod.spec "affinity" (merge (dict "podAffinity" $near) (pick ($pod.spec.affinity | default dict) "nodeAffinity")) }}
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
