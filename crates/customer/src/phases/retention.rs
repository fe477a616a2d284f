//! Retention: what is too old is removed with the customer's next decision, or by a timer when nothing happens for long.

use std::ops::Range;
use std::sync::Arc;

use baton_governance::Ledger;
use baton_model::format::DataFormat;
use baton_model::history::InputNumber;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::time::{from_millis, saturating_add};
use jiff::{SignedDuration, Timestamp};

use crate::merge::seal;
use crate::turn::Turn;
use crate::{Enrolments, Input, Mark, Marks, Seen, TimerKey};

/// The most rows of one kind that one decision removes, so that no batch grows with a customer's past; what remains is
/// removed with the next decision, for which [`TimerKey::Retention`](crate::TimerKey::Retention) is armed.
const ROWS_REMOVED_MAX: u64 = 1_000;

/// As [`ROWS_REMOVED_MAX`], for message ids that outlived their events.
const SEEN_REMOVED_MAX: usize = 1_000;

/// An idle customer whose rows expire week after week is woken only this often. Rows stay up to that much longer.
const VISIT_GAP_MIN: SignedDuration = SignedDuration::from_hours(28 * 24);

/// An idle customer who has rows that will expire is woken at least this often, so that a retention that was shortened applies to them.
const VISIT_GAP_MAX: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The state of a send stays at least this long, however short the history is. A late unsubscribe or complaint must still find it, and
/// rules about messages may look further back than rules about events.
const STATE_KEPT_MIN: SignedDuration = SignedDuration::from_hours(400 * 24);

/// The rows that a decision removes, by number.
#[derive(Debug, Clone, Default)]
pub(crate) struct Removed {
    /// Inputs.
    pub history: Range<u64>,
    /// Decision records.
    pub records: Range<u64>,
    /// Sends whose render inputs are removed.
    pub sends: Vec<SendId>,
    /// Message ids that were kept longer than their events.
    pub seen: Vec<InputNumber>,
    /// Message ids to keep longer than the events that are removed now.
    pub outliving: Vec<Seen>,
    /// Events or sends have become too old, which rules saw until now.
    pub forgets: bool,
}

impl Removed {
    /// Whether another decision has to follow: more rows may be too old than one removes, or rules have to be looked at without those.
    pub fn asks_for_more(&self) -> bool {
        let counts = [&self.history, &self.records].map(|range| range.end - range.start);
        self.forgets || counts.contains(&ROWS_REMOVED_MAX) || self.seen.len() == SEEN_REMOVED_MAX
    }
}

/// Makes a mark if it is time for one, and takes rows that are too old out of the head's ranges. Removes nothing from the log
/// itself, which happens when the decision is taken.
pub(crate) fn apply(turn: &mut Turn<'_>) -> Removed {
    let settings = turn.environment.settings;
    let is_visit = is_visit(turn);
    let marked = mark(turn, is_visit);
    let mut forgets = false;
    let mut sends = Vec::new();
    let handed_over = seal::expire_state(turn);
    let history = newest_mark(turn, ago(turn.at, seal::history_retention(turn)));
    let records = newest_mark(turn, ago(turn.at, settings.records_retention));
    seal::expire_claim(turn);
    if marked || is_visit {
        // Marks that are older than those which each retention needs have done their work.
        let of = |mark: Option<Mark>| mark.map_or(Timestamp::MIN, |mark| mark.at);
        let oldest_needed = of(history).min(of(records));
        // The last pass kept the marks from before its own limit on.
        let expired_until = of(turn.state.marks.marks.front().copied());
        Arc::make_mut(&mut turn.state.marks).marks.retain(|mark| mark.at >= oldest_needed);
        let known = turn.state.ledger.sends().len();
        sends = expire_sends(turn, expired_until);
        forgets = turn.state.ledger.sends().len() < known;
    }
    if turn.state.ledger.sends().ended().len() > Ledger::ENDED_MAX {
        let enrolments = Arc::clone(&turn.state.enrolments);
        let is_awaited = |send: &OutboundMessage| is_newest_visit(&enrolments, send);
        // Nobody counts what is removed, so it is no news.
        let touched = turn.touched.sends;
        sends.extend(turn.govern(|ledger, world, _| baton_governance::forget_surplus(ledger, world, is_awaited)));
        turn.touched.sends = touched;
    }
    // Those for whom there is no room are removed with nearly every event of such a customer: rules that read others see it with the next
    // publish.
    forgets |= history.is_some_and(|mark| turn.log.has_before(mark.input));
    turn.touched.all |= forgets;
    // The inputs of earlier visits go with the last of the others.
    let is_last =
        |mark: &Mark| is_visit && turn.state.marks.are_closed() && turn.state.marks.marks.back() == Some(mark);
    let history = history.map(|mark| if is_last(&mark) { turn.input } else { mark.input });
    let history_end = history.max(turn.log.overflow()).map_or(0, |number| number.0);
    let head = &mut turn.state.head;
    let history = oldest(head.first_input.0, history_end);
    let records = oldest(head.first_record, records.map_or(0, |mark| mark.record));
    head.first_input = InputNumber(history.end);
    head.first_record = records.end;
    let repeats_since = ago(turn.at, settings.dedup_retention);
    let outliving =
        if history.is_empty() { Vec::new() } else { turn.log.outliving(InputNumber(history.end), repeats_since) };
    let seen = turn.log.seen.surplus(repeats_since, SEEN_REMOVED_MAX);
    sends.extend(handed_over);
    Removed { history, records, sends, seen, outliving, forgets }
}

