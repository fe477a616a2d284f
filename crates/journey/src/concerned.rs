//! Which customers must adopt a publish without waiting for their next input.

use std::collections::BTreeSet;

use baton_model::text_id::SegmentId;

use crate::journey::Journey;

/// The customers whom one or more publishes concern.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Concerned {
    /// No customer.
    #[default]
    Nobody,
    /// The members of these segments.
    Members(BTreeSet<SegmentId>),
    /// Every customer.
    Everybody,
}

impl Concerned {
    /// The customers whom a new or changed journey may admit by its schedule.
    pub fn by_schedule(journey: &Journey) -> Self {
        let Some(schedule) = &journey.entry.schedule else { return Self::Nobody };
        schedule.candidates.segments.clone().map_or(Self::Everybody, Self::Members)
    }

    /// The customers of both.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        match (self, other) {
            (Self::Everybody, _) | (_, Self::Everybody) => Self::Everybody,
            (Self::Nobody, one) | (one, Self::Nobody) => one,
            (Self::Members(one), Self::Members(other)) => Self::Members(&one | &other),
        }
    }
}
