//! Retries, drops and resends of messages.

use baton_customer::replay::recover_enrolment_data;
use baton_customer::{Customer, CustomerCommand, EnrolmentData, HistoryInput, RenderInputs};
use baton_model::ids::SendId;
use baton_model::profile::SendingPause;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::{CustomerId, Owner};
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{invalid_field, validate_reason};
use baton_rpc::status::RpcError;
use baton_storage::records::inputs;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::EnvironmentSnapshot;

use super::content::FIELD;
use super::{MessageService, parse_send_id};
use crate::blocking;
use crate::not_found::no_message;
use crate::replay::{load_history, without_pauses};

/// The most bytes of the id that deduplicates a resend request. A longer id is rejected.
const REQUEST_ID_BYTES_MAX: usize = 256;

impl MessageService {
    /// Retries or drops a dead send, or retries a failed one.
    pub(super) async fn redeliver(
        &self,
        customer: CustomerId,
        send: SendId,
        retry: bool,
        by: Owner,
    ) -> Result<pb::RetryMessageResponse, QueryError> {
        let known = self.customers.customer(&customer).await?;
        let Some(record) = known.sections().ledger.get(send) else {
            return Err(no_message(send));
        };
        if retry && (record.state.is_failure() || record.state.is_suppressed()) {
            return self.retry_failed(known, record, by).await;
        }
        if !matches!(record.state, SendState::Dead { .. }) {
            let allowed = if retry {
                "failed, render_error or dead message can be retried"
            } else {
                "dead message can be dropped"
            };
            let message = format!("the message is in state {}; only a {allowed}", record.state.name());
            return Err(QueryError::Invalid { field: "message_id", message });
        }
        self.customers
            .execute(customer, CustomerCommand::Redeliver { send, retry, by })
            .await
            .map(|()| pb::RetryMessageResponse::default())
    }

