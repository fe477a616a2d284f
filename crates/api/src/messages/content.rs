//! Shows the content of a message. Content is not stored: it is rendered again from the inputs that were stored with
//! the permit (the decision that allowed the attempt). For a message sent below data format 8, the inputs are found by
//! replaying the customer's history.

use baton_actors::render_request;
use baton_customer::replay::{ReplayedPermit, replay_permit};
use baton_customer::{Customer, DeliveryPermit, HttpCall, RenderInputs, was_attempted};
use baton_journey::definitions::Definitions;
use baton_model::ids::SendId;
use baton_model::send::SendState;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::channel::{EmailMessage, RenderRequest, RenderedMessage, ServiceRequest, ShortMessage};
use baton_ports::errors::QueryError;
use baton_ports::items::ItemResolver;
use baton_storage::records::render_inputs;
use baton_wire::fields::{exact_text, to_pb as fields_to_pb};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

use super::MessageService;
use crate::not_found::no_message;
use crate::replay::{load_history, without_pauses};
use crate::{blocking, email_extras, provider_template};

/// The request field that errors name.
pub(super) const FIELD: &str = "message_id";

impl MessageService {
    /// Returns the content as it was sent. For a waiting message without a known earlier attempt, returns what would be
    /// sent now.
    pub(super) async fn content(&self, customer: &CustomerId, send: SendId) -> Result<pb::MessageContent, QueryError> {
        let mut known = self.customers.customer(customer).await?;
        let record = known.sections().ledger.get(send);
        let is_attempted = match &record {
            Some(record) if record.state.is_failure() || was_attempted(&record.state) => true,
            Some(record) => self.last_provider(customer, record.clone()).await?.is_some(),
            None => false,
        };
        // Inputs are also stored with a permit that is given back unused.
        if let Some(record) = record.as_ref().filter(|_| is_attempted)
            && let Some(inputs) = self.render_inputs(customer, send).await?
        {
            let kind = inputs.channel_kind;
            let at = inputs.at;
            return self.render_content(customer, inputs.into_permit(record), kind, Some(at)).await;
        }
        let since = self.clock.now().saturating_sub(self.customers.settings().history_retention);
        let is_recent = record.as_ref().is_some_and(|record| since.is_ok_and(|since| record.decided_at >= since));
        let invalid = |message: String| QueryError::Invalid { field: FIELD, message };
        let not_attempted = |state: SendState| {
            invalid(format!("the message is in state {}, and delivery was never attempted", state.name()))
        };
        let (replayed, approximate) = self.replay_permit(&mut known, send).await?;
        match (replayed, record.map(|record| record.state)) {
            (ReplayedPermit::Given { permitted, documents }, _) => {
                let kind = channel_kind(&documents, &permitted);
                let at = permitted.at;
                let content =
                    self.render_content(customer, DeliveryPermit { send, ..*permitted }, kind, Some(at)).await?;
                Ok(pb::MessageContent { approximate, ..content })
            }
            (_, None) => Err(no_message(send)),
            (_, Some(SendState::Deferred { .. } | SendState::Released { .. } | SendState::Attempting { .. })) => {
                self.preview_content(known, send).await
            }
            (ReplayedPermit::Forgotten, Some(state)) if is_recent && !is_attempted => Err(not_attempted(state)),
            (ReplayedPermit::Forgotten, Some(_)) => Err(invalid(
                "the message is too old: the data that it was rendered from is no longer retained \
                 (cluster.history_days)"
                    .to_owned(),
            )),
            (ReplayedPermit::NotAttempted, Some(state)) => Err(not_attempted(state)),
        }
    }

    /// Returns the content of a sent message, if it can be rendered without a replay.
    pub(crate) async fn stored_content(
        &self,
        customer: &CustomerId,
        record: &baton_model::send::OutboundMessage,
    ) -> Option<pb::MessageContent> {
        let inputs = self.render_inputs(customer, record.id).await.ok()??;
        let kind = inputs.channel_kind;
        self.render_content(customer, inputs.into_permit(record), kind, record.counted_at()).await.ok()
    }

    pub(super) async fn render_inputs(
        &self,
        customer: &CustomerId,
        send: SendId,
    ) -> Result<Option<RenderInputs>, QueryError> {
        let id = customer.clone();
        self.customers.read(customer, move |records| render_inputs(records, &id, send)).await
    }

    /// Replays the customer's history to find the permit that the message was sent with. Also returns whether the
    /// replay is approximate.
    async fn replay_permit(&self, customer: &mut Customer, send: SendId) -> Result<(ReplayedPermit, bool), QueryError> {
        let id = customer.id().clone();
        let mut recorded = load_history(&self.customers, &id).await?;
        let versions = self.definitions.newest();
        let settings = without_pauses(self.customers.settings());
        let cluster = self.customers.cluster;
        let record = customer.sections().ledger.get(send);
        let is_approximate = recorded.is_approximate();
        let send = recorded.rename_sends(customer, cluster, &settings, send);
        let live = move || replay_permit(recorded, send, record.as_ref(), versions, cluster, &settings);
        let permit = blocking(live).await?;
        permit.map(|permit| (permit, is_approximate)).map_err(|_| QueryError::Invalid {
            field: FIELD,
            message: "cannot show this message: the customer's history is too long to replay".to_owned(),
        })
    }

