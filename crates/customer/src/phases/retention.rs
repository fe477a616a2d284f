//! Removes a customer's expired rows, with their next decision or in a *sweep*: a decision in which only the retention
//! timer fires.
//!
//! A *mark* records the next row numbers at an instant, so that old rows can be removed as a range. Marks are *closed*
//! while only sweeps have followed the last one.

use std::ops::Range;
use std::sync::Arc;

use baton_governance::SendLedger;
use baton_model::decision::DecisionCause;
use baton_model::history::InputNumber;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::time::{from_millis, saturating_add};
use jiff::{SignedDuration, Timestamp};

use super::{conversions, measures};
use crate::merge::seal;
use crate::turn::Turn;
use crate::{DedupEntry, Enrolments, HistoryInput, RetentionMark, RetentionMarks, TimerKey};

/// The most rows of one kind that one decision removes, so that no batch grows with a customer's past; what remains is
/// removed with the next decision, for which [`TimerKey::Retention`](crate::TimerKey::Retention) is armed.
const ROWS_REMOVED_MAX: u64 = 1_000;

/// As [`ROWS_REMOVED_MAX`], for message ids that outlived their events.
const DEDUP_ENTRIES_REMOVED_MAX: usize = 1_000;

/// An idle customer whose rows expire week after week is woken only this often, or fourteen times within a shorter
/// history. Rows stay up to that much longer.
const SWEEP_GAP_MIN: SignedDuration = SignedDuration::from_hours(28 * 24);

/// An idle customer who has rows that will expire is woken at least this often, so that a retention that was shortened
/// applies to them.
const SWEEP_GAP_MAX: SignedDuration = SignedDuration::from_hours(90 * 24);

/// The state of a send stays at least this long, however short the history is. A late unsubscribe or complaint must
/// still find it, and rules about messages may look further back than rules about events.
const SEND_STATE_RETENTION_MIN: SignedDuration = SignedDuration::from_hours(400 * 24);

/// The rows that a decision removes, by number.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExpiredRows {
    /// Inputs.
    pub history: Range<u64>,
    /// Decision records.
    pub records: Range<u64>,
    /// Sends whose render inputs are removed.
    pub sends: Vec<SendId>,
    /// Message ids that are no longer needed for deduplication.
    pub dedup_entries: Vec<InputNumber>,
    /// Message ids to keep for deduplication, because their events are removed now.
    pub new_dedup_entries: Vec<DedupEntry>,
    /// Whether events or sends that rules could see have expired.
    pub affects_rules: bool,
}

impl ExpiredRows {
    /// Whether another decision must follow, to remove more rows or to evaluate rules without the expired data.
    pub fn needs_follow_up(&self) -> bool {
        let counts = [&self.history, &self.records].map(|range| range.end - range.start);
        self.affects_rules
            || counts.contains(&ROWS_REMOVED_MAX)
            || self.dedup_entries.len() == DEDUP_ENTRIES_REMOVED_MAX
    }
}

