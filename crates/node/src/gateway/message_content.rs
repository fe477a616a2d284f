//! What a message says. Texts are not stored: they are rendered again from the inputs that were stored with the permit. For a message that
//! was sent below format 8, those are found by replaying the customer's history.

use baton_actors::rendering;
use baton_customer::replay::{PermitThen, permit_then};
use baton_customer::{Carried, Customer, Environment, HttpCall, Input, Permitted, RenderInputs, was_attempted};
use baton_journey::definitions::Definitions;
use baton_model::catalogue::ChannelKind;
use baton_model::ids::{Epoch, SendId};
use baton_model::send::{Send as SendRecord, SendState};
use baton_model::text_id::CustomerId;
use baton_ports::channel::{RenderRequest, Rendered, Request};
use baton_ports::gateway::{AskError, MessageContent};
use baton_ports::items::Items;
use baton_storage::records::{inputs, render_inputs};
use jiff::Timestamp;

use super::Gateway;
use super::journeys::without_holds;
use super::outlines::internal;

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
        let record = known.sections().ledger.get(send);
        let is_attempted = match &record {
            Some(record) if record.state.is_failure() || was_attempted(&record.state) => true,
            Some(record) => self.is_attempt_known(customer, record.clone()).await?,
            None => false,
        };
        // Inputs are also stored with a permit that is given back unused.
        if let Some(record) = record.as_ref().filter(|_| is_attempted)
            && let Some(inputs) = self.render_inputs(customer, send).await?
        {
            let (kind, at) = (inputs.channel_kind, inputs.at);
            return self.written(customer, inputs.into_permit(record), kind, Some(at)).await;
        }
        let since = self.clock.now().saturating_sub(self.decision_settings().history_retention);
        let is_recent = record.as_ref().is_some_and(|record| since.is_ok_and(|since| record.decided_at >= since));
        let invalid = |message: String| AskError::Invalid { field: FIELD, message };
        let not_attempted = |state: SendState| invalid(format!("is {}: nobody has tried to deliver it", state.name()));
        match (self.permit_then(&mut known, send).await?, record.map(|record| record.state)) {
            (PermitThen::Given { permitted, documents }, _) => {
                let (kind, at) = (channel_kind(&documents, &permitted), permitted.at);
                self.written(customer, Permitted { send, ..*permitted }, kind, Some(at)).await
            }
            (_, None) => Err(AskError::NotFound { what: "message", id: send.to_string() }),
            (_, Some(SendState::Deferred { .. } | SendState::Released { .. } | SendState::Attempting { .. })) => {
                self.outlook(known, send).await
            }
            (PermitThen::Forgotten, Some(state)) if is_recent && !is_attempted => Err(not_attempted(state)),
            (PermitThen::Forgotten, Some(_)) => Err(invalid(
                "is too old: what its text was written from is not kept any more (cluster.history_days)".to_owned(),
            )),
            (PermitThen::NotAttempted, Some(state)) => Err(not_attempted(state)),
        }
    }

    /// What the enrolment carried when the message was rendered, for a resend or a retry; `None` if that is no longer known.
    pub(super) async fn carried_of(&self, customer: Customer, send: SendRecord) -> Result<Option<Carried>, AskError> {
        let (id, sections) = (customer.id().clone(), customer.sections());
        let is_retry = !matches!(send.state, SendState::Accepted { .. } | SendState::Unknown { .. });
        // A retry that a check refused had no permit, and stands for the send that it replaced.
        let replaced = |send: &SendRecord| {
            sections.ledger.get(sections.ledger.resends().get(&send.id)?.of).filter(|of| is_retry && of.id != send.id)
        };
        let sends: Vec<SendRecord> = std::iter::successors(Some(send.clone()), replaced).collect();
        let mut found = None;
        for send in sends {
            if let Some(stored) = self.render_inputs(&id, send.id).await? {
                found = stored.event.as_ref().map(|event| event.number).map(|number| (send, number, stored));
                break;
            }
        }
        let Some((rendered, number, stored)) = found else { return self.carried(customer, send).await };
        // A retry uses the current template, which may read other fields of the event than those that were stored.
        let row = self.read(customer.id(), move |records| inputs(records, &id, number.0 + 1, 1)).await?.pop();
        let in_history = row.and_then(|row| match row.input {
            Input::Event { event, .. } | Input::Emitted { event } => Some(event),
            _ => None,
        });
        let in_enrolment = sections.enrolments.live.get(&send.enrolment).map(|enrolment| enrolment.event.clone());
        let whole = in_history.into_iter().chain(in_enrolment).find(|event| stored.is_of(event));
        let (library, templates) = (self.definitions.newest(), self.definitions.templates());
        if is_retry
            && whole.is_none()
            && !RenderInputs::suffice_for_retry(&rendered.kind, &library, |version, id| templates.reads(version, id))
        {
            let message = "cannot be retried: its event has expired (cluster.history_days), and the current template or \
                           step reads fields of it that the failed one did not. Send the event again instead";
            return Err(AskError::Invalid { field: FIELD, message: message.to_owned() });
        }
        Ok(stored.carried(whole))
    }

    async fn render_inputs(&self, customer: &CustomerId, send: SendId) -> Result<Option<RenderInputs>, AskError> {
        let id = customer.clone();
        self.read(customer, move |records| render_inputs(records, &id, send)).await
    }

    /// The permit of the attempt that counts.
    async fn permit_then(&self, customer: &mut Customer, send: SendId) -> Result<PermitThen, AskError> {
        let id = customer.id().clone();
        let (mut recorded, versions) = (self.recorded(&id).await?, self.definitions.newest());
        let (settings, cluster) = (without_holds(self.decision_settings()), self.cluster);
        let send = recorded.rename_sends(customer, cluster, &settings, send);
        let live = move || permit_then(recorded, send, versions, cluster, &settings);
        // Thousands of decisions, and nobody else on these threads.
        let permit = tokio::task::spawn_blocking(live).await.map_err(internal)?;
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
        let looked = tokio::task::spawn_blocking(look).await.map_err(internal)?;
        let Some((customer, permitted, documents)) = looked else {
            return Err(AskError::NotFound { what: "message", id: send.to_string() });
        };
        let kind = channel_kind(&documents, &permitted);
        self.written(&customer, permitted, kind, None).await
    }

    async fn written(
        &self,
        customer: &CustomerId,
        mut permitted: Permitted,
        kind: Option<ChannelKind>,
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
            let request = RenderRequest { unsubscribe, ..rendering(customer, kind, permitted) };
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

fn channel_kind(documents: &Definitions, permitted: &Permitted) -> Option<ChannelKind> {
    documents.catalogue.channels.get(&permitted.channel).map(|channel| channel.kind)
}
