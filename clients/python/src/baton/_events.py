"""Constructors for the most common types of event."""

import json
from collections.abc import Mapping
from datetime import date, datetime
from uuid import uuid4

from baton.v1.event_pb2 import EVENT_TYPE_GROUP, EVENT_TYPE_IDENTIFY, EVENT_TYPE_TRACK, Event


def track(
    customer_id: str,
    name: str,
    properties: Mapping[str, object] | None = None,
    *,
    message_id: str | None = None,
    timestamp: datetime | None = None,
    context: Mapping[str, object] | None = None,
) -> Event:
    """Creates an event for something that a customer did. Without a `message_id`, it gets a random one."""
    return Event(
        type=EVENT_TYPE_TRACK,
        customer_id=customer_id,
        name=name,
        properties_json=to_json(properties or {}),
        message_id=str(uuid4()) if message_id is None else message_id,
        timestamp=_rfc_3339(timestamp) if timestamp else "",
        context_json=to_json(context) if context else "",
    )


def identify(
    customer_id: str,
    traits: Mapping[str, object],
    *,
    message_id: str | None = None,
    timestamp: datetime | None = None,
    context: Mapping[str, object] | None = None,
) -> Event:
    """Creates an event that sets a customer's traits. A trait with the value `None` is removed."""
    return Event(
        type=EVENT_TYPE_IDENTIFY,
        customer_id=customer_id,
        traits_json=to_json(traits),
        message_id=str(uuid4()) if message_id is None else message_id,
        timestamp=_rfc_3339(timestamp) if timestamp else "",
        context_json=to_json(context) if context else "",
    )


def group(
    customer_id: str,
    group_id: str,
    traits: Mapping[str, object] | None = None,
    *,
    message_id: str | None = None,
    timestamp: datetime | None = None,
    context: Mapping[str, object] | None = None,
) -> Event:
    """Creates an event that makes a customer a member of a group, such as a company, instead of any other group.

    The traits describe the group, and change only this customer's copy. `Client.update_group` changes all copies.
    """
    return Event(
        type=EVENT_TYPE_GROUP,
        customer_id=customer_id,
        properties_json=to_json({"group_id": group_id}),
        traits_json=to_json(traits or {}),
        message_id=str(uuid4()) if message_id is None else message_id,
        timestamp=_rfc_3339(timestamp) if timestamp else "",
        context_json=to_json(context) if context else "",
    )


def to_json(fields: Mapping[str, object]) -> str:
    # Unlike a `Struct`, JSON keeps 64-bit integers exact.
    return json.dumps(dict(fields), allow_nan=False, separators=(",", ":"), default=_rfc_3339)


def _rfc_3339(value: object) -> str:
    if not isinstance(value, date):
        raise TypeError(f"an event cannot contain a {type(value).__name__}: convert it to a string or a number")
    if isinstance(value, datetime) and value.utcoffset() is None:
        raise ValueError("a datetime needs a time zone, as in datetime.now(timezone.utc)")
    return value.isoformat()
