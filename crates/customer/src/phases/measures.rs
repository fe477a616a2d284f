//! Feeds events to `Measure` documents, which define custom counts, values and durations.
//!
//! A duration, or a measure with `first`, depends on the order in which events occurred. Such events are kept in a
//! *timeline*, which is played through a *stopwatch*. A late event or a merge takes back what followed it in the
//! timeline, and counts that again.

use std::sync::Arc;

use baton_journey::measure::{EventFilter, EventMeasure, MeasuredQuantity};
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::printable::one_line;
use baton_model::value::Value;
use baton_stats::{
    BucketBound, CounterDelta, CounterKey, CounterKind, CounterValue, DURATION_BOUNDS, NUMBER_BOUNDS, OTHER_LABELS,
    StatsScope, StatsSubject,
};
use jiff::Timestamp;

use super::goals::goal_value;
use super::patterns::as_key;
use crate::state::analytics::MeasureKey;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{AnalyticsState, EventStamp, MeasureTimeline, MeasuredEvent, Stopwatch};

/// The most characters of the value by which a measure groups its observations.
const GROUP_CHARS_MAX: usize = 100;

/// One thing that a timeline contributes to the results of its measure.
enum MeasureShare<'e> {
    Started,
    Completed,
    Observed { group: &'e str, value: f64 },
}

/// Counts an event in the measures that read it.
pub(crate) fn observe(turn: &mut Turn<'_>, event: &StoredEvent) {
    if turn.current.index.measures.is_empty() || !event.counts_for(turn.id) {
        return;
    }
    let current = Arc::clone(&turn.current);
    for measure in current.index.measures.get(&event.name).into_iter().flatten() {
        let Some((key, measured)) = read(turn, measure, event) else { continue };
        if measure.first || matches!(measure.quantity, MeasuredQuantity::Duration { .. }) {
            insert(turn, measure, &key, measured);
        } else {
            count(turn, measure, None, &[measured], 1);
        }
    }
    limit(turn);
}

/// Adds the stopwatches and timelines of a merged customer. Of two stopwatches for the same thing, ours stays.
pub(crate) fn absorb(turn: &mut Turn<'_>, theirs: &AnalyticsState) {
    let current = Arc::clone(&turn.current);
    let without_timeline = theirs.stopwatches.keys().filter(|key| !theirs.timelines.contains_key(key));
    for key in without_timeline.chain(theirs.timelines.keys()) {
        let mut start = theirs.stopwatches.get(key).copied();
        let Some(measure) = current.measures.get(&key.0) else {
            continue;
        };
        let mut events = theirs.timelines.get(key).map_or(&[][..], |timeline| &timeline.events);
        if theirs.timelines.get(key).is_some_and(|timeline| timeline.edition != current.edition_of(measure)) {
            start = play(measure, start, std::mem::take(&mut events), |_, _| {});
            if let Some(running) = start.filter(|start| !start.is_completed) {
                count_share(turn, measure, running.started_at, &MeasureShare::Started, 1);
            }
        }
        adopt_edition(turn, measure, key);
        let (our_start, our_events) = stored(turn, measure, key);
        let mut all = our_events.clone();
        for event in events.iter().filter(|it| our_events.iter().all(|known| known.event.hash != it.event.hash)) {
            all.insert(position(&all, event), event.clone());
        }
        count(turn, measure, our_start, &our_events, -1);
        count(turn, measure, start, events, -1);
        // A duration whose stopwatch is dropped could never end, and would count as not arrived.
        if let Some(dropped) = start.filter(|start| our_start.is_some() && !start.is_completed) {
            count_share(turn, measure, dropped.started_at, &MeasureShare::Started, -1);
        }
        count(turn, measure, our_start.or(start), &all, 1);
        store(turn, measure, key, our_start.or(start), all);
    }
    limit(turn);
}

/// Makes the effect of the events before `cutoff` final.
pub(super) fn absorb_before(turn: &mut Turn<'_>, cutoff: Timestamp) {
    let is_due = |timeline: &MeasureTimeline| timeline.events.first().is_none_or(|oldest| oldest.event.at < cutoff);
    let due = turn.state.enrolments.analytics.timelines.iter().filter(|(_, timeline)| is_due(timeline));
    for key in due.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
        let Some(measure) = turn.current.measures.get(&key.0).cloned() else {
            Arc::make_mut(&mut turn.state.enrolments).analytics.timelines.remove(&key);
            continue;
        };
        let (start, mut events) = stored(turn, &measure, &key);
        let later = events.split_off(events.partition_point(|known| known.event.at < cutoff));
        store(turn, &measure, &key, play(&measure, start, &events, |_, _| {}), later);
    }
}

