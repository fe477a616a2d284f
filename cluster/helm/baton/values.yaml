# docs/operations/kubernetes.md explains how to use this chart.

image:
  # Build cluster/compose/Dockerfile, and push it to your registry.
  repository: baton
  # The default is the chart's appVersion.
  tag: ""
  pullSecrets: []

# The number of nodes. If you lower it, `helm upgrade` decommissions the last pods and then deletes their claims.
replicas: 3
# The entry of `keys` with which it does so. The key needs the role `operator` or `admin`.
decommissionKey: admin

# An upgrade is refused while a pod is not ready, or if a new pod would get an old claim. For a repair, set this to the
# revision that the error names. It applies only to that revision, so later upgrades are checked again.
repairRevision: 0

# The nodes' configuration in TOML, such as providers and channels. The chart sets the listeners, TLS, storage.dir,
# node.zone, actors.memory_mib and everything that nodes need to join. It is visible in the pods, so use `configSecret`
# for secrets.
config: ""
# A Secret whose entries `config` can name as files, as in `password_file = "relay-password"`.
configSecret: ""
# Further environment variables of the nodes, as in a container's `env`. They override the chart's, except POD_NAME.
env: []

# API keys by name. The chart generates the Secret RELEASE-key-NAME for each, unless you name an `existingSecret`. The
# Secret has the entry `key`, and during a rotation also `previous`.
keys:
  admin:
    roles: [admin]

# Set this to false with `helm template` and Argo CD. The chart then fails instead of replacing a generated Secret.
generateSecrets: true

joinToken:
  # A Secret with at least 32 random characters in the entry `token`. By default the chart generates RELEASE-join.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. By default the chart generates RELEASE-tls, valid for ten years.
  existingSecret: ""
  # Further DNS names of the generated certificate. They apply only when it is first generated.
  extraNames: []

public:
  # The URL under which your ingress serves the Service RELEASE-public. Marketing email needs it.
  url: ""
  service:
    type: ClusterIP
    annotations: {}

storage:
  size: 50Gi
  # The default is the cluster's default storage class.
  className: ""

# The memory for customers (actors.memory_mib). The limit below must leave room for the rest of the node.
customerMemoryMiB: 2048
resources:
  requests: { cpu: "1", memory: 4Gi }
  limits: { memory: 4Gi }

# What the scheduler does if it cannot spread the pods evenly: ScheduleAnyway or DoNotSchedule. All hosts that match
# `nodeSelector` and `affinity` count, even tainted ones.
spread:
  zones: ScheduleAnyway
  hosts: DoNotSchedule
# What the replicas of a shard are spread over (node.zone): `zone`, or `host` if your hosts are all in one zone or have
# no zone label.
failureZone: zone
nodeSelector: {}
tolerations: []
affinity: {}
podLabels: {}
podAnnotations: {}
# An existing service account for the nodes.
serviceAccountName: ""
# Further volumes of the nodes, and where they are mounted.
extraVolumes: []
extraVolumeMounts: []
# The user and group of all pods. With `auto`, the platform assigns them, as OpenShift requires.
userId: 10001
# How long a node keeps serving after its pod was deleted, so that ingresses stop routing to it first.
preStopSeconds: 15
priorityClassName: ""
clusterDomain: cluster.local

# Continuous backup, which the nodes write themselves. `config` can set the other keys of the section `archive`.
archive:
  # `s3://bucket/path`, or a directory that all pods share through `extraVolumes`.
  location: ""
  # The age public keys to encrypt the archive with. A bucket requires one, or `[none]`.
  recipients: []
  # A Secret with environment variables for the nodes, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  # For an IAM role, set `serviceAccountName` instead.
  envSecret: ""

backup:
  # Where to store backups: `s3://bucket/path`, or a directory at which `existingClaim` is mounted. If set, the chart
  # adds a CronJob and the API key `backup`.
  location: ""
  existingClaim: ""
  schedule: "0 3 * * *"
  keep: 14
  # A job that runs longer is stopped, so that it does not block the next ones.
  activeDeadlineSeconds: 82800
  # An age public key to encrypt backups with. A bucket requires one, or `none`.
  recipient: ""
  # A Secret with environment variables for the job, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  envSecret: ""
  # An existing service account for the job, such as one with an IAM role.
  serviceAccountName: ""
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 512Mi }

serviceMonitor:
  # Adds a ServiceMonitor for the Prometheus Operator, and the API key `metrics`.
  enabled: false
  labels: {}

networkPolicy:
  # Only the nodes can reach each other's peer port.
  enabled: true
  # Who can reach the other ports, as in the `from` of a NetworkPolicy rule. An empty list allows every source.
  grpcFrom: []
  httpFrom: []
  publicFrom: []
