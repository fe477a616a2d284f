//! The events of one run. Each is derived from its position in the stream, and has about 300 bytes as JSON.
//!
//! * *Purchases*: one in a hundred repeats a recent order, so that a failure of deduplication would send a message
//!   twice. Of the others, one in ten is an order, which causes a message, and one in ten sets a trait.
//! * *Views*: rounds in which each customer views one product, in an order unrelated to their ids.
//! * *Waits*: each starts a durable timer for a different customer, and a message follows when it fires.

use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::time::Duration;

use baton_wire::json::to_struct;
use baton_wire::pb::google::Struct;
use baton_wire::pb::v1 as pb;
use bytes::BytesMut;
use jiff::Timestamp;
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

use crate::event_template::{CUSTOMER, DUE, EventTemplate, HAPPENED, NUMBER, TemplateValues};
use crate::timestamp_formatter::TimestampFormatter;

/// Customer numbers have eight digits.
pub(crate) const CUSTOMERS_MAX: u64 = 100_000_000;

/// A prime above [`CUSTOMERS_MAX`], so that steps of this size visit every customer once.
const STRIDE: u64 = 2_654_435_761;

/// Every nth event is a repeat.
const REPEAT_EVERY: u64 = 100;

/// Every nth event is an order.
const ORDER_EVERY: u64 = 10;

/// How many events ago the repeated one was first sent: several batches, so mostly in another call.
const REPEAT_DISTANCE: u64 = 4_949;

/// The distance of repeats until [`REPEAT_DISTANCE`] events have been sent.
const REPEAT_DISTANCE_EARLY: u64 = 49;

/// Evenly spaced due times for timers.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TimerSchedule {
    /// The number of the first timer on this schedule.
    pub from: u64,
    /// When that one is due.
    pub first: Timestamp,
    /// The time between two timers.
    pub interval: Duration,
}

impl TimerSchedule {
    /// Returns when a timer is due. Timers before `from` are due at `first`.
    pub(crate) fn due_time(&self, number: u64) -> Timestamp {
        let after = u32::try_from(number.saturating_sub(self.from)).unwrap_or(u32::MAX);
        self.first + self.interval * after
    }
}

#[derive(Debug)]
enum StreamKind {
    Purchases {
        /// The templates for an order, a trait update and any other event.
        templates: Box<[EventTemplate; 3]>,
        customers: u64,
        events_each: Option<u64>,
    },
    Views {
        view: EventTemplate,
        customers: u64,
    },
    Waits {
        wait: EventTemplate,
        schedule: Cell<TimerSchedule>,
    },
}

/// The events of one run.
#[derive(Debug)]
pub(crate) struct LoadStream {
    kind: StreamKind,
    /// The time of the first event.
    began: Timestamp,
    /// The next position to hand out.
    next: Cell<u64>,
    /// The position at which the stream currently ends.
    end: Cell<u64>,
    formatters: RefCell<(TimestampFormatter, TimestampFormatter)>,
}

/// The counts that the events so far must produce.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ExpectedCounts {
    /// Events that are not repeats.
    pub distinct: u64,
    pub repeats: u64,
    /// Customers with at least one event.
    pub customers: u64,
    pub messages: u64,
}

