//! Validates and compiles a journey's `entry`.

use std::collections::BTreeSet;

use baton_model::text_id::{EventName, SegmentId};
use baton_rules::{Rule, RuleDocument, RuleReads, RuleSite};

use super::check_positive;
use crate::broadcast::{Broadcast, NOW};
use crate::document::journey::{ENTRY_EVENTS_MAX, EntryDocument, JourneyDocument, RULE_FROM, ScheduleDocument};
use crate::document::step::wait_for::SegmentChange;
use crate::journey::{EntryTrigger, ExistingMembers, JourneyEntry};
use crate::publish::compile_context::CompileContext;
use crate::publish::due_date::{self, DateDocument};
use crate::schedule::{EntrySchedule, Recurrence, ScheduleCandidates, ScheduleKind};
use crate::text::path::DocumentPath;

/// Compiles the entry, and reports its errors.
pub(super) fn compile(body: &JourneyDocument, cx: &mut CompileContext<'_>) -> Option<JourneyEntry> {
    let path = DocumentPath::root().field("entry");
    let entry = &body.entry;
    let filter = cx.optional_rule(entry.filter.as_ref(), RuleSite::ENTRY, &path.field("where"));
    let key = cx.optional_expression(entry.key.as_deref(), RuleSite::ENTRY, &path.field("key"));
    check_existing(entry, &path, cx);
    let mut schedule = None;
    let on = match (&entry.event, &entry.segment, entry.api, &entry.schedule) {
        (Some(events), None, None, None) => {
            check_events(&events.0, &path, cx);
            events.0.first().cloned().map(EntryTrigger::Event)
        }
        (None, None, Some(true), None) => Some(EntryTrigger::Started(body.id.clone())),
        (None, None, None, Some(document)) => {
            let path = path.field("schedule");
            let audience = cx.optional_rule(document.audience.as_ref(), RuleSite::ENTRY, &path.field("audience"));
            let calendar = compile_calendar(document, &path, cx)?;
            if document.spread.is_some() && !matches!(calendar, ScheduleKind::Once(_)) {
                let message = "only a broadcast, whose `at` is a fixed date or `now`, can have `spread`: for other \
                               schedules, make a random `delay` the first step";
                cx.error(&path.field("spread"), message);
            }
            check_positive(document.spread, &path.field("spread"), cx);
            let mut candidates = candidates([&document.audience, &body.audience, &entry.filter], cx);
            // In another time zone, a broadcast that had passed can still be ahead.
            candidates.reads.zone |= matches!(calendar, ScheduleKind::Once(_));
            schedule = Some(EntrySchedule { kind: calendar, audience: audience.ok()?, candidates });
            Some(EntryTrigger::Scheduled)
        }
        (None, Some(change), None, None) => {
            let (segment, entered) = match change {
                SegmentChange::Enters(segment) => (segment, true),
                SegmentChange::Exits(segment) => (segment, false),
            };
            cx.check_segment(segment, &path.field("segment"));
            Some(EntryTrigger::Segment { segment: segment.clone(), entered })
        }
        _ => {
            let message = "the entry needs exactly one trigger: `event`, `segment`, `schedule` or `api: true`";
            cx.error(&path, message);
            None
        }
    };
    let existing = entry.existing.map(|_| ExistingMembers { spread: entry.spread });
    let filter = filter.ok()?;
    let event_filter = filter.as_ref().and_then(Rule::event_part);
    Some(JourneyEntry {
        on: on?,
        events: entry.events().to_vec(),
        filter,
        event_filter,
        key: key.ok()?,
        schedule,
        existing,
    })
}

fn check_events(events: &[EventName], entry: &DocumentPath, cx: &mut CompileContext<'_>) {
    let path = entry.field("event");
    cx.check_len(&path, events.len(), "events", ENTRY_EVENTS_MAX);
    for (index, event) in events.iter().enumerate().take(ENTRY_EVENTS_MAX) {
        cx.reporter.add_event_reference(&path, event);
        if events[..index].contains(event) {
            cx.error(&path.item(index), format!("event `{event}` is listed twice: remove the duplicate"));
        }
    }
}

