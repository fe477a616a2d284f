//! Stores the customer's group, such as their company, in the trait `group`.

use baton_model::customer_set::GROUP_TRAIT;
use baton_model::event::Event;
use baton_model::event::EventOrigin;
use baton_model::identity::is_from_visitor;
use baton_model::profile::Profile;
use baton_model::taxonomy::text_or_number;
use baton_model::value::{Fields, Value};
use jiff::Timestamp;

use super::parts;
use crate::unsigned::is_unsigned;

const ID: &str = "id";

/// Applies a group event, whose `properties.group_id` becomes the `id`. For the customer's own group, it changes only
/// the traits that it names, and null removes one. Another id replaces the group. A fan-out says nothing about
/// who is a member.
pub(super) fn join(profile: &mut Profile, event: &Event, at: Timestamp) {
    let name = GROUP_TRAIT.to_owned();
    let id = event.properties.get("group_id").map(|id| (ID.to_owned(), id));
    let mut stated: Fields = event.traits.clone().into_iter().chain(id).collect();
    if stated.is_empty() {
        return;
    }
    let states_membership = event.origin() != EventOrigin::FanOut;
    if let Some(mut group) = own_group(profile, event, &stated) {
        stated.retain(|field, _| !parts::is_overtaken(profile, GROUP_TRAIT, field, at));
        group.extend(stated.clone());
        profile.traits.insert(name.clone(), without_nulls(group));
        if states_membership {
            profile.touch_traits([&name], profile.trait_time(&name).map_or(at, |known| known.max(at)));
        }
    } else if states_membership {
        profile.update_traits([(&name, &without_nulls(stated.clone()))], at);
    } else {
        return;
    }
    parts::touch(profile, GROUP_TRAIT, stated.keys().map(String::as_str).filter(|field| *field != ID), at);
}

/// After an event has set the whole trait, restores those traits of the same group that later events have changed.
pub(super) fn keep_later_traits(before: &Profile, after: &mut Profile, event: &Event, at: Timestamp) {
    let Some(Value::Map(group)) = after.traits.get_mut(GROUP_TRAIT) else { return };
    let Some(known) = own_group(before, event, group) else { return };
    let is_later = |field: &str| parts::own_time(before, GROUP_TRAIT, field) > Some(at);
    group.retain(|field, _| !is_later(field));
    group.extend(known.into_iter().filter(|(field, _)| is_later(field)));
}

/// Whether an event must leave the group alone: a stranger may have sent it, and a trusted sender has set the group.
/// Any change would make the group untrusted, and so cut the customer off from its events.
pub(super) fn is_protected(profile: &Profile, event: &Event) -> bool {
    profile.trusted_trait(GROUP_TRAIT).is_some_and(|group| group.at([ID]).is_some()) && is_untrusted(event)
}

pub(super) fn is_untrusted(event: &Event) -> bool {
    is_unsigned(event) || is_from_visitor(&event.context)
}

/// Returns the customer's group if it has the stated id. A trusted event does not build on values that anyone could
/// have sent.
fn own_group(profile: &Profile, event: &Event, stated: &Fields) -> Option<Fields> {
    let known = if is_untrusted(event) { profile.traits.get(GROUP_TRAIT) } else { profile.trusted_trait(GROUP_TRAIT) };
    let Value::Map(group) = known? else { return None };
    (text_or_number(group.get(ID)?)? == text_or_number(stated.get(ID)?)?).then(|| group.clone())
}

fn without_nulls(mut group: Fields) -> Value {
    group.retain(|_, value| *value != Value::Null);
    Value::Map(group)
}
