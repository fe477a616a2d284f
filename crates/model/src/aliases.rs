//! The new names of renamed events. An event is stored under its first name. Only an event or a version of the
//! documents from before an alias can still have the alias.

use std::collections::BTreeMap;

use crate::event::Event;
use crate::text_id::EventName;

/// Maps each alias to the name under which its events are stored. No such name is itself an alias.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventAliases(pub BTreeMap<EventName, EventName>);

impl EventAliases {
    /// Gives an arriving event the name under which it is stored.
    pub fn apply(&self, event: &mut Event) {
        if let Some(stored) = self.0.get(&event.name) {
            event.name = stored.clone();
        }
    }

    /// Returns the name under which the events of this name are stored.
    pub fn resolve<'a>(&'a self, name: &'a str) -> &'a str {
        self.0.get(name).map_or(name, EventName::as_str)
    }

    /// Whether two names mean the same event.
    #[inline]
    pub fn are_same(&self, one: &EventName, other: &EventName) -> bool {
        one == other || (!self.0.is_empty() && self.resolve(one.as_str()) == self.resolve(other.as_str()))
    }

    /// Returns all names of an event, beginning with the one under which it is stored.
    #[inline]
    pub fn names<'a>(&'a self, name: &'a EventName) -> impl Iterator<Item = &'a EventName> {
        let stored = self.0.get(name).unwrap_or(name);
        std::iter::once(stored).chain(self.0.iter().filter(move |(_, it)| *it == stored).map(|(alias, _)| alias))
    }
}
