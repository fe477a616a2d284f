//! The state of a *sync*, which keeps a list at an external provider equal to a segment: the last request about each
//! member, and when it must be repeated.
//!
//! A provider may apply a request after a later one, for example if the first timed out. Baton assumes that it does so
//! before [`MemberRequest::settles_at`], when the request has *settled*. It repeats the current state once every
//! request with another state has settled.

mod brake;
mod holder;

use jiff::Timestamp;

pub use self::brake::{BrakeState, EditEffect, SyncBrake};
pub use self::holder::{FormerKey, KeyHolder, SyncEligibility};

/// A list at a provider. None of its strings has a control character.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExternalList {
    /// The provider's name in the configuration.
    pub provider: String,
    /// The provider's id of the list.
    pub list: String,
    /// The name of the field that identifies members.
    pub key: String,
}

impl ExternalList {
    /// Returns the other address field, for a provider that identifies members by both.
    pub fn second_key(&self) -> Option<&'static str> {
        match self.key.as_str() {
            "email" => Some("phone"),
            "phone" => Some("email"),
            _ => None,
        }
    }

    /// Returns the field that a member's key is from.
    pub fn field_of(&self, member: &str) -> &str {
        match self.second_key() {
            Some(_) if member.contains('@') => "email",
            Some(_) => "phone",
            None => &self.key,
        }
    }

    /// Returns whether both are the same list, whatever identifies its members.
    pub fn overlaps(&self, other: &Self) -> bool {
        (&self.provider, &self.list) == (&other.provider, &other.list)
    }
}

/// The hash of a member's fields, or `None` for a person who does not belong on the list.
pub type MemberState = Option<u64>;

/// The latest request about a member. It is stored before the request is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberRequest {
    /// What was requested.
    pub state: MemberState,
    /// What the provider responded.
    pub response: MemberResponse,
    /// No request so far can take effect after this time.
    pub settles_at: Timestamp,
    /// Until this time, an earlier request with another state may overwrite this one.
    pub repeat_at: Option<Timestamp>,
    /// The provider has refused every request that would have added the member.
    pub was_never_added: bool,
}

/// A provider's response to a change of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberResponse {
    /// No response arrived, so the change may or may not have been applied.
    Unknown,
    /// The provider accepted the change.
    Accepted,
    /// The provider refused this member. The change is retried when it has settled.
    Refused,
}

impl MemberRequest {
    /// Returns the record of a request that is about to be made.
    pub fn new(previous: Option<Self>, state: MemberState, now: Timestamp, settles_at: Timestamp) -> Self {
        let conflict = previous.and_then(|it| if it.state == state { it.repeat_at } else { Some(it.settles_at) });
        Self {
            state,
            response: MemberResponse::Unknown,
            settles_at: previous.map_or(settles_at, |it| it.settles_at.max(settles_at)),
            repeat_at: conflict.filter(|at| now < *at),
            was_never_added: state.is_none() && previous.is_none_or(|it| it.was_never_added),
        }
    }

    /// Returns the record after this request was refused. Unless the member was alone in the request, another member
    /// may have caused the refusal.
    #[must_use]
    pub fn refused(self, previous: Option<Self>, is_alone: bool) -> Self {
        Self {
            was_never_added: previous.is_none_or(|it| it.was_never_added),
            response: match (is_alone, self.was_never_added) {
                (false, _) => MemberResponse::Unknown,
                // A provider that finds a key invalid may refuse its removal too, and there is nothing to remove.
                (true, true) => MemberResponse::Accepted,
                (true, false) => MemberResponse::Refused,
            },
            ..self
        }
    }

    /// Returns whether a request is needed now, if the list should have that state.
    pub fn is_due(self, wanted: MemberState, now: Timestamp) -> bool {
        self.state != wanted
            || match self.response {
                MemberResponse::Unknown => true,
                MemberResponse::Accepted => self.repeat_at.is_some_and(|at| at <= now),
                MemberResponse::Refused => self.settles_at <= now,
            }
    }

    /// Returns whether the member is removed and no request can still arrive, so that this record can be deleted.
    pub fn is_finished(self, now: Timestamp) -> bool {
        (self.state, self.response, self.repeat_at) == (None, MemberResponse::Accepted, None) && self.settles_at <= now
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The seconds after which a request has settled.
    const WINDOW: i64 = 5;

    proptest! {
        /// Each step is one second, with the wanted state, the delay of the request made in it, and the outcome of that
        /// request.
        #[test]
        fn the_last_state_wins_whatever_is_lost_or_reordered(
            steps in prop::collection::vec((prop::option::of(0..2_u64), 0..WINDOW, 0..4_u8), 1..30),
        ) {
            let last = steps.last().unwrap().0;
            let at = |second| Timestamp::from_second(second).unwrap();
            let mut record = None::<MemberRequest>;
            let mut applied = Vec::new();
            for (now, (wanted, delay, outcome)) in (0..).zip(steps.into_iter().chain([(last, 0, 0); 20])) {
                if record.map_or(wanted.is_some(), |it| it.is_due(wanted, at(now))) {
                    let (response, arrives) = match outcome {
                        0 => (MemberResponse::Accepted, true),
                        1 => (MemberResponse::Unknown, true),
                        2 => (MemberResponse::Unknown, false),
                        _ => (MemberResponse::Refused, false),
                    };
                    let request =
                        MemberRequest { response, ..MemberRequest::new(record, wanted, at(now), at(now + WINDOW)) };
                    let is_refused = response == MemberResponse::Refused;
                    record = Some(if is_refused { request.refused(record, true) } else { request });
                    applied.extend(arrives.then_some((now + delay, wanted)));
                }
                record.take_if(|it| it.is_finished(at(now)));
            }
            prop_assert_eq!(applied.into_iter().max_by_key(|(second, _)| *second).and_then(|(_, state)| state), last);
            prop_assert_eq!(record.is_some(), last.is_some());
        }
    }
}
