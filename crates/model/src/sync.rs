//! What Baton has told a provider about each member of an external list, and when that must be sent again.
//!
//! A provider may apply a request after a later one, for example if the first timed out. Baton assumes that it does so before
//! [`Sent::settles_at`], and repeats the current state once every request with another state has settled.

mod brake;
mod holder;

use jiff::Timestamp;

pub use self::brake::{Brake, BrakeState, EditEffect};
pub use self::holder::{Eligibility, FormerKey, KeyHolder};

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
    /// The other address field, for a provider that identifies members by both.
    pub fn second_key(&self) -> Option<&'static str> {
        match self.key.as_str() {
            "email" => Some("phone"),
            "phone" => Some("email"),
            _ => None,
        }
    }

    /// The field that a member's key is from.
    pub fn field_of(&self, member: &str) -> &str {
        match self.second_key() {
            Some(_) if member.contains('@') => "email",
            Some(_) => "phone",
            None => &self.key,
        }
    }

    /// Whether both are the same list, whatever identifies its members.
    pub fn overlaps(&self, other: &Self) -> bool {
        (&self.provider, &self.list) == (&other.provider, &other.list)
    }
}

/// The hash of a member's fields, or `None` for a person who does not belong on the list.
pub type MemberState = Option<u64>;

/// The latest request about a member. It is stored before the request is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    /// What was requested.
    pub state: MemberState,
    /// What the provider responded.
    pub response: Response,
    /// No request so far can take effect after this time.
    pub settles_at: Timestamp,
    /// Until this time, an earlier request with another state may overwrite this one.
    pub repeat_at: Option<Timestamp>,
    /// The provider has refused every request that would have added the member.
    pub was_never_added: bool,
}

/// A provider's response to a change of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    /// There is none, so the change may or may not have been applied.
    Unknown,
    /// The provider accepted the change.
    Accepted,
    /// The provider refused this member. The change is retried when it has settled.
    Refused,
}

impl Sent {
    /// The record of a request that is about to be made.
    pub fn next(previous: Option<Self>, state: MemberState, now: Timestamp, settles_at: Timestamp) -> Self {
        let conflict = previous.and_then(|it| if it.state == state { it.repeat_at } else { Some(it.settles_at) });
        Self {
            state,
            response: Response::Unknown,
            settles_at: previous.map_or(settles_at, |it| it.settles_at.max(settles_at)),
            repeat_at: conflict.filter(|at| now < *at),
            was_never_added: state.is_none() && previous.is_none_or(|it| it.was_never_added),
        }
    }

    /// The record after this request was refused. Unless the member was alone in it, another may be at fault.
    #[must_use]
    pub fn refused(self, previous: Option<Self>, is_alone: bool) -> Self {
        Self {
            was_never_added: previous.is_none_or(|it| it.was_never_added),
            response: match (is_alone, self.was_never_added) {
                (false, _) => Response::Unknown,
                // A provider that finds a key invalid may refuse its removal too, and there is nothing to remove.
                (true, true) => Response::Accepted,
                (true, false) => Response::Refused,
            },
            ..self
        }
    }

    /// Whether a request is needed now, if the list should have that state.
    pub fn is_due(self, wanted: MemberState, now: Timestamp) -> bool {
        self.state != wanted
            || match self.response {
                Response::Unknown => true,
                Response::Accepted => self.repeat_at.is_some_and(|at| at <= now),
                Response::Refused => self.settles_at <= now,
            }
    }

    /// Whether the member is removed and no request can still arrive, so that this record can be deleted.
    pub fn is_finished(self, now: Timestamp) -> bool {
        (self.state, self.response, self.repeat_at) == (None, Response::Accepted, None) && self.settles_at <= now
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const WINDOW: i64 = 5;

    proptest! {
        /// Each step has the wanted state, the delay of a request that is made in it, and what becomes of that request.
        #[test]
        fn the_last_state_wins_whatever_is_lost_or_reordered(
            steps in prop::collection::vec((prop::option::of(0..2_u64), 0..WINDOW, 0..4_u8), 1..30),
        ) {
            let last = steps.last().unwrap().0;
            let at = |second| Timestamp::from_second(second).unwrap();
            let (mut record, mut applied) = (None::<Sent>, Vec::new());
            for (now, (wanted, delay, fate)) in (0..).zip(steps.into_iter().chain([(last, 0, 0); 20])) {
                if record.map_or(wanted.is_some(), |it| it.is_due(wanted, at(now))) {
                    let (response, arrives) = match fate {
                        0 => (Response::Accepted, true),
                        1 => (Response::Unknown, true),
                        2 => (Response::Unknown, false),
                        _ => (Response::Refused, false),
                    };
                    let sent = Sent { response, ..Sent::next(record, wanted, at(now), at(now + WINDOW)) };
                    record = Some(if response == Response::Refused { sent.refused(record, true) } else { sent });
                    applied.extend(arrives.then_some((now + delay, wanted)));
                }
                record.take_if(|it| it.is_finished(at(now)));
            }
            prop_assert_eq!(applied.into_iter().max_by_key(|(second, _)| *second).and_then(|(_, state)| state), last);
            prop_assert_eq!(record.is_some(), last.is_some());
        }
    }
}
