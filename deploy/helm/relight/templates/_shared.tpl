{{- /* Resources that the pods depend on. Takes `root`, `name` and optionally `annotations`. */}}
{{- define "relight.shared" -}}
{{- $values := .root.Values -}}
{{- $metadata := include "relight.metadata" . | trim | nindent 2 -}}
{{- if include "relight.isConfigured" .root }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- $metadata }}
data: {{- dict "relight.yaml" (include "relight.configuration" .root) | toYaml | nindent 2 }}
{{- end }}
{{- if include "relight.makesServiceAccount" .root }}
{{- $account := $values.serviceAccount }}
{{- $annotations := merge dict (.annotations | default dict) ($account.annotations | default dict) }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "relight.metadata" (dict "root" .root "name" (include "relight.serviceAccount" .root) "labels" $account.labels "annotations" $annotations) | trim | nindent 2 }}
automountServiceAccountToken: {{ $account.automount | default false }}
{{- end }}
{{- if $values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- $metadata }}
spec:
  podSelector:
    matchLabels: {{- include "relight.selector" .root | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- if eq $values.mode "agent" }}
  ingress:
    - ports:
        - { port: {{ include "relight.port" .root }} }
      {{- with $values.networkPolicy.admit }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- end }}
  egress:
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53 }
        {{- range $values.networkPolicy.connectTo }}
        - { port: {{ . }} }
        {{- end }}
{{- end }}
{{- end }}

{{- /* A restore or drill release reuses the agents' service account, because two releases cannot own the same resource. */}}
{{- define "relight.makesServiceAccount" -}}
{{- if include "relight.wantsServiceAccount" . -}}
  {{- $name := .Values.serviceAccount.name -}}
  {{- $found := dict -}}
  {{- if and $name (has .Values.mode (list "restore" "drill")) -}}
    {{- $found = lookup "v1" "ServiceAccount" (include "relight.namespace" .) $name -}}
  {{- end -}}
  {{- if or (not $found) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found) .Release.Name) }}true{{ end -}}
{{- end -}}
{{- end }}