/// When the retention timer is due; `None` once the customer has nothing left that expires.
pub(super) fn next_visit(turn: &Turn<'_>, removed: &Removed) -> Option<Timestamp> {
    // Every decision computes this, and milliseconds are cheaper than timestamps.
    let millis = |duration: SignedDuration| duration.as_secs().saturating_mul(1_000);
    let marks = &turn.state.marks.marks;
    let head = &turn.state.head;
    let settings = turn.environment.settings;
    let is_closed = turn.state.marks.are_closed();
    let newest = marks.back()?.at.as_millisecond();
    let idle_since = if is_closed { newest } else { newest + millis(Marks::SPACING) };
    let from = if is_closed { turn.at.as_millisecond() } else { idle_since };
    // `place` is that of the first mark after the oldest row.
    let expiry = |place: usize, retention: SignedDuration| {
        let oldest = marks.get(place).map(|mark| mark.at.as_millisecond()).or((!is_closed).then_some(idle_since))?;
        Some((oldest + millis(retention)).max(from + millis(VISIT_GAP_MIN)).min(idle_since + millis(retention)))
    };
    let inputs = expiry(marks.partition_point(|mark| mark.input <= head.first_input), seal::history_retention(turn));
    let records = expiry(marks.partition_point(|mark| mark.record <= head.first_record), settings.records_retention);
    let records = records.filter(|_| head.first_record < head.next_record);
    let keeps_ids = turn.log.seen.len() + removed.outliving.len() > removed.seen.len();
    let ids = keeps_ids.then(|| from + millis(settings.dedup_retention));
    let latest = from + millis(VISIT_GAP_MAX);
    let sends = (!turn.state.ledger.sends().ended().is_empty()).then_some(latest);
    // A lapsed claim names another customer, whose erasure would not reach it.
    let claim = turn.state.identity.claimed_by.as_ref().map(|(_, until)| until.as_millisecond() + 1);
    let due = [inputs, records, ids, sends, claim].into_iter().flatten().min()?;
    Some(from_millis(due.min(latest)))
}

/// Whether the retention timer is all that happened in this decision.
fn is_visit(turn: &Turn<'_>) -> bool {
    matches!(turn.output.rows.as_slice(), [row] if matches!(row.input, Input::Timer { timer: TimerKey::Retention, .. }))
        && turn.output.records.is_empty()
}

/// Marks where the rows of this decision begin, if the newest mark is a spacing old. It also marks the end of that spacing:
/// whatever came after it would have made a mark, so this decision is the first. Says whether there are new marks.
fn mark(turn: &mut Turn<'_>, is_visit: bool) -> bool {
    let due = turn.state.marks.marks.back().map(|newest| saturating_add(newest.at, Marks::SPACING));
    // Nodes of earlier formats would add inputs after closed marks without opening them.
    let closes = is_visit && turn.environment.settings.format >= DataFormat::RENDER_INPUTS;
    let instants = match due {
        _ if turn.state.marks.are_closed() && closes => return false,
        _ if turn.state.marks.are_closed() => [Some(turn.at), None],
        Some(due) if turn.at < due => return false,
        Some(due) if closes => [Some(due), Some(due)],
        _ => [due.filter(|due| *due < turn.at), Some(turn.at)],
    };
    let input = turn.output.rows.first().map_or(turn.state.head.next_input, |row| row.number);
    let new_records = u64::try_from(turn.output.records.len()).unwrap_or(0);
    let record = turn.state.head.next_record.saturating_sub(new_records);
    let marks = &mut Arc::make_mut(&mut turn.state.marks).marks;
    marks.reserve_exact(instants.iter().flatten().count());
    marks.extend(instants.into_iter().flatten().map(|at| Mark { at, input, record }));
    true
}

/// The newest mark that is not after an instant: what came before it is older than that.
fn newest_mark(turn: &Turn<'_>, instant: Timestamp) -> Option<Mark> {
    turn.state.marks.marks.iter().rev().find(|mark| mark.at <= instant).copied()
}

/// The oldest of the rows from `first` up to `end`.
fn oldest(first: u64, end: u64) -> Range<u64> {
    first..end.clamp(first, first.saturating_add(ROWS_REMOVED_MAX))
}

/// Expires the ended sends that are older than the history, and returns their ids. Their contents go at once. Their states stay for as long
/// as a decision may depend on them.
fn expire_sends(turn: &mut Turn<'_>, expired_until: Timestamp) -> Vec<SendId> {
    if turn.state.ledger.sends().ended().is_empty() {
        return Vec::new();
    }
    let before = ago(turn.at, turn.environment.settings.history_retention);
    let needed_since = ago(turn.at, STATE_KEPT_MIN);
    let enrolments = Arc::clone(&turn.state.enrolments);
    let touched = turn.touched.sends;
    let is_needed = |send: &OutboundMessage| {
        send.counted_at().unwrap_or(send.decided_at) >= needed_since || is_newest_visit(&enrolments, send)
    };
    let expired =
        turn.govern(|ledger, world, _| baton_governance::forget_old(ledger, world, expired_until..before, is_needed));
    // No rule reads the inbox, and the caller knows whether sends were removed.
    turn.touched.sends = touched;
    expired
}

/// Whether a live enrolment made the send at its last visit to the step, and so may still ask what became of it.
fn is_newest_visit(enrolments: &Enrolments, send: &OutboundMessage) -> bool {
    let enrolment = enrolments.live.get(&send.enrolment);
    enrolment.is_some_and(|enrolment| enrolment.visits.get(&send.kind.step) == Some(&send.visit))
}

fn ago(at: Timestamp, age: SignedDuration) -> Timestamp {
    at.saturating_sub(age).unwrap_or(Timestamp::MIN)
}
