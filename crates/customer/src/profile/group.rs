//! Stores the customer's group, such as their company, in the trait `group`.

use baton_model::event::Event;
use baton_model::profile::Profile;
use baton_model::value::{Fields, Value};
use jiff::Timestamp;

/// Sets the trait `group` to the traits of a group event, with `properties.group_id` as `id`.
pub(super) fn join(profile: &mut Profile, event: &Event, at: Timestamp) {
    let id = event.properties.get("group_id").map(|id| ("id".to_owned(), id));
    let group: Fields = event.traits.clone().into_iter().chain(id).collect();
    if !group.is_empty() {
        profile.update_traits([(&"group".to_owned(), &Value::Map(group))], at);
    }
}
