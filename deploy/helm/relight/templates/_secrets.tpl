{{- /* The keys of `configuration` whose values are literal secrets, separated by commas. Never returns a value. */}}
{{- define "relight.literalSecrets" -}}
{{- if include "relight.isConfigured" . -}}
  {{- /* ${NAME:-default} is not valid YAML everywhere. A variable with a default counts as a literal. */ -}}
  {{- $text := regexReplaceAll "\\$\\{\\w+:-([^{}]+)\\}" (include "relight.configurationText" .) "$$-default" -}}
  {{- $parsed := regexReplaceAll "\\$\\{[^{}]*\\}" $text "$$VARIABLE" | fromYaml -}}
  {{- include "relight.secretsBelow" (list list $parsed) | splitList "\n" | compact | uniq | join ", " -}}
{{- end -}}
{{- end }}

{{- /* Takes a list of keys and the value there. Prints the path of each literal secret on its own line. */}}
{{- define "relight.secretsBelow" -}}
{{- $path := first . -}}
{{- $value := last . -}}
{{- if kindIs "map" $value -}}
  {{- range $key, $child := $value }}{{ include "relight.secretsBelow" (list (append $path $key) $child) }}{{ end -}}
{{- else if kindIs "slice" $value -}}
  {{- range $value }}{{ include "relight.secretsBelow" (list $path .) }}{{ end -}}
{{- else if $value -}}
  {{- $key := regexReplaceAll "[_-]" (join "." $path | lower) "" -}}
  {{- $text := toString $value -}}
  {{- /* The path of an Alertmanager URL is no secret, unlike that of a webhook. */ -}}
  {{- $isSecretKey := regexMatch "(^|\\.)(password|token|(slack|webhook|heartbeat)(\\.url)?|headers\\.[^.]*(auth|key|token|secret)[^.]*)$" $key -}}
  {{- $hasVariable := regexMatch "^\\$[A-Za-z_]\\w*$|\\$VARIABLE" $text -}}
  {{- $hasLogin := regexMatch (ternary "@" "://[^/@\\s]+@" (eq $key "server")) (replace "$VARIABLE@" "" $text) -}}
  {{- if or (and $isSecretKey (not $hasVariable)) $hasLogin }}{{ join "." $path }}{{ "\n" }}{{ end -}}
{{- end -}}
{{- end }}
