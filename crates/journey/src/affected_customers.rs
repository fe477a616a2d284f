//! Determines which customers must switch to newly published documents without waiting for their next event or timer.

use std::collections::BTreeSet;

use baton_model::text_id::SegmentId;

use crate::journey::Journey;

/// The customers that one or more publishes affect.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum AffectedCustomers {
    /// No customer.
    #[default]
    None,
    /// The members of these segments.
    Members(BTreeSet<SegmentId>),
    /// Every customer.
    All,
}

impl AffectedCustomers {
    /// The customers whom a new or changed journey may admit by its schedule.
    pub fn by_schedule(journey: &Journey) -> Self {
        let Some(schedule) = &journey.entry.schedule else { return Self::None };
        schedule.candidates.segments.clone().map_or(Self::All, Self::Members)
    }

    /// Returns the customers that are in either set.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        match (self, other) {
            (Self::All, _) | (_, Self::All) => Self::All,
            (Self::None, one) | (one, Self::None) => one,
            (Self::Members(one), Self::Members(other)) => Self::Members(&one | &other),
        }
    }
}
