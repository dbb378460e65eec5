{{- /* A restore or drill must never create an empty repository. */}}
{{- if and .Values.init (has .Values.mode (list "agent" "job")) }}
{{- $name := printf "%s-init" (include "relight.name" .) }}
{{- /* The hook runs before the release's resources exist, so it creates its own. */}}
{{- $hook := dict "helm.sh/hook" "pre-install" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- /* Argo CD would run the hook on every sync, and would silently recreate a lost repository. */}}
{{- $_ := set $hook "argocd.argoproj.io/hook" "Skip" }}
{{- $arguments := list "init" "--if-missing" }}
{{- if and (eq .Values.mode "job") (include "relight.jobRepository" .) }}
{{- $arguments = concat $arguments (list "-r" (include "relight.jobRepository" .)) }}
{{- end }}
{{- include "relight.shared" (dict "root" . "name" $name "annotations" $hook) }}
---
apiVersion: batch/v1
kind: Job
{{- $annotations := merge (dict "helm.sh/hook-weight" "1" "helm.sh/hook-output-log-policy" "hook-failed") $hook }}
metadata: {{- include "relight.metadata" (dict "root" . "name" $name "annotations" $annotations) | trim | nindent 2 }}
spec:
  # Helm waits for five minutes.
  activeDeadlineSeconds: 280
  backoffLimit: 2
  podFailurePolicy:
    rules:
      - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
      - { action: FailJob, onExitCodes: { containerName: relight, operator: In, values: [2, 12, 13] } }
  template: {{- include "relight.pod" (dict "root" . "component" "init" "arguments" $arguments "configMap" $name) | nindent 4 }}
{{- end }}
