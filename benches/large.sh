#!/usr/bin/env bash
# Compares builds on a node whose customers are on disk: benches/large.sh CUSTOMERS BINARY...
#
# The first binary creates the customers. The binaries then take turns on that data directory, so they must use the same
# data format. Each turn sends one event to each of 200,000 random customers.
set -euo pipefail

customers=$1 events=200000 directory=$(mktemp -d)
shift
client=$1
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$directory"' EXIT
export BATON__STORAGE__DIR=$directory/data BATON_ENDPOINT=unix:$directory/data/admin.sock BATON__TELEMETRY__FILTER=error
export BATON__NODE__{GRPC,PEER,HTTP}=127.0.0.1:0 BATON__NODE__INSECURE_PLAINTEXT=true

ticks() { awk '{print $14 + $15}' "/proc/$node/stat"; }

# turn BINARY: imports the file of events, and prints the rate and the node's CPU per event.
turn() {
    "$1" serve --init &
    node=$!
    "$client" cluster health --wait >/dev/null 2>&1
    "$client" apply -f "$directory/documents.yaml" >/dev/null
    # Compactions of the turn before must not count.
    local before=-100 count
    until (($(ticks) - before < 15)); do before=$(ticks) && sleep 1; done
    count=$(wc -l <"$directory/events.jsonl")
    local began=${EPOCHREALTIME/[.,]/}
    "$client" event import "$directory/events.jsonl" >/dev/null
    local micros=$((${EPOCHREALTIME/[.,]/} - began)) cpu=$((($(ticks) - before) * 1000000 / $(getconf CLK_TCK)))
    echo "$1: $count events, $((count * 1000000 / micros)) per second, $((cpu / count)) µs of CPU each"
    kill "$node" && wait "$node"
}

# A new cluster takes no events before it has documents.
echo '{kind: Channel, id: app, type: inbox}' >"$directory/documents.yaml"
seq "$customers" |
    awk '{printf "{\"type\":\"identify\",\"userId\":\"c%s\",\"messageId\":\"0\",\"traits\":{\"plan\":\"pro\"}}\n", $1}' >"$directory/events.jsonl"
turn "$1"
for binary in "$@" "$@" "$@"; do
    shuf -i "1-$customers" -n "$events" |
        sed 's/.*/{"type":"track","userId":"c&","messageId":"'$SECONDS'","event":"Viewed","properties":{"sku":"p&"}}/' >"$directory/events.jsonl"
    turn "$binary"
done