/// Checks `existing`, which needs a segment trigger: only a segment already has members when a journey is published.
fn check_existing(entry: &EntryDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    if entry.existing.is_some() && !matches!(entry.segment, Some(SegmentChange::Enters(_))) {
        cx.error(
            &path.field("existing"),
            "`existing` can only be used with `segment: {enters: ...}`: use that trigger, or remove `existing`",
        );
    }
    if entry.spread.is_some() && entry.existing.is_none() {
        cx.error(
            &path.field("spread"),
            "`spread` can only be used with `existing: enter`: add that, or remove `spread`",
        );
    }
    check_positive(entry.spread, &path.field("spread"), cx);
}

/// The customers who may pass all of these rules.
fn candidates(rules: [&Option<RuleDocument>; 3], cx: &CompileContext<'_>) -> ScheduleCandidates {
    let conjuncts: Vec<_> = rules.into_iter().flatten().flat_map(conjuncts).collect();
    // A conjunct that reads the event, or uses `now` freely, is only evaluated at the scheduled time.
    let compile = |rule: &&RuleDocument| Rule::compile(rule, RuleSite::SEGMENT, &cx.shared.names).ok();
    let conditions: Vec<_> = conjuncts.iter().filter_map(compile).collect();
    let mut reads = RuleReads::default();
    for condition in &conditions {
        reads.merge(condition.reads());
    }
    ScheduleCandidates { conditions, reads, segments: conjuncts.into_iter().find_map(required_segments) }
}

fn conjuncts(rule: &RuleDocument) -> Vec<&RuleDocument> {
    match rule {
        RuleDocument::All(parts) => parts.iter().flat_map(conjuncts).collect(),
        _ => vec![rule],
    }
}

/// Segments of which a customer must be in at least one for the rule to be true.
fn required_segments(rule: &RuleDocument) -> Option<BTreeSet<SegmentId>> {
    match rule {
        RuleDocument::Segment(segment) => Some(BTreeSet::from([segment.clone()])),
        RuleDocument::All(parts) => parts.iter().find_map(required_segments),
        RuleDocument::Any(parts) => {
            let each: Option<Vec<_>> = parts.iter().map(required_segments).collect();
            Some(each?.into_iter().flatten().collect())
        }
        _ => None,
    }
}

fn compile_calendar(
    document: &ScheduleDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ScheduleKind> {
    let ScheduleDocument { cron, rrule, from, at, every, offset, local_time, spread, audience: _ } = document;
    if let Some(at) = at {
        if cron.is_some() || rrule.is_some() || from.is_some() {
            cx.error(
                path,
                "`at` cannot be combined with `cron`, `rrule` or `from`: use `at` for a customer-specific date, or \
                 `cron` or `rrule` for a recurring schedule",
            );
        }
        if at == NOW {
            if every.is_some() || offset.is_some() || local_time.is_some() {
                cx.error(path, "`at: now` cannot be combined with `every`, `offset` or `local_time`: use a fixed date");
            }
            return Some(ScheduleKind::Once(Box::new(Broadcast::new(None, *spread))));
        }
        let date = DateDocument { at, every: *every, offset: *offset, local_time: *local_time };
        let date = due_date::compile(&date, RuleSite::SEGMENT, path, cx)?;
        if let Some(message) = due_date::date_error(&date) {
            cx.error(&path.field("at"), message);
        }
        if date.reads().is_none() && !date.yearly {
            return Some(ScheduleKind::Once(Box::new(Broadcast::new(Some(date), *spread))));
        }
        return Some(ScheduleKind::CustomerDate(Box::new(date)));
    }
    if every.is_some() || offset.is_some() || local_time.is_some() {
        cx.error(
            path,
            "`every`, `offset` and `local_time` can only be used with `at`: add `at` with the customer's date, or \
             remove them",
        );
    }
    let (field, recurrence) = match (cron, rrule) {
        (Some(cron), None) if from.is_none() => ("cron", Recurrence::cron(cron)),
        (None, Some(rule)) => ("rrule", Recurrence::rule(rule, from.map_or(RULE_FROM, |from| from.0))),
        (Some(_), None) => {
            let message = "`from` can only be used with `rrule`: remove it, or set the journey's start with \
                           `valid: {from: ...}`";
            ("from", Err(message.to_owned()))
        }
        _ => ("", Err("the schedule needs exactly one of `cron`, `rrule` or `at`".to_owned())),
    };
    let recurrence = recurrence.map_err(|message| {
        cx.error(&if field.is_empty() { path.clone() } else { path.field(field) }, message);
    });
    Some(ScheduleKind::Recurring(recurrence.ok()?))
}
