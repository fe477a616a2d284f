//! The preference page for apps. An inbox key takes the place of a link that was sent to the customer's email address.

use std::collections::BTreeMap;

use baton_api::internal_client::CustomerContactState;
use baton_delivery::links::UnsubscribeTarget;
use baton_model::profile::ALL_TOPICS;
use baton_model::suppression::BY_PAGE;
use baton_model::text_id::PurposeId;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::inbox::InboxError;
use baton_ports::preferences::{AppChange, AppPreferences, PreferenceChange, PreferencesError, TopicPreferences};
use tokio::time::{Instant, timeout_at};

use super::choices::default_of;

use super::{CALL_TIMEOUT, CustomerPreferences, REQUEST_TIMEOUT, event};

impl CustomerPreferences {
    pub(super) async fn serve_app(
        &self,
        inbox_key: &str,
        change: Option<AppChange>,
    ) -> Result<AppPreferences, InboxError> {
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
                return Ok(self.for_screen(self.page_choices(&target, &known, &in_effect).await, &known));
            };
            // An opt-out is saved even if another topic in the request is wrong.
            let saved = self.apply_change(&target, &change.topics, end).await.map_err(unavailable)?;
            self.save_consents(&target, &known, &change.consents).await?;
            self.check_topics(&change.topics)?;
            self.check_purposes(&change.consents)?;
            Ok(self.for_screen(saved, &self.customer(&target, end).await.map_err(unavailable)?))
        };
        timeout_at(end, serve).await.unwrap_or(Err(InboxError::Unavailable))
    }

    fn for_screen(&self, choices: TopicPreferences, known: &CustomerContactState) -> AppPreferences {
        let library = self.definitions.newest();
        let current = library.current();
        let blockers = choices.topics.iter().map(|it| (it.id.clone(), known.blockers(&it.id, current)));
        let consents = current.taxonomy.purposes.keys().map(|id| (id.clone(), known.granted_purposes.contains(id)));
        AppPreferences { blockers: blockers.collect(), consents: consents.collect(), choices }
    }

    /// Records each refusal, because an older grant may still be on its way, and each grant that is new. The consents
    /// of a parked customer may be out of date.
    async fn save_consents(
        &self,
        target: &UnsubscribeTarget,
        known: &CustomerContactState,
        consents: &BTreeMap<PurposeId, bool>,
    ) -> Result<(), InboxError> {
        let library = self.definitions.newest();
        let changed = consents.iter().filter(|(purpose, is_granted)| {
            library.current().taxonomy.purposes.contains_key(*purpose)
                && (!**is_granted || known.is_parked || !known.granted_purposes.contains(*purpose))
        });
        let statement = |(purpose, is_granted): (&PurposeId, &bool)| {
            let status = if *is_granted { "granted" } else { "denied" };
            let properties = [("purpose", purpose.as_str()), ("status", status), ("source", BY_PAGE)];
            let event = event(&format!("{status} {purpose}{}", self.salt()), "Consent Changed", &properties);
            IngestEvent { customer: target.customer.clone(), event }
        };
        let events: Vec<_> = changed.map(statement).collect();
        let outcomes = self.calls.ingest(events, ParkedEventPolicy::Store, CALL_TIMEOUT).await;
        let is_saved = outcomes.iter().all(|outcome| matches!(outcome, EventOutcome::Accepted(_)));
        if is_saved { Ok(()) } else { Err(InboxError::Unavailable) }
    }

    fn check_purposes(&self, consents: &BTreeMap<PurposeId, bool>) -> Result<(), InboxError> {
        let library = self.definitions.newest();
        let unknown = consents.keys().find(|purpose| !library.current().taxonomy.purposes.contains_key(*purpose));
        unknown.map_or(Ok(()), |purpose| {
            Err(InboxError::Invalid(format!(
                "`{purpose}` is not among the listed consents, so only the other choices were saved"
            )))
        })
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
