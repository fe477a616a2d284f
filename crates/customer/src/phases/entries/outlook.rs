//! What an entry would meet now: for whoever asks why a customer never came in. Nothing is decided.

use std::sync::Arc;

use baton_journey::journey::{JOURNEY_STARTED, Journey, Trigger};
use baton_model::decision::CheckRecord;
use baton_model::history::{HistorySource as _, StoredEvent};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{EventName, SegmentId};
use jiff::Timestamp;

use super::refusal::{Admitted, admit, again, concurrency};
use super::started;
use crate::phases::{exits, invitations};
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::turn::record::check;

/// The name of the check of what lets customers in.
const ENTRY: &str = "entry";

/// What lets the customer in, and whatever else would be asked: of the newest event that did not, as if it came now; without one, what can
/// be said of the customer alone.
pub(crate) fn outlook(turn: &mut Turn<'_>, journey: &Journey) -> Vec<CheckRecord> {
    let event = match &journey.entry.on {
        Trigger::Event(name) => {
            newest(turn, name, |_| true).ok_or_else(|| format!("the stored history has no event `{name}`"))
        }
        Trigger::Started(id) => {
            let name = JOURNEY_STARTED.parse::<EventName>();
            let event = name.ok().and_then(|name| newest(turn, &name, |event| starts(event, journey)));
            event.ok_or_else(|| format!("`{id}` has not been started for the customer"))
        }
        Trigger::Scheduled => return of_schedule(turn, journey),
        Trigger::Segment { segment, entered } => {
            let check = of_segment(turn, segment, *entered);
            return [check].into_iter().chain(audience(turn, journey)).collect();
        }
    };
    match event {
        Ok(event) => as_if_now(turn, journey, &event),
        Err(missing) => [check(ENTRY, false, missing)].into_iter().chain(audience(turn, journey)).collect(),
    }
}

/// What would keep the customer out whichever event came. Rules that look at the event are not asked, and of a segment that lets in its
/// members are meant.
pub(crate) fn standing_refusal(turn: &mut Turn<'_>, journey: &Journey) -> Option<ReasonCode> {
    let view = View { journey: Some(journey), ..View::default() };
    let is_member = |segment| turn.state.segments.members.contains_key(segment);
    let is_outside = matches!(&journey.entry.on, Trigger::Segment { segment, .. } if !is_member(segment));
    let scheduled = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
    let rules = [journey.entry.filter.as_ref(), scheduled, journey.audience.as_ref()].into_iter().flatten();
    let mut rules = rules.filter(|rule| !rule.reads().event && !rule.reads().context);
    if is_outside || rules.any(|rule| !turn.evaluate(rule, view).value) {
        return Some(ReasonCode::EntryWhere);
    }
    if turn.state.live_journeys.contains(&journey.id) {
        return None;
    }
    if let Err(reason) = again(turn, journey, None).and_then(|()| concurrency(turn, journey)) {
        return Some(reason.code);
    }
    if exits::standing(turn, journey, view).is_err() {
        return Some(ReasonCode::ExitHolds);
    }
    super::refusal::is_held_out(turn, journey).then_some(ReasonCode::Holdout)
}

fn starts(event: &StoredEvent, journey: &Journey) -> bool {
    started(&event.name, &event.properties).is_some_and(|id| id == journey.id)
}

/// The newest event of that name that fits.
fn newest(turn: &Turn<'_>, name: &EventName, fits: impl Fn(&StoredEvent) -> bool) -> Option<Arc<StoredEvent>> {
    let events = turn.log.events().named_within(name, None, Timestamp::MAX);
    events.rev().find(|event| fits(event)).cloned()
}

/// What the event would meet now.
fn as_if_now(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> Vec<CheckRecord> {
    let triggered = if event.historical { ", but historical events do not trigger journeys" } else { "" };
    let came = format!(
        "the latest `{}` occurred at {}{triggered}; the next one would be checked as follows",
        event.name, event.occurred_at
    );
    let mut checks = vec![check(ENTRY, true, came)];
    match admit(turn, journey, event, &mut checks) {
        Ok(Admitted { live: Some(live), .. }) => checks.push(check("already_live", false, live.to_string())),
        // The rule that refused is the last check.
        Err(_) if checks.last().is_some_and(|last| !last.passed) => {}
        Err(reason) => checks.push(check(reason.code.as_str(), false, reason.detail)),
        Ok(_) => {}
    }
    checks
}

/// The next scheduled time, and the rules on who enters then. Those that keep the customer out come first.
fn of_schedule(turn: &mut Turn<'_>, journey: &Journey) -> Vec<CheckRecord> {
    if journey.valid.has_ended(turn.at, &turn.zone_for(journey)) {
        return vec![check(ReasonCode::NotValid.as_str(), false, "")];
    }
    let scheduled = journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref());
    let rules = [
        ("audience", scheduled),
        ("entry.where", journey.entry.filter.as_ref()),
        ("audience", journey.audience.as_ref()),
    ];
    let view = View { journey: Some(journey), ..View::default() };
    let rules = rules.into_iter().filter_map(|(name, rule)| Some((name, rule.filter(|rule| !rule.reads().event)?)));
    let mut checks: Vec<_> = rules.map(|(name, rule)| turn.check_rule(name, rule, view)).collect();
    let detail = invitations::upcoming(turn, journey).map_or_else(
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

/// Whether the customer is where the change would have led that lets them in, and what the segment's rule says.
fn of_segment(turn: &mut Turn<'_>, segment: &SegmentId, entered: bool) -> CheckRecord {
    let since = turn.state.segments.members.get(segment).copied();
    let detail = match (entered, since) {
        (true, None) => format!("the customer is not in segment `{segment}`"),
        (true, Some(since)) => format!("in segment `{segment}` since {since}: only entering it triggers the journey"),
        (false, None) => format!("the customer is not in segment `{segment}`, and so cannot leave it"),
        (false, Some(since)) => format!("in segment `{segment}` since {since}: leaving it triggers the journey"),
    };
    let current = Arc::clone(&turn.current);
    let rule = current.segments.iter().find(|known| known.id == *segment).map(|known| &known.rule);
    let explain = rule.map(|rule| turn.explain(rule, View::default()));
    CheckRecord { explain, ..check(ENTRY, false, detail) }
}

/// The rule on who may enter at all, unless it looks at the event.
fn audience(turn: &mut Turn<'_>, journey: &Journey) -> Option<CheckRecord> {
    let rule = journey.audience.as_ref().filter(|rule| !rule.reads().event)?;
    Some(turn.check_rule("audience", rule, View { journey: Some(journey), ..View::default() }))
}
