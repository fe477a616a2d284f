//! Keeps the warnings that were returned to senders of events, so that operators see them even if the senders ignore
//! the responses.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use baton_model::event::EventWarning;
use baton_model::printable::one_line;
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_telemetry::Metrics;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use jiff::Timestamp;

/// The most distinct warnings that are kept, which is more than an operator fixes at once. Beyond it, the oldest
/// warning of the most common reason is evicted, so that the paths which a scanner tries do not push out other
/// warnings.
pub const WARNINGS_MAX: usize = 50;

/// A warning quotes untrusted input, so its field and its message are each cut to one line of this length.
const CHARS_MAX: usize = 300;

/// The warnings since the node was started.
pub struct EventWarnings {
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    recent: RecentWarnings,
}

/// A bounded list of warnings, each with how often it was given.
#[derive(Debug, Default)]
pub struct RecentWarnings {
    by_warning: Mutex<BTreeMap<EventWarning, Occurrences>>,
}

#[derive(Debug)]
struct Occurrences {
    count: u64,
    last: Timestamp,
    customer: Option<CustomerId>,
}

impl EventWarnings {
    /// Creates an empty list.
    pub fn new(clock: Arc<dyn Clock>, metrics: Arc<Metrics>) -> Self {
        Self { clock, metrics, recent: RecentWarnings::default() }
    }

    /// Counts a warning, and keeps it for operators.
    pub fn record(&self, warning: &EventWarning, customer: Option<&CustomerId>) {
        self.metrics.event_warning(&warning.reason);
        self.record_without_metric(warning, customer);
    }

    /// Keeps, for operators only, a warning that was not returned to any sender.
    pub(crate) fn record_without_metric(&self, warning: &EventWarning, customer: Option<&CustomerId>) {
        self.recent.record(warning, customer, self.clock.now());
    }

    /// Returns the kept warnings, most frequent first.
    pub fn list(&self) -> Vec<pb::CountedWarning> {
        self.recent.list()
    }
}

impl RecentWarnings {
    /// Counts a warning that was given at this time.
    pub fn record(&self, warning: &EventWarning, customer: Option<&CustomerId>, at: Timestamp) {
        let field = one_line(&warning.field, CHARS_MAX);
        let message = one_line(&warning.message, CHARS_MAX);
        let warning = EventWarning { reason: warning.reason.clone(), field, message };
        let mut given = self.by_warning.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = given.get_mut(&warning) {
            *known = Occurrences { count: known.count + 1, last: at, customer: customer.cloned() };
            return;
        }
        if given.len() >= WARNINGS_MAX {
            let mut counts = BTreeMap::<&str, usize>::new();
            for known in given.keys() {
                *counts.entry(&known.reason).or_default() += 1;
            }
            let oldest = given.iter().min_by_key(|(warning, known)| (Reverse(counts[&*warning.reason]), known.last));
            let oldest = oldest.map(|(warning, _)| warning.clone());
            oldest.and_then(|warning| given.remove(&warning));
        }
        given.insert(warning, Occurrences { count: 1, last: at, customer: customer.cloned() });
    }

    /// Returns the warnings, most frequent first.
    pub fn list(&self) -> Vec<pb::CountedWarning> {
        let given = self.by_warning.lock().unwrap_or_else(PoisonError::into_inner);
        let counted = |(warning, given): (&EventWarning, &Occurrences)| pb::CountedWarning {
            warning: Some(baton_wire::warning::to_pb(warning)),
            count: given.count,
            last_time: Some(instant::to_pb(given.last)),
            customer_id: crate::string_or_empty(given.customer.as_ref()),
        };
        let mut listed: Vec<_> = given.iter().map(counted).collect();
        listed.sort_by_key(|warning| Reverse(warning.count));
        listed
    }
}
