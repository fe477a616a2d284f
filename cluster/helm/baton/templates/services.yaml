apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "baton.nodeLabels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node cannot become ready before it has found its peers.
  publishNotReadyAddresses: true
  selector: {{- include "baton.nodeLabels" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7400 }
    - { name: peer, port: 7401 }
    - { name: http, port: 7402 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "baton.labels" . | nindent 4 }}
spec:
  selector: {{- include "baton.nodeLabels" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7400 }
    - { name: http, port: 7402, appProtocol: https }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-public
  labels: {{- include "baton.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.public.service.annotations }}
spec:
  type: {{ .Values.public.service.type }}
  selector: {{- include "baton.nodeLabels" . | nindent 4 }}
  ports:
    - { name: public, port: 7403, appProtocol: https }
