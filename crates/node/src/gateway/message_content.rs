//! What a message says. Texts are not stored: they are written again from what was known when its sender was permitted to send it.

use baton_actors::rendering;
use baton_customer::replay::{PermitThen, permit_then};
use baton_customer::{Customer, Environment, HttpCall, Permitted};
use baton_journey::definitions::Definitions;
use baton_model::ids::{Epoch, SendId};
use baton_model::send::SendState;
use baton_model::text_id::CustomerId;
use baton_ports::channel::{RenderRequest, Rendered, Renderer, Request};
use baton_ports::gateway::{AskError, MessageContent};
use baton_ports::items::Items;
use jiff::Timestamp;

use super::Gateway;
use super::journeys::without_holds;

/// The field of the request that is at fault.
const FIELD: &str = "message_id";

impl Gateway {
    /// What the message said; of one that waits, what it would say now if nobody knows what was said when it was last tried.
    pub(super) async fn message_content(
        &self,
        customer: &CustomerId,
        send: SendId,
    ) -> Result<MessageContent, AskError> {
        let mut known = self.customer(customer).await?;
        let state = known.sections().ledger.get(send).map(|send| send.state);
        let invalid = |message: String| AskError::Invalid { field: FIELD, message };
        match (self.permit_then(&mut known, send).await?, state) {
            (PermitThen::Given { permitted, documents }, _) => {
                let at = permitted.at;
                self.written(customer, Permitted { send, ..*permitted }, &documents, Some(at)).await
            }
            (_, None) => Err(AskError::NotFound { what: "message", id: send.to_string() }),
            (_, Some(SendState::Deferred { .. } | SendState::Released { .. } | SendState::Attempting { .. })) => {
                self.outlook(known, send).await
            }
            (PermitThen::Forgotten, Some(_)) => Err(invalid(
                "is too old: what its text was written from is not kept any more (cluster.history_days)".to_owned(),
            )),
            (PermitThen::NotAttempted, Some(state)) => {
                Err(invalid(format!("is {}: nobody has tried to deliver it", state.name())))
            }
        }
    }

    /// The permit of the attempt that counts.
    async fn permit_then(&self, customer: &mut Customer, send: SendId) -> Result<PermitThen, AskError> {
        let id = customer.id().clone();
        let (mut recorded, versions) = (self.recorded(&id).await?, self.definitions.newest());
        let (settings, cluster) = (without_holds(self.decision_settings()), self.cluster);
        let send = recorded.rename_sends(customer, cluster, &settings, send);
        let live = move || permit_then(recorded, send, versions, cluster, &settings);
        // Thousands of decisions, and nobody else on these threads.
        let permit = tokio::task::spawn_blocking(live).await.map_err(|error| internal(&error))?;
        permit.map_err(|_| AskError::Invalid { field: FIELD, message: "is of a life with too many events".to_owned() })
    }

    /// What it would say now.
    async fn outlook(&self, mut customer: Customer, send: SendId) -> Result<MessageContent, AskError> {
        let (library, cluster, at) = (self.definitions.newest(), self.cluster, self.clock.now());
        let settings = self.decision_settings();
        let look = move || {
            let environment = Environment { library: &library, cluster, settings: &settings, epoch: Epoch(0), at };
            let permitted = customer.permit_now(send, &environment);
            permitted.map(|permitted| (customer.id().clone(), permitted, library.current().clone()))
        };
        let looked = tokio::task::spawn_blocking(look).await.map_err(|error| internal(&error))?;
        let Some((customer, permitted, documents)) = looked else {
            return Err(AskError::NotFound { what: "message", id: send.to_string() });
        };
        self.written(&customer, permitted, &documents, None).await
    }

    async fn written(
        &self,
        customer: &CustomerId,
        mut permitted: Permitted,
        documents: &Definitions,
        attempted_at: Option<Timestamp>,
    ) -> Result<MessageContent, AskError> {
        if permitted.lacks_items {
            let items = self.items.of(permitted.version, &permitted.template, &permitted.vars).await;
            permitted
                .vars
                .extend(items.map_err(|error| AskError::Invalid { field: FIELD, message: error.to_string() })?);
        }
        let sender = self.providers.sender(&permitted.channel, &permitted.providers);
        let message = if let Some(HttpCall { method, url, headers, body }) = permitted.call {
            Rendered::Request(Request { method, url, headers, body })
        } else {
            // The real link would let a reader change the customer's subscriptions.
            let unsubscribe = permitted.topic.as_ref().and_then(|_| self.links.of_a_test());
            let request = RenderRequest { unsubscribe, ..rendering(customer, documents, permitted) };
            let rendered = self.definitions.templates().render(&request);
            rendered.map_err(|error| AskError::Invalid { field: FIELD, message: error.to_string() })?
        };
        let from = match &message {
            Rendered::Email(email) => email.from.clone().or(sender),
            Rendered::Note(_) | Rendered::Request(_) => None,
        };
        Ok(MessageContent { message, from, attempted_at })
    }
}

fn internal(error: &tokio::task::JoinError) -> AskError {
    AskError::Internal { detail: error.to_string() }
}
