{{- /* Validation only. Rejects values that would make pods fail or lose backups. */}}
{{- $values := .Values }}
{{- if kindIs "map" $values.configuration }}
  {{- range $key, $value := $values.configuration }}
    {{- if and (eq (lower $key) "targets") (kindIs "map" $value) }}{{ include "relight.checkTargets" $value }}{{ end }}
  {{- end }}
{{- end }}

{{- $repository := include "relight.jobRepository" . }}
{{- $environment := $values.environment | default dict }}
{{- $settings := dict }}
{{- if hasKey $environment "RELIGHT_CONFIG" }}
  {{- /* The chart cannot read that file. */}}
  {{- $repository = "" }}
{{- else if include "relight.isConfigured" . }}
  {{- $settings = include "relight.settings" . | fromYaml }}
  {{- $repository = $settings.repository | default "" | toString }}
  {{- if not $repository }}{{ fail "\n\n`configuration` does not specify a repository. Add one, for example `repository: s3://bucket/prefix`." }}{{ end }}
{{- end }}

{{- $claims := list $values.claims.backups $values.claims.state }}
{{- if and $repository (not (regexMatch "://|^\\$|^(s3|gs|azure):" $repository)) }}
  {{- $lasting := dict "/backups" $values.claims.backups "/var/lib/relight" $values.claims.state }}
  {{- range $mount := $values.extraVolumeMounts }}
    {{- range $volume := $values.extraVolumes }}
      {{- if and (eq $volume.name $mount.name) (not (hasKey $volume "emptyDir")) (not (hasKey $volume "ephemeral")) }}
        {{- $_ := set $lasting (trimSuffix "/" $mount.mountPath) true }}
        {{- if hasPrefix $mount.mountPath $repository }}{{ $claims = append $claims ($volume.persistentVolumeClaim).claimName }}{{ end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $isMounted := false }}
  {{- range $path, $isThere := $lasting }}
    {{- if and $isThere (hasPrefix (printf "%s/" $path) (printf "%s/" (clean $repository))) }}{{ $isMounted = true }}{{ end }}
  {{- end }}
  {{- if not $isMounted }}
    {{- fail (printf "\n\nRepository %s is not on a persistent volume. Use a bucket in `configuration`, for example `repository: s3://bucket/prefix`. Alternatively, use a path under /backups and mount a PersistentVolumeClaim with --set claims.backups=NAME." $repository) }}
  {{- end }}
{{- end }}

{{- if ne (include "relight.shards" .) "1" }}
  {{- range $claim := compact $claims }}
    {{- /* Empty for `helm template`, which does not contact the cluster. */}}
    {{- $modes := dig "spec" "accessModes" list (lookup "v1" "PersistentVolumeClaim" (include "relight.namespace" $) $claim) }}
    {{- if and $modes (not (has "ReadWriteMany" $modes)) }}
      {{- fail (printf "\n\nPersistentVolumeClaim %s is %s, so shards on different nodes cannot mount it. Use a bucket, a ReadWriteMany claim, or --set shards=1." $claim (first $modes)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if and $values.init (not (or $values.secrets.environment $values.secrets.files $values.extraEnv $values.envFrom $values.extraVolumes $environment.RELIGHT_PASSWORD $environment.RELIGHT_PASSWORD_COMMAND $settings.passwordcommand)) }}
  {{- fail "\n\n`init` requires a repository password. Create a Secret with the key RELIGHT_PASSWORD, and pass --set secrets.environment=NAME." }}
{{- end }}

{{- if and $values.secrets.signingKeys (not (or $values.secrets.systemCreds $settings.systemcreds $settings.systemcontext)) }}
  {{- fail "\n\n`secrets.signingKeys` requires system account credentials. Create a Secret with the key sys.creds, and pass --set secrets.systemCreds=NAME." }}
{{- end }}
