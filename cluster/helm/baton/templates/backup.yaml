{{- $backup := .Values.backup }}
{{- if eq (hasPrefix "/" $backup.location) (empty $backup.existingClaim) }}
{{- fail "backup.location must be `s3://bucket/path`, or a directory together with backup.existingClaim" }}
{{- end }}
{{- if and (hasPrefix "s3://" $backup.location) (empty $backup.recipient) }}
{{- fail "backup.recipient is required for a bucket: set an age public key, or `none` to store backups unencrypted" }}
{{- end }}
{{- if $backup.location -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "baton.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ $backup.activeDeadlineSeconds | default 82800 | int }}
      template:
        metadata:
          labels:
            {{- include "baton.labels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "baton.podSpec" . | nindent 10 }}
          serviceAccountName: {{ $backup.serviceAccountName | quote }}
          restartPolicy: Never
          containers:
            - name: backup
              image: {{ include "baton.image" . }}
              args: [backup, {{ $backup.location | quote }}, --keep, "{{ $backup.keep }}"]
              {{- include "baton.containerSecurity" . | nindent 14 }}
              env:
                - { name: BATON_ENDPOINT, value: "https://{{ include "baton.apiHost" . }}:7400" }
                - { name: BATON_CA, value: /etc/baton/tls/ca.crt }
                - name: BATON_KEY
                  valueFrom: { secretKeyRef: { name: {{ (include "baton.keys" . | fromJson).backup.secret }}, key: key } }
                {{- with $backup.recipient }}
                - { name: BATON_BACKUP_RECIPIENT, value: {{ quote . }} }
                {{- end }}
              {{- with $backup.envSecret }}
              envFrom:
                - secretRef: { name: {{ . }} }
              {{- end }}
              resources: {{ toJson $backup.resources }}
              volumeMounts:
                - { name: ca, mountPath: /etc/baton/tls, readOnly: true }
                {{- if $backup.existingClaim }}
                - { name: backups, mountPath: {{ $backup.location | quote }} }
                {{- end }}
          volumes:
            - name: ca
              secret: { secretName: {{ include "baton.tlsSecret" . }}, items: [{ key: ca.crt, path: ca.crt }] }
            {{- with $backup.existingClaim }}
            - name: backups
              persistentVolumeClaim: { claimName: {{ . }} }
            {{- end }}
{{- end }}