/// Returns what a measure reads from an event, or `None` if the event does not concern it.
fn read(turn: &mut Turn<'_>, measure: &EventMeasure, event: &StoredEvent) -> Option<(MeasureKey, MeasuredEvent)> {
    let view = EvaluationView { measure: Some(&measure.id), event: Some(event), ..EvaluationView::default() };
    let key = match &measure.key {
        Some(key) => Some(as_key(turn.value(key, view)?)?),
        None => None,
    };
    let mut matches = |EventFilter { name, filter }: &EventFilter| {
        *name == event.name && filter.as_ref().is_none_or(|filter| turn.evaluate(filter, view).value)
    };
    let is_start = matches!(&measure.quantity, MeasuredQuantity::Duration { since, .. } if matches(since));
    let value = match &measure.quantity {
        _ if !matches(&measure.observed) => None,
        MeasuredQuantity::Value(value) => goal_value(turn.value(value, view).as_ref()),
        MeasuredQuantity::Count | MeasuredQuantity::Duration { .. } => Some(0.0),
    };
    let observed = value.map(|value| match measure.by.as_ref().and_then(|by| turn.value(by, view)) {
        // Statistics use that label for the groups that they do not keep apart.
        Some(Value::String(text)) if text == OTHER_LABELS => (format!("\"{OTHER_LABELS}\""), value),
        Some(Value::String(text)) => (one_line(&text, GROUP_CHARS_MAX), value),
        Some(other @ (Value::Bool(_) | Value::Int(_) | Value::Double(_))) => (other.to_string(), value),
        _ => (String::new(), value),
    });
    (is_start || observed.is_some())
        .then(|| ((measure.id.clone(), key), MeasuredEvent { event: EventStamp::for_event(event), is_start, observed }))
}

/// Adds an event to its timeline, and counts the difference.
fn insert(turn: &mut Turn<'_>, measure: &EventMeasure, key: &MeasureKey, new: MeasuredEvent) {
    adopt_edition(turn, measure, key);
    let (start, mut events) = stored(turn, measure, key);
    let position = position(&events, &new);
    let before = play(measure, start, &events[..position], |_, _| {});
    if measure.first && before.is_some_and(|before| before.is_completed || new.observed.is_none()) {
        return;
    }
    count(turn, measure, before, &events[position..], -1);
    events.insert(position, new);
    count(turn, measure, before, &events[position..], 1);
    store(turn, measure, key, start, events);
}

/// Returns where an event belongs in a timeline. Timestamps are often only dates, so a dated start precedes the
/// observations of the same instant.
fn position(events: &[MeasuredEvent], new: &MeasuredEvent) -> usize {
    let place = |MeasuredEvent { event, observed, .. }: &MeasuredEvent| {
        (event.at, !event.is_dated() || observed.is_some(), event.place())
    };
    events.partition_point(|known| place(known) <= place(new))
}

/// Makes a timeline of another edition final. A duration that is still running starts in the present edition too,
/// because it can end there.
fn adopt_edition(turn: &mut Turn<'_>, measure: &EventMeasure, key: &MeasureKey) {
    let timeline = turn.state.enrolments.analytics.timelines.get(key);
    if timeline.is_some_and(|timeline| timeline.edition != turn.current.edition_of(measure)) {
        let (start, _) = stored(turn, measure, key);
        if let Some(running) = start.filter(|start| !start.is_completed) {
            count_share(turn, measure, running.started_at, &MeasureShare::Started, 1);
        }
        store(turn, measure, key, start, Vec::new());
    }
}

/// Plays events through a stopwatch, passes on what each contributes, and returns the stopwatch after them.
fn play<'e>(
    measure: &EventMeasure,
    mut stopwatch: Option<Stopwatch>,
    events: &'e [MeasuredEvent],
    mut contribute: impl FnMut(Timestamp, MeasureShare<'e>),
) -> Option<Stopwatch> {
    for MeasuredEvent { event: EventStamp { at, .. }, is_start, observed } in events {
        let is_over = measure.first && stopwatch.is_some_and(|it| it.is_completed);
        match (observed.as_ref().filter(|_| !is_over), &measure.quantity, &mut stopwatch) {
            (None, ..) | (_, MeasuredQuantity::Duration { .. }, None) => {}
            (Some((group, _)), MeasuredQuantity::Duration { seconds, .. }, Some(running)) => {
                let value = at.duration_since(running.started_at).as_secs_f64();
                if seconds.contains(&value) {
                    if !std::mem::replace(&mut running.is_completed, true) {
                        contribute(running.started_at, MeasureShare::Completed);
                    }
                    contribute(*at, MeasureShare::Observed { group, value });
                }
            }
            (Some((group, value)), ..) => {
                stopwatch = Some(Stopwatch { started_at: *at, is_completed: true });
                contribute(*at, MeasureShare::Observed { group, value: *value });
            }
        }
        // This comes second, so that an event can end one duration and start the next.
        if *is_start && stopwatch.is_none_or(|known| !measure.first && known.started_at <= *at) {
            stopwatch = Some(Stopwatch { started_at: *at, is_completed: false });
            contribute(*at, MeasureShare::Started);
        }
    }
    stopwatch
}

