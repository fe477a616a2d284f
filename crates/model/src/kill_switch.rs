//! Kill switches, with which an operator pauses a journey, a channel or all sending. Baton also turns them on by
//! itself, when messages do not arrive.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::profile::SendingPause;
use crate::send::Category;
use crate::text_id::{ChannelId, JourneyId};
use crate::time::saturating_add;

/// How long the outcomes of messages count towards an automatic kill switch.
pub const OUTCOME_WINDOW: SignedDuration = SignedDuration::from_hours(24);

/// In data format 10 every switch needs an end, and this is the latest that an operator can choose.
pub const FORMAT_10_DURATION: SignedDuration = SignedDuration::from_hours(30 * 24);

/// How often a customer checks a kill switch that has no end. Turning it off wakes its customers at once, so this only
/// limits the harm if a shard misses that.
const RECHECK_SECONDS: i64 = 24 * 3_600;

/// What a kill switch pauses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum KillSwitchScope {
    /// Every message.
    Everything,
    /// The messages and the steps of a journey.
    Journey(JourneyId),
    /// The messages of a channel.
    Channel(ChannelId),
    /// The delivery of a journey's messages. They stay in the outbox, and single ones are sent as probes. Only Baton
    /// turns such a switch on.
    Delivery {
        /// The journey.
        journey: JourneyId,
        /// The provider to avoid, so that a fallback takes over. `None` stops every provider.
        provider: Option<String>,
    },
}

impl std::fmt::Display for KillSwitchScope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Everything => f.write_str("everything"),
            Self::Journey(id) => write!(f, "journey {id}"),
            Self::Delivery { journey, provider: None } => write!(f, "the delivery of journey {journey}"),
            Self::Delivery { journey, provider: Some(name) } => write!(f, "journey {journey} at provider {name}"),
            Self::Channel(id) => write!(f, "channel {id}"),
        }
    }
}

/// One switch that is on.
#[derive(Debug, Clone, PartialEq)]
pub struct KillSwitch {
    /// What the switch pauses.
    pub scope: KillSwitchScope,
    /// Who turned it on, why, and until when.
    pub hold: SendingPause,
}

impl KillSwitch {
    /// Whether Baton has turned it on because of the outcomes of messages.
    pub fn is_automatic(&self) -> bool {
        matches!(self.scope, KillSwitchScope::Delivery { .. }) || self.hold.by.as_str() == SendingPause::BY_REPUTATION
    }
}

/// A switch that was turned off or shortened before its customers' [next check](SendingPause::next_check). They may
/// have a timer as late as that, and must be woken at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LiftedSwitch {
    /// When it was turned off.
    pub at: Timestamp,
    /// When its customers would have checked it.
    pub until: Timestamp,
}

/// All switches of a cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KillSwitches {
    /// The active switches, and expired ones that have not been removed yet.
    pub on: Vec<KillSwitch>,
    /// The switches that ended early, each kept until its `until`.
    pub lifted: Vec<LiftedSwitch>,
    /// When each automatic switch last ended. Earlier messages no longer count towards it.
    pub cleared: BTreeMap<KillSwitchScope, Timestamp>,
}

impl KillSwitches {
    /// Replaces the switch for `scope`, or turns it off if `hold` is `None`, and removes expired switches. Turning off
    /// a journey's switch also ends the automatic ones for its delivery. Returns whether anything changed.
    pub fn set(&mut self, scope: &KillSwitchScope, hold: Option<SendingPause>, at: Timestamp) -> bool {
        let before = self.clone();
        let is_replaced = |switch: &KillSwitch| match (scope, &switch.scope) {
            (KillSwitchScope::Journey(id), KillSwitchScope::Delivery { journey, .. }) => {
                hold.is_none() && id == journey
            }
            (scope, other) => scope == other,
        };
        self.on.retain(|switch| switch.hold.is_active(at));
        for replaced in self.on.extract_if(.., |switch| is_replaced(switch)) {
            let until = replaced.hold.next_check(at);
            let has_timers = !matches!(replaced.scope, KillSwitchScope::Delivery { .. });
            if has_timers && hold.as_ref().is_none_or(|hold| hold.next_check(at) < until) {
                self.lifted.push(LiftedSwitch { at, until });
            }
            if replaced.is_automatic() {
                self.cleared.insert(replaced.scope, at);
            }
        }
        self.lifted.retain(|lifted| lifted.until > at);
        self.cleared.retain(|_, cleared| at.duration_since(*cleared) < OUTCOME_WINDOW);
        self.on.extend(hold.map(|hold| KillSwitch { scope: scope.clone(), hold }));
        *self != before
    }
}

