{{- /* The top keys of the user's configuration, in lower case and without spaces. `page` has its keys likewise. */}}
{{- define "relight.settings" -}}
{{- /* The agent takes variables where YAML takes none. */ -}}
{{- $given := regexReplaceAll "\\$\\{[^{}]*\\}" .Values.configuration "$$" | fromYaml -}}
{{- with $given.Error }}{{ fail (printf "\n\n`configuration` must be the text of a relight.yaml: %s" .) }}{{ end -}}
{{- $settings := include "relight.plainKeys" $given | fromYaml -}}
{{- $page := ternary $settings.page dict (kindIs "map" $settings.page) -}}
{{- set $settings "page" (include "relight.plainKeys" $page | fromYaml) | toYaml -}}
{{- end }}

{{- define "relight.plainKeys" -}}
{{- $plain := dict -}}
{{- range $key, $value := . }}{{ $_ := set $plain (regexReplaceAll "[ _-]" (lower $key) "") $value }}{{ end -}}
{{- toYaml $plain -}}
{{- end }}

{{- /* Not empty if the pods get relight.yaml. A job does not if its repository is named elsewhere, or may be in a secret. */}}
{{- define "relight.isConfigured" -}}
{{- $isDefault := eq .Values.configuration "server: nats://nats:4222\nrepository: /backups/nats\n" -}}
{{- $mayBeElsewhere := and $isDefault (or .Values.secrets.files (and (or .Values.secrets.environment .Values.extraEnv) (not .Values.claims.backups))) -}}
{{- if or (ne .Values.mode "job") (not (or (include "relight.jobRepository" .) $mayBeElsewhere)) }}true{{ end -}}
{{- end }}

{{- /* The repository that a job's arguments or variables name. */}}
{{- define "relight.jobRepository" -}}
{{- $flag := regexFind " (-r|--repository)[ =][^ ]+" (join " " .Values.job.arguments) -}}
{{- regexReplaceAll "^ [^ =]+[ =]" $flag "" | default (.Values.environment).RELIGHT_REPOSITORY | default "" -}}
{{- end }}

{{- define "relight.isWholeSite" -}}
{{- $settings := include "relight.settings" . | fromYaml -}}
{{- if ternary $settings.allaccounts .Values.secrets.signingKeys (hasKey $settings "allaccounts") }}true{{ end -}}
{{- end }}

{{- /* The text of relight.yaml. The chart's keys come last, so that errors name the lines of the user's file. */}}
{{- define "relight.configuration" -}}
{{- $settings := include "relight.settings" . | fromYaml -}}
{{- $added := dict "listen" "0.0.0.0:8420" -}}
{{- if .Values.secrets.systemCreds }}{{ $_ := set $added "system creds" "/run/relight/system/sys.creds" }}{{ end -}}
{{- if .Values.secrets.signingKeys -}}
  {{- $_ := set $added "signing keys" "/run/relight/signing-keys" }}{{ $_ := set $added "all accounts" true -}}
{{- end -}}
{{- range $key, $_ := $added }}{{ if hasKey $settings (nospace $key) }}{{ $_ := unset $added $key }}{{ end }}{{ end -}}
{{- $text := trimSuffix "\n" .Values.configuration -}}
{{- if $added -}}
  {{- $text = printf "%s\n%s" $text (toYaml $added) -}}
  {{- $whole := regexReplaceAll "\\$\\{[^{}]*\\}" $text "$$" | fromYaml -}}
  {{- if not (hasKey $whole (keys $added | first)) -}}
    {{- fail (printf "\n\nThe chart cannot add `%s` to `configuration`. Begin each top key on a line of its own, without indentation." (keys $added | sortAlpha | join "`, `")) -}}
  {{- end -}}
{{- end -}}
{{- printf "%s\n" $text -}}
{{- end }}

{{- /* The agent's port. */}}
{{- define "relight.port" -}}
{{- $listen := (include "relight.settings" . | fromYaml).listen | default "0.0.0.0:8420" | toString -}}
{{- if not (regexMatch "^(0\\.0\\.0\\.0|\\[::\\]):[1-9][0-9]*$" $listen) -}}
  {{- fail "\n\nKubernetes cannot reach the agent at the `listen` of `configuration`. Remove that line, or write `listen: 0.0.0.0:8420`. Without `sign in`, the page still answers only through a tunnel." -}}
{{- end -}}
{{- splitList ":" $listen | last -}}
{{- end }}

{{- /* How the agent answers: with TLS, if its configuration names a certificate. */}}
{{- define "relight.scheme" -}}
{{- ternary "https" "http" (hasKey (include "relight.settings" . | fromYaml).page "certificate") -}}
{{- end }}
