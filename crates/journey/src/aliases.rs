//! The new names of renamed events. Everything after the acceptance of an event sees only its first name.

use std::collections::BTreeMap;

use baton_model::event::Event;
use baton_model::text_id::EventName;

/// Maps each alias to the name under which its events are stored. No such name is itself an alias.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventAliases(pub(crate) BTreeMap<EventName, EventName>);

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

    /// Whether two names mean the same event. A version or an event from before an alias can still have that alias.
    #[inline]
    pub fn are_same(&self, one: &EventName, other: &EventName) -> bool {
        one == other || (!self.0.is_empty() && self.resolve(one.as_str()) == self.resolve(other.as_str()))
    }

    /// Returns each alias, with the name under which its events are stored.
    pub fn iter(&self) -> impl Iterator<Item = (&EventName, &EventName)> {
        self.0.iter()
    }
}