/// Adds marks if they are due, and advances the customer's first row numbers past the expired rows. The event log
/// itself is trimmed only when the decision is committed.
pub(crate) fn apply(turn: &mut Turn<'_>) -> ExpiredRows {
    let settings = turn.environment.settings;
    let is_sweep = is_sweep_only(turn);
    let marked = add_marks(turn, is_sweep);
    let mut affects_rules = false;
    let mut sends = Vec::new();
    let handed_over = seal::expire_state(turn);
    let history = newest_mark(turn, ago(turn.at, seal::history_retention(turn)));
    let records = newest_mark(turn, ago(turn.at, settings.records_retention));
    seal::expire_claim(turn);
    if marked || is_sweep {
        // Drop the marks that neither retention period needs any more.
        let time_of = |mark: Option<RetentionMark>| mark.map_or(Timestamp::MIN, |mark| mark.at);
        let oldest_needed = time_of(history).min(time_of(records));
        // The oldest remaining mark is from before the previous cut-off, so older sends have already expired.
        let expired_until = time_of(turn.state.marks.marks.front().copied());
        Arc::make_mut(&mut turn.state.marks).marks.retain(|mark| mark.at >= oldest_needed);
        let count_before = turn.state.ledger.sends().len();
        sends = expire_sends(turn, expired_until);
        affects_rules = turn.state.ledger.sends().len() < count_before;
        conversions::expire(turn);
        measures::absorb_before(turn, conversions::retained_since(turn));
    }
    if turn.state.ledger.sends().ended().len() > SendLedger::ENDED_MAX {
        let enrolments = Arc::clone(&turn.state.enrolments);
        let is_awaited = |send: &OutboundMessage| is_newest_visit(&enrolments, send);
        // Nothing counts the surplus sends, so removing them must not cause rules to be evaluated again.
        let sends_changed = turn.changed_facts.sends;
        sends.extend(turn.govern(|ledger, policy_context, _| {
            baton_governance::evict_surplus_sends(ledger, policy_context, is_awaited)
        }));
        turn.changed_facts.sends = sends_changed;
    }
    // Only removal by age re-evaluates all rules. A full history loses an event with nearly every new one, so rules
    // about other event names see that only at the next publish.
    affects_rules |= history.is_some_and(|mark| turn.log.has_before(mark.input));
    turn.changed_facts.all |= affects_rules;
    // The inputs of earlier sweeps are removed together with the last other input.
    let is_last =
        |mark: &RetentionMark| is_sweep && turn.state.marks.are_closed() && turn.state.marks.marks.back() == Some(mark);
    let history = history.map(|mark| if is_last(&mark) { turn.input } else { mark.input });
    let history_end = history.max(turn.log.overflow()).map_or(0, |number| number.0);
    let head = &mut turn.state.head;
    let history = oldest(head.first_input.0, history_end);
    let records = oldest(head.first_record, records.map_or(0, |mark| mark.record));
    head.first_input = InputNumber(history.end);
    head.first_record = records.end;
    if marked || is_sweep || !history.is_empty() {
        turn.keep_expiring_matches(InputNumber(history.end));
    }
    let dedup_since = ago(turn.at, settings.dedup_retention);
    let new_dedup_entries = if history.is_empty() {
        Vec::new()
    } else {
        turn.log.dedup_entries_before(InputNumber(history.end), dedup_since)
    };
    let dedup_entries = turn.log.dedup_index.surplus(dedup_since, DEDUP_ENTRIES_REMOVED_MAX);
    sends.extend(handed_over);
    ExpiredRows { history, records, sends, dedup_entries, new_dedup_entries, affects_rules }
}

/// When the retention timer is due; `None` once the customer has nothing left that expires.
pub(super) fn next_sweep(turn: &Turn<'_>, removed: &ExpiredRows) -> Option<Timestamp> {
    // Every decision computes this, and milliseconds are cheaper than timestamps.
    let millis = |duration: SignedDuration| duration.as_secs().saturating_mul(1_000);
    let marks = &turn.state.marks.marks;
    let head = &turn.state.head;
    let settings = turn.environment.settings;
    let is_closed = turn.state.marks.are_closed();
    let newest = marks.back()?.at.as_millisecond();
    let idle_since = if is_closed { newest } else { newest + millis(RetentionMarks::SPACING) };
    let from = if is_closed { turn.at.as_millisecond() } else { idle_since };
    let gap = millis(SWEEP_GAP_MIN).min(millis(settings.history_retention) / 14);
    // `index` is that of the first mark after the oldest row.
    let expiry = |index: usize, retention: SignedDuration| {
        let oldest = marks.get(index).map(|mark| mark.at.as_millisecond()).or((!is_closed).then_some(idle_since))?;
        Some((oldest + millis(retention)).max(from + gap).min(idle_since + millis(retention)))
    };
    let inputs = expiry(marks.partition_point(|mark| mark.input <= head.first_input), seal::history_retention(turn));
    let records = expiry(marks.partition_point(|mark| mark.record <= head.first_record), settings.records_retention);
    let records = records.filter(|_| head.first_record < head.next_record);
    let keeps_ids = turn.log.dedup_index.len() + removed.new_dedup_entries.len() > removed.dedup_entries.len();
    let ids = keeps_ids.then(|| from + millis(settings.dedup_retention));
    let latest = from + millis(SWEEP_GAP_MAX);
    let sends = (!turn.state.ledger.sends().ended().is_empty()).then_some(latest);
    // A lapsed merge claim names another customer, whose erasure would not remove it.
    let claim = turn.state.identity.claimed_by.as_ref().map(|(_, until)| until.as_millisecond() + 1);
    let due = [inputs, records, ids, sends, claim].into_iter().flatten().min()?;
    Some(from_millis(due.min(latest)))
}

