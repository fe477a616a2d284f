"""Connections to the nodes of a cluster, with retries and failover for events."""

from __future__ import annotations

import random
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

import grpc

from baton._delivery import Delivery
from baton.v1.event_pb2 import Event, EventResult, IngestRequest, Unknown
from baton.v1.event_pb2_grpc import EventServiceStub

# A node that has not responded by then is treated as down.
CALL_SECONDS_MAX = 10.0
# How long other nodes are preferred after that, or after any other failed call.
DOWN_SECONDS = 30.0
BACKOFF_SECONDS_MIN = 0.02
BACKOFF_SECONDS_MAX = 1.0

# After any other status, another attempt or another node may succeed.
PERMANENT = {
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
    grpc.StatusCode.UNIMPLEMENTED,
}

CHANNEL_OPTIONS = [
    ("grpc.max_receive_message_length", 16 << 20),
    # By default, gRPC waits up to two minutes before it reconnects to a node that was down.
    ("grpc.max_reconnect_backoff_ms", 2000),
    # Pings replace a connection whose node has vanished behind a load balancer.
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.http2.ping_timeout_ms", 5000),
]


class IngestError(Exception):
    """Some events have no final result. It is safe to send them again."""

    pending: list[Event]
    """The events to send again, in their original order."""
    results: list[EventResult]
    """The latest result of every event of the call."""


class Client:
    """A client of one cluster, which threads can share. It connects on first use.

    Args:
        endpoints: The `host:port` of one or more nodes, as a list or separated by commas.
        ca: The path of the cluster's CA certificate.
        key: An API key.

    The client uses TLS if you give a `ca` or a `key`, or if the endpoint starts with `https://`.
    """

    def __init__(self, endpoints: str | Sequence[str], *, ca: str | Path | None = None, key: str | None = None) -> None:
        if key is not None and not re.fullmatch(r"\s*baton_[\w-]+\s*", key, re.ASCII):
            raise ValueError("the API key is invalid: expected a secret that starts with `baton_`")
        listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        if not listed:
            raise ValueError("endpoints is empty: expected at least one `host:port`")
        self._channels = [_connect(endpoint.strip(), ca, key) for endpoint in listed]
        self._down_until = [0.0] * len(self._channels)
        self._current = random.randrange(len(self._channels))

    @property
    def channel(self) -> grpc.Channel:
        """An authenticated channel to one of the nodes, for the generated stubs. Their calls do not fail over."""
        return self._channels[self._current]

    def ingest(
        self, events: Iterable[Event], *, timeout: float = 60.0, headers: Mapping[str, str] | None = None
    ) -> list[EventResult]:
        """Sends any number of events, and returns for each whether it is `accepted`, a `duplicate` or `rejected`.

        Each customer's events are processed in the order given. Concurrent calls are not ordered.

        Raises:
            IngestError: The cluster refused the request, or `timeout` seconds have passed.
        """
        delivery, deadline, backoff = Delivery(events), time.monotonic() + timeout, BACKOFF_SECONDS_MIN
        pending = delivery.pending()
        while pending:
            node, count = self._current, len(pending)
            failure = self._send(node, delivery, deadline, headers or {})
            if not (pending := delivery.pending()):
                break
            backoff = BACKOFF_SECONDS_MIN if len(pending) < count else min(2 * backoff, BACKOFF_SECONDS_MAX)
            wait = max(delivery.retry_after(), random.uniform(backoff / 2, backoff))
            if (failure and failure.code() in PERMANENT) or time.monotonic() + wait >= deadline:
                reason = failure.details() if failure else delivery.results[pending[0]].retry.reason or "timed out"
                error = IngestError(f"no final result for {len(pending)} of {len(delivery.events)} events: {reason}")
                error.pending, error.results = [delivery.events[index] for index in pending], delivery.results
                raise error from failure
            time.sleep(wait)
        return delivery.results

    def close(self) -> None:
        """Closes all connections."""
        for channel in self._channels:
            channel.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _send(self, node: int, delivery: Delivery, deadline: float, headers: Mapping[str, str]) -> grpc.RpcError | None:
        """Makes one pass over the pending events, and returns the failure that ended it early."""
        service = EventServiceStub(self._channels[node])
        metadata = tuple((name.lower(), value) for name, value in headers.items())
        for batch in delivery.batches():
            request = IngestRequest(events=[delivery.events[index] for index in batch])
            timeout = min(CALL_SECONDS_MAX, deadline - time.monotonic())
            try:
                results = service.Ingest(request, timeout=timeout, metadata=metadata).results
            except grpc.RpcError as failure:
                for index in batch:
                    delivery.results[index] = EventResult(unknown=Unknown())
                self._down_until[node] = time.monotonic() + DOWN_SECONDS
                self._leave(node)
                return failure
            for index, result in zip(batch, results, strict=True):
                delivery.results[index] = result
            # A node that responds may still be cut off from the others.
            if any(result.HasField("unknown") or result.retry.reason == "no_leader" for result in results):
                self._leave(node)
        return None

    def _leave(self, node: int) -> None:
        """Switches to the next node that has not failed recently, or else to the one that failed longest ago."""
        count, now = len(self._channels), time.monotonic()
        in_turn = ((node + step) % count for step in range(1, count + 1))
        self._current = min(in_turn, key=lambda other: max(now, self._down_until[other]))


def _connect(endpoint: str, ca: str | Path | None, key: str | None) -> grpc.Channel:
    parts = re.fullmatch(r"(?:(https?)://)?([^/\s]+:\d+)/?", endpoint)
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
