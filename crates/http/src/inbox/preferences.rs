//! The contents of the preference page as JSON, for a settings screen in an app.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use baton_model::text_id::{PurposeId, TopicId};
use baton_ports::inbox::InboxError;
use baton_ports::preferences::{AppChange, AppPreferences, ChannelChoice, PreferenceChange, TopicBlocker, TopicChoice};
use serde_json::{Value, json};

use super::{InboxApi, respond};

const EXAMPLE: &str = r#"{"topics": {"news": false}, "consents": {"marketing": true}} or {"unsubscribe_all": true}"#;

#[derive(Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RequestedChange {
    topics: BTreeMap<TopicId, bool>,
    /// It takes precedence over `topics`.
    unsubscribe_all: bool,
    consents: BTreeMap<PurposeId, bool>,
}

pub(super) async fn serve(State(api): State<Arc<InboxApi>>, request: Request) -> Response {
    respond(read_or_change(&api, request).await)
}

async fn read_or_change(api: &InboxApi, request: Request) -> Result<String, InboxError> {
    let (key, requested) = api.read(request, EXAMPLE).await?;
    let change = requested.map(|RequestedChange { topics, unsubscribe_all, consents }| {
        let topics =
            if unsubscribe_all { PreferenceChange::UnsubscribeFromAll } else { PreferenceChange::Choose(topics) };
        AppChange { topics, consents }
    });
    let _permit = api.permits.try_acquire().map_err(|_| InboxError::Unavailable)?;
    Ok(to_json(&api.preferences.for_app(key, change).await?).to_string())
}

fn to_json(AppPreferences { choices: preferences, blockers, consents }: &AppPreferences) -> Value {
    let blocker = |TopicBlocker { reason, purpose }: &TopicBlocker| json!({"reason": reason.as_str(), "purpose": purpose.as_ref().map(PurposeId::as_str)});
    let channel = |ChannelChoice { id, kind, subscribed }: &ChannelChoice| json!({"id": id.as_str(), "type": kind.name(), "subscribed": subscribed});
    let topic = |topic: &TopicChoice| {
        let (name, description) = topic.texts(preferences.recipient.language.as_ref());
        json!({
            "id": topic.id.as_str(),
            "name": name,
            "description": description,
            "subscribed": topic.subscribed,
            "blocked_by": blockers.get(&topic.id).into_iter().flatten().map(blocker).collect::<Value>(),
            "channels": topic.channels.iter().map(channel).collect::<Value>(),
        })
    };
    let consents: Value = consents.iter().map(|(purpose, is_granted)| (purpose.as_str(), *is_granted)).collect();
    json!({"topics": preferences.topics.iter().map(topic).collect::<Value>(), "consents": consents})
}
