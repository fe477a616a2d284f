apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "baton.labels" . | nindent 4 }}
data:
  node.toml: |
    {{- .Values.config | trim | nindent 4 }}
