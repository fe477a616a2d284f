"""The connections to the nodes of a cluster, and which of them to call next."""

from __future__ import annotations

import random
import re
import time
from collections.abc import Sequence
from pathlib import Path

import grpc

# A node that has not responded to a write by then is treated as down.
CALL_SECONDS_MAX = 10.0
# How long other nodes are preferred after that, or after any other failed call.
DOWN_SECONDS = 30.0
# How long a call without a timeout is retried.
RETRY_SECONDS = 60.0
BACKOFF_SECONDS_MIN = 0.02
BACKOFF_SECONDS_MAX = 1.0

CHANNEL_OPTIONS = [
    ("grpc.max_receive_message_length", 16 << 20),
    # By default, gRPC waits up to two minutes before it reconnects to a node that was down.
    ("grpc.max_reconnect_backoff_ms", 2000),
    # Despite its name, this is the time that a node has to complete the handshake.
    ("grpc.min_reconnect_backoff_ms", 5000),
    # Pings replace a connection whose node has vanished behind a load balancer.
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.http2.ping_timeout_ms", 5000),
    # By default, pings stop after two while a stream only receives.
    ("grpc.http2.max_pings_without_data", 0),
]


class Nodes:
    def __init__(self, endpoints: str | Sequence[str], ca: str | Path | None, key: str | None) -> None:
        if key is not None and not re.fullmatch(r"\s*baton_[\w-]+\s*", key, re.ASCII):
            raise ValueError("the API key is invalid: expected a secret that starts with `baton_`")
        listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        if not listed:
            raise ValueError("endpoints is empty: expected at least one `host:port`")
        self.channels = [_connect(endpoint.strip(), ca, key) for endpoint in listed]
        self.current = random.randrange(len(self.channels))
        self._down_until = [0.0] * len(self.channels)

    def mark_down(self, node: int) -> None:
        self._down_until[node] = time.monotonic() + DOWN_SECONDS
        self.leave(node)

    def leave(self, node: int) -> None:
        """Switches to the next node that has not failed recently, or else to the one that failed longest ago."""
        count = len(self.channels)
        now = time.monotonic()
        in_turn = ((node + step) % count for step in range(1, count + 1))
        self.current = min(in_turn, key=lambda other: max(now, self._down_until[other]))

    def close(self) -> None:
        for channel in self.channels:
            channel.close()


def _connect(endpoint: str, ca: str | Path | None, key: str | None) -> grpc.Channel:
    with_port = re.sub(r"^(https://(?:[^/\s:]+|\[[^]]+]))/?$", r"\1:443", endpoint)
    parts = re.fullmatch(r"(?:(https?)://)?([^/\s]+:\d+)/?", with_port)
    if not parts:
        raise ValueError(f"the endpoint `{endpoint}` is invalid: expected `host:port`, such as `127.0.0.1:7400`")
    scheme, address = parts.groups()
    if not (ca or key or scheme == "https"):
        return grpc.insecure_channel(address, CHANNEL_OPTIONS)
    if scheme == "http":
        raise ValueError(f"`ca` and `key` require TLS: write `https://{address}`")
    credentials = grpc.ssl_channel_credentials(Path(ca).read_bytes() if ca else None)
    if key:
        credentials = grpc.composite_channel_credentials(credentials, grpc.access_token_call_credentials(key.strip()))
    return grpc.secure_channel(address, credentials, CHANNEL_OPTIONS)
