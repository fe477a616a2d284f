//! Groups events into calls, within the limits on request size and on calls in flight.

use std::collections::BTreeMap;

use baton_wire::limits::{BATCH_EVENTS_MAX, REQUEST_BYTES_MAX};

use crate::address::Address;

/// Builds the batches of one planning round.
pub(super) struct BatchBuilder {
    /// How many more calls may start.
    calls_left: usize,
    per_node_max: usize,
    in_flight: BTreeMap<Address, usize>,
    open: BTreeMap<Address, Batch>,
    full: Vec<(Address, Vec<usize>)>,
}

#[derive(Default)]
struct Batch {
    events: Vec<usize>,
    bytes: usize,
}

impl BatchBuilder {
    /// Creates an empty builder. `calls` are the destinations of the calls already in flight.
    pub(super) fn new<'a>(calls_max: usize, calls: impl Iterator<Item = &'a Address>) -> Self {
        let mut in_flight: BTreeMap<Address, usize> = BTreeMap::new();
        let mut count = 0;
        for address in calls {
            count += 1;
            *in_flight.entry(address.clone()).or_default() += 1;
        }
        let room = calls_max.saturating_sub(count);
        Self {
            calls_left: room,
            per_node_max: calls_max.div_ceil(2),
            in_flight,
            open: BTreeMap::new(),
            full: Vec::new(),
        }
    }

    /// Whether nothing more can be added.
    pub(super) fn is_full(&self) -> bool {
        self.calls_left == 0 && self.open.is_empty()
    }

    /// Adds as many of one customer's first events, given as `(index, size)`, as fit in one call. Adds none if no call
    /// may start. Every event must fit in a request.
    pub(super) fn add(&mut self, to: &Address, events: impl IntoIterator<Item = (usize, usize)>) {
        let mut events = events.into_iter().peekable();
        let Some((_, first)) = events.peek() else { return };
        if self.open.get(to).is_some_and(|batch| !batch.has_room(*first)) {
            self.close(to);
        }
        if !self.open.contains_key(to) && !self.begin(to) {
            return;
        }
        let batch = self.open.entry(to.clone()).or_default();
        while let Some((event, size)) = events.next_if(|(_, size)| batch.has_room(*size)) {
            batch.events.push(event);
            batch.bytes += size;
        }
        if batch.events.len() == BATCH_EVENTS_MAX {
            self.close(to);
        }
    }

    /// Returns the destination and event indexes of each call, with the events in their original order.
    pub(super) fn into_calls(mut self) -> Vec<(Address, Vec<usize>)> {
        self.full.extend(self.open.into_iter().map(|(to, batch)| (to, batch.events)));
        for (_, events) in &mut self.full {
            events.sort_unstable();
        }
        self.full
    }

    fn begin(&mut self, to: &Address) -> bool {
        let in_flight = self.in_flight.entry(to.clone()).or_default();
        let may_begin = self.calls_left > 0 && *in_flight < self.per_node_max;
        if may_begin {
            *in_flight += 1;
            self.calls_left -= 1;
        }
        may_begin
    }

    fn close(&mut self, to: &Address) {
        if let Some(batch) = self.open.remove(to) {
            self.full.push((to.clone(), batch.events));
        }
    }
}

impl Batch {
    fn has_room(&self, size: usize) -> bool {
        self.events.len() < BATCH_EVENTS_MAX && self.bytes + size <= REQUEST_BYTES_MAX
    }
}
