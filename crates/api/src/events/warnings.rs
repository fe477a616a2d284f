//! The warnings that senders of events were given, for operators, who see them even if nobody reads the answers.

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

/// The most different warnings that are kept: more than anybody mends at once. Beyond, the oldest of the most common reason
/// goes, so that the paths which a scanner tries do not push out other warnings.
const WARNINGS_MAX: usize = 50;

/// A warning repeats what a stranger may have written: so much is kept of its field and its message, each on one line.
const CHARS_MAX: usize = 300;

/// The warnings since the node was started.
pub struct EventWarnings {
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    kept: Kept,
}

#[derive(Debug, Default)]
struct Kept {
    given: Mutex<BTreeMap<EventWarning, Given>>,
}

#[derive(Debug)]
struct Given {
    count: u64,
    last: Timestamp,
    customer: Option<CustomerId>,
}

impl EventWarnings {
    /// None so far.
    pub fn new(clock: Arc<dyn Clock>, metrics: Arc<Metrics>) -> Self {
        Self { clock, metrics, kept: Kept::default() }
    }

    /// Counts a warning, and keeps it for operators.
    pub fn note(&self, warning: &EventWarning, customer: Option<&CustomerId>) {
        self.metrics.event_warning(&warning.reason);
        self.show(warning, customer);
    }

    /// Keeps a warning for operators that no sender was given.
    pub(crate) fn show(&self, warning: &EventWarning, customer: Option<&CustomerId>) {
        self.kept.note(warning, customer, self.clock.now());
    }

    /// Those that are kept, the most frequent first.
    pub(crate) fn told(&self) -> Vec<pb::CountedWarning> {
        self.kept.told()
    }
}

impl Kept {
    fn note(&self, warning: &EventWarning, customer: Option<&CustomerId>, at: Timestamp) {
        let field = one_line(&warning.field, CHARS_MAX);
        let message = one_line(&warning.message, CHARS_MAX);
        let warning = EventWarning { reason: warning.reason.clone(), field, message };
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = given.get_mut(&warning) {
            *known = Given { count: known.count + 1, last: at, customer: customer.cloned() };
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
        given.insert(warning, Given { count: 1, last: at, customer: customer.cloned() });
    }

    fn told(&self) -> Vec<pb::CountedWarning> {
        let given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        let counted = |(warning, given): (&EventWarning, &Given)| pb::CountedWarning {
            warning: Some(baton_wire::warning::to_pb(warning)),
            count: given.count,
            last_time: Some(instant::to_pb(given.last)),
            customer_id: crate::text(given.customer.as_ref()),
        };
        let mut told: Vec<_> = given.iter().map(counted).collect();
        told.sort_by_key(|warning| Reverse(warning.count));
        told
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_frequent_come_first_and_the_oldest_leave() {
        let warnings = Kept::default();
        let warning = |number: usize| EventWarning::new("not_published", "properties.topic", number.to_string());
        let note = |number: usize, second: i64| {
            let customer = CustomerId::new(&format!("c{second}")).unwrap();
            warnings.note(&warning(number), Some(&customer), Timestamp::from_second(second).unwrap());
        };
        let rare = EventWarning::new("unfit", "id", String::new());
        warnings.note(&rare, None, Timestamp::MIN);
        for number in 0..=WARNINGS_MAX {
            note(number, i64::try_from(number).unwrap());
        }
        note(7, 100);
        let told = warnings.told();
        assert_eq!(told.len(), WARNINGS_MAX);
        let is = |told: &pb::CountedWarning, warning| told.warning == Some(baton_wire::warning::to_pb(&warning));
        assert!(is(&told[0], warning(7)));
        assert_eq!((told[0].count, told[0].customer_id.as_str()), (2, "c100"));
        assert!(!told.iter().any(|told| is(told, warning(0))), "the first one was not given for longest");
        assert!(told.iter().any(|told| is(told, rare.clone())));
    }
}