/// Returns the events of a timeline, and the stopwatch before them. Those of another edition are final.
fn stored(turn: &Turn<'_>, measure: &EventMeasure, key: &MeasureKey) -> (Option<Stopwatch>, Vec<MeasuredEvent>) {
    let analytics = &turn.state.enrolments.analytics;
    let start = analytics.stopwatches.get(key).copied();
    match analytics.timelines.get(key) {
        Some(timeline) if timeline.edition == turn.current.edition_of(measure) => (start, timeline.events.clone()),
        other => (play(measure, start, other.map_or(&[], |timeline| &timeline.events), |_, _| {}), Vec::new()),
    }
}

/// Stores a timeline, and the stopwatch before it. Data format 10 has only the stopwatch after it.
fn store(
    turn: &mut Turn<'_>,
    measure: &EventMeasure,
    key: &MeasureKey,
    mut start: Option<Stopwatch>,
    mut events: Vec<MeasuredEvent>,
) {
    if !turn.supports(DataFormat::CONTRIBUTIONS) {
        start = play(measure, start, &std::mem::take(&mut events), |_, _| {});
    }
    let edition = turn.current.edition_of(measure);
    let AnalyticsState { stopwatches, timelines, .. } = &mut Arc::make_mut(&mut turn.state.enrolments).analytics;
    if events.is_empty() {
        timelines.remove(key);
    } else {
        timelines.insert(key.clone(), Arc::new(MeasureTimeline { edition, events }));
    }
    stopwatches.extend(start.map(|start| (key.clone(), start)));
    if stopwatches.len() > AnalyticsState::STOPWATCHES_MAX
        && let Some((oldest, _)) = stopwatches.iter().min_by_key(|((_, key), it)| (key.is_none(), it.started_at))
    {
        stopwatches.remove(&oldest.clone());
    }
}

/// If the timelines are too long, makes the effect of the older half of their events final.
fn limit(turn: &mut Turn<'_>) {
    let timelines = turn.state.enrolments.analytics.timelines.values();
    if timelines.clone().map(|timeline| timeline.events.len()).sum::<usize>() > AnalyticsState::MEASURED_EVENTS_MAX {
        let mut times: Vec<_> = timelines.flat_map(|timeline| &timeline.events).map(|it| it.event.at).collect();
        let (_, middle, _) = times.select_nth_unstable(AnalyticsState::MEASURED_EVENTS_MAX / 2);
        absorb_before(turn, baton_model::time::saturating_add(*middle, jiff::SignedDuration::from_millis(1)));
    }
}

/// Returns the upper bounds of a measure's buckets: its own, or the default for its quantity.
pub fn histogram_bounds(measure: &EventMeasure) -> &[f64] {
    match &measure.quantity {
        _ if !measure.bounds.is_empty() => &measure.bounds,
        MeasuredQuantity::Count => &[],
        MeasuredQuantity::Value(_) => &NUMBER_BOUNDS,
        MeasuredQuantity::Duration { .. } => &DURATION_BOUNDS,
    }
}

/// Counts what events contribute after a stopwatch, or takes it back.
fn count(turn: &mut Turn<'_>, measure: &EventMeasure, start: Option<Stopwatch>, events: &[MeasuredEvent], sign: i8) {
    play(measure, start, events, |at, share| count_share(turn, measure, at, &share, sign));
}

fn count_share(turn: &mut Turn<'_>, measure: &EventMeasure, at: Timestamp, share: &MeasureShare<'_>, sign: i8) {
    let (statistic, value) = match *share {
        MeasureShare::Started => (CounterKind::Started, 0.0),
        MeasureShare::Completed => (CounterKind::Completed, 0.0),
        MeasureShare::Observed { group, value } => {
            let up_to = BucketBound::for_value(value, histogram_bounds(measure));
            (CounterKind::Observed { group: group.to_owned(), up_to }, value)
        }
    };
    let version = turn.current.edition_of(measure);
    let subject = StatsSubject { scope: StatsScope::Measure(measure.id.clone()), version };
    let amount = CounterValue { value: f64::from(sign) * value, ..CounterValue::from_count(sign.into()) };
    turn.output.counted.push(CounterDelta { subject, at: Some(at), key: CounterKey::new(statistic), amount });
}
