{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge (include "baton.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  # The alert rules expect the job `baton` and a label `cluster`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "baton.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      scheme: https
      tlsConfig:
        serverName: {{ include "baton.apiHost" . }}
        ca:
          secret: { name: {{ include "baton.tlsSecret" . }}, key: ca.crt }
      authorization:
        credentials: { name: {{ (include "baton.keys" . | fromJson).metrics.secret }}, key: key }
      relabelings:
        - { action: replace, targetLabel: cluster, replacement: "{{ .Release.Namespace }}/{{ .Release.Name }}" }
{{- end }}
