"""The client of a cluster, with retries and failover."""

from __future__ import annotations

import random
import time
from collections.abc import Generator, Iterable, Mapping, Sequence
from pathlib import Path
from typing import cast

import grpc

from baton._changes import follow
from baton._channel import FailoverChannel
from baton._delivery import Delivery
from baton._events import group, to_json, track
from baton._nodes import BACKOFF_SECONDS_MAX, BACKOFF_SECONDS_MIN, CALL_SECONDS_MAX, RETRY_SECONDS, Nodes
from baton._watch import watch
from baton.admin.v1.cluster_pb2 import ClusterUpdate
from baton.v1.event_pb2 import Event, EventResult, IngestRequest, Unknown
from baton.v1.event_pb2_grpc import EventServiceStub
from baton.v1.fan_out_pb2 import FanOut, StartFanOutRequest
from baton.v1.fan_out_pb2_grpc import FanOutServiceStub
from baton.v1.feed_pb2 import ChangeBatch
from baton.v1.message_pb2 import SendMessageRequest, SendMessageResponse
from baton.v1.message_pb2_grpc import MessageServiceStub

# After any other status, another attempt or another node may succeed.
PERMANENT = {
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
    grpc.StatusCode.UNIMPLEMENTED,
}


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
        self._nodes = Nodes(endpoints, ca, key)

    @property
    def channel(self) -> grpc.Channel:
        """An authenticated channel for the generated stubs. Blocking calls fail over if they are safe to repeat."""
        return cast(grpc.Channel, FailoverChannel(self._nodes))

    def ingest(
        self, events: Iterable[Event], *, timeout: float = RETRY_SECONDS, headers: Mapping[str, str] | None = None
    ) -> list[EventResult]:
        """Sends any number of events, and returns for each whether it is `accepted`, a `duplicate` or `rejected`.

        Each customer's events are processed in the order given. Concurrent calls are not ordered.

        Raises:
            IngestError: The cluster refused the request, or `timeout` seconds have passed.
        """
        delivery, deadline, backoff = Delivery(events), time.monotonic() + timeout, BACKOFF_SECONDS_MIN
        pending = delivery.pending()
        while pending:
            node, count = self._nodes.current, len(pending)
            failure = self._ingest_once(node, delivery, deadline, headers)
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

    def send(
        self,
        customer_id: str,
        template: str,
        properties: Mapping[str, object] | None = None,
        *,
        idempotency_key: str,
        traits: Mapping[str, object] | None = None,
        timeout: float = RETRY_SECONDS,
        headers: Mapping[str, str] | None = None,
    ) -> SendMessageResponse:
        """Sends one transactional template, and returns once the message is durably queued.

        The template reads the properties as `context.NAME`, and the traits can give an address such as `email`. The
        response has no `message_id` if its `state` is `not_sent` or `pending`.

        Raises:
            grpc.RpcError: The cluster refused the request, or `timeout` seconds have passed. It is safe to repeat the
                call with the same `idempotency_key`.
        """
        request = SendMessageRequest(
            customer_id=customer_id,
            template=template,
            idempotency_key=idempotency_key,
            properties_json=to_json(properties or {}),
            traits_json=to_json(traits or {}),
        )
        return MessageServiceStub(self.channel).Send(request, timeout=timeout, metadata=_metadata(headers))

    def fan_out(
        self,
        name: str,
        properties: Mapping[str, object] | None = None,
        *,
        group_id: str = "",
        list_name: str = "",
        message_id: str,
        timeout: float = RETRY_SECONDS,
        headers: Mapping[str, str] | None = None,
    ) -> FanOut:
        """Gives one event to every member of either a group or a list.

        Returns once the fan-out is stored durably. If its `state` is `running`, it continues in the cluster.

        Raises:
            grpc.RpcError: The cluster refused the request, or `timeout` seconds have passed. It is safe to repeat the
                call with the same `message_id`.
        """
        event = track("", name, properties, message_id=message_id)
        request = StartFanOutRequest(group_id=group_id, list=list_name, event=event)
        return FanOutServiceStub(self.channel).Start(request, timeout=timeout, metadata=_metadata(headers))

    def update_group(
        self,
        group_id: str,
        traits: Mapping[str, object],
        *,
        message_id: str | None = None,
        timeout: float = RETRY_SECONDS,
        headers: Mapping[str, str] | None = None,
    ) -> FanOut:
        """Sets traits of a group for all its members, with a fan-out. A trait with the value `None` is removed.

        Raises:
            grpc.RpcError: The cluster refused the request, or `timeout` seconds have passed.
        """
        request = StartFanOutRequest(group_id=group_id, event=group("", group_id, traits, message_id=message_id))
        return FanOutServiceStub(self.channel).Start(request, timeout=timeout, metadata=_metadata(headers))

    def changes(self, consumer: str, *, cursor: str = "") -> Generator[ChangeBatch, None, None]:
        """Follows the change feed after `cursor`, or else after the cursor that the consumer has acknowledged.

        Requesting the next batch acknowledges the previous one. Batches may be empty.

        Raises:
            grpc.RpcError: No node has responded for a minute, or the consumer must be reset (`FAILED_PRECONDITION`).
        """
        return follow(self._nodes, consumer, cursor)

    def watch_cluster(self) -> Generator[ClusterUpdate, None, None]:
        """Yields the states of nodes, shards and operations: first all of them, and then an update after each change.

        If the node fails, the watch continues on another one, whose first update has all operations again.

        Raises:
            grpc.RpcError: No node has responded for a minute, or the API key lacks the role `read`.
        """
        return watch(self._nodes)

    def close(self) -> None:
        """Closes all connections."""
        self._nodes.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _ingest_once(
        self, node: int, delivery: Delivery, deadline: float, headers: Mapping[str, str] | None
    ) -> grpc.RpcError | None:
        """Makes one pass over the pending events, and returns the failure that ended it early."""
        service = EventServiceStub(self._nodes.channels[node])
        metadata = _metadata(headers)
        for batch in delivery.batches():
            request = IngestRequest(events=[delivery.events[index] for index in batch])
            timeout = min(CALL_SECONDS_MAX, deadline - time.monotonic())
            try:
                results = service.Ingest(request, timeout=timeout, metadata=metadata).results
            except grpc.RpcError as failure:
                for index in batch:
                    delivery.results[index] = EventResult(unknown=Unknown())
                self._nodes.mark_down(node)
                return failure
            for index, result in zip(batch, results, strict=True):
                delivery.results[index] = result
            # A node that responds may still be cut off from the others.
            if any(result.HasField("unknown") or result.retry.reason == "no_leader" for result in results):
                self._nodes.leave(node)
        return None


def _metadata(headers: Mapping[str, str] | None) -> tuple[tuple[str, str], ...]:
    # gRPC refuses names with capital letters.
    return tuple((name.lower(), value) for name, value in (headers or {}).items())
