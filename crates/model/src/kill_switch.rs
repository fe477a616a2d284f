//! Kill switches: no message goes out and no journey goes on, for as long as somebody says so.

use jiff::Timestamp;

use crate::profile::Pause;
use crate::send::Category;
use crate::text_id::{ChannelId, JourneyId};

/// What a switch holds.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// Every message.
    Everything,
    /// The messages and the steps of a journey.
    Journey(JourneyId),
    /// The messages of a channel.
    Channel(ChannelId),
}

impl std::fmt::Display for Scope {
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
    /// What it holds.
    pub scope: Scope,
    /// Who turned it on, why, and until when.
    pub hold: Pause,
}

/// The end of a switch that was turned off before. Whoever was held may have a timer up to there, and is to go on at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifted {
    /// When it was turned off.
    pub at: Timestamp,
    /// When it would have ended.
    pub until: Timestamp,
}

/// All switches of a cluster.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KillSwitches {
    /// Those that are on, or ended by themselves.
    pub on: Vec<KillSwitch>,
    /// Those that were turned off before their end, as long as that is to come.
    pub lifted: Vec<Lifted>,
}

impl KillSwitches {
    /// Holds something, or no more; what held it before ends. Returns whether anything changed.
    pub fn set(&mut self, scope: &Scope, hold: Option<Pause>, at: Timestamp) -> bool {
        let before = self.clone();
        let ends = |switch: &KillSwitch| switch.hold.until.filter(|until| *until > at);
        let later = |until: &Timestamp| hold.as_ref().is_none_or(|hold| hold.until.is_some_and(|new| new < *until));
        let replaced = self.on.iter().filter(|switch| switch.scope == *scope);
        let lifted = replaced.filter_map(ends).filter(later).map(|until| Lifted { at, until });
        self.lifted.extend(lifted);
        self.lifted.retain(|lifted| lifted.until > at);
        self.on.retain(|switch| switch.scope != *scope && ends(switch).is_some());
        self.on.extend(hold.map(|hold| KillSwitch { scope: scope.clone(), hold }));
        *self != before
    }
}

impl Pause {
    /// Who pauses a channel because of the bounce or complaint rate of its marketing and service messages.
    pub const BY_REPUTATION: &str = "reputation";

    /// Whether it applies to messages of a category. A campaign's rates must not stop login codes.
    pub fn applies_to(&self, category: Category) -> bool {
        category != Category::Transactional || self.by.as_str() != Self::BY_REPUTATION
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_waits_for_a_switch_that_ends_early_is_found() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let hold = |until| {
            Some(Pause { by: "ada".parse().unwrap(), reason: "price".to_owned(), since: at(0), until: Some(at(until)) })
        };
        let journey = Scope::Journey("a".parse().unwrap());
        let channel = Scope::Channel("email".parse().unwrap());
        let mut switches = KillSwitches::default();
        assert!(switches.set(&journey, hold(100), at(0)) && switches.set(&channel, hold(50), at(0)));
        assert!(switches.set(&journey, hold(200), at(10)));
        assert_eq!(switches.lifted, [], "longer than before: nobody goes on earlier");
        assert!(switches.set(&journey, hold(150), at(20)));
        assert_eq!(switches.lifted, [Lifted { at: at(20), until: at(200) }]);
        assert!(switches.set(&journey, None, at(60)));
        assert_eq!(
            (switches.on.len(), switches.lifted.as_slice()),
            (0, &[Lifted { at: at(20), until: at(200) }, Lifted { at: at(60), until: at(150) }][..]),
            "and the other one ended"
        );
        assert!(!switches.set(&journey, None, at(70)));
    }
}
