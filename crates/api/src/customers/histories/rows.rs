//! The rows of an export. `docs/guides/export.md` lists the columns, and `ctl/src/verbs/export/duckdb.sql` their types.
//!
//! Every row has every column of its dataset, no value is null, and nested values are JSON in a string. A reader that
//! infers a schema from a sample therefore finds the same columns in every file.

use std::collections::BTreeMap;

use baton_customer::{HistoryInput, HistoryRow, MergeStep, MessageReport, goal_value};
use baton_model::decision::{DecisionOutcome, DecisionRecord};
use baton_model::history::StoredEvent;
use baton_model::json_line::ColumnValue::{Bool, Decimal, Integer, Nested, Text, Time};
use baton_model::json_line::{self, Column};
use baton_model::redaction::SignedLinks;
use baton_model::send::MessageStatus;
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_model::value::{Fields, Value};
use baton_storage::records::unread::UnreadEntry;
use baton_wire::decision::verdict_to_pb;
use jiff::Timestamp;
use serde::Serialize;

/// Collects the lines of one customer by dataset.
pub(super) struct RowWriter<'a> {
    customer: &'a CustomerId,
    links: &'a SignedLinks,
    lines: BTreeMap<&'static str, Vec<u8>>,
    /// The size of all lines.
    pub(super) bytes: usize,
}

/// The columns `number` and `time`, which every dataset has.
#[derive(Clone, Copy)]
pub(super) struct RowPosition {
    pub(super) number: u64,
    pub(super) at: Timestamp,
}

/// An item of the column `checks`.
#[derive(Serialize)]
struct ExportedCheck<'a> {
    detail: &'a str,
    name: &'a str,
    passed: bool,
}

impl<'a> RowWriter<'a> {
    pub(super) fn new(customer: &'a CustomerId, links: &'a SignedLinks) -> Self {
        Self { customer, links, lines: BTreeMap::new(), bytes: 0 }
    }

    /// Writes the row of an entry. Timers, attempts and other internal inputs have none.
    pub(super) fn entry(&mut self, entry: &UnreadEntry<'_>, now: Timestamp) {
        match entry {
            UnreadEntry::Erased(last) => {
                let position = RowPosition { number: last.input, at: from_millis(last.input_time_ms) };
                self.change(position, "erased", "", 0, 0);
            }
            UnreadEntry::Gap { inputs, records } => {
                self.change(RowPosition { number: 0, at: now }, "gap", "", *inputs, *records);
            }
            UnreadEntry::Input(row) => self.input(row),
            UnreadEntry::Record(record) => self.decision(record),
        }
    }

