"""Decides which events to send next, so that each customer's events stay in order. It does no I/O."""

from collections import Counter
from collections.abc import Iterable, Iterator

from baton.v1.event_pb2 import Event, EventResult, Rejected, Unknown

BATCH_EVENTS_MAX = 1000
# By default, a node queues only so many events of one customer.
CUSTOMER_EVENTS_MAX = 64
# The server's limit of 4 MiB, less the framing of the events.
BATCH_BYTES_MAX = 4_000_000


class Delivery:
    """The events of one call of `ingest`, each with its latest result."""

    def __init__(self, events: Iterable[Event]) -> None:
        self.events = list(events)
        self.results = [_first_result(event) for event in self.events]

    def pending(self) -> list[int]:
        """Returns the indexes of the events that have no final result."""
        return [index for index in range(len(self.events)) if self._is_pending(index)]

    def batches(self) -> Iterator[list[int]]:
        """Yields the batches of one pass. Store the results of each batch before you take the next.

        The server keeps the order within a batch. If an event remains pending, later batches skip its customer.
        """
        blocked: set[str] = set()
        batch: list[int] = []
        counts: Counter[str] = Counter()
        size = 0
        for index in self.pending():
            event = self.events[index]
            is_full = len(batch) == BATCH_EVENTS_MAX or counts[_customer(event)] == CUSTOMER_EVENTS_MAX
            if is_full or size + event.ByteSize() > BATCH_BYTES_MAX:
                yield batch
                blocked.update(_customer(self.events[sent]) for sent in batch if self._is_pending(sent))
                batch, counts, size = [], Counter(), 0
            if _customer(event) not in blocked:
                batch.append(index)
                counts[_customer(event)] += 1
                size += event.ByteSize()
        if batch:
            yield batch

    def retry_after(self) -> float:
        """Returns the seconds after which the server expects to accept the next event of some customer."""
        first = {_customer(self.events[index]): self.results[index] for index in reversed(self.pending())}
        return min(result.retry.after.ToTimedelta().total_seconds() for result in first.values())

    def _is_pending(self, index: int) -> bool:
        return self.results[index].WhichOneof("result") not in ("accepted", "duplicate", "rejected")


def _customer(event: Event) -> str:
    return event.customer_id or f"anonymous:{event.anonymous_id}"


def _first_result(event: Event) -> EventResult:
    if event.ByteSize() <= BATCH_BYTES_MAX:
        return EventResult(unknown=Unknown())
    message = f"the event has {event.ByteSize()} bytes: expected at most 32 KiB"
    return EventResult(rejected=Rejected(reason="invalid_event", message=message))
