//! Feeds events to `Measure` documents, which define custom counts, values and durations. Events count by the time at
//! which they occurred, so imported old events count too.

use std::sync::Arc;

use baton_journey::measure::{EventFilter, EventMeasure, MeasuredQuantity};
use baton_model::history::StoredEvent;
use baton_model::printable::one_line;
use baton_model::text_id::{CorrelationKey, MeasureId};
use baton_model::value::Value;
use baton_stats::{
    BucketBound, CounterDelta, CounterKey, CounterKind, CounterValue, DURATION_BOUNDS, NUMBER_BOUNDS, StatsScope,
    StatsSubject,
};
use jiff::Timestamp;

use super::goals::goal_value;
use super::patterns::as_key;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{AnalyticsState, Stopwatch};

/// The most characters of the value by which a measure groups its observations.
const GROUP_CHARS_MAX: usize = 100;

/// Identifies a *stopwatch*, which stores when a duration began, or that a measure's first event has been counted.
type StopwatchKey = (MeasureId, Option<CorrelationKey>);

/// Counts an event in the measures that read it.
pub(crate) fn observe(turn: &mut Turn<'_>, event: &StoredEvent) {
    if turn.current.index.measures.is_empty() || !event.counts_for(turn.id) {
        return;
    }
    let current = Arc::clone(&turn.current);
    for measure in current.index.measures.get(&event.name).into_iter().flatten() {
        let view = EvaluationView { measure: Some(&measure.id), event: Some(event), ..EvaluationView::default() };
        let key = measure.key.as_ref().map(|key| turn.value(key, view).and_then(as_key));
        // The measure needs a key, and the event has none.
        if key == Some(None) {
            continue;
        }
        let key = (measure.id.clone(), key.flatten());
        let at = event.occurred_at;
        let matches = |turn: &mut Turn<'_>, EventFilter { name, filter }: &EventFilter| {
            *name == event.name && filter.as_ref().is_none_or(|filter| turn.evaluate(filter, view).value)
        };
        if matches(turn, &measure.observed)
            && let Some(value) = measure_quantity(turn, measure, &key, at, view)
        {
            let bucket = histogram_bucket(turn, measure, value, view);
            count(turn, measure, at, bucket, value);
        }
        // After the observation, so that an event can end one duration and start the next.
        if matches!(&measure.quantity, MeasuredQuantity::Duration { since, .. } if matches(turn, since)) {
            let known = turn.state.enrolments.analytics.stopwatches.get(&key);
            if known.is_none_or(|known| !measure.first && known.started_at <= at) {
                store_stopwatch(turn, key, Stopwatch { started_at: at, is_completed: false });
                count(turn, measure, at, CounterKind::Started, 0.0);
            }
        }
    }
}

/// Takes back the start of each duration that a merge drops, because the primary has one with the same key. It could
/// never end, and would count as not arrived.
pub(crate) fn retract_duplicates(turn: &mut Turn<'_>, theirs: &AnalyticsState) {
    let current = Arc::clone(&turn.current);
    for (key, stopwatch) in &theirs.stopwatches {
        if !stopwatch.is_completed
            && turn.state.enrolments.analytics.stopwatches.contains_key(key)
            && let Some(measure) = current.measures.get(&key.0)
        {
            add(turn, measure, stopwatch.started_at, CounterKind::Started, CounterValue::from_count(-1));
        }
    }
}

/// Returns the quantity that a matching event contributes, and updates its stopwatch. Returns `None` if the event does
/// not count.
fn measure_quantity(
    turn: &mut Turn<'_>,
    measure: &EventMeasure,
    key: &StopwatchKey,
    at: Timestamp,
    view: EvaluationView<'_>,
) -> Option<f64> {
    let known = turn.state.enrolments.analytics.stopwatches.get(key).copied();
    if measure.first && known.is_some_and(|known| known.is_completed) {
        return None;
    }
    let value = match &measure.quantity {
        MeasuredQuantity::Count => 0.0,
        MeasuredQuantity::Value(value) => goal_value(turn.value(value, view).as_ref())?,
        MeasuredQuantity::Duration { seconds, .. } => {
            let Stopwatch { started_at, is_completed } = known?;
            let elapsed = Some(at.duration_since(started_at).as_secs_f64()).filter(|it| seconds.contains(it))?;
            if !is_completed {
                store_stopwatch(turn, key.clone(), Stopwatch { started_at, is_completed: true });
                count(turn, measure, started_at, CounterKind::Completed, 0.0);
            }
            return Some(elapsed);
        }
    };
    if measure.first {
        store_stopwatch(turn, key.clone(), Stopwatch { started_at: at, is_completed: true });
    }
    Some(value)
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

fn histogram_bucket(turn: &mut Turn<'_>, measure: &EventMeasure, value: f64, view: EvaluationView<'_>) -> CounterKind {
    let group = match measure.by.as_ref().and_then(|by| turn.value(by, view)) {
        Some(Value::String(text)) => one_line(&text, GROUP_CHARS_MAX),
        Some(other @ (Value::Bool(_) | Value::Int(_) | Value::Double(_))) => other.to_string(),
        _ => String::new(),
    };
    CounterKind::Observed { group, up_to: BucketBound::for_value(value, histogram_bounds(measure)) }
}

fn store_stopwatch(turn: &mut Turn<'_>, key: StopwatchKey, stopwatch: Stopwatch) {
    let stopwatches = &mut Arc::make_mut(&mut turn.state.enrolments).analytics.stopwatches;
    stopwatches.insert(key, stopwatch);
    if stopwatches.len() > AnalyticsState::STOPWATCHES_MAX
        && let Some((oldest, _)) = stopwatches.iter().min_by_key(|((_, key), it)| (key.is_none(), it.started_at))
    {
        stopwatches.remove(&oldest.clone());
    }
}

fn count(turn: &mut Turn<'_>, measure: &EventMeasure, at: Timestamp, statistic: CounterKind, value: f64) {
    add(turn, measure, at, statistic, CounterValue { value, ..CounterValue::from_count(1) });
}

fn add(turn: &mut Turn<'_>, measure: &EventMeasure, at: Timestamp, statistic: CounterKind, amount: CounterValue) {
    let subject = StatsSubject { scope: StatsScope::Measure(measure.id.clone()), version: measure.edition };
    turn.output.counted.push(CounterDelta { subject, at: Some(at), key: CounterKey::new(statistic), amount });
}
