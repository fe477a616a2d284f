//! The *supplement* to a backup: the later changes that no service can send again. These are customer merges and
//! *permission events*, such as a recipient's opt-out.
//!
//! The changes are expressed as stored events and merge requests, which a restored shard processes like any others.

mod opt_out_replay;

use std::collections::BTreeMap;

use baton_customer::{
    CrossCustomerRequest, CrossCustomerTask, Customer, HistoryInput, HistoryRow, MergeCause, MergeClaim, UNDONE_IMPORT,
    statement_of,
};
use baton_model::event::Event;
use baton_model::event::EventOrigin;
use baton_model::profile::Profile;
use baton_model::text_id::EventName;
use baton_model::value::EncodedFields;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::key::{self, RowKind};
use super::layout::decode_row;
use super::{BacklogEvent, ReadRowError, backlog, backlog_event_write, backlog_events, history, merges};

pub use self::opt_out_replay::OptOutReplay;

/// The names of the events that determine whether a customer may be contacted.
const PERMISSION_EVENTS: [&str; 4] = ["Consent Changed", "Subscription Changed", "Device Removed", "Device Deleted"];

/// Returns the rows that replay a customer's permission events and merges from `since` on.
pub fn rows_for_customer(
    records: &dyn Records,
    customer: &Customer,
    since: Timestamp,
) -> Result<Vec<RowWrite>, ReadRowError> {
    let id = customer.id();
    let mut events = if customer.sections().head.at < since {
        Vec::new()
    } else {
        applied_permission_events(records, customer, since)?
    };
    if customer.needs_attention() {
        let waiting = backlog_events(records, id, backlog(records, id)?)?.into_iter();
        events.extend(waiting.filter(is_stored_permission));
    }
    let mut rows: Vec<_> =
        (0..).zip(&events).map(|(number, event)| backlog_event_write(id, number, Some(event))).collect();
    let identity = customer.sections().identity;
    for claim in identity.aliases.iter().chain(&identity.claims).filter(|claim| claim.at >= since) {
        let cause = match &claim.cause {
            MergeCause::Event { .. } => MergeCause::Event { is_live: false },
            operator @ MergeCause::Operator { .. } => operator.clone(),
        };
        let task = CrossCustomerTask::Resume(MergeClaim { cause, ..claim.clone() });
        rows.push(merges::request_write(&CrossCustomerRequest {
            customer: id.clone(),
            other: claim.secondary.clone(),
            task,
        }));
    }
    Ok(rows)
}

/// If a write from a shard's log contains a permission event, returns the row that replays it.
pub fn row_for_log_write(write: &RowWrite) -> Result<Option<RowWrite>, ReadRowError> {
    let Some((number, event)) = permission_event_in(write)? else { return Ok(None) };
    let (customer, _) = key::customer_of(&write.key)?;
    Ok(Some(backlog_event_write(&customer, number, Some(&event))))
}

/// Numbers the stored events among `rows` so that they follow those that their customers already have.
pub fn renumber_events(records: &dyn Records, mut rows: Vec<RowWrite>) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut next = BTreeMap::new();
    for row in rows.iter_mut().filter(|row| RowKind::from_key(&row.key) == Some(RowKind::Backlog)) {
        let (customer, _) = key::customer_of(&row.key)?;
        let number = next.entry(customer.clone()).or_insert(backlog(records, &customer)?.end);
        row.key = backlog_event_write(&customer, *number, None).key;
        *number += 1;
    }
    Ok(rows)
}

/// Returns the permission event in a row, stored or applied, with a number that orders it among those of its customer.
fn permission_event_in(RowWrite { key, value }: &RowWrite) -> Result<Option<(u64, BacklogEvent)>, ReadRowError> {
    let Some(value) = value else { return Ok(None) };
    let malformed = |cause| ReadRowError::row("input", key, cause);
    if RowKind::from_key(key) == Some(RowKind::Backlog) {
        let waiting: BacklogEvent = decode_row(super::cluster::VERSION, value).map_err(malformed)?;
        let number = key.last_chunk().map_or(0, |number| u64::from_be_bytes(*number));
        return Ok(is_stored_permission(&waiting).then_some((number, waiting)));
    }
    let Some((_, key::CustomerPart::Input(number))) = key::customer_row(key) else { return Ok(None) };
    // Offset the number, so that it cannot collide with those of events that were already in the backlog.
    let number = number + u64::from(u32::MAX);
    Ok(to_permission_event(decode_row(history::VERSION, value).map_err(malformed)?).map(|event| (number, event)))
}

fn applied_permission_events(
    records: &dyn Records,
    customer: &Customer,
    since: Timestamp,
) -> Result<Vec<BacklogEvent>, ReadRowError> {
    let mut events = Vec::new();
    for row in records.range(KeyRange::between(key::input(customer.id(), 0), key::input(customer.id(), u64::MAX))).rev()
    {
        let row = row?;
        let input: HistoryRow =
            decode_row(history::VERSION, &row.value).map_err(|cause| ReadRowError::row("input", &row.key, cause))?;
        if input.at < since {
            break;
        }
        events.extend(to_permission_event(input).map(|event| with_effective_time(event, customer.sections().profile)));
    }
    events.reverse();
    Ok(events)
}

/// An opt-out that arrived late counts as of the opt-in that it has overridden. Its replay needs that time, because the
/// opt-in may reach the restored customer only later, with a merge.
fn with_effective_time(mut stored: BacklogEvent, profile: &Profile) -> BacklogEvent {
    if let Ok(Some(stated)) = statement_of(&stored.event, stored.received_at)
        && let Some(effective) = profile.statement_about(&stated.value)
        && stated.value.is_opt_out()
        && effective.value.is_opt_out()
        && effective.at <= stored.received_at
    {
        stored.event.timestamp = stored.event.timestamp.max(Some(effective.at));
    }
    stored
}

fn is_stored_permission(BacklogEvent { event, .. }: &BacklogEvent) -> bool {
    is_permission(&event.name, &event.context) || event.origin() == EventOrigin::SignUpForm
}

/// Whether an event changes a permission. The undoing of an import removes the consent that the import gave.
fn is_permission(name: &EventName, context: &EncodedFields) -> bool {
    PERMISSION_EVENTS.contains(&name.as_str()) || (name.as_str() == "identify" && context.text(UNDONE_IMPORT).is_some())
}

/// Whether a permission event takes a permission away. Those about devices and imports have no status.
fn is_opt_out(properties: &EncodedFields) -> bool {
    matches!(properties.text("status"), None | Some("denied" | "unsubscribed"))
}

fn to_permission_event(input: HistoryRow) -> Option<BacklogEvent> {
    let HistoryInput::Event { event, traits, .. } = input.input else { return None };
    // The replayed event gets a timestamp, with which an undated import could reverse opt-outs. Such imports are
    // therefore replayed only if they are opt-outs themselves.
    let is_undated_import = event.historical && event.client_timestamp.is_none();
    let is_replayed = is_opt_out(&event.properties) || !is_undated_import;
    let is_wanted = is_permission(&event.name, &event.context) || event.origin() == EventOrigin::SignUpForm;
    (is_wanted && is_replayed).then(|| {
        let replayed = Event {
            message_id: event.message_id.clone(),
            former_message_id: None,
            origin: event.origin,
            kind: event.kind,
            name: event.name.clone(),
            client_timestamp: event.client_timestamp.clone(),
            timestamp: Some(event.occurred_at),
            sent_at: None,
            historical: event.historical,
            properties: event.properties.clone(),
            context: event.context.clone(),
            traits,
        };
        BacklogEvent { received_at: event.received_at, event: replayed }
    })
}