/// Whether the retention timer was armed under a longer retention than the current one.
pub(crate) fn is_sweep_too_late(turn: &Turn<'_>) -> bool {
    let armed = turn.state.timers.armed.get(&TimerKey::Retention);
    next_sweep(turn, &ExpiredRows::default()).zip(armed).is_some_and(|(due, armed)| due < *armed)
}

/// Makes this decision a sweep, if the timer would come too late. Returns whether it did.
pub(crate) fn sweep_early(turn: &mut Turn<'_>) -> bool {
    let is_needed = is_sweep_too_late(turn);
    if is_needed {
        let timer = TimerKey::Retention;
        turn.open_input(DecisionCause::Timer(timer.instant(turn.at)), HistoryInput::Timer { timer, due: turn.at });
    }
    is_needed
}

/// Whether the retention timer is all that happened in this decision.
fn is_sweep_only(turn: &Turn<'_>) -> bool {
    matches!(
        turn.output.rows.as_slice(),
        [row] if matches!(row.input, HistoryInput::Timer { timer: TimerKey::Retention, .. })
    ) && turn.output.records.is_empty()
}

/// Marks where this decision's rows begin, if the newest mark is at least `SPACING` old. It also marks the end of that
/// interval, because any decision since then would have added a mark. Returns whether it added marks.
fn add_marks(turn: &mut Turn<'_>, is_sweep: bool) -> bool {
    let due = turn.state.marks.marks.back().map(|newest| saturating_add(newest.at, RetentionMarks::SPACING));
    let instants = match due {
        _ if turn.state.marks.are_closed() && is_sweep => return false,
        _ if turn.state.marks.are_closed() => [Some(turn.at), None],
        Some(due) if turn.at < due => return false,
        // Two equal marks mean that the marks are closed.
        Some(due) if is_sweep => [Some(due), Some(due)],
        _ => [due.filter(|due| *due < turn.at), Some(turn.at)],
    };
    let input = turn.output.rows.first().map_or(turn.state.head.next_input, |row| row.number);
    let new_records = u64::try_from(turn.output.records.len()).unwrap_or(0);
    let record = turn.state.head.next_record.saturating_sub(new_records);
    let marks = &mut Arc::make_mut(&mut turn.state.marks).marks;
    marks.reserve_exact(instants.iter().flatten().count());
    marks.extend(instants.into_iter().flatten().map(|at| RetentionMark { at, input, record }));
    true
}

/// Returns the newest mark at or before `instant`. The rows before that mark are older than `instant`.
fn newest_mark(turn: &Turn<'_>, instant: Timestamp) -> Option<RetentionMark> {
    turn.state.marks.marks.iter().rev().find(|mark| mark.at <= instant).copied()
}

/// Returns `first..end`, limited to the rows that one decision may remove.
fn oldest(first: u64, end: u64) -> Range<u64> {
    first..end.clamp(first, first.saturating_add(ROWS_REMOVED_MAX))
}

/// Expires the ended sends that are older than the history, and returns their ids. Their contents go at once. Their
/// states stay for as long as a decision may depend on them.
fn expire_sends(turn: &mut Turn<'_>, expired_until: Timestamp) -> Vec<SendId> {
    if turn.state.ledger.sends().ended().is_empty() {
        return Vec::new();
    }
    let before = ago(turn.at, turn.environment.settings.history_retention);
    let needed_since = ago(turn.at, SEND_STATE_RETENTION_MIN);
    let enrolments = Arc::clone(&turn.state.enrolments);
    let sends_changed = turn.changed_facts.sends;
    let is_needed = |send: &OutboundMessage| {
        send.counted_at().unwrap_or(send.decided_at) >= needed_since || is_newest_visit(&enrolments, send)
    };
    let expired = turn.govern(|ledger, policy_context, _| {
        baton_governance::expire_old_sends(ledger, policy_context, expired_until..before, is_needed)
    });
    // Undo the change flag: no rule reads the contents that expired, and the caller detects removed sends itself.
    turn.changed_facts.sends = sends_changed;
    expired
}

/// Whether a live enrolment made the send at its last visit to the step, and so may still wait for its status.
fn is_newest_visit(enrolments: &Enrolments, send: &OutboundMessage) -> bool {
    let enrolment = enrolments.live.get(&send.enrolment);
    enrolment.is_some_and(|enrolment| enrolment.visits.get(&send.kind.step) == Some(&send.visit))
}

fn ago(at: Timestamp, age: SignedDuration) -> Timestamp {
    at.saturating_sub(age).unwrap_or(Timestamp::MIN)
}
