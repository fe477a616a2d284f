//! Kill switches, with which an operator pauses a journey, a channel or all sending.

use jiff::Timestamp;

use crate::profile::SendingPause;
use crate::send::Category;
use crate::text_id::{ChannelId, JourneyId};

/// What a kill switch pauses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum KillSwitchScope {
    /// Every message.
    Everything,
    /// The messages and the steps of a journey.
    Journey(JourneyId),
    /// The messages of a channel.
    Channel(ChannelId),
}

impl std::fmt::Display for KillSwitchScope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Everything => f.write_str("everything"),
            Self::Journey(id) => write!(f, "journey {id}"),
            Self::Channel(id) => write!(f, "channel {id}"),
        }
    }
}

/// One switch that is on.
#[derive(Debug, Clone, PartialEq)]
pub struct KillSwitch {
    /// What the switch pauses.
    pub scope: KillSwitchScope,
    /// Who turned it on, why, and until when. Unlike the pause of a customer, it always has an end.
    pub hold: SendingPause,
}

/// A switch that was turned off or shortened before its planned end. Paused customers may have a timer as late as that
/// end, and must be woken at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LiftedSwitch {
    /// When it was turned off.
    pub at: Timestamp,
    /// When it would have ended.
    pub until: Timestamp,
}

/// All switches of a cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KillSwitches {
    /// The active switches, and expired ones that have not been removed yet.
    pub on: Vec<KillSwitch>,
    /// The switches that ended early, kept until their planned end.
    pub lifted: Vec<LiftedSwitch>,
}

impl KillSwitches {
    /// Replaces the switch for `scope`, or turns it off if `hold` is `None`, and removes expired switches. Returns
    /// whether anything changed.
    pub fn set(&mut self, scope: &KillSwitchScope, hold: Option<SendingPause>, at: Timestamp) -> bool {
        let before = self.clone();
        let ends = |switch: &KillSwitch| switch.hold.until.filter(|until| *until > at);
        let is_shortened =
            |until: &Timestamp| hold.as_ref().is_none_or(|hold| hold.until.is_some_and(|new| new < *until));
        let replaced = self.on.iter().filter(|switch| switch.scope == *scope);
        let lifted = replaced.filter_map(ends).filter(is_shortened).map(|until| LiftedSwitch { at, until });
        self.lifted.extend(lifted);
        self.lifted.retain(|lifted| lifted.until > at);
        self.on.retain(|switch| switch.scope != *scope && ends(switch).is_some());
        self.on.extend(hold.map(|hold| KillSwitch { scope: scope.clone(), hold }));
        *self != before
    }
}

impl SendingPause {
    /// The value of `by` when Baton pauses a channel because of the bounce or complaint rate of its marketing and
    /// service messages.
    pub const BY_REPUTATION: &str = "reputation";

    /// The value of `by` when Baton pauses the channels because its archive has data that it lacks.
    pub const BY_ARCHIVE: &str = "archive";

    /// Returns whether the pause applies to a category. Those two pauses begin without an operator, so they must not
    /// stop transactional messages such as login codes.
    pub fn applies_to(&self, category: Category) -> bool {
        category != Category::Transactional || ![Self::BY_REPUTATION, Self::BY_ARCHIVE].contains(&self.by.as_str())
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
}
