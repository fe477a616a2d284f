//! Applies keywords such as STOP. They concern a phone number, whether or not a customer has it.

use std::sync::Arc;

use baton_api::internal_client::InternalCallError;
use baton_api::messages::opt_outs::OptOutRequest;
use baton_delivery::providers::standalone_delivery;
use baton_governance::destination;
use baton_model::opt_out::OptOutNumber;
use baton_model::redaction::redact_provider_response;
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_ports::channel::{ProviderOutcome, RenderedMessage, ShortMessage};
use baton_provider_recipe::{InboundReply, ReplyKeyword};

use super::{ProviderCallbacks, retry};

impl ProviderCallbacks {
    /// Records an opt-out or an opt-in, if the reply is one.
    pub(super) async fn apply_keyword(
        &self,
        provider: &str,
        kind: ChannelKind,
        reply: &InboundReply,
    ) -> Result<(), InternalCallError> {
        let Some((number, keyword)) = keyword(reply, kind) else { return Ok(()) };
        let id = format!("reply {}", reply.id);
        let action = match keyword {
            ReplyKeyword::Help => return Ok(()),
            ReplyKeyword::Stop | ReplyKeyword::Start => {
                let by = provider.parse().map_err(|error| failed(&error))?;
                let is_stopped = keyword == ReplyKeyword::Stop;
                let request = OptOutRequest { number, is_stopped, at: reply.at, by, id: Some(id) };
                if retry(|| self.calls.set_opt_out(request.clone())).await? {
                    self.confirm_keyword(provider, reply, keyword);
                }
                return Ok(());
            }
            ReplyKeyword::StopMarketing => {
                SuppressionAction::Suppress(SuppressionCause::Unsubscribe, SuppressionScope::Marketing)
            }
            ReplyKeyword::ResumeMarketing => {
                SuppressionAction::Lift(vec![SuppressionCause::Unsubscribe], Some(SuppressionScope::Marketing))
            }
        };
        let address = destination::international(number.kind(), number.digits());
        let by = provider.to_owned();
        let statement = SuppressionStatement { address, action, at: reply.at, id, by, detail: String::new() };
        let write = async || self.list.write_statements(vec![statement.clone()]).await.map_err(|error| failed(&error));
        retry(write).await.map(drop)
    }

    /// Replies to a keyword, unless the provider already has. Makes one attempt in the background, even if the number
    /// has just opted out.
    pub(super) fn confirm_keyword(&self, provider: &str, reply: &InboundReply, keyword: ReplyKeyword) {
        let known = self.providers.accounts.get(provider);
        let Some(text) = known.and_then(|known| known.confirmation(keyword)).filter(|_| !reply.is_confirmed) else {
            return;
        };
        let note = ShortMessage {
            to: format!("+{}", reply.from.as_str()),
            title: None,
            body: text.to_owned(),
            data: Fields::new(),
            hosted_template: None,
        };
        let delivery = standalone_delivery(RenderedMessage::Note(note), &*self.providers.clock);
        let courier = Arc::clone(&self.providers.courier);
        let names = [provider.to_owned()];
        tokio::spawn(async move {
            let outcome = courier.attempt(&delivery.channel.clone(), &names, delivery).await.outcome;
            if !matches!(outcome, ProviderOutcome::Accepted { .. }) {
                let response = redact_provider_response(outcome.reason());
                tracing::warn!(
                    provider = names[0],
                    keyword = keyword.name(),
                    answer = response,
                    "cannot send the confirmation for a keyword reply"
                );
            }
        });
    }
}

/// Returns the sender's number and the keyword, if the reply is a keyword from a phone number.
pub(super) fn keyword(reply: &InboundReply, kind: ChannelKind) -> Option<(OptOutNumber, ReplyKeyword)> {
    OptOutNumber::new(kind, reply.from.as_str()).zip(reply.keyword)
}

fn failed(error: &dyn std::fmt::Display) -> InternalCallError {
    InternalCallError { reason: error.to_string() }
}
