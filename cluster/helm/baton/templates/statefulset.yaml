{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" .Release.Name) }}
{{- fail "the release name is part of DNS names: expected a letter, followed by up to 44 letters, digits or hyphens" }}
{{- end }}
{{- /* `helm upgrade --reuse-values` does not bring the defaults of newer values. */}}
{{- $preStop := hasKey .Values "preStopSeconds" | ternary .Values.preStopSeconds 15 | int }}
{{- /*
Helm 4's server-side apply refuses duplicate variables, so overridden ones are left out. Existing duplicates must stay,
because a client-side patch that removes one of them removes both.
*/}}
{{- $keepsDuplicates := semverCompare "<4.0.0-0" .Capabilities.HelmVersion.Version }}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "template" "spec" "containers" list }}
{{- $names := list }}
{{- range .env }}
{{- $keepsDuplicates = or $keepsDuplicates (has .name $names) }}
{{- $names = append $names .name }}
{{- end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "baton.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # The first pod initialises the cluster only when all others are running.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  {{- /* With `whenScaled: Delete`, `kubectl scale --replicas 0` would delete all data. See scalein.yaml instead. */}}
  selector:
    matchLabels: {{- include "baton.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "baton.nodeLabels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      # Unlike a ConfigMap, this changes for one pod at a time, so a mistake in it stops only the first.
      annotations: {{ merge (dict "baton/config" .Values.config) .Values.podAnnotations | toJson }}
    spec:
      {{- include "baton.podSpec" . | nindent 6 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      # A graceful shutdown transfers the leadership of the node's shards.
      terminationGracePeriodSeconds: {{ add 60 $preStop }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- /* With `nodeTaintsPolicy: Honor`, draining one of three hosts would leave two pods on another. */}}
      topologySpreadConstraints:
        {{- range $key, $policy := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.hosts }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $policy }}
          labelSelector:
            matchLabels: {{- include "baton.nodeLabels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: baton
          image: {{ include "baton.image" . }}
          args: [serve, --config, /etc/baton/config/node.toml]
          {{- include "baton.containerSecurity" . | nindent 10 }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- $variables := concat (include "baton.nodeEnv" . | fromYaml).env (.Values.env | default list) }}
            {{- $last := dict }}
            {{- range $index, $variable := $variables }}
            {{- $_ := set $last .name $index }}
            {{- end }}
            {{- range $index, $variable := $variables }}
            {{- if or $keepsDuplicates (and (eq $index (get $last .name)) (ne .name "POD_NAME")) }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
          {{- with (.Values.archive).envSecret }}
          envFrom:
            - secretRef: { name: {{ . }} }
          {{- end }}
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: peer, containerPort: 7401 }
            - { name: http, containerPort: 7402 }
            - { name: public, containerPort: 7403 }
          {{- if $preStop }}
          lifecycle:
            preStop: { exec: { command: [sleep, "{{ $preStop }}"] } }
          {{- end }}
          # There is no startup probe, because /livez succeeds while a node replays its log or waits for its cluster.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/baton }
            - { name: config, mountPath: /etc/baton/config, readOnly: true }
            - { name: tls, mountPath: /etc/baton/tls, readOnly: true }
            {{- if .Values.configSecret }}
            - { name: secrets, mountPath: /etc/baton/secrets, readOnly: true }
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
        - name: config
          downwardAPI:
            items: [{ path: node.toml, fieldRef: { fieldPath: "metadata.annotations['baton/config']" } }]
        - name: tls
          secret: { secretName: {{ include "baton.tlsSecret" . }} }
        {{- with .Values.configSecret }}
        - name: secrets
          secret: { secretName: {{ . }} }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
