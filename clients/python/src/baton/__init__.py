"""Client for Baton. The generated messages and stubs are in `baton.v1` and `baton.admin.v1`."""

from baton._client import Client, IngestError
from baton._errors import error_reason
from baton._events import identify, track
from baton.v1.event_pb2 import Event, EventResult

__all__ = ["Client", "Event", "EventResult", "IngestError", "error_reason", "identify", "track"]
