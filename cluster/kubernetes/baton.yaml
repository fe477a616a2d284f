# A secured cluster of three nodes, each with its own volume. Build cluster/compose/Dockerfile, push the image to your
# registry and set `image` below. Set your public URL and SMTP relay in the ConfigMap. Then run:
#
#     baton cert ca
#     baton cert node baton baton-public baton-0.baton-nodes baton-1.baton-nodes baton-2.baton-nodes
#     kubectl create secret generic baton-tls --from-file tls.crt=certs/baton.pem \
#         --from-file tls.key=certs/baton.key --from-file ca.crt=certs/ca.pem
#     kubectl create secret generic baton-providers --from-literal BATON__DELIVERY__PROVIDERS__RELAY__USER=… \
#         --from-literal BATON__DELIVERY__PROVIDERS__RELAY__PASSWORD=…
#     kubectl apply -f baton.yaml
#     kubectl wait --for=jsonpath='{.status.phase}'=Running --timeout=5m pod/baton-0
#     kubectl exec baton-0 -- baton cluster init --nodes 3
#     kubectl exec baton-0 -- baton cluster token --env \
#         | kubectl create secret generic baton-join --from-env-file /dev/stdin
#     kubectl delete pod baton-1 baton-2        # they read the new secret when they restart
#     (umask 077; kubectl exec baton-0 -- baton key create ada --role admin > ada.key)
#
# Keep the secret `baton-join`: it lets a pod with an empty volume replace its predecessor automatically. If all volumes
# are lost, delete the secret and the pods before you repeat these steps. Otherwise baton-0 keeps trying to join the old
# cluster.
#
# The pods share one certificate, which you can also issue with cert-manager. Additional pods join once the certificate
# includes their names, and receive replicas after five minutes. Before scaling down, run `baton cluster decommission`
# and `baton cluster remove` for the nodes of the highest-numbered pods.

apiVersion: v1
kind: Service
metadata:
  name: baton-nodes
  labels: { app: baton }
spec:
  clusterIP: None
  # Nodes must be able to find each other before they are ready, because a node cannot become ready without its peers.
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
# The public listener: unsubscribe pages, tracked links, the Segment API and webhooks. Expose only this service through
# your ingress. Calls with an API key require TLS, so configure the ingress to connect to it over HTTPS.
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
  BATON__TLS__CA: "/etc/baton/tls/ca.crt"
  # Endpoint for `baton` commands inside a pod.
  BATON_ENDPOINT: "unix:/var/lib/baton/admin.sock"
  BATON__CLUSTER__SEEDS: "[\"baton-0.baton-nodes:7401\", \"baton-1.baton-nodes:7401\", \"baton-2.baton-nodes:7401\"]"
  BATON__PUBLIC__LISTEN: "0.0.0.0:7403"
  # Public URL of the ingress, used as the base of links in messages.
  BATON__PUBLIC__URL: "https://news.example.com"
  # The SMTP relay's user and password are in the secret `baton-providers`.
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
  # A quorum needs two of the three replicas.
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
  # Start all pods together, because the first one is not ready until the others have joined.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: baton }
  template:
    metadata:
      labels: { app: baton }
    spec:
      # Allow time for a graceful shutdown, in which the node transfers leadership of its shards.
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
            # Use the host as the failure zone, so that the replicas of a shard are placed on different hosts.
            - name: BATON__NODE__ZONE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: BATON__NODE__ADVERTISE_PEER
              value: "$(POD_NAME).baton-nodes:7401"
            - name: BATON__NODE__ADVERTISE_GRPC
              value: "$(POD_NAME).baton-nodes:7400"
            # The secret `baton-join` may instead contain the entries `id` and `token`.
            - name: BATON__CLUSTER__ID
              valueFrom: { secretKeyRef: { name: baton-join, key: id, optional: true } }
            - name: BATON__CLUSTER__JOIN_TOKEN
              valueFrom: { secretKeyRef: { name: baton-join, key: token, optional: true } }
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: peer, containerPort: 7401 }
            - { name: http, containerPort: 7402 }
            - { name: public, containerPort: 7403 }
          # No startup probe is needed. /livez succeeds as soon as the process starts, even while the node is replaying
          # its log after a crash, waiting for its cluster or catching up.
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
