# The binary in an image of its own. From the root of the repository:
#
#     docker build -f cluster/compose/Dockerfile -t baton .

FROM rust:1.95-slim-trixie AS build
# ring, mimalloc and librdkafka are compiled from C.
RUN apt-get update && apt-get install --yes --no-install-recommends gcc g++ make pkg-config libssl-dev zlib1g-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package baton --features kafka

FROM debian:trixie-slim
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates libssl3t64 && rm -rf /var/lib/apt/lists/* \
    && useradd --system --uid 10001 --home-dir /var/lib/baton --create-home baton
COPY --from=build /source/target/release/baton /usr/local/bin/baton
USER baton
VOLUME /var/lib/baton
# gRPC, peers, HTTP, the world.
EXPOSE 7400 7401 7402 7403
ENTRYPOINT ["baton"]
CMD ["serve"]