impl SendingPause {
    /// The value of `by` when Baton pauses messages because of their outcomes.
    pub const BY_REPUTATION: &str = "reputation";

    /// Whether the pause has not ended by `at`.
    pub fn is_active(&self, at: Timestamp) -> bool {
        self.until.is_none_or(|until| at < until)
    }

    /// Returns when a customer who waits for this kill switch checks it again: at its end, or else once a day.
    pub fn next_check(&self, at: Timestamp) -> Timestamp {
        self.until.unwrap_or_else(|| {
            let since = Timestamp::from_second(self.since.as_second()).unwrap_or(self.since);
            let checks = (at.as_second() - since.as_second()).div_euclid(RECHECK_SECONDS) + 1;
            saturating_add(since, SignedDuration::from_secs(checks * RECHECK_SECONDS))
        })
    }

    /// Returns whether the pause applies to a category. A pause for reputation begins without an operator, so it must
    /// not stop transactional messages such as login codes.
    pub fn applies_to(&self, category: Category) -> bool {
        category != Category::Transactional || self.by.as_str() != Self::BY_REPUTATION
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switches_that_end_early_are_recorded_as_lifted() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let hold = |until| {
            Some(SendingPause {
                by: "ada".parse().unwrap(),
                reason: "price".to_owned(),
                since: at(0),
                until: Some(at(until)),
            })
        };
        let journey = KillSwitchScope::Journey("a".parse().unwrap());
        let channel = KillSwitchScope::Channel("email".parse().unwrap());
        let mut switches = KillSwitches::default();
        assert!(switches.set(&journey, hold(100), at(0)) && switches.set(&channel, hold(50), at(0)));
        assert!(switches.set(&journey, hold(200), at(10)));
        assert_eq!(switches.lifted, [], "extending a switch does not lift it");
        assert!(switches.set(&journey, hold(150), at(20)));
        assert_eq!(switches.lifted, [LiftedSwitch { at: at(20), until: at(200) }]);
        assert!(switches.set(&journey, None, at(60)));
        assert_eq!(
            (switches.on.len(), switches.lifted.as_slice()),
            (0, &[LiftedSwitch { at: at(20), until: at(200) }, LiftedSwitch { at: at(60), until: at(150) }][..]),
            "the journey's switch was lifted, and the channel's has expired"
        );
        assert!(!switches.set(&journey, None, at(70)));
    }

    #[test]
    fn a_switch_without_an_end_stays_and_is_checked_daily() {
        let at = |hour: i64| Timestamp::from_second(hour * 3_600).unwrap();
        let hold = SendingPause { by: "ada".parse().unwrap(), reason: String::new(), since: at(1), until: None };
        assert_eq!([1, 24, 25, 1_000].map(|hour| hold.next_check(at(hour))), [25, 25, 49, 1_009].map(at));
        let mut switches = KillSwitches::default();
        switches.set(&KillSwitchScope::Everything, Some(hold), at(1));
        assert!(!switches.set(&KillSwitchScope::Channel("email".parse().unwrap()), None, at(999)));
        assert!(switches.set(&KillSwitchScope::Everything, None, at(1_000)));
        assert_eq!(switches.lifted, [LiftedSwitch { at: at(1_000), until: at(1_009) }]);
    }
}
