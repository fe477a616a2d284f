{{- /* The hooks of an upgrade that lowers `replicas`. If the job fails, Helm stops no pod and deletes no claim. */}}
{{- $leaving := list }}
{{- range untilStep (int .Values.replicas) (include "baton.previousReplicas" . | int) 1 }}
{{- $leaving = append $leaving (printf "%s-%d" $.Release.Name .) }}
{{- end }}
{{- if and .Release.IsUpgrade $leaving }}
{{- $keyName := .Values.decommissionKey | default "admin" }}
{{- $key := get (include "baton.keys" . | fromJson) $keyName | default dict }}
{{- if not (or (has "operator" $key.roles) (has "admin" $key.roles)) }}
{{- fail (printf "decommissionKey is `%s`: expected an entry of `keys` with the role `operator` or `admin`" $keyName) }}
{{- end }}
{{- /* The Service could lead to a leaving node, which stops serving when it is removed. */}}
{{- $endpoints := list }}
{{- range until 3 }}
{{- $endpoints = append $endpoints (printf "https://%s-%d.%s:7400" $.Release.Name . (include "baton.nodesDomain" $)) }}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-decommission
  labels: {{- include "baton.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    # A job that has failed stays until the next attempt, because its log has the reason.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        {{- include "baton.labels" . | nindent 8 }}
        app.kubernetes.io/component: decommission
    spec:
      {{- include "baton.podSpec" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: decommission
          image: {{ include "baton.image" . }}
          command:
            - sh
            - -ec
            - |
              status=$(baton cluster status -o json)
              is_member() { printf %s "$status" | grep -qF "$1.{{ include "baton.nodesDomain" . }}:7400"; }
              if ! is_member {{ .Release.Name }}-0; then
                echo "the nodes do not advertise the names of their pods: decommission them yourself, and add --no-hooks" >&2
                exit 1
              fi
              # An earlier attempt may have removed some of them.
              members=
              for pod in {{ join " " $leaving }}; do
                if is_member "$pod"; then members="$members $pod"; fi
              done
              [ -z "$members" ] || exec baton cluster decommission $members --wait=24h --by helm \
                --reason "scaling in to {{ .Values.replicas }} replicas"
          {{- include "baton.containerSecurity" . | nindent 10 }}
          env:
            - { name: BATON_ENDPOINT, value: {{ join "," $endpoints | quote }} }
            - { name: BATON_CA, value: /etc/baton/tls/ca.crt }
            - name: BATON_KEY
              valueFrom: { secretKeyRef: { name: {{ $key.secret }}, key: key } }
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: ca, mountPath: /etc/baton/tls, readOnly: true }
      volumes:
        - name: ca
          secret: { secretName: {{ include "baton.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- range $leaving }}
---
# Helm deletes the removed node's claim to make room for this placeholder, and then deletes the placeholder. No pod
# needs permission to delete claims.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ . }}
  labels: {{- include "baton.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  accessModes: [ReadWriteOnce]
  # This class does not exist, so the placeholder gets no volume.
  storageClassName: baton-placeholder
  resources:
    requests: { storage: 1Mi }
{{- end }}
{{- end }}
