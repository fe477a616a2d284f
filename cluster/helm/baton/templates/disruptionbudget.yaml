apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "baton.labels" . | nindent 4 }}
spec:
  # A shard needs two of its three replicas, however many nodes there are.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "baton.nodeLabels" . | nindent 6 }}
