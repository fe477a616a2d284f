//! The browser view of an email. It is rendered again from the inputs that were stored with the message, so it ends
//! with their retention or with an erasure, and never has sensitive values.

use baton_api::internal_client::SentMessage;
use baton_model::form_link::FormLink;
use baton_ports::preferences::{PreferencesError, UnsubscribeLinks};

use super::{CustomerPreferences, unavailable};
use crate::retries::retry;

impl CustomerPreferences {
    pub(super) async fn browser_view(&self, link: String) -> Result<Option<String>, PreferencesError> {
        let (customer, send, address) = self.links.open_view_link(&link).ok_or(PreferencesError::InvalidLink)?;
        let message = retry(|| self.calls.sent_message(&customer, send)).await.map_err(unavailable)?;
        let content = retry(|| self.calls.content_of(&customer, send)).await.map_err(unavailable)?;
        let Some((SentMessage { version, journey, step, .. }, content)) = message.zip(content) else { return Ok(None) };
        let topic = self.definitions.run_blocking(move |library, _| {
            Ok(library.message_step(version, &journey, &step).and_then(|step| step.topic.clone()))
        });
        let topic = topic.await.map_err(unavailable)?;

        // The stored content has test links, but a reader must be able to unsubscribe from this page too.
        let links = &self.links;
        let unsubscribe = topic.and_then(|topic| links.link(&customer, &topic, send, Some(&address)));
        let view = links.form_link(&customer, send, FormLink::BrowserView, Some(&address));
        let replacements = [links.test_link().zip(unsubscribe), links.test_form_link(FormLink::BrowserView).zip(view)];
        let html =
            replacements.into_iter().flatten().fold(content.html, |html, (test, real)| html.replace(&test, &real));
        Ok(Some(html))
    }
}
