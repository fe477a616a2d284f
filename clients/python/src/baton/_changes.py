"""Follows the change feed, and resumes it after a node fails."""

from __future__ import annotations

import random
import time
from collections.abc import Generator
from typing import cast

import grpc

from baton._channel import TRANSIENT, FailoverChannel
from baton._nodes import BACKOFF_SECONDS_MAX, RETRY_SECONDS, Nodes
from baton.v1.feed_pb2 import AcknowledgeRequest, ChangeBatch, ReadFeedRequest
from baton.v1.feed_pb2_grpc import FeedServiceStub


def follow(nodes: Nodes, consumer: str, cursor: str) -> Generator[ChangeBatch, None, None]:
    with_failover = FeedServiceStub(cast(grpc.Channel, FailoverChannel(nodes)))
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        node = nodes.current
        stream = FeedServiceStub(nodes.channels[node]).Follow(ReadFeedRequest(consumer=consumer, cursor=cursor))
        try:
            for batch in stream:
                yield batch
                deadline = time.monotonic() + RETRY_SECONDS
                if batch.cursor != cursor:
                    with_failover.Acknowledge(AcknowledgeRequest(consumer=consumer, cursor=batch.cursor))
                    cursor = batch.cursor
        except grpc.RpcError as failure:
            # A proxy that resets a stream causes `INTERNAL`.
            if failure.code() not in {*TRANSIENT, grpc.StatusCode.INTERNAL} or time.monotonic() >= deadline:
                raise
            nodes.mark_down(node)
        finally:
            stream.cancel()
        time.sleep(random.uniform(BACKOFF_SECONDS_MAX / 4, BACKOFF_SECONDS_MAX / 2))
