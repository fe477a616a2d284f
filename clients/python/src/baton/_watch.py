"""Watches the cluster, and continues on another node after a failure."""

from __future__ import annotations

import random
import time
from collections.abc import Generator

import grpc

from baton._channel import TRANSIENT
from baton._nodes import BACKOFF_SECONDS_MAX, RETRY_SECONDS, Nodes
from baton.admin.v1.cluster_pb2 import ClusterUpdate, WatchClusterRequest
from baton.admin.v1.cluster_pb2_grpc import ClusterServiceStub


def watch(nodes: Nodes) -> Generator[ClusterUpdate, None, None]:
    # A stream is silent while nothing changes, so the time for retries begins with its failure.
    deadline: float | None = None
    while True:
        node = nodes.current
        stream = ClusterServiceStub(nodes.channels[node]).WatchCluster(WatchClusterRequest())
        try:
            for update in stream:
                deadline = None
                yield update
        except grpc.RpcError as failure:
            deadline = deadline or time.monotonic() + RETRY_SECONDS
            # A proxy that resets a stream causes `INTERNAL`.
            if failure.code() not in {*TRANSIENT, grpc.StatusCode.INTERNAL} or time.monotonic() >= deadline:
                raise
            nodes.mark_down(node)
        finally:
            stream.cancel()
        time.sleep(random.uniform(BACKOFF_SECONDS_MAX / 4, BACKOFF_SECONDS_MAX / 2))
