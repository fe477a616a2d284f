//! Parses the event `Subscription Changed {topic, status: subscribed|unsubscribed, source}`.

use baton_model::permission::Preference;
use baton_model::profile::Subscription;
use baton_model::text_id::TopicId;
use baton_model::value::EncodedFields;

use super::{id, invalid_property, string_property};
use crate::EventRejection;

/// The event's name.
pub(crate) const CHANGED: &str = "Subscription Changed";

/// Reads the topic and status from the event's properties.
pub(super) fn parse(properties: &EncodedFields) -> Result<Preference, EventRejection> {
    let topic = id(properties, "topic", "a topic id")?;
    let topic = TopicId::new(&topic).map_err(|error| invalid_property("topic", error.to_string()))?;
    let value = match string_property(properties, "status", "`subscribed` or `unsubscribed`")?
        .trim()
        .to_ascii_lowercase()
        .as_str()
    {
        "subscribed" => Subscription::Subscribed,
        "unsubscribed" => Subscription::Unsubscribed,
        other => {
            return Err(invalid_property(
                "status",
                format!("invalid value `{other}`: expected `subscribed` or `unsubscribed`"),
            ));
        }
    };
    Ok(Preference::Subscription(topic, value))
}
