"""Reads the reason of a failed call, without a dependency on the generated `google.rpc` messages."""

from collections.abc import Iterable
from typing import cast

import grpc
from google.protobuf.any_pb2 import Any
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet

# The numbers of the fields `google.rpc.Status.details` and `google.rpc.ErrorInfo.reason`.
DETAILS, REASON = 3, 1


def error_reason(failure: grpc.RpcError) -> str:
    """Returns the reason in the `ErrorInfo` of a failure, such as `NOT_YET`, or "" if no node has given one."""
    trailers = cast(Iterable[tuple[str, bytes]], failure.trailing_metadata() or ())
    statuses = [value for key, value in trailers if key == "grpc-status-details-bin"]
    try:
        details = [Any.FromString(detail) for status in statuses for detail in _field(status, DETAILS)]
        infos = [detail.value for detail in details if detail.TypeName() == "google.rpc.ErrorInfo"]
        return next((reason.decode(errors="replace") for info in infos for reason in _field(info, REASON)), "")
    except DecodeError:
        return ""


def _field(message: bytes, number: int) -> list[bytes]:
    unknown = UnknownFieldSet(Empty.FromString(message))
    fields = (unknown[index] for index in range(len(unknown)))
    return [field.data for field in fields if field.field_number == number and isinstance(field.data, bytes)]
