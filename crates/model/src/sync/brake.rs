//! A safety brake for syncs, which keep an external list equal to a segment. If an edit of the published documents,
//! such as the segment's rule, would remove more than half of the list, the removals wait for an operator's
//! confirmation.

/// The stored state of a sync's brake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SyncBrake {
    /// The revision of the documents whose removals may be sent.
    pub accepted: Option<u64>,
    /// The size of the list when an edit was first seen. The edit's own additions must not dilute its removals.
    pub size_before: Option<u64>,
    /// The revision whose removals are blocked.
    pub engaged: Option<u64>,
}

/// What the current revision does to a list.
#[derive(Debug, Clone, Copy)]
pub struct EditEffect {
    /// The number of members at the provider.
    pub size: u64,
    /// The number of members who would be removed, not counting opt-outs and erasures.
    pub removals: u64,
    /// More removals may follow, because the segment has not been evaluated for every customer.
    pub is_incomplete: bool,
}

/// Whether the removals of an edit are sent to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum BrakeState {
    /// The removals are sent.
    #[default]
    Open,
    /// The removals wait until their number is known.
    Waiting,
    /// The removals wait until an operator confirms them.
    Engaged,
}

impl SyncBrake {
    /// Returns the brake after that revision was accepted.
    pub fn accepting(revision: u64) -> Self {
        Self { accepted: Some(revision), ..Self::default() }
    }

    /// Decides whether the removals of a revision may be sent, and updates the brake.
    pub fn review(&mut self, revision: u64, effect: EditEffect) -> BrakeState {
        if self.accepted != Some(revision) && effect.size > 0 {
            // A reverted edit is reviewed too, because the segment needs time to fill again.
            self.accepted = None;
            let size = effect.size.min(*self.size_before.get_or_insert(effect.size));
            let stays_engaged = self.engaged == Some(revision) && effect.removals > 0;
            if effect.is_incomplete && !stays_engaged {
                self.engaged = None;
                return BrakeState::Waiting;
            }
            if stays_engaged || effect.removals * 2 > size {
                self.engaged = Some(revision);
                return BrakeState::Engaged;
            }
        }
        *self = Self::accepting(revision);
        BrakeState::Open
    }
}

#[cfg(test)]
mod tests {
    use super::BrakeState::{Engaged, Open, Waiting};
    use super::*;

    #[test]
    fn only_an_edit_that_removes_most_members_engages_it() {
        let mut brake = SyncBrake::accepting(1);
        let mut review = |revision, size, removals, is_incomplete| {
            brake.review(revision, EditEffect { size, removals, is_incomplete })
        };
        assert_eq!(review(1, 100, 100, false), Open, "removals without an edit are not blocked");
        assert_eq!(review(2, 100, 50, false), Open);
        assert_eq!(review(3, 100, 10, true), Waiting);
        assert_eq!(review(3, 900, 51, false), Engaged, "additions do not dilute the removals");
        assert_eq!(review(3, 860, 11, true), Engaged, "fewer removals do not release the brake");
        assert_eq!(review(2, 860, 11, true), Waiting, "a reverted edit is reviewed too");
        assert_eq!(review(2, 60, 0, false), Open);
    }
}
