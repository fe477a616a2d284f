{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "baton.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "baton.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7401 }]
      from:
        - podSelector:
            matchLabels: {{- include "baton.nodeLabels" . | nindent 14 }}
    # For the jobs that take backups and decommission nodes.
    - ports: [{ port: 7400 }]
      from:
        - podSelector:
            matchLabels: {{- include "baton.labels" . | nindent 14 }}
    - ports: [{ port: 7400 }]
      from: {{ toJson .Values.networkPolicy.grpcFrom }}
    - ports: [{ port: 7402 }]
      from: {{ toJson .Values.networkPolicy.httpFrom }}
    - ports: [{ port: 7403 }]
      from: {{ toJson .Values.networkPolicy.publicFrom }}
{{- end }}
