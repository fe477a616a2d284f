//! Adds a customer to one list, or removes them, for the event `List Changed {list, status}` and for `list` steps. The
//! change with the latest time wins, whatever the order of arrival.

use baton_model::customer_set::{CustomerSet, LISTS_TRAIT};
use baton_model::event::{Event, EventKind};
use baton_model::format::DataFormat;
use baton_model::profile::Profile;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add};
use baton_model::value::Value;
use jiff::Timestamp;

use super::{invalid_property, parts};
use crate::EventRejection;

/// The customer has joined or left a list.
pub(crate) const CHANGED: &str = "List Changed";

/// One customer joining or leaving one list.
pub(crate) struct ListChange {
    pub list: String,
    pub is_added: bool,
    /// When the change is applied.
    pub at: Timestamp,
    /// When it happened, if its sender has said so. Otherwise it keeps its place in the order of arrival.
    pub stated_at: Option<Timestamp>,
}

/// The trait that has the lists was given another kind of value.
#[derive(Debug, thiserror::Error)]
#[error("trait `{LISTS_TRAIT}` is not a list")]
pub(crate) struct NotAList;

/// Whether an event is a `List Changed`. Without the property `list`, it is the sender's own event of that name.
pub(crate) fn is_change(event: &Event, format: DataFormat) -> bool {
    event.name.as_str() == CHANGED
        && event.kind == EventKind::Track
        && format >= DataFormat::EXACT_LISTS
        && event.properties.contains("list")
}

/// Applies a `List Changed` that happened at that time.
pub(crate) fn apply_event(profile: &mut Profile, event: &Event, at: Timestamp) -> Result<(), EventRejection> {
    let list = super::id(&event.properties, "list", "the name of a list")?;
    if !CustomerSet::is_valid_name(&list) {
        let limit = CustomerSet::NAME_BYTES_MAX;
        return Err(invalid_property("list", format!("expected a name of 1 to {limit} bytes, on one line")));
    }
    let is_added = match event.properties.text("status").map(|status| status.trim().to_ascii_lowercase()).as_deref() {
        Some("added") => true,
        Some("removed") => false,
        _ => return Err(invalid_property("status", "expected `added` or `removed`")),
    };
    let change = ListChange { list, is_added, at, stated_at: event.client_timestamp.is_some().then_some(at) };
    change.apply(profile, DataFormat::EXACT_LISTS).map_err(|why| invalid_property("list", why.to_string()))
}

/// Records the time of an event without a timestamp that sets all lists, so that no earlier change undoes it.
pub(crate) fn note_undated_trait(profile: &mut Profile, event: &Event, at: Timestamp) {
    if event.kind != EventKind::Group && event.traits.contains_key(LISTS_TRAIT) {
        parts::touch(profile, LISTS_TRAIT, [parts::WHOLE], saturating_add(at, -CLOCK_SKEW_MAX));
    }
}

impl ListChange {
    /// Changes the profile, unless a later change of the same list has overtaken this one.
    pub fn apply(&self, profile: &mut Profile, format: DataFormat) -> Result<(), NotAList> {
        let mut lists = match profile.traits.get(LISTS_TRAIT) {
            None => Vec::new(),
            Some(Value::List(lists)) => lists.clone(),
            Some(_) => return Err(NotAList),
        };
        let name = Value::from(self.list.as_str());
        let is_overtaken = self.stated_at.is_some_and(|at| parts::is_overtaken(profile, LISTS_TRAIT, &self.list, at));
        if lists.contains(&name) != self.is_added && !is_overtaken {
            lists.retain(|known| *known != name);
            lists.extend(self.is_added.then_some(name));
            let known = profile.trait_time(LISTS_TRAIT);
            let at = self.stated_at.map_or(self.at, |at| known.map_or(at, |known| known.max(at)));
            profile.traits.insert(LISTS_TRAIT.to_owned(), Value::List(lists));
            profile.touch_traits([&LISTS_TRAIT.to_owned()], at);
        }
        // A change without a time also holds against an earlier one that arrives late. If they are close, the clocks
        // may differ, and then the removal wins.
        let own_time = if self.is_added { saturating_add(self.at, -CLOCK_SKEW_MAX) } else { self.at };
        if let Some(at) = self.stated_at.or((format >= DataFormat::EXACT_LISTS).then_some(own_time)) {
            parts::touch(profile, LISTS_TRAIT, [self.list.as_str()], at);
        }
        Ok(())
    }
}

/// Removes from `merged` each list that one of two profiles has left since the other joined it.
pub(crate) fn remove_left(merged: &mut Profile, both: [&Profile; 2]) {
    let Some(Value::List(lists)) = merged.traits.get_mut(LISTS_TRAIT) else { return };
    lists.retain(|list| {
        let Some(name) = list.as_str() else { return true };
        let is_member =
            |profile: &Profile| matches!(profile.traits.get(LISTS_TRAIT), Some(Value::List(all)) if all.contains(list));
        let own_time = |profile: &Profile| parts::own_time(profile, LISTS_TRAIT, name);
        let stated_at = |profile| own_time(profile).max(parts::own_time(profile, LISTS_TRAIT, parts::WHOLE));
        let joined_at = both.into_iter().filter(|it| is_member(it)).map(stated_at).max().flatten();
        let left_at = both.into_iter().filter(|it| !is_member(it)).filter_map(own_time).max();
        left_at.is_none() || joined_at > left_at
    });
}
