//! The rows of an export. `docs/guides/export.md` lists the columns, and `ctl/src/verbs/export/duckdb.sql` their types.
//!
//! Every row has every column of its dataset, no value is null, and nested values are JSON in a string. A reader that
//! infers a schema from a sample therefore finds the same columns in every file.

use baton_customer::{HistoryInput, HistoryRow, MergeStep, MessageReport, goal_value};
use baton_model::decision::{DecisionOutcome, DecisionRecord};
use baton_model::history::StoredEvent;
use baton_model::redaction::SignedLinks;
use baton_model::send::MessageStatus;
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_model::value::Fields;
use baton_storage::records::unread::UnreadEntry;
use baton_wire::decision;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::{Value, json};

/// The name of a dataset, and the columns that only it has.
type DatasetRow = (&'static str, Value);

/// The dataset and the line of an entry. Timers, attempts and other internal inputs have none.
pub(super) fn line(
    customer: &CustomerId,
    entry: &UnreadEntry<'_>,
    now: Timestamp,
    links: &SignedLinks,
) -> Option<(&'static str, String)> {
    let ((dataset, row), number, at) = match entry {
        UnreadEntry::Erased(last) => (change("erased", "", 0, 0), last.input, from_millis(last.input_time_ms)),
        UnreadEntry::Gap { inputs, records } => (change("gap", "", *inputs, *records), 0, now),
        UnreadEntry::Input(row) => (input_row(row)?, row.number.0, row.at),
        UnreadEntry::Record(record) => (decision_row(record), record.number, record.at),
    };
    Some((dataset, finish(row, customer, number, at, links)))
}

/// Adds the columns that every dataset has.
pub(super) fn finish(mut row: Value, customer: &CustomerId, number: u64, at: Timestamp, links: &SignedLinks) -> String {
    hide_links(&mut row, links);
    for nested in row
        .as_object_mut()
        .into_iter()
        .flat_map(serde_json::Map::values_mut)
        .filter(|value| value.is_object() || value.is_array())
    {
        *nested = nested.to_string().into();
    }
    row["customer_id"] = customer.as_str().into();
    row["number"] = number.into();
    row["time"] = time(at).into();
    row.to_string() + "\n"
}

/// Hides the signed links in a value. The filter on all responses would miss a link that is wrapped over two lines,
/// once that is escaped as JSON.
fn hide_links(value: &mut Value, links: &SignedLinks) {
    match value {
        Value::String(text) if links.may_be_in(text.as_bytes()) => links.hide(text),
        Value::Array(items) => items.iter_mut().for_each(|item| hide_links(item, links)),
        Value::Object(fields) => fields.values_mut().for_each(|field| hide_links(field, links)),
        _ => {}
    }
}

fn input_row(row: &HistoryRow) -> Option<DatasetRow> {
    if let Some(report) = row.report() {
        return Some(outcome(report));
    }
    Some(match &row.input {
        HistoryInput::Event { event, traits, .. } => event_row(event, traits, "received"),
        HistoryInput::Emitted { event } => event_row(event, &Fields::new(), "emitted"),
        HistoryInput::SetAside { event: Some(event), .. } => event_row(event, &Fields::new(), "set_aside"),

        HistoryInput::Merge(step) => match &**step {
            MergeStep::Absorb(piece) if piece.state.is_some() => change("merged", piece.secondary.as_str(), 0, 0),
            _ => return None,
        },
        // The original is in `events`, unless it expired before it was exported.
        HistoryInput::Absorbed { event, traits } => {
            let (_, mut row) = event_row(event, traits, "merged");
            row["alias"] = baton_model::identity::merged_from(&event.context).unwrap_or_default().into();
            ("merged_events", row)
        }
        _ => return None,
    })
}

fn event_row(event: &StoredEvent, traits: &Fields, origin: &str) -> DatasetRow {
    // Empty `Fields` by themselves would be written as an array.
    let object = baton_model::value::Value::Map;
    let row = json!({
        "event_id": event.message_id.as_str(),
        "type": event.kind.name(),
        "name": event.name.as_str(),
        "occurred_at": time(event.occurred_at),
        "historical": event.historical,
        "origin": origin,
        "properties": object(event.properties.to_fields()),
        "context": object(event.context.to_fields()),
        "traits": object(traits.clone()),
    });
    ("events", row)
}

fn decision_row(record: &DecisionRecord) -> DatasetRow {
    let value = if let DecisionOutcome::GoalReached { value, .. } = &record.verdict { value.as_ref() } else { None };
    let record = decision::to_pb(record);
    let check = |check: &pb::Check| json!({"name": check.name, "passed": check.passed, "detail": check.detail});
    let row = json!({
        "input": record.input,
        "verdict": record.verdict,
        "journey": record.journey,
        "journey_version": record.journey_version,
        "enrolment_id": record.enrolment,
        "step": record.step,
        "branch": record.way,
        "next_step": record.next_step,
        "message_id": record.send,
        "channel": record.channel,
        "fate": record.fate,
        "segment": record.segment,
        "reason": if record.refused_by.is_empty() { record.reason } else { record.refused_by },
        "detail": record.detail,
        "goal": record.goal,
        "goal_value": goal_value(value).unwrap_or_default(),
        "checks": record.checks.iter().map(check).collect::<Value>(),
    });
    ("decisions", row)
}

fn outcome(report: MessageReport<'_>) -> DatasetRow {
    let row = json!({
        "message_id": report.send.to_string(),
        "status": report.status.name(),
        "machine": report.by_machine.map_or("", MessageStatus::name),
        "occurred_at": time(report.occurred_at),
        "detail": report.detail,
    });
    ("outcomes", row)
}

fn change(kind: &str, alias: &str, entries: u64, decisions: u64) -> DatasetRow {
    ("changes", json!({"kind": kind, "alias": alias, "missed_entries": entries, "missed_decisions": decisions}))
}

pub(super) fn time(at: Timestamp) -> String {
    format!("{at:.3}")
}
