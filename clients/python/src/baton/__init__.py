"""Client for Baton. The generated messages and stubs are in `baton.v1` and `baton.admin.v1`."""

from baton._client import Client, IngestError
from baton._errors import error_reason
from baton._events import group, identify, track
from baton.v1.event_pb2 import Event, EventResult
from baton.v1.fan_out_pb2 import FanOut
from baton.v1.message_pb2 import SendMessageResponse

__all__ = [
    "Client",
    "Event",
    "EventResult",
    "FanOut",
    "IngestError",
    "SendMessageResponse",
    "error_reason",
    "group",
    "identify",
    "track",
]
