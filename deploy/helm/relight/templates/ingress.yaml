{{- if and (.Values.ingress).enabled (eq .Values.mode "agent") }}
{{- $ingress := .Values.ingress }}
{{- $page := (include "relight.settings" . | fromYaml).page }}
{{- if not $ingress.host }}{{ fail "\n\nAn ingress needs `ingress.host`, such as relight.example.com." }}{{ end }}
{{- if not (and $page.signin (or $page.behindproxy $page.certificate)) }}
{{- fail (printf "\n\nThe page answers an ingress only if people sign in. Put the output of `relight web user alice` into the entry `users` of `secrets.files`, and add to `configuration`:\n\npage:\n  sign in: users\n  behind proxy: https://%s" $ingress.host) }}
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
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ include "relight.name" . }}, port: { name: http } }
{{- end }}