    /// Sends an accepted message again. The same request again gives the same new message.
    pub(super) async fn resend_here(
        &self,
        request: pb::ResendMessageRequest,
        customer: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::ResendMessageResponse, RpcError> {
        let pb::ResendMessageRequest { message_id, reason, request_id, .. } = request;
        if request_id.is_empty() {
            return Err(invalid_field(
                "request_id",
                "is required: choose a unique string, and reuse it if you retry the call",
            )
            .into());
        }
        if request_id.len() > REQUEST_ID_BYTES_MAX {
            let len = request_id.len();
            return Err(invalid_field(
                "request_id",
                format!("is {len} bytes long, but the limit is {REQUEST_ID_BYTES_MAX}"),
            )
            .into());
        }
        let send = parse_send_id(&message_id)?;
        let by = by.owner()?;
        let reason = validate_reason(reason)?;
        let new_send = send.for_resend(&request_id);
        let known = self.customers.customer(&customer).await?;
        let record = known.sections().ledger.get(send).ok_or_else(|| no_message(send))?;
        self.resend_once(known, record, new_send, by, reason).await?;
        Ok(pb::ResendMessageResponse { message: Some(self.new_send(&customer, new_send).await?) })
    }

    /// Repeats a message that Baton risked at a stopped provider, and that did not arrive, unless someone has resent
    /// it. If it cannot be resent, such as a sensitive code, it remains visible as undelivered.
    pub(super) async fn resend_probe(&self, known: Customer, probe: OutboundMessage) -> Result<(), QueryError> {
        if known.sections().ledger.detached().iter().any(|(id, send)| send.origin == probe.id && *id != probe.id) {
            return Ok(());
        }
        let by = SendingPause::BY_REPUTATION.parse().expect("the name is valid");
        let new_send = probe.id.for_resend("baton/probe");
        match self.resend_once(known, probe, new_send, by, "the probe was not delivered".to_owned()).await {
            Err(QueryError::Invalid { .. }) => Ok(()),
            result => result,
        }
    }

    /// Resends a message as `new_send`, unless that exists.
    async fn resend_once(
        &self,
        known: Customer,
        record: OutboundMessage,
        new_send: SendId,
        by: Owner,
        reason: String,
    ) -> Result<(), QueryError> {
        if known.sections().ledger.get(new_send).is_some() {
            return Ok(());
        }
        let customer = known.id().clone();
        let send = record.id;
        // The customer's actor refuses to resend a message in any other state.
        let enrolment_data = match record.state {
            SendState::Accepted { .. } | SendState::Unknown { .. } => self.enrolment_data_of(known, record).await?,
            _ => None,
        };
        self.customers.execute(customer, CustomerCommand::Resend { send, new_send, enrolment_data, by, reason }).await
    }

    /// Returns the retry of a failed message, and whether it existed already. A further retry is made only if the last
    /// one is known not to have been sent. Its id is derived from that one's, so concurrent calls make the same retry.
    async fn retry_failed(
        &self,
        known: Customer,
        failed: OutboundMessage,
        by: Owner,
    ) -> Result<pb::RetryMessageResponse, QueryError> {
        let customer = known.id().clone();
        let last = known.sections().ledger.last_retry(failed.id).unwrap_or(failed);
        if last.may_arrive() {
            return Ok(pb::RetryMessageResponse {
                message: Some(self.new_send(&customer, last.id).await?),
                already_retried: true,
            });
        }
        let send = last.id;
        let new_send = last.id.retry();
        let enrolment_data = self.enrolment_data_of(known, last).await?;
        self.customers
            .execute(
                customer.clone(),
                CustomerCommand::Resend { send, new_send, enrolment_data, by, reason: String::new() },
            )
            .await?;
        Ok(pb::RetryMessageResponse {
            message: Some(self.new_send(&customer, new_send).await?),
            already_retried: false,
        })
    }

    /// The send that a resend or a retry has made.
    async fn new_send(&self, customer: &CustomerId, send: SendId) -> Result<pb::Message, QueryError> {
        let view = self.send_view(customer, send).await?;
        view.map(|view| view.to_pb()).ok_or_else(|| QueryError::internal(format!("message {send} was not created")))
    }

    /// Returns the enrolment's data from when the message was rendered, for a resend or a retry. `None` if it is no
    /// longer known.
    async fn enrolment_data_of(
        &self,
        customer: Customer,
        send: OutboundMessage,
    ) -> Result<Option<EnrolmentData>, QueryError> {
        let id = customer.id().clone();
        let sections = customer.sections();
        let is_retry = !matches!(send.state, SendState::Accepted { .. } | SendState::Unknown { .. });
        // A retry that a check refused had no permit, and stands for the send that it replaced.
        let replaced = |send: &OutboundMessage| {
            sections
                .ledger
                .get(sections.ledger.detached().get(&send.id)?.origin)
                .filter(|of| is_retry && of.id != send.id)
        };
        let sends: Vec<OutboundMessage> = std::iter::successors(Some(send.clone()), replaced).collect();
        let mut found = None;
        for send in sends {
            if let Some(stored) = self.render_inputs(&id, send.id).await? {
                found = stored.event.as_ref().map(|event| event.number).map(|number| (send, number, stored));
                break;
            }
        }
        let Some((rendered, number, stored)) = found else {
            return self.enrolment_data_by_replay(customer, send).await;
        };
        // A retry uses the current template, which may read other fields of the event than those that were stored.
        let row = self.customers.read(customer.id(), move |records| inputs(records, &id, number.0 + 1, 1)).await?.pop();
        let in_history = row.and_then(|row| match row.input {
            HistoryInput::Event { event, .. } | HistoryInput::Emitted { event } => Some(event),
            _ => None,
        });
        let in_enrolment = sections.enrolments.live.get(&send.enrolment).map(|enrolment| enrolment.event.clone());
        let whole = in_history.into_iter().chain(in_enrolment).find(|event| stored.matches_event(event));
        let library = self.definitions.newest();
        let templates = self.definitions.templates();
        if is_retry
            && whole.is_none()
            && !RenderInputs::suffice_for_retry(&rendered.kind, &library, |version, id| {
                templates.variables_used(version, id)
            })
        {
            let message = "cannot retry this message: its event has expired (cluster.history_days), and the current \
                           template or step reads event fields that the failed one did not. Send the event again \
                           instead";
            return Err(QueryError::Invalid { field: FIELD, message: message.to_owned() });
        }
        Ok(stored.to_enrolment_data(whole))
    }

    /// Finds the enrolment's data by a replay, for a message that was sent below data format 8.
    async fn enrolment_data_by_replay(
        &self,
        customer: Customer,
        send: OutboundMessage,
    ) -> Result<Option<EnrolmentData>, QueryError> {
        let recorded = load_history(&self.customers, customer.id()).await?;
        let EnvironmentSnapshot { library, settings, cluster, .. } = self.customers.environment_snapshot();
        let found = blocking(move || {
            recover_enrolment_data(&customer, &send, recorded, library, cluster, &without_pauses(settings))
        });
        // An error means that the history is too long to replay.
        Ok(found.await?.unwrap_or_default())
    }
}
