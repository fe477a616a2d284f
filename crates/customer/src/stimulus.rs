//! The inputs to which a customer's journeys react.

use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::text_id::SegmentId;

use crate::TimerKey;

/// The cause of one pass over the enrolments: an external input, or a consequence of it in the same decision.
#[derive(Debug, Clone)]
pub(crate) enum Stimulus {
    /// An event that can trigger journeys.
    Event(Arc<StoredEvent>),
    /// A timer became due.
    Timer(TimerKey),
    /// The customer entered or left a segment.
    Segment(SegmentChange),
    /// Data that rules read (*facts*, such as traits, consents and segment memberships) may have changed, so the rules
    /// that depend on it are evaluated again.
    FactsChanged,
    /// Events that must not trigger journeys, such as imported ones, have changed facts. Rules are evaluated again, but
    /// branches that wait for a rule to become true (`edge: new`) do not fire.
    Historical,
}

/// A change of the customer's membership in a segment.
#[derive(Debug, Clone)]
pub(crate) struct SegmentChange {
    /// The segment.
    pub segment: SegmentId,
    /// `true` if the customer entered it, `false` if they left it.
    pub entered: bool,
    /// The event that changed it, unless time or a step did.
    pub cause: Option<Arc<StoredEvent>>,
}

impl Stimulus {
    /// The event, if it is one.
    pub fn event(&self) -> Option<&Arc<StoredEvent>> {
        match self {
            Self::Event(event) => Some(event),
            _ => None,
        }
    }

    /// Whether it is that timer.
    pub fn is_timer(&self, timer: TimerKey) -> bool {
        matches!(self, Self::Timer(fired) if *fired == timer)
    }
}
