"""A channel that retries the calls which the protos mark as safe to repeat, on one node after another."""

# Arguments and messages are passed on to gRPC unchanged.
# ruff: noqa: ANN401

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from typing import Any

import grpc
from google.protobuf import descriptor_pool
from google.protobuf.descriptor_pb2 import MethodOptions

from baton._errors import error_reason
from baton._nodes import BACKOFF_SECONDS_MAX, BACKOFF_SECONDS_MIN, CALL_SECONDS_MAX, RETRY_SECONDS, Nodes

# After these, another attempt or another node may succeed.
TRANSIENT = {
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.UNKNOWN,
}


@grpc.Channel.register
class FailoverChannel:
    """Everything but unary calls goes to the node that was current when the channel was created."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._first = nodes.channels[nodes.current]

    def unary_unary(self, method: str, *args: Any, **kwargs: Any) -> _Method:
        calls = [channel.unary_unary(method, *args, **kwargs) for channel in self._nodes.channels]
        return _Method(self._nodes, calls, _idempotency(method))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._first, name)

    def __enter__(self) -> FailoverChannel:
        return self

    def __exit__(self, *_: object) -> None:
        self._nodes.close()


class _Method:
    def __init__(self, nodes: Nodes, calls: Sequence[grpc.UnaryUnaryMultiCallable[Any, Any]], idempotency: int) -> None:
        self._nodes = nodes
        self._calls = calls
        self._idempotency = idempotency

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return self.with_call(*args, **kwargs)[0]

    def future(self, *args: Any, **kwargs: Any) -> Any:
        return self._calls[self._nodes.current].future(*args, **kwargs)

    def with_call(self, request: Any, timeout: float | None = None, *args: Any, **kwargs: Any) -> tuple[Any, grpc.Call]:
        deadline = time.monotonic() + (RETRY_SECONDS if timeout is None else timeout)
        backoff = BACKOFF_SECONDS_MIN
        while True:
            node = self._nodes.current
            remaining = deadline - time.monotonic()
            # A read may scan for minutes, so only pings detect that its node is down.
            limit = None if timeout is None else remaining
            if self._idempotency == MethodOptions.IDEMPOTENT:
                limit = min(CALL_SECONDS_MAX, remaining)
            try:
                return self._calls[node].with_call(request, limit, *args, **kwargs)
            except grpc.RpcError as failure:
                if failure.code() not in TRANSIENT:
                    raise
                self._nodes.mark_down(node)
                # An overloaded node refuses a call before it reads the request.
                was_unread = error_reason(failure) == "OVERLOADED"
                is_repeatable = was_unread or self._idempotency != MethodOptions.IDEMPOTENCY_UNKNOWN
                if not is_repeatable or time.monotonic() + backoff >= deadline:
                    raise
            time.sleep(random.uniform(backoff / 2, backoff))
            backoff = min(2 * backoff, BACKOFF_SECONDS_MAX)


def _idempotency(path: str) -> int:
    try:
        method = descriptor_pool.Default().FindMethodByName(path.lstrip("/").replace("/", "."))
    except KeyError:
        return MethodOptions.IDEMPOTENCY_UNKNOWN
    return int(method.GetOptions().idempotency_level)
