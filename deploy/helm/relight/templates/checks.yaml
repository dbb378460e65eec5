{{- /* Makes no object. It refuses values whose pods would fail, or would lose their backups. */}}
{{- $values := .Values }}
{{- $repository := include "relight.jobRepository" . }}
{{- $environment := $values.environment | default dict }}
{{- $settings := dict }}
{{- if hasKey $environment "RELIGHT_CONFIG" }}
  {{- /* The chart cannot read that file. */}}
  {{- $repository = "" }}
{{- else if include "relight.isConfigured" . }}
  {{- $settings = include "relight.settings" . | fromYaml }}
  {{- $repository = $settings.repository | default "" | toString }}
  {{- if not $repository }}{{ fail "\n\n`configuration` names no repository. Add a line such as `repository: s3://bucket/prefix`." }}{{ end }}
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
    {{- fail (printf "\n\nThe repository %s is on no volume that outlives a pod. Name a bucket in `configuration`, such as `repository: s3://bucket/prefix`. Or keep it below /backups, and name a PersistentVolumeClaim with --set claims.backups=NAME." $repository) }}
  {{- end }}
{{- end }}

{{- if ne (include "relight.shards" .) "1" }}
  {{- range $claim := compact $claims }}
    {{- /* Empty for `helm template`, which asks no cluster. */}}
    {{- $modes := dig "spec" "accessModes" list (lookup "v1" "PersistentVolumeClaim" (include "relight.namespace" $) $claim) }}
    {{- if and $modes (not (has "ReadWriteMany" $modes)) }}
      {{- fail (printf "\n\nAll shards mount the claim %s, but it is %s, so pods on other nodes would never start. Use a bucket or a ReadWriteMany claim, or --set shards=1." $claim (first $modes)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if and $values.init (not (or $values.secrets.environment $values.secrets.files $values.extraEnv $values.extraVolumes $environment.RELIGHT_PASSWORD $settings.passwordcommand)) }}
  {{- fail "\n\nA new repository needs a password. Put RELIGHT_PASSWORD into a secret, and name that with --set secrets.environment=NAME." }}
{{- end }}

{{- if and $values.secrets.signingKeys (not (or $values.secrets.systemCreds $settings.systemcreds $settings.systemcontext)) }}
  {{- fail "\n\nRelight finds the accounts of `secrets.signingKeys` through the system account. Put its credentials into the entry sys.creds of a secret, and name that with --set secrets.systemCreds=NAME." }}
{{- end }}
