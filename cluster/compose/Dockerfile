# Container image for Baton. Build it from the root of the repository:
#
#     docker build -f cluster/compose/Dockerfile -t baton .

FROM rust:1.100-slim-trixie AS build
# ring, jemalloc and librdkafka are compiled from C.
RUN apt-get update && apt-get install --yes --no-install-recommends gcc g++ make pkg-config libssl-dev zlib1g-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package baton --features kafka

FROM debian:trixie-slim
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates libssl3t64 && rm -rf /var/lib/apt/lists/*
# Docker initialises a new volume from the image, so create an empty data directory that the node's user owns.
RUN groupadd --gid 10001 baton && useradd --uid 10001 --gid baton --home-dir /var/lib/baton --no-create-home baton \
    && mkdir /var/lib/baton && chown baton:baton /var/lib/baton
COPY --from=build /source/target/release/baton /usr/local/bin/baton
# The user is numeric so that Kubernetes can verify that it is not root.
USER 10001:10001
WORKDIR /var/lib/baton
VOLUME /var/lib/baton
# 7400: API. 7401: traffic between nodes. 7402: health checks, metrics and console. 7403: public listener.
EXPOSE 7400 7401 7402 7403
ENTRYPOINT ["baton"]
CMD ["serve"]
