# Three nodes on one machine, for trying Baton: without TLS or keys, and with Mailpit in place of a mail provider. In this directory:
#
#     docker compose up --build --detach node-1
#     docker compose exec node-1 baton cluster init --nodes 3
#     (umask 077; docker compose exec -T node-1 baton cluster token --env > .env)
#     docker compose up --detach --wait
#     docker compose exec node-1 baton cluster status
#
# On 127.0.0.1, port 7400 is the API, 7402 the console and metrics, 7403 the public listener, and 8025 shows the emails that were sent.
# Keep `.env`: a node whose volume is lost needs the token in it to replace its predecessor. If all volumes are lost, as after
# `docker compose down --volumes`, delete `.env` before you repeat these steps, or node-1 keeps trying to join the old cluster.

x-node: &node
  image: baton
  build:
    context: ../..
    dockerfile: cluster/compose/Dockerfile
  restart: unless-stopped
  # A node hands its leads over before it goes.
  stop_grace_period: 60s
  healthcheck:
    test: ["CMD", "baton", "cluster", "settings"]
    interval: 10s
    timeout: 5s
    # It ends with the first success. Until then a node that reads its log after a crash, or waits for its cluster, is not called unhealthy.
    start_period: 1h

x-settings: &settings
  BATON__STORAGE__DIR: "/var/lib/baton"
  # For commands in a container. Only the socket issues the first key, which the Segment API needs: `baton key create shop --role ingest`.
  BATON_ENDPOINT: "unix:/var/lib/baton/admin.sock"
  BATON__NODE__GRPC: "0.0.0.0:7400"
  BATON__NODE__PEER: "0.0.0.0:7401"
  BATON__NODE__HTTP: "0.0.0.0:7402"
  # Nobody else is in the network of these containers; the ports below are those of this machine alone.
  BATON__NODE__INSECURE_PLAINTEXT: "true"
  BATON__CLUSTER__SEEDS: "[\"node-1:7401\", \"node-2:7401\", \"node-3:7401\"]"
  # From `.env`, and empty until the cluster is initialised. A file with the names BATON_CLUSTER_ID and BATON_JOIN_TOKEN works too.
  BATON__CLUSTER__ID: "${BATON__CLUSTER__ID:-${BATON_CLUSTER_ID:-}}"
  BATON__CLUSTER__JOIN_TOKEN: "${BATON__CLUSTER__JOIN_TOKEN:-${BATON_JOIN_TOKEN:-}}"
  # Unsubscribe pages, the Segment API and webhooks.
  BATON__PUBLIC__LISTEN: "0.0.0.0:7403"
  BATON__PUBLIC__URL: "http://127.0.0.1:7403"
  BATON__DELIVERY__PROVIDERS__RELAY__TYPE: "smtp"
  BATON__DELIVERY__PROVIDERS__RELAY__HOST: "mail"
  BATON__DELIVERY__PROVIDERS__RELAY__PORT: "1025"
  BATON__DELIVERY__PROVIDERS__RELAY__SECURITY: "plaintext"
  BATON__DELIVERY__PROVIDERS__RELAY__FROM: "Shop <hello@shop.example>"
  BATON__DELIVERY__CHANNELS__EMAIL__PROVIDERS: "relay"

services:
  node-1:
    <<: *node
    environment:
      <<: *settings
      BATON__NODE__ZONE: "one"
      BATON__NODE__ADVERTISE_PEER: "node-1:7401"
      BATON__NODE__ADVERTISE_GRPC: "node-1:7400"
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:7402:7402", "127.0.0.1:7403:7403"]
    volumes: ["node-1:/var/lib/baton"]

  node-2:
    <<: *node
    environment:
      <<: *settings
      BATON__NODE__ZONE: "two"
      BATON__NODE__ADVERTISE_PEER: "node-2:7401"
      BATON__NODE__ADVERTISE_GRPC: "node-2:7400"
    volumes: ["node-2:/var/lib/baton"]

  node-3:
    <<: *node
    environment:
      <<: *settings
      BATON__NODE__ZONE: "three"
      BATON__NODE__ADVERTISE_PEER: "node-3:7401"
      BATON__NODE__ADVERTISE_GRPC: "node-3:7400"
    volumes: ["node-3:/var/lib/baton"]

  mail:
    image: axllent/mailpit
    restart: unless-stopped
    ports: ["127.0.0.1:8025:8025"]

volumes:
  node-1:
  node-2:
  node-3:
