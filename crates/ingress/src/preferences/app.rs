//! The preference page for apps. An inbox key takes the place of a link that was sent to the customer's email address.

use baton_delivery::links::UnsubscribeTarget;
use baton_model::profile::ALL_TOPICS;
use baton_ports::inbox::InboxError;
use baton_ports::preferences::{PreferenceChange, PreferencesError, TopicPreferences};
use tokio::time::{Instant, timeout_at};

use super::choices::default_of;
use super::{CustomerPreferences, REQUEST_TIMEOUT};

impl CustomerPreferences {
    pub(super) async fn serve_app(
        &self,
        inbox_key: &str,
        change: Option<PreferenceChange>,
    ) -> Result<TopicPreferences, InboxError> {
        let end = Instant::now() + REQUEST_TIMEOUT;
        let serve = async {
            let customer = self.calls.preferences_owner(inbox_key).await?;
            let topic = ALL_TOPICS.parse().expect("the id is valid");
            let target = UnsubscribeTarget { customer, topic, send: None, address: None };
            let known = self.customer(&target, end).await.map_err(unavailable)?;
            // Somebody else may be using that browser.
            if target.customer.is_visitor() && known.id.as_ref().is_some_and(|id| *id != target.customer) {
                return Err(InboxError::Key("the visitor has signed in: create a key for the customer".to_owned()));
            }
            let Some(change) = change else {
                let in_effect = self.effective_statements(&target, &known, None).await.map_err(unavailable)?;
                return Ok(self.page_choices(&target, &known, &in_effect).await);
            };
            // An opt-out is saved even if another topic in the request is wrong.
            let saved = self.apply_change(&target, &change, end).await.map_err(unavailable)?;
            self.check_topics(&change).map(|()| saved)
        };
        timeout_at(end, serve).await.unwrap_or(Err(InboxError::Unavailable))
    }

    fn check_topics(&self, change: &PreferenceChange) -> Result<(), InboxError> {
        let PreferenceChange::Choose(chosen) = change else { return Ok(()) };
        let library = self.definitions.newest();
        let unknown = chosen.iter().find(|(topic, wanted)| default_of(topic, **wanted, library.current()).is_none());
        unknown.map_or(Ok(()), |(topic, _)| {
            Err(InboxError::Invalid(format!(
                "`{topic}` is not among the listed topics, so only the other choices were saved"
            )))
        })
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn unavailable(error: PreferencesError) -> InboxError {
    tracing::warn!(%error, "cannot serve the preferences of an app");
    InboxError::Unavailable
}