    /// Writes a row with `columns`, and with those that every dataset has.
    pub(super) fn row(
        &mut self,
        dataset: &'static str,
        RowPosition { number, at }: RowPosition,
        columns: &[Column<'_>],
    ) {
        let common = [("customer_id", Text(self.customer.as_str())), ("number", Integer(number)), ("time", Time(at))];
        let lines = self.lines.entry(dataset).or_default();
        let start = lines.len();
        json_line::write(lines, &[columns, &common], self.links);
        self.bytes += lines.len() - start;
    }

    /// Returns each dataset with its lines.
    pub(super) fn finish(self) -> impl Iterator<Item = (String, String)> + use<> {
        self.lines
            .into_iter()
            .map(|(dataset, lines)| (dataset.to_owned(), String::from_utf8(lines).expect("JSON is UTF-8")))
    }

    fn input(&mut self, row: &HistoryRow) {
        let position = RowPosition { number: row.number.0, at: row.at };
        if let Some(report) = row.report() {
            return self.outcome(position, report);
        }
        match &row.input {
            HistoryInput::Event { event, traits, .. } => self.event(position, event, traits, "received", None),
            HistoryInput::Emitted { event } => self.event(position, event, &Fields::new(), "emitted", None),
            HistoryInput::SetAside { event: Some(event), .. } => {
                self.event(position, event, &Fields::new(), "set_aside", None);
            }
            HistoryInput::Merge(step) => {
                if let MergeStep::Absorb(piece) = &**step
                    && piece.state.is_some()
                {
                    self.change(position, "merged", piece.secondary.as_str(), 0, 0);
                }
            }
            // The original is in `events`, unless it expired before it was exported.
            HistoryInput::Absorbed { event, traits } => {
                let alias = baton_model::identity::merged_from(&event.context).unwrap_or_default();
                self.event(position, event, traits, "merged", Some(alias));
            }
            _ => {}
        }
    }

    /// `alias` is the customer from whom a merge has copied the event.
    fn event(
        &mut self,
        position: RowPosition,
        event: &StoredEvent,
        traits: &Fields,
        origin: &str,
        alias: Option<&str>,
    ) {
        let properties = event.properties.to_json();
        let context = event.context.to_json();
        let traits = Value::Map(traits.clone()).to_string();
        let columns = [
            ("context", Nested(&context)),
            ("event_id", Text(event.message_id.as_str())),
            ("historical", Bool(event.historical)),
            ("name", Text(event.name.as_str())),
            ("occurred_at", Time(event.occurred_at)),
            ("origin", Text(origin)),
            ("properties", Nested(&properties)),
            ("traits", Nested(&traits)),
            ("type", Text(event.kind.name())),
        ];
        match alias {
            None => self.row("events", position, &columns),
            Some(alias) => self.row("merged_events", position, &[&[("alias", Text(alias))], &columns[..]].concat()),
        }
    }

    fn decision(&mut self, record: &DecisionRecord) {
        let value =
            if let DecisionOutcome::GoalReached { value, .. } = &record.verdict { value.as_ref() } else { None };
        let verdict = verdict_to_pb(&record.verdict);
        let checks = record.checks.iter();
        let checks =
            checks.map(|check| ExportedCheck { detail: &check.detail, name: &check.name, passed: check.passed });
        let checks = serde_json::to_string(&checks.collect::<Vec<_>>()).expect("strings and booleans are valid JSON");
        let columns = [
            ("branch", Text(&verdict.way)),
            ("channel", Text(&verdict.channel)),
            ("checks", Nested(&checks)),
            ("detail", Text(&verdict.detail)),
            ("enrolment_id", Text(&verdict.enrolment)),
            ("fate", Text(&verdict.fate)),
            ("goal", Bool(verdict.goal)),
            ("goal_value", Decimal(goal_value(value).unwrap_or_default())),
            ("input", Integer(record.input.0)),
            ("journey", Text(&verdict.journey)),
            ("journey_version", Integer(verdict.journey_version)),
            ("message_id", Text(&verdict.send)),
            ("next_step", Text(&verdict.next_step)),
            ("reason", Text(if verdict.refused_by.is_empty() { &verdict.reason } else { &verdict.refused_by })),
            ("segment", Text(&verdict.segment)),
            ("step", Text(&verdict.step)),
            ("verdict", Text(&verdict.verdict)),
        ];
        self.row("decisions", RowPosition { number: record.number, at: record.at }, &columns);
    }

    fn outcome(&mut self, position: RowPosition, report: MessageReport<'_>) {
        let message_id = report.send.to_string();
        let columns = [
            ("detail", Text(report.detail)),
            ("machine", Text(report.by_machine.map_or("", MessageStatus::name))),
            ("message_id", Text(&message_id)),
            ("occurred_at", Time(report.occurred_at)),
            ("status", Text(report.status.name())),
        ];
        self.row("outcomes", position, &columns);
    }

    fn change(&mut self, position: RowPosition, kind: &str, alias: &str, entries: u64, decisions: u64) {
        let columns = [
            ("alias", Text(alias)),
            ("kind", Text(kind)),
            ("missed_decisions", Integer(decisions)),
            ("missed_entries", Integer(entries)),
        ];
        self.row("changes", position, &columns);
    }
}