    /// Renders a waiting message as it would be sent now.
    async fn preview_content(&self, mut customer: Customer, send: SendId) -> Result<pb::MessageContent, QueryError> {
        let snapshot = self.customers.environment_snapshot();
        let look = move || {
            let permitted = customer.preview_permit(send, &snapshot.environment());
            permitted.map(|permitted| (customer.id().clone(), permitted, snapshot.library.current().clone()))
        };
        let looked = blocking(look).await?;
        let Some((customer, permitted, documents)) = looked else {
            return Err(no_message(send));
        };
        let kind = channel_kind(&documents, &permitted);
        self.render_content(&customer, permitted, kind, None).await
    }

    async fn render_content(
        &self,
        customer: &CustomerId,
        mut permitted: DeliveryPermit,
        kind: Option<ChannelKind>,
        attempted_at: Option<Timestamp>,
    ) -> Result<pb::MessageContent, QueryError> {
        if permitted.lacks_items {
            let items = self.items.resolve(permitted.template_version, &permitted.template, &permitted.vars).await;
            permitted
                .vars
                .extend(items.map_err(|error| QueryError::Invalid { field: FIELD, message: error.to_string() })?);
        }
        let sender = self.providers.sender(&permitted.channel, &permitted.providers);
        let contact = permitted.contact();
        let mut message = if let Some(HttpCall { method, url, headers, body }) = permitted.call {
            RenderedMessage::Request(ServiceRequest { method, url, headers, body })
        } else {
            // The real links would let a reader change the customer's subscriptions, or answer for them.
            let unsubscribe = permitted.topic.as_ref().and_then(|_| self.links.test_link());
            let library = self.definitions.newest();
            let rendered = permitted.render(&library, |permitted| {
                let request =
                    render_request(customer, kind, permitted, &library, |form| self.links.test_form_link(form));
                self.definitions.templates().render(&RenderRequest { unsubscribe: unsubscribe.clone(), ..request })
            });
            rendered.map_err(|error| QueryError::Invalid { field: FIELD, message: error.to_string() })?
        };
        if let RenderedMessage::Email(email) = &mut message {
            let library = self.definitions.newest();
            let at = attempted_at.unwrap_or_else(|| self.clock.now());
            for copies in [&mut email.extras.cc, &mut email.extras.bcc] {
                let permitted =
                    self.list.permitted_copies(std::mem::take(copies), &contact, at, &library.current().taxonomy).await;
                *copies =
                    permitted.map_err(|error| QueryError::unavailable(self.customers.shard_of(customer), error))?;
            }
        }
        let from = match &message {
            RenderedMessage::Email(email) => email.from.clone().or(sender),
            RenderedMessage::Note(_)
            | RenderedMessage::Request(_)
            | RenderedMessage::List(_)
            | RenderedMessage::Feed(_) => None,
        };
        Ok(to_pb(message, from, attempted_at))
    }
}

fn channel_kind(documents: &Definitions, permitted: &DeliveryPermit) -> Option<ChannelKind> {
    documents.taxonomy.channels.get(&permitted.channel).map(|channel| channel.kind)
}

/// `from` is the sender of an email. `attempted_at` is `None` for the preview of a waiting message.
pub fn to_pb(message: RenderedMessage, from: Option<String>, attempted_at: Option<Timestamp>) -> pb::MessageContent {
    let attempt_time = attempted_at.map(instant::to_pb);
    let whole = pb::MessageContent { from: from.unwrap_or_default(), attempt_time, ..Default::default() };
    match message {
        RenderedMessage::Email(EmailMessage { reply_to, to, subject, text, html, extras, .. }) => pb::MessageContent {
            extras: email_extras::to_pb(*extras),
            reply_to: reply_to.unwrap_or_default(),
            to,
            subject,
            text: text.unwrap_or_default(),
            html: html.unwrap_or_default().to_string(),
            ..whole
        },
        RenderedMessage::Note(ShortMessage { to, title, body, data, hosted_template: held }) => {
            let subject = title.unwrap_or_default();
            let held = held.map(provider_template::to_pb);
            with_data(&data, pb::MessageContent { to, subject, text: body, held, ..whole })
        }
        RenderedMessage::List(_) | RenderedMessage::Feed(_) => whole,
        // The headers are left out, because they may contain credentials.
        RenderedMessage::Request(ServiceRequest { method, url, body, .. }) => {
            with_data(&body, pb::MessageContent { to: format!("{method} {url}"), ..whole })
        }
    }
}

fn with_data(data: &Fields, content: pb::MessageContent) -> pb::MessageContent {
    let object = (!data.is_empty()).then(|| fields_to_pb(data));
    pb::MessageContent { data: object, data_json: exact_text(data), ..content }
}
