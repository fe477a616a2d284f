//! Explains why a customer has not entered a journey, by running its entry checks without enrolling them.

use std::sync::Arc;

use baton_journey::journey::{EntryTrigger, JOURNEY_STARTED, Journey};
use baton_model::decision::CheckRecord;
use baton_model::history::{HistorySource as _, StoredEvent};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{EventName, SegmentId};
use jiff::Timestamp;

use super::journey_started_by;
use super::refusal::{AdmittedEntry, admit, check_concurrency, check_reentry};
use crate::phases::{exits, scheduled_entries};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record::check;

/// The name of the check that describes the journey's trigger.
const ENTRY: &str = "entry";

/// Returns the checks of the trigger and the entry rules. The latest triggering event is evaluated as if it arrived
/// now. Without one, only rules about the customer are checked.
pub(crate) fn explain_entry(turn: &mut Turn<'_>, journey: &Journey) -> Vec<CheckRecord> {
    let event = match &journey.entry.on {
        EntryTrigger::Event(_) => {
            let names: Vec<_> = journey.entry.events.iter().map(EventName::as_str).collect();
            let events = journey.entry.events.iter().filter_map(|name| newest(turn, name, |_| true));
            let event = events.max_by_key(|event| event.occurred_at);
            event.ok_or_else(|| format!("the stored history has no event `{}`", names.join("` or `")))
        }
        EntryTrigger::Started(id) => {
            let name = JOURNEY_STARTED.parse::<EventName>();
            let event = name.ok().and_then(|name| newest(turn, &name, |event| starts(event, journey)));
            event.ok_or_else(|| format!("`{id}` has not been started for the customer"))
        }
        EntryTrigger::Scheduled => return schedule_checks(turn, journey),
        EntryTrigger::Segment { segment, entered } => {
            let check = segment_check(turn, segment, *entered);
            return [check].into_iter().chain(audience(turn, journey)).collect();
        }
    };
    match event {
        Ok(event) => event_checks(turn, journey, &event),
        Err(missing) => [check(ENTRY, false, missing)].into_iter().chain(audience(turn, journey)).collect(),
    }
}

/// Returns the reason that would refuse the customer whichever event arrived. Rules that read the event are skipped,
/// and a segment trigger is taken to require membership.
pub(crate) fn event_independent_refusal(turn: &mut Turn<'_>, journey: &Journey) -> Option<ReasonCode> {
    let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
    let is_member = |segment| turn.state.segments.members.contains_key(segment);
    let is_outside = matches!(&journey.entry.on, EntryTrigger::Segment { segment, .. } if !is_member(segment));
    let scheduled = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
    let rules = [journey.entry.filter.as_ref(), scheduled, journey.audience.as_ref()].into_iter().flatten();
    let mut rules = rules.filter(|rule| !rule.reads().event && !rule.reads().context);
    if is_outside || rules.any(|rule| !turn.evaluate(rule, view).value) {
        return Some(ReasonCode::EntryWhere);
    }
    if turn.state.live_journeys.contains(&journey.id) {
        return None;
    }
    if let Err(reason) = check_reentry(turn, journey, None).and_then(|()| check_concurrency(turn, journey)) {
        return Some(reason.code);
    }
    if exits::check_at_entry(turn, journey, view).is_err() {
        return Some(ReasonCode::ExitHolds);
    }
    super::refusal::is_held_out(turn, journey).then_some(ReasonCode::Holdout)
}

fn starts(event: &StoredEvent, journey: &Journey) -> bool {
    journey_started_by(&event.name, &event.properties).is_some_and(|id| id == journey.id)
}

/// Returns the newest event with this name for which `fits` is true.
fn newest(turn: &Turn<'_>, name: &EventName, fits: impl Fn(&StoredEvent) -> bool) -> Option<Arc<StoredEvent>> {
    let events = turn.log.events().named_within(name, None, Timestamp::MAX);
    events.rev().find(|event| fits(event)).cloned()
}

/// Returns the checks that the event would face if it arrived now.
fn event_checks(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> Vec<CheckRecord> {
    let outlook = if event.historical {
        ", but historical events do not trigger journeys"
    } else {
        "; the next one would be checked as follows"
    };
    let detail = format!("the latest `{}` occurred at {}{outlook}", event.name, event.occurred_at);
    let mut checks = vec![check(ENTRY, !event.historical, detail)];
    match admit(turn, journey, event, &mut checks) {
        Ok(AdmittedEntry { live: Some(live), .. }) => checks.push(check("already_live", false, live.to_string())),
        // The rule that refused is the last check.
        Err(_) if checks.last().is_some_and(|last| !last.passed) => {}
        Err(reason) => checks.push(check(reason.code.as_str(), false, reason.detail)),
        Ok(_) => {}
    }
    checks
}

/// Returns the checks of a schedule: its next time and its audience rules. Failed checks come first.
fn schedule_checks(turn: &mut Turn<'_>, journey: &Journey) -> Vec<CheckRecord> {
    if journey.valid.has_ended(turn.at, &turn.zone_for(journey)) {
        return vec![check(ReasonCode::NotValid.as_str(), false, "")];
    }
    let scheduled = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
    let rules = [
        ("audience", scheduled),
        ("entry.where", journey.entry.filter.as_ref()),
        ("audience", journey.audience.as_ref()),
    ];
    let view = EvaluationView { journey: Some(journey), ..EvaluationView::default() };
    let rules = rules.into_iter().filter_map(|(name, rule)| Some((name, rule.filter(|rule| !rule.reads().event)?)));
    let mut checks: Vec<_> = rules.map(|(name, rule)| turn.check_rule(name, rule, view)).collect();
    let detail = scheduled_entries::upcoming(turn, journey).map_or_else(
        || match journey.entry.broadcast() {
            Some(_) => {
                "the broadcast's time had passed before it was published, or before the customer joined its audience"
                    .to_owned()
            }
            None => "the schedule has no upcoming time".to_owned(),
        },
        |next| format!("the next scheduled entry is at {next}"),
    );
    checks.push(check(ENTRY, false, detail));
    checks.sort_by_key(|check| check.passed);
    checks
}

/// Describes the customer's membership in the triggering segment, and explains the segment's rule.
fn segment_check(turn: &mut Turn<'_>, segment: &SegmentId, entered: bool) -> CheckRecord {
    let since = turn.state.segments.members.get(segment).copied();
    let detail = match (entered, since) {
        (true, None) => format!("the customer is not in segment `{segment}`"),
        (true, Some(since)) => format!("in segment `{segment}` since {since}: only entering it triggers the journey"),
        (false, None) => format!("the customer is not in segment `{segment}`, and so cannot leave it"),
        (false, Some(since)) => format!("in segment `{segment}` since {since}: leaving it triggers the journey"),
    };
    let current = Arc::clone(&turn.current);
    let rule = current.segments.iter().find(|known| known.id == *segment).map(|known| &known.rule);
    let explain = rule.map(|rule| turn.explain(rule, EvaluationView::default()));
    CheckRecord { explain, ..check(ENTRY, false, detail) }
}

/// Checks the journey's `audience`, unless it reads the event.
fn audience(turn: &mut Turn<'_>, journey: &Journey) -> Option<CheckRecord> {
    let rule = journey.audience.as_ref().filter(|rule| !rule.reads().event)?;
    Some(turn.check_rule("audience", rule, EvaluationView { journey: Some(journey), ..EvaluationView::default() }))
}
