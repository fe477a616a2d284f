//! What happened to a customer and what was decided about it, newest first.

use baton_customer::{
    AttemptOutcome, HistoryInput, HistoryRow, MergeCause, MergeStep, ProviderReply, explain_merge_refusal,
};
use baton_model::history::StoredEvent;
use baton_model::identity::merged_from;
use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_model::tracking::machine_mark;
use baton_model::value::Fields;
use baton_ports::record_store::Records;
use baton_rpc::forward::PeerError;
use baton_rpc::status::RpcError;
use baton_rpc::{method, page};
use baton_storage::records::{ReadRowError, decision_records, has_customer, inputs};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::{decision, instant, stored_event, summary};
use baton_worker::customers::{AgedRead, no_customer};
use tonic::Request;

use super::{CustomerService, read_level, staleness_to_pb};

impl CustomerService {
    pub(super) async fn timeline_here(
        &self,
        request: pb::TimelineRequest,
        customer: CustomerId,
    ) -> Result<pb::TimelineResponse, RpcError> {
        let limit = page::size(request.page_size)?;
        let list = list_name(&customer);
        let id = customer.clone();
        if !request.page_token.is_empty() && !request.before_merge {
            // The token names the primary, so an alias must be referred to it first.
            self.customers.read_at(read_level(request.stale), &customer, |_| Ok(())).await?;
        }
        let before = page::decode_numeric_token(&list, &request.page_token)?;
        let read = move |records: &dyn Records| read_timeline(records, &id, before.unwrap_or(u64::MAX), limit);
        let AgedRead { value: (entries, next), staleness: age } = if request.before_merge {
            AgedRead { value: self.customers.served_for(&customer)?.read(read).await?, staleness: None }
        } else {
            self.customers.read_at(read_level(request.stale), &customer, read).await?
        };
        if entries.is_empty() && before.is_none() {
            return Err(no_customer(&customer).into());
        }
        let next_page_token = next.map_or_default(|next| page::encode_token(&list, &next.to_string()));
        Ok(pb::TimelineResponse { entries, next_page_token, staleness: age.map(staleness_to_pb) })
    }

    /// Like [`read_timeline`], but for the own timeline of an alias, whose shard may have another leader. It marks the
    /// entries.
    pub(super) async fn alias_timeline(
        &self,
        alias: &CustomerId,
        before: u64,
        limit: usize,
    ) -> Result<(Vec<pb::TimelineEntry>, Option<u64>), RpcError> {
        let request = Request::new(pb::TimelineRequest {
            customer_id: alias.to_string(),
            page_size: i32::try_from(limit).unwrap_or_default(),
            // With a token, a timeline whose entries have all expired is empty instead of not found.
            page_token: page::encode_token(&list_name(alias), &before.to_string()),
            before_merge: true,
            ..Default::default()
        });
        let here = |request, id| self.timeline_here(request, id);
        let there = method!(CustomerServiceClient::timeline);
        let reply = self.forwarder.for_new_call().serve_on_customer_leader(alias.clone(), request, here, there).await;
        let pb::TimelineResponse { mut entries, next_page_token, .. } =
            reply.map_err(|status| PeerError::Remote(Box::new(status)))?.into_inner();
        for entry in &mut entries {
            entry.alias = alias.to_string();
        }
        Ok((entries, page::decode_numeric_token(&list_name(alias), &next_page_token)?))
    }
}

/// The entries before an input, and the number of the oldest of them if there are older ones.
pub(super) fn read_timeline(
    records: &dyn Records,
    customer: &CustomerId,
    before: u64,
    limit: usize,
) -> Result<(Vec<pb::TimelineEntry>, Option<u64>), ReadRowError> {
    if !has_customer(records, customer)? {
        return Ok((Vec::new(), None));
    }
    let rows = inputs(records, customer, before, limit + 1)?;
    let more = rows.len() > limit;
    let mut entries: Vec<_> = rows.into_iter().take(limit).map(|row| entry(customer, row)).collect();
    let oldest = entries.last().map_or(u64::MAX, |entry| entry.number);
    for record in decision_records(records, customer) {
        let record = record?;
        if record.input.0 < oldest {
            break;
        }
        // Entries are in descending order of their numbers.
        if let Ok(index) = entries.binary_search_by(|entry| record.input.0.cmp(&entry.number)) {
            entries[index].records.insert(0, decision::to_pb(&record));
        }
    }
    Ok((entries, more.then_some(oldest)))
}

/// What the page tokens of a timeline are valid for.
fn list_name(customer: &CustomerId) -> String {
    format!("timeline {customer}")
}

