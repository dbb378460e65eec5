{{- if and .Values.ingress.enabled (eq .Values.mode "agent") }}
{{- $ingress := .Values.ingress }}
{{- $web := (include "relight.settings" . | fromYaml).web }}
{{- if not $ingress.host }}{{ fail "\n\n`ingress.host` is required, for example relight.example.com." }}{{ end }}
{{- if not (and $web.usersfile (or $web.publicurl $web.tlscert)) }}
{{- fail (printf "\n\nAn ingress requires web UI authentication. Store the output of `relight web user alice` under the key `users` in the `secrets.files` Secret, and add this to `configuration`:\n\nweb:\n  users_file: users\n  public_url: https://%s" $ingress.host) }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "relight.metadata" (dict "root" . "name" (include "relight.name" .) "annotations" $ingress.annotations) | trim | nindent 2 }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $ingress.host }}]
      {{- with $ingress.tlsSecret }}
      secretName: {{ . }}
      {{- end }}
  rules:
    - host: {{ quote $ingress.host }}
      http:
        paths:
          - path: {{ toString $web.publicurl | regexFind "^https://[^/]+/[^?#$]*$" | urlParse | pluck "path" | first | trimSuffix "/" | default "/" | quote }}
            pathType: Prefix
            backend:
              service: { name: {{ include "relight.name" . }}, port: { name: http } }
{{- end }}
