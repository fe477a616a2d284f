# Nightly backup of the cluster in baton.yaml. The secret `baton-backup` contains an API key with the `admin` role, and
# the credentials for the bucket unless the service account has an IAM role:
#
#     kubectl create secret generic baton-backup --from-literal AWS_ACCESS_KEY_ID=… \
#         --from-literal AWS_SECRET_ACCESS_KEY=… --from-literal AWS_REGION=… \
#         --from-literal BATON_KEY=… --from-literal BATON_BACKUP_RECIPIENT=age1…
#     kubectl apply -f backup.yaml
#     kubectl create job --from=cronjob/baton-backup baton-backup-now

apiVersion: batch/v1
kind: CronJob
metadata:
  name: baton-backup
  labels: { app: baton-backup }
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          labels: { app: baton-backup }
        spec:
          restartPolicy: Never
          securityContext: { runAsNonRoot: true, runAsUser: 10001 }
          containers:
            - name: backup
              image: baton
              args: [backup, "s3://shop-backups/baton", --keep, "14", --endpoint, "https://baton:7400", --ca, /etc/baton/tls/ca.crt]
              envFrom:
                - secretRef: { name: baton-backup }
              resources:
                requests: { cpu: 250m, memory: 256Mi }
                limits: { memory: 512Mi }
              volumeMounts:
                - { name: authority, mountPath: /etc/baton/tls, readOnly: true }
          volumes:
            - name: authority
              secret: { secretName: baton-tls, items: [{ key: ca.crt, path: ca.crt }] }