fn entry(customer: &CustomerId, row: HistoryRow) -> pb::TimelineEntry {
    let other = |summary| pb::TimelineEntry { summary, ..Default::default() };
    let mark = row.report().and_then(|report| report.by_machine).map_or("", machine_mark);
    let fact = match row.input {
        HistoryInput::Event { event, traits, .. } | HistoryInput::Absorbed { event, traits } => {
            event_entry(customer, &event, &traits)
        }
        HistoryInput::Emitted { event } => event_entry(customer, &event, &Fields::new()),
        HistoryInput::Timer { timer, due } => routine_entry(format!("a timer was due at {}", timer.instant(due))),
        HistoryInput::Permit { send, .. } => routine_entry(format!("a delivery attempt was requested for {send}")),
        HistoryInput::Outcome { send, outcome } => attempt_entry(send, &outcome, &ProviderReply::default(), false),
        HistoryInput::OutcomeNoted { send, outcome } => attempt_entry(send, &outcome, &ProviderReply::default(), true),
        HistoryInput::Attempted { send, outcome, provider_reply: reply, only_noted } => {
            attempt_entry(send, &outcome, &reply, only_noted)
        }
        HistoryInput::SuspectedBounce { send, .. } => {
            routine_entry(format!("{send} was reported as bounced, and its address may not exist"))
        }
        HistoryInput::ChannelLeft { send, .. } => {
            routine_entry(format!("{send} was reported as unsubscribed, on its type of channel only"))
        }
        HistoryInput::Report { send, status, .. } | HistoryInput::MachineReport { send, status, .. } => {
            routine_entry(format!("{send} was reported as {}{mark}", status.name()))
        }
        HistoryInput::Redelivered { send, by, .. } => other(format!("{by} retried or dropped {send}")),
        HistoryInput::Resent { send, new_send, by, .. } if new_send == send.retry() => {
            other(format!("{by} retried {send} as {new_send}"))
        }
        HistoryInput::Resent { send, new_send, by, reason, .. } => {
            other(format!("{by} resent {send} as {new_send}: {reason}"))
        }
        HistoryInput::JourneyEnded { journey, key, by, reason } => {
            let key = key.map_or_default(|key| format!(" with correlation key {key}"));
            other(format!("{by} ended journey {journey}{key}: {reason}"))
        }
        HistoryInput::Approved { enrolment, approved, by, reason, .. } => {
            let verb = if approved { "approved" } else { "rejected" };
            let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            other(format!("{by} {verb} a step of enrolment {enrolment}{why}"))
        }
        HistoryInput::Paused(pause) => other(format!("{} paused the customer: {}", pause.by, pause.reason)),
        HistoryInput::Resumed { by, .. } => other(format!("{by} resumed the customer")),
        HistoryInput::Unheld => other("a kill switch was turned off".to_owned()),
        HistoryInput::Overdue { send, drop: true } => {
            other(format!("{send} was due before the failure that led to a restore"))
        }
        HistoryInput::Overdue { send, drop: false } => routine_entry(format!("{send} was due during a catch-up")),
        HistoryInput::Returned(_) => {
            other("the customer returned after an erasure, with their earlier opt-outs".to_owned())
        }
        HistoryInput::Merge(step) => other(merge_step(&step)),
        HistoryInput::Adopted(version) => routine_entry(format!("version {version} of the documents was adopted")),
        HistoryInput::SetAside { dead_letter, .. } => other(format!("a command was set aside as {dead_letter}")),
    };
    pb::TimelineEntry { number: row.number.0, time: Some(instant::to_pb(row.at)), ..fact }
}

fn merge_step(step: &MergeStep) -> String {
    match step {
        MergeStep::Claim { secondary, cause: MergeCause::Event { .. } } => format!("a merge of {secondary} began"),
        MergeStep::Claim { secondary, cause: MergeCause::Operator { by, reason } } => {
            format!("{by} began a merge of {secondary}: {reason}")
        }
        MergeStep::Refuse { secondary, reason, .. } => {
            format!("{secondary} was not merged ({}): {}", reason.as_str(), explain_merge_refusal(*reason))
        }
        MergeStep::Absorb(piece) if piece.state.is_some() => {
            format!("{} was merged into this customer", piece.secondary)
        }
        MergeStep::Absorb(piece) => format!("events of {} were added", piece.secondary),
        MergeStep::Seal { into, .. } => format!("this customer was merged into {into}"),
        MergeStep::Confirm => "the merge was confirmed".to_owned(),
    }
}

fn event_entry(customer: &CustomerId, event: &StoredEvent, traits: &Fields) -> pb::TimelineEntry {
    let sent_as = merged_from(&event.context).map_or_default(|id| format!(" (as {id})"));
    pb::TimelineEntry {
        event: Some(stored_event::with_traits(customer, event, traits)),
        summary: summary::event(event, traits) + &sent_as,
        event_details: summary::event_values(event, traits) + &sent_as,
        ..Default::default()
    }
}

/// Builds an entry for the cluster's own work, such as a timer, an attempt or a report.
fn routine_entry(summary: String) -> pb::TimelineEntry {
    pb::TimelineEntry { summary, routine: true, ..Default::default() }
}

/// Builds the entry that describes the outcome of a delivery attempt.
fn attempt_entry(send: SendId, outcome: &AttemptOutcome, reply: &ProviderReply, only_noted: bool) -> pb::TimelineEntry {
    let ended = match outcome {
        AttemptOutcome::Accepted => "was accepted",
        AttemptOutcome::Responded(_) => "received a response",
        AttemptOutcome::StoredInInbox(_) => "delivered it to the inbox",
        AttemptOutcome::ItemsFetched(_) => "fetched its catalog items or attachments",
        AttemptOutcome::Refused(_) => "was rejected permanently",
        AttemptOutcome::Failed(_) => "failed and will be retried",
        AttemptOutcome::NotAttempted(_) => "could not be started and will be retried",
        AttemptOutcome::Unknown(_) => "ended with an unknown outcome",
        AttemptOutcome::Exhausted { .. } => "used up the last retry",
        AttemptOutcome::RenderError(_) => "failed because the template could not be rendered",
    };
    let detail = match (outcome.detail(reply), reply.provider.as_str(), outcome.reason()) {
        (_, "", Some(reason)) => format!(": {reason}"),
        (detail, "", None) if detail.is_empty() => detail,
        (detail, "", None) => format!(" {detail}"),
        (detail, provider, _) if detail.is_empty() => format!(" ({provider})"),
        (detail, provider, _) => format!(" ({provider}: {detail})"),
    };
    let noted = if only_noted { "; the outcome was recorded, but no follow-up decision was made" } else { "" };
    routine_entry(format!("an attempt to send {send} {ended}{detail}{noted}"))
}
