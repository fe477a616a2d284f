{{- define "baton.labels" -}}
app.kubernetes.io/name: baton
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the node pods. The pods of jobs must not match them. */}}
{{- define "baton.nodeLabels" -}}
{{ include "baton.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "baton.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- end }}

{{/* The domain under which each pod has its name. The cluster stores peer addresses, so this must never change. */}}
{{- define "baton.nodesDomain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "baton.apiHost" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "baton.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print .Release.Name "-tls") }}
{{- end }}

{{/*
The number of nodes before this upgrade, or 0 if Helm cannot look it up. The seeds still count the nodes whose pods
`kubectl scale` has stopped.
*/}}
{{- define "baton.previousReplicas" -}}
{{- $pods := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 }}
{{- $seeds := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-seeds") | dig "data" "seeds" "" }}
{{- max $pods (splitList "," $seeds | compact | len) }}
{{- end }}

{{/* All API keys as JSON, including those that the chart needs itself. `secret` is the name of each key's Secret. */}}
{{- define "baton.keys" -}}
{{- $keys := deepCopy (.Values.keys | default dict) }}
{{- if .Values.backup.location }}
{{- $key := $keys.backup | default dict }}
{{- $_ := set $keys "backup" (set $key "roles" (dig "roles" (list "backup") $key)) }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
{{- $keys = merge $keys (dict "metrics" (dict "roles" list)) }}
{{- end }}
{{- range $name, $key := $keys }}
{{- $_ := set $key "secret" ($key.existingSecret | default (print $.Release.Name "-key-" $name)) }}
{{- end }}
{{- toJson $keys }}
{{- end }}

{{/* What all pods share. With baton.containerSecurity it meets the Pod Security level `restricted`. */}}
{{- define "baton.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  {{- if ne (toString .Values.userId) "auto" }}
  {{- $id := .Values.userId | default 10001 | int }}
  runAsUser: {{ $id }}
  runAsGroup: {{ $id }}
  fsGroup: {{ $id }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "baton.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The environment variables of a node, which the value `env` can override. They must not depend on `replicas`. */}}
{{- define "baton.nodeEnv" -}}
{{- $domain := include "baton.nodesDomain" . -}}
env:
- name: BATON__NODE__ZONE
  {{- /* From 1.35 on, Kubernetes copies the zone label of a host to its pods. */}}
  {{- if and (eq .Values.failureZone "zone") (semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version) }}
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
  {{- else }}
  valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
  {{- end }}
- { name: BATON__NODE__GRPC, value: "0.0.0.0:7400" }
- { name: BATON__NODE__PEER, value: "0.0.0.0:7401" }
- { name: BATON__NODE__HTTP, value: "0.0.0.0:7402" }
- { name: BATON__PUBLIC__LISTEN, value: "0.0.0.0:7403" }
{{- with .Values.public.url }}
- { name: BATON__PUBLIC__URL, value: {{ quote . }} }
{{- end }}
- { name: BATON__NODE__ADVERTISE_GRPC, value: "$(POD_NAME).{{ $domain }}:7400" }
- { name: BATON__NODE__ADVERTISE_PEER, value: "$(POD_NAME).{{ $domain }}:7401" }
- { name: BATON__CLUSTER__BOOTSTRAP, value: "true" }
- name: BATON__CLUSTER__SEEDS
  valueFrom: { configMapKeyRef: { name: {{ .Release.Name }}-seeds, key: seeds } }
- name: BATON__CLUSTER__JOIN_TOKEN
  valueFrom:
    secretKeyRef:
      name: {{ .Values.joinToken.existingSecret | default (print .Release.Name "-join") }}
      key: token
{{- range $name, $key := include "baton.keys" . | fromJson }}
{{- $prefix := print "BATON__KEYS__" ($name | upper | replace "-" "_") }}
- { name: {{ $prefix }}__ROLES, value: "[{{ join "," $key.roles }}]" }
- name: {{ $prefix }}__SECRET
  valueFrom: { secretKeyRef: { name: {{ $key.secret }}, key: key } }
- name: {{ $prefix }}__PREVIOUS
  valueFrom: { secretKeyRef: { name: {{ $key.secret }}, key: previous, optional: true } }
{{- end }}
- { name: BATON__TLS__CERTIFICATE, value: /etc/baton/tls/tls.crt }
- { name: BATON__TLS__KEY, value: /etc/baton/tls/tls.key }
- { name: BATON__TLS__CA, value: /etc/baton/tls/ca.crt }
- { name: BATON__STORAGE__DIR, value: /var/lib/baton }
- { name: BATON__ACTORS__MEMORY_MIB, value: "{{ int .Values.customerMemoryMiB }}" }
- { name: BATON__TELEMETRY__JSON, value: "true" }
- { name: CREDENTIALS_DIRECTORY, value: /etc/baton/secrets }
# For `baton` commands that you run inside a pod.
- { name: BATON_ENDPOINT, value: "unix:/var/lib/baton/admin.sock" }
{{- if (.Values.archive).location }}
{{- if and (hasPrefix "s3://" .Values.archive.location) (empty .Values.archive.recipients) }}
{{- fail "archive.recipients is required for a bucket: list age public keys, or `none` to store it unencrypted" }}
{{- end }}
- { name: TMPDIR, value: /var/lib/baton }
- { name: BATON__ARCHIVE__LOCATION, value: {{ quote .Values.archive.location }} }
- { name: BATON__ARCHIVE__RECIPIENTS, value: "[{{ join "," .Values.archive.recipients }}]" }
{{- end }}
{{- end }}
