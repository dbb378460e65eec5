{{- define "relight.shortName" -}}
{{- .Values.nameOverride | default .Chart.Name | trunc 63 | trimSuffix "-" -}}
{{- end }}

{{- define "relight.name" -}}
{{- $short := include "relight.shortName" . -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" .Release.Name $short) (contains $short .Release.Name)) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "relight.selector" -}}
app.kubernetes.io/name: {{ include "relight.shortName" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "relight.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace -}}
{{- end }}

{{- define "relight.image" -}}
{{- $image := .Values.image -}}
{{- $registry := $image.registry | default ((.Values.global).image).registry -}}
{{- $name := $image.repository -}}
{{- if $registry -}}
  {{- $name = printf "%s/%s" $registry $name -}}
{{- else if eq $name "relight" -}}
  {{- /* A released chart records its image in an annotation. */ -}}
  {{- $name = index (.Chart.Annotations | default dict) "relight/image" | default $name -}}
{{- end -}}
{{- $name }}{{ if $image.digest }}@{{ $image.digest }}{{ else }}:{{ $image.tag | default .Chart.AppVersion }}{{ end -}}
{{- end }}

{{- /* Merges a list of maps and converts the values to strings. The last map wins. */}}
{{- define "relight.strings" -}}
{{- $all := dict -}}
{{- range . }}{{ range $name, $value := . }}{{ $_ := set $all $name (toString $value) }}{{ end }}{{ end -}}
{{- toYaml $all -}}
{{- end }}

{{- /* The metadata of an object. Takes `root`, and optionally `name`, `namespace`, `labels` and `annotations`. */}}
{{- define "relight.metadata" -}}
{{- $selector := include "relight.selector" .root | fromYaml -}}
{{- $chart := printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" -}}
{{- $standard := dict "helm.sh/chart" $chart "app.kubernetes.io/version" .root.Chart.AppVersion "app.kubernetes.io/managed-by" .root.Release.Service -}}
{{- if .name }}
name: {{ .name }}
namespace: {{ .namespace | default (include "relight.namespace" .root) | quote }}
{{- end }}
labels: {{- include "relight.strings" (list $standard (.root.Values.global).labels .root.Values.commonLabels .labels $selector) | nindent 2 }}
{{- if or .root.Values.commonAnnotations .annotations }}
annotations: {{- include "relight.strings" (list .root.Values.commonAnnotations .annotations) | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The name of the pods' service account. Empty for the namespace's default. */}}
{{- define "relight.serviceAccount" -}}
{{- $generated := ternary "" (include "relight.name" .) (empty (include "relight.wantsServiceAccount" .)) -}}
{{- .Values.serviceAccount.name | default $generated -}}
{{- end }}

{{- /* Non-empty if serviceAccount.create is true, or is unset while the account has annotations. */}}
{{- define "relight.wantsServiceAccount" -}}
{{- $account := .Values.serviceAccount -}}
{{- if ternary $account.create $account.annotations (kindIs "bool" $account.create) }}true{{ end -}}
{{- end }}

{{- /* Number of shards. Always 1 for a command without --shard, such as `prune`. */}}
{{- define "relight.shards" -}}
{{- $isShared := or (ne .Values.mode "job") (regexMatch "^(backup|restore|verify|drill restore)( |$)" (join " " .Values.job.arguments)) -}}
{{- ternary (int .Values.shards) 1 $isShared -}}
{{- end }}

{{- /* Non-empty if the command gets --shard. A restore that does not merge needs the flag to resume in a new pod. */}}
{{- define "relight.isSharded" -}}
{{- $isPlainRestore := and (eq .Values.mode "restore") (ne .Values.restore.ifExists "merge") -}}
{{- if or $isPlainRestore (ne (include "relight.shards" .) "1") }}true{{ end -}}
{{- end }}

{{- /* The arguments for `relight`, as the list `words`. */}}
{{- define "relight.arguments" -}}
{{- $command := list "agent" -}}
{{- $rest := list -}}
{{- if eq .Values.mode "job" -}}
  {{- $length := ternary 2 1 (hasPrefix "drill restore" (join " " .Values.job.arguments)) -}}
  {{- $command = slice .Values.job.arguments 0 $length -}}
  {{- $rest = slice .Values.job.arguments $length -}}
  {{- if and .Values.job.failUntilReleased (eq (first $command) "backup") -}}
    {{- $command = append $command "--fail-until-released" -}}
  {{- end -}}
{{- else if eq .Values.mode "restore" -}}
  {{- $given := .Values.restore -}}
  {{- $command = list "restore" $given.snapshot "--if-exists" $given.ifExists -}}
  {{- if or (eq (last $command) "merge") (include "relight.isWholeSite" .) }}{{ $command = append $command "--yes" }}{{ end -}}
  {{- $rest = $given.arguments | default list -}}
{{- else if eq .Values.mode "drill" -}}
  {{- $command = list "drill" "restore" .Values.drill.snapshot -}}
  {{- $rest = .Values.drill.arguments | default list -}}
{{- end -}}
{{- if and (has .Values.mode (list "restore" "drill")) (include "relight.isWholeSite" .) -}}
  {{- $command = append $command "--all-accounts" -}}
{{- end -}}
{{- if include "relight.isSharded" . -}}
  {{- $command = concat $command (list "--shard" (printf "$(SHARD_INDEX)/%s" (include "relight.shards" .))) -}}
{{- end -}}
{{- /* Helm reads the numbers of a file as floats, and would print a million as 1e+06. */ -}}
{{- range $rest }}{{ $command = append $command (ternary (int64 .) . (kindIs "float64" .) | toString) }}{{ end -}}
{{- toYaml (dict "words" $command) -}}
{{- end }}
