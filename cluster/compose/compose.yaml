# A three-node cluster on one machine, for evaluating Baton. It is unsecured (no TLS or API keys), and uses Mailpit
# instead of an email provider. Run these commands in this directory:
#
#     docker compose up --build --detach node-1
#     docker compose exec node-1 baton cluster init --nodes 3
#     (umask 077; docker compose exec -T node-1 baton cluster token --env > .env)
#     docker compose up --detach --wait
#     docker compose exec node-1 baton cluster status
#
# On 127.0.0.1, port 7400 serves the API, 7402 the console and metrics, and 7403 the public listener. Port 8025 shows
# the emails that were sent. The cluster accepts events once you have published documents with `baton apply`.
#
# Keep `.env`: a node that loses its volume needs the join token in that file to rejoin the cluster. If all volumes are
# lost, for example after `docker compose down --volumes`, delete `.env` before you repeat these steps. Otherwise node-1
# keeps trying to join the old cluster.

x-node: &node
  image: baton
  build:
    context: ../..
    dockerfile: cluster/compose/Dockerfile
  restart: unless-stopped
  # Allow time for a graceful shutdown, in which the node transfers leadership of its shards.
  stop_grace_period: 60s
  healthcheck:
    test: ["CMD", "baton", "cluster", "settings"]
    interval: 10s
    timeout: 5s
    # The start period ends with the first successful check. Until then, a node that is replaying its log after a crash
    # or waiting for its cluster is not marked unhealthy.
    start_period: 1h

x-settings: &settings
  BATON__STORAGE__DIR: "/var/lib/baton"
  # Endpoint for `baton` commands inside a container. The Segment API needs an API key, and the first one can be created
  # only over this socket: `baton key create shop --role ingest`.
  BATON_ENDPOINT: "unix:/var/lib/baton/admin.sock"
  BATON__NODE__GRPC: "0.0.0.0:7400"
  BATON__NODE__PEER: "0.0.0.0:7401"
  BATON__NODE__HTTP: "0.0.0.0:7402"
  # Plaintext is acceptable here: the containers have a private network, and their ports are published only on
  # 127.0.0.1.
  BATON__NODE__INSECURE_PLAINTEXT: "true"
  BATON__CLUSTER__SEEDS: "[\"node-1:7401\", \"node-2:7401\", \"node-3:7401\"]"
  # These come from `.env`, and are empty until the cluster is initialised. The file may also use the names
  # BATON_CLUSTER_ID and BATON_JOIN_TOKEN.
  BATON__CLUSTER__ID: "${BATON__CLUSTER__ID:-${BATON_CLUSTER_ID:-}}"
  BATON__CLUSTER__JOIN_TOKEN: "${BATON__CLUSTER__JOIN_TOKEN:-${BATON_JOIN_TOKEN:-}}"
  # The public listener serves unsubscribe pages, the Segment API and webhooks.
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
