# A secured cluster of three nodes, each with its own volume. Build cluster/compose/Dockerfile, push it to your registry and set `image`
# below. Set your public URL and mail relay in the ConfigMap. Then:
#
#     baton cert authority && baton cert node baton baton-public baton-0.baton-nodes baton-1.baton-nodes baton-2.baton-nodes
#     kubectl create secret generic baton-tls --from-file tls.crt=certs/baton.pem --from-file tls.key=certs/baton.key --from-file ca.crt=certs/ca.pem
#     kubectl create secret generic baton-providers --from-literal BATON__DELIVERY__PROVIDERS__RELAY__USER=… \
#         --from-literal BATON__DELIVERY__PROVIDERS__RELAY__PASSWORD=…
#     kubectl apply -f baton.yaml
#     kubectl wait --for=jsonpath='{.status.phase}'=Running --timeout=5m pod/baton-0
#     kubectl exec baton-0 -- baton cluster init --nodes 3
#     kubectl exec baton-0 -- baton cluster token --env | kubectl create secret generic baton-join --from-env-file /dev/stdin
#     kubectl delete pod baton-1 baton-2        # they read the new secret when they start again
#     (umask 077; kubectl exec baton-0 -- baton key create ada --role admin > ada.key)
#
# Keep the secret baton-join: with it, a pod that gets an empty volume replaces its predecessor by itself. If all volumes are lost, delete
# the secret and the pods before you repeat these steps, or baton-0 keeps trying to join the old cluster.
#
# The pods share one certificate, which cert-manager can issue as well. Further pods join once it names them, and get replicas after five
# minutes. Before scaling down, run `baton cluster decommission` and `remove` for the last ones.

apiVersion: v1
kind: Service
metadata:
  name: baton-nodes
  labels: { app: baton }
spec:
  clusterIP: None
  # Nodes find each other before they are ready: without the others none becomes ready.
  publishNotReadyAddresses: true
  selector: { app: baton }
  ports:
    - { name: peer, port: 7401 }
---
apiVersion: v1
kind: Service
metadata:
  name: baton
  labels: { app: baton }
spec:
  selector: { app: baton }
  ports:
    - { name: grpc, port: 7400 }
    - { name: http, port: 7402 }
---
# Unsubscribe pages, tracked links, the Segment API and webhooks: the only service for your ingress. Calls with a key need TLS, so have the
# ingress connect to it by HTTPS.
apiVersion: v1
kind: Service
metadata:
  name: baton-public
  labels: { app: baton }
spec:
  selector: { app: baton }
  ports:
    - { name: public, port: 7403, appProtocol: https }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: baton
data:
  BATON__STORAGE__DIR: "/var/lib/baton"
  BATON__NODE__GRPC: "0.0.0.0:7400"
  BATON__NODE__PEER: "0.0.0.0:7401"
  BATON__NODE__HTTP: "0.0.0.0:7402"
  BATON__TLS__CERTIFICATE: "/etc/baton/tls/tls.crt"
  BATON__TLS__KEY: "/etc/baton/tls/tls.key"
  BATON__TLS__AUTHORITY: "/etc/baton/tls/ca.crt"
  # For commands in a pod.
  BATON_ENDPOINT: "unix:/var/lib/baton/admin.sock"
  BATON__CLUSTER__SEEDS: "[\"baton-0.baton-nodes:7401\", \"baton-1.baton-nodes:7401\", \"baton-2.baton-nodes:7401\"]"
  BATON__PUBLIC__LISTEN: "0.0.0.0:7403"
  # Where customers reach the ingress: links in messages begin with it.
  BATON__PUBLIC__URL: "https://news.example.com"
  # The relay's user and password are in the secret baton-providers.
  BATON__DELIVERY__PROVIDERS__RELAY__TYPE: "smtp"
  BATON__DELIVERY__PROVIDERS__RELAY__HOST: "smtp.example.com"
  BATON__DELIVERY__PROVIDERS__RELAY__PORT: "587"
  BATON__DELIVERY__PROVIDERS__RELAY__FROM: "Shop <hello@example.com>"
  BATON__DELIVERY__CHANNELS__EMAIL__PROVIDERS: "relay"
  BATON__ACTORS__MEMORY_MIB: "2048"
  BATON__TELEMETRY__JSON: "true"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: baton
spec:
  # Of three replicas two must agree.
  maxUnavailable: 1
  selector:
    matchLabels: { app: baton }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: baton
spec:
  serviceName: baton-nodes
  replicas: 3
  # Pods start at once: the first is not ready before the others have joined.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: baton }
  template:
    metadata:
      labels: { app: baton }
    spec:
      # A node hands its leads over before it goes.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: baton }
      containers:
        - name: baton
          image: baton
          args: [serve]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          envFrom:
            - configMapRef: { name: baton }
            - secretRef: { name: baton-providers, optional: true }
            - secretRef: { name: baton-join, optional: true }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The failure domain: replicas of a shard go to different hosts.
            - name: BATON__NODE__ZONE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: BATON__NODE__ADVERTISE_PEER
              value: "$(POD_NAME).baton-nodes:7401"
            - name: BATON__NODE__ADVERTISE_GRPC
              value: "$(POD_NAME).baton-nodes:7400"
            # A secret baton-join with the keys `id` and `token` works too.
            - name: BATON__CLUSTER__ID
              valueFrom: { secretKeyRef: { name: baton-join, key: id, optional: true } }
            - name: BATON__CLUSTER__JOIN_TOKEN
              valueFrom: { secretKeyRef: { name: baton-join, key: token, optional: true } }
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: peer, containerPort: 7401 }
            - { name: http, containerPort: 7402 }
            - { name: public, containerPort: 7403 }
          # A node that reads its log after a crash, waits for its cluster, or has much to catch up, is alive all the same, and says so from
          # its first second. So no startup probe has to guess how long that takes.
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
          resources:
            requests: { cpu: "1", memory: 4Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: data, mountPath: /var/lib/baton }
            - { name: tls, mountPath: /etc/baton/tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: baton-tls }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 50Gi }
