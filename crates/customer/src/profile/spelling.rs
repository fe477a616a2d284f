//! Corrects the case and the punctuation of the names in a permission event, before anything else reads it.

use baton_model::event::{Event, EventKind};
use baton_model::profile::ALL_TOPICS;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::is_spelt_alike;
use baton_model::value::Value;

use super::{consent, subscription};

/// How to recognise one of the permission events.
struct PermissionEvent {
    name: &'static str,
    /// The property that names the purpose or the topic.
    subject: &'static str,
    opt_in: &'static str,
    opt_out: &'static str,
}

const PERMISSION_EVENTS: [PermissionEvent; 2] = [
    PermissionEvent { name: consent::CHANGED, subject: "purpose", opt_in: "granted", opt_out: "denied" },
    PermissionEvent { name: subscription::CHANGED, subject: "topic", opt_in: "subscribed", opt_out: "unsubscribed" },
];

/// Gives a permission event its exact name, and the exact id of the published purpose or topic that it names.
pub fn correct_spelling(event: &mut Event, taxonomy: &Taxonomy) {
    let Some(meant) = PERMISSION_EVENTS.iter().find(|known| known.is_meant_by(event)) else { return };
    event.name = meant.name.parse().expect("the name is valid");
    let Some(written) = event.properties.text(meant.subject).map(str::trim) else { return };
    let is_alike = |id: &String| is_spelt_alike(id, written);
    let exact = if meant.name == consent::CHANGED {
        let mut purposes = taxonomy.purposes.keys().map(ToString::to_string);
        (!taxonomy.purposes.contains_key(written)).then(|| purposes.find(is_alike))
    } else {
        let on_channels = |topic| taxonomy.channels.values().filter_map(move |it| taxonomy.topic_on(topic, it.kind));
        let topics = taxonomy.topics.keys().cloned().chain(taxonomy.topics.keys().flat_map(on_channels));
        let is_exact =
            written == ALL_TOPICS || taxonomy.topics.contains_key(written) || taxonomy.is_topic_on_channel(written);
        (!is_exact).then(|| topics.map(|id| id.to_string()).find(is_alike))
    };
    if let Some(id) = exact.flatten() {
        event.properties = event.properties.with(meant.subject, Value::String(id));
    }
}

impl PermissionEvent {
    /// A shop may have a `subscription_changed` of its own, about a paid plan, so another spelling counts only with the
    /// properties of the permission event. An opt-out needs no subject, so that it is rejected instead of ignored.
    fn is_meant_by(&self, event: &Event) -> bool {
        if event.kind != EventKind::Track || !is_spelt_alike(event.name.as_str(), self.name) {
            return false;
        }
        let has_status =
            |status: &str| event.properties.text("status").is_some_and(|it| it.trim().eq_ignore_ascii_case(status));
        event.name.as_str() == self.name
            || has_status(self.opt_out)
            || (has_status(self.opt_in) && event.properties.contains(self.subject))
    }
}