impl LoadStream {
    /// Creates an endless stream of shop events, with `customers` active at a time. With `events_each`, a customer is
    /// replaced after about that many events.
    pub(crate) fn purchases(began: Timestamp, customers: u64, events_each: Option<u64>) -> Self {
        let order = json!({"number": NUMBER, "order_id": format!("o-{NUMBER}"), "quantity": 2, "total": 19.9});

        let traits = json!({"plan": "pro", "last_product": format!("p-{NUMBER}")});
        let identify =
            pb::Event { r#type: pb::EventType::Identify.into(), traits: object(traits), ..base_event(began) };
        let order = track(began, "Bench Order Completed", order);
        let templates = Box::new([order, identify, view(began)].map(EventTemplate::new));
        Self::new(StreamKind::Purchases { templates, customers, events_each }, began, u64::MAX)
    }

    /// Creates a stream of timers, one per customer. It is empty until [`Self::extend`] is called.
    pub(crate) fn waits(began: Timestamp) -> Self {
        let wait = track(began, "Bench Wait Begun", json!({"number": NUMBER, "due": DUE, "category": "garden"}));
        let schedule = TimerSchedule { from: 0, first: began, interval: Duration::ZERO };
        Self::new(StreamKind::Waits { wait: EventTemplate::new(wait), schedule: Cell::new(schedule) }, began, 0)
    }

    /// Creates a stream of product views. It is empty until [`Self::end_at`] is called.
    pub(crate) fn views(began: Timestamp, customers: u64) -> Self {
        Self::new(StreamKind::Views { view: EventTemplate::new(view(began)), customers }, began, 0)
    }

    fn new(kind: StreamKind, began: Timestamp, end: u64) -> Self {
        Self { kind, began, next: Cell::new(0), end: Cell::new(end), formatters: RefCell::default() }
    }

    /// Hands out the position of the next event, if there is one.
    pub(crate) fn next(&self) -> Option<u64> {
        let position = self.next.get();
        (position < self.end.get()).then(|| {
            self.next.set(position + 1);
            position
        })
    }

    /// Returns the number of events handed out.
    pub(crate) fn count(&self) -> u64 {
        self.next.get()
    }

    /// Extends the stream to `end`, and sets the schedule of the remaining timers.
    pub(crate) fn extend(&self, end: u64, until: TimerSchedule) {
        if let StreamKind::Waits { schedule, .. } = &self.kind {
            schedule.set(until);
        }
        self.end.set(end);
    }

    /// Extends the stream to `end`.
    pub(crate) fn end_at(&self, end: u64) {
        self.end.set(end);
    }

    /// Returns the number of messages that the events so far cause. A repeat never replaces an order.
    pub(crate) fn messages(&self) -> u64 {
        match self.kind {
            StreamKind::Purchases { .. } => self.count().div_ceil(ORDER_EVERY),
            StreamKind::Views { .. } => 0,
            StreamKind::Waits { .. } => self.count(),
        }
    }

    /// Returns the number of the customer of the event at `position`.
    pub(crate) fn customer(&self, position: u64) -> u64 {
        match self.kind {
            StreamKind::Purchases { customers, events_each, .. } => {
                let number = number(position);
                let gone = events_each.map_or(0, |each| number / each);
                (gone + xxh3_64(&number.to_le_bytes()) % customers) % CUSTOMERS_MAX
            }
            StreamKind::Views { customers, .. } => position % customers * STRIDE % customers,
            StreamKind::Waits { .. } => position,
        }
    }

    /// Appends the event at `position` to a request.
    pub(crate) fn write(&self, position: u64, request: &mut BytesMut) {
        let mut text = self.formatters.borrow_mut();
        let (template, number, due) = match &self.kind {
            StreamKind::Purchases { templates, .. } => {
                let number = number(position);
                let kind = usize::try_from(number % ORDER_EVERY).unwrap_or_default();
                (&templates[kind.min(templates.len() - 1)], number, self.began)
            }
            StreamKind::Views { view, .. } => (view, position, self.began),
            StreamKind::Waits { wait, schedule } => (wait, position, schedule.get().due_time(position)),
        };
        let happened = text.0.format(self.began + Duration::from_micros(number));
        let due = text.1.format(due);
        template.append_event(&TemplateValues { number, customer: self.customer(position), happened, due }, request);
    }

    /// Returns the counts that the events handed out so far must produce.
    pub(crate) fn expected(&self) -> ExpectedCounts {
        let count = self.count();
        let mut expected = ExpectedCounts { messages: self.messages(), ..ExpectedCounts::default() };
        match self.kind {
            StreamKind::Waits { .. } => return ExpectedCounts { distinct: count, customers: count, ..expected },
            StreamKind::Views { customers, .. } => {
                return ExpectedCounts { distinct: count, customers: customers.min(count), ..expected };
            }
            StreamKind::Purchases { .. } => {}
        }
        let mut seen = HashSet::new();
        for position in 0..count {
            if number(position) != position {
                expected.repeats += 1;
                continue;
            }
            expected.distinct += 1;

            seen.insert(self.customer(position));
        }
        expected.customers = seen.len() as u64;
        expected
    }
}

/// Returns the id of the customer with this number.
pub(crate) fn customer_name(customer: u64) -> String {
    format!("baton_bench-{customer:08}")
}

/// Returns the number of the event at `position`: the position itself, or that of the order which it repeats.
fn number(position: u64) -> u64 {
    let distance = if position >= REPEAT_DISTANCE { REPEAT_DISTANCE } else { REPEAT_DISTANCE_EARLY };
    if position % REPEAT_EVERY == REPEAT_EVERY - 1 { position - distance } else { position }
}

/// Returns an event with only the common fields. Message ids differ between runs.
fn base_event(began: Timestamp) -> pb::Event {
    pb::Event {
        customer_id: format!("baton_bench-{CUSTOMER}"),
        message_id: format!("{:x}-{NUMBER}", began.as_millisecond()),
        timestamp: HAPPENED.to_owned(),
        context: object(json!({"timezone": "Europe/Prague", "locale": "cs-CZ", "ip": "203.0.113.7"})),
        ..pb::Event::default()
    }
}

fn view(began: Timestamp) -> pb::Event {
    track(
        began,
        "Bench Product Viewed",
        json!({"product_id": format!("p-{NUMBER}"), "price": 19.9, "category": "garden", "list": "search"}),
    )
}

fn track(began: Timestamp, name: &str, properties: serde_json::Value) -> pb::Event {
    let kind = pb::EventType::Track.into();
    pb::Event { r#type: kind, name: name.to_owned(), properties: object(properties), ..base_event(began) }
}

fn object(value: serde_json::Value) -> Option<Struct> {
    let serde_json::Value::Object(fields) = value else { return None };
    Some(to_struct(&fields))
}

#[cfg(test)]
mod tests;
