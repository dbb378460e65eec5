{{- /* The user's configuration as text, whether it was written as a string or as a map. */}}
{{- define "relight.configurationText" -}}
{{- if kindIs "string" .Values.configuration -}}
  {{- .Values.configuration -}}
{{- else if .Values.configuration -}}
  {{- include "relight.renderMap" .Values.configuration -}}
{{- else -}}
  {{- include "relight.defaultConfiguration" . -}}
{{- end -}}
{{- end }}

{{- define "relight.defaultConfiguration" -}}
{{- "server: nats://nats:4222\nrepository: /backups/nats\n" -}}
{{- end }}

{{- /* The configuration's top-level keys and those of `web`, in lower case and without separators. */}}
{{- define "relight.settings" -}}
{{- /* The agent accepts ${VARIABLE} in places where it is not valid YAML. */ -}}
{{- $parsed := regexReplaceAll "\\$\\{[^{}]*\\}" (include "relight.configurationText" .) "$$" | fromYaml -}}
{{- with $parsed.Error }}{{ fail (printf "\n\n`configuration` is not valid YAML: %s" .) }}{{ end -}}
{{- $settings := include "relight.plainKeys" $parsed | fromYaml -}}
{{- $web := include "relight.plainKeys" (ternary $settings.web dict (kindIs "map" $settings.web)) | fromYaml -}}
{{- set $settings "web" $web | toYaml -}}
{{- end }}

{{- define "relight.plainKeys" -}}
{{- $plain := dict -}}
{{- range $key, $value := . }}{{ $_ := set $plain (regexReplaceAll "[_-]" (lower $key) "") $value }}{{ end -}}
{{- toYaml $plain -}}
{{- end }}

{{- /* Non-empty if the pods mount relight.yaml. A CronJob does not if its repository is set elsewhere, or may be set in a Secret. */}}
{{- define "relight.isConfigured" -}}
{{- $isDefault := eq (include "relight.configurationText" .) (include "relight.defaultConfiguration" .) -}}
{{- $mayBeElsewhere := and $isDefault (or .Values.secrets.files (and (or .Values.secrets.environment .Values.extraEnv .Values.envFrom) (not .Values.claims.backups))) -}}
{{- if or (ne .Values.mode "job") (not (or (include "relight.jobRepository" .) $mayBeElsewhere)) }}true{{ end -}}
{{- end }}

{{- /* The repository set in the CronJob's arguments or environment. */}}
{{- define "relight.jobRepository" -}}
{{- $flag := regexFind " (-r|--repository)[ =][^ ]+" (join " " .Values.job.arguments) -}}
{{- regexReplaceAll "^ [^ =]+[ =]" $flag "" | default .Values.environment.RELIGHT_REPOSITORY | default "" -}}
{{- end }}

{{- define "relight.isWholeSite" -}}
{{- $settings := include "relight.settings" . | fromYaml -}}
{{- if ternary $settings.allaccounts .Values.secrets.signingKeys (hasKey $settings "allaccounts") }}true{{ end -}}
{{- end }}

{{- /* The final relight.yaml. The chart appends its own keys, so that line numbers in errors match a string `configuration`. */}}
{{- define "relight.configuration" -}}
{{- $settings := include "relight.settings" . | fromYaml -}}
{{- $added := dict "listen" "0.0.0.0:8420" -}}
{{- if .Values.secrets.systemCreds }}{{ $_ := set $added "system_creds" "/run/relight/system/sys.creds" }}{{ end -}}
{{- if .Values.secrets.signingKeys -}}
  {{- $_ := set $added "signing_keys" "/run/relight/signing-keys" }}{{ $_ := set $added "all_accounts" true -}}
{{- end -}}
{{- range $key, $_ := $added }}{{ if hasKey $settings (replace "_" "" $key) }}{{ $_ := unset $added $key }}{{ end }}{{ end -}}
{{- $text := trimSuffix "\n" (include "relight.configurationText" .) -}}
{{- if $added -}}
  {{- $text = printf "%s\n%s" $text (toYaml $added) -}}
  {{- $whole := regexReplaceAll "\\$\\{[^{}]*\\}" $text "$$" | fromYaml -}}
  {{- if not (hasKey $whole (keys $added | first)) -}}
    {{- fail (printf "\n\nFailed to add `%s` to `configuration`. Put each top-level key on its own line without indentation, or use a map instead of a string." (keys $added | sortAlpha | join "`, `")) -}}
  {{- end -}}
{{- end -}}
{{- printf "%s\n" $text -}}
{{- end }}

{{- /* The agent's port. */}}
{{- define "relight.port" -}}
{{- $listen := (include "relight.settings" . | fromYaml).listen | default "0.0.0.0:8420" | toString -}}
{{- if not (regexMatch "^(0\\.0\\.0\\.0|\\[::\\]):[1-9][0-9]*$" $listen) -}}
  {{- fail "\n\nKubernetes probes cannot reach the `listen` address in `configuration`. Remove `listen`, or set it to 0.0.0.0:8420. Without `web.users_file`, the web UI is still only accessible through port forwarding." -}}
{{- end -}}
{{- splitList ":" $listen | last -}}
{{- end }}

{{- /* https if the configuration sets a certificate, otherwise http. */}}
{{- define "relight.scheme" -}}
{{- ternary "https" "http" (hasKey (include "relight.settings" . | fromYaml).web "tlscert") -}}
{{- end }}
