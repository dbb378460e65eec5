{{- with .Values.serviceAccountAnnotations }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "relight.serviceAccount" $ }}
  labels: {{- include "relight.labels" $ | nindent 4 }}
  annotations:
    {{- range $name, $value := . }}
    {{ $name }}: {{ $value | toString | quote }}
    {{- end }}
automountServiceAccountToken: false
{{- end }}
