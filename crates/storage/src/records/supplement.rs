//! What a shard has learned since a backup that no service can send again: the statements of recipients, and merges.
//!
//! They take the form of stored events and requests, which a restored shard works off like any others.

use std::collections::BTreeMap;

use baton_customer::{
    CrossCustomerRequest, CrossCustomerTask, Customer, HistoryInput, HistoryRow, MergeCause, MergeClaim,
};
use baton_model::event::Event;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::key::{self, Kind};
use super::layout::read_row;
use super::{Deferred, ReadError, backlog, deferred, deferred_write, history, merges};

/// The events that say whether a customer may be contacted.
const STATEMENTS: [&str; 4] = ["Consent Changed", "Subscription Changed", "Device Removed", "Device Deleted"];

/// The rows that repeat a customer's statements and merges since a time.
pub fn rows_of(records: &dyn Records, customer: &Customer, since: Timestamp) -> Result<Vec<RowWrite>, ReadError> {
    let id = customer.id();
    let mut events =
        if customer.sections().head.at < since { Vec::new() } else { applied_statements(records, customer, since)? };
    if customer.needs_attention() {
        let waiting = deferred(records, id, backlog(records, id)?)?.into_iter();
        events.extend(waiting.filter(|waiting| STATEMENTS.contains(&waiting.event.name.as_str())));
    }
    let mut rows: Vec<_> = (0..).zip(&events).map(|(number, event)| deferred_write(id, number, Some(event))).collect();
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

/// The row that repeats a statement, if this row of a shard's log has one.
pub fn repetition_of(RowWrite { key, value }: &RowWrite) -> Result<Option<RowWrite>, ReadError> {
    let Some(value) = value else { return Ok(None) };
    let malformed = |cause| ReadError::row("input", key, cause);
    if Kind::of(key) == Some(Kind::Deferred) {
        let waiting: Deferred = read_row(super::cluster::VERSION, value).map_err(malformed)?;
        return Ok(STATEMENTS
            .contains(&waiting.event.name.as_str())
            .then(|| RowWrite { key: key.clone(), value: Some(value.clone()) }));
    }
    let Some((_, key::CustomerPart::Input(number))) = key::customer_row(key) else { return Ok(None) };
    let (customer, _) = key::customer_of(key)?;
    // Above the numbers of the events that were stored anyway.
    let number = number + u64::from(u32::MAX);
    Ok(statement(read_row(history::VERSION, value).map_err(malformed)?)
        .map(|event| deferred_write(&customer, number, Some(&event))))
}

/// Numbers the stored events among `rows` so that they follow those that their customers already have.
pub fn append(records: &dyn Records, mut rows: Vec<RowWrite>) -> Result<Vec<RowWrite>, ReadError> {
    let mut next = BTreeMap::new();
    for row in rows.iter_mut().filter(|row| Kind::of(&row.key) == Some(Kind::Deferred)) {
        let (customer, _) = key::customer_of(&row.key)?;
        let number = next.entry(customer.clone()).or_insert(backlog(records, &customer)?.end);
        row.key = deferred_write(&customer, *number, None).key;
        *number += 1;
    }
    Ok(rows)
}

fn applied_statements(
    records: &dyn Records,
    customer: &Customer,
    since: Timestamp,
) -> Result<Vec<Deferred>, ReadError> {
    let mut events = Vec::new();
    for row in records.range(KeyRange::between(key::input(customer.id(), 0), key::input(customer.id(), u64::MAX))).rev()
    {
        let row = row?;
        let input: HistoryRow =
            read_row(history::VERSION, &row.value).map_err(|cause| ReadError::row("input", &row.key, cause))?;
        if input.at < since {
            break;
        }
        events.extend(statement(input));
    }
    events.reverse();
    Ok(events)
}

fn statement(input: HistoryRow) -> Option<Deferred> {
    let HistoryInput::Event { event, traits, .. } = input.input else { return None };
    // A timestamp would let an undated import reverse opt-outs.
    let is_undated_import = event.historical && event.client_timestamp.is_none();
    let is_opt_out = matches!(event.properties.text("status"), None | Some("denied" | "unsubscribed"));
    (STATEMENTS.contains(&event.name.as_str()) && (is_opt_out || !is_undated_import)).then(|| {
        let again = Event {
            message_id: event.message_id.clone(),
            former_message_id: None,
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
        Deferred { received_at: event.received_at, event: again }
    })
}
