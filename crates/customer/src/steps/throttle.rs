//! The `throttle` step: at most `limit` of a customer's enrolments pass within a sliding window. The others skip, wait
//! or exit.

use std::sync::Arc;

use baton_journey::step::throttle::{OverLimit, ThrottleStep};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, evaluate_to_string};
use crate::phases::exits::EnrolmentExit;
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolments, WaitState};

/// Passes if the limit allows it. A waiting enrolment runs this again, because another may have used the freed
/// capacity.
pub(crate) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, throttle: &ThrottleStep) -> StepOutcome {
    let key = match &throttle.key {
        None => Some(format!("{}/{}", step_visit.journey.id, step_visit.step.id)),
        Some(key) => evaluate_to_string(turn, step_visit, key),
    };
    let Some(key) = key else {
        return StepOutcome::Error("`key` must evaluate to a string or a number".to_owned());
    };
    let base = match step_visit.position.waiting {
        WaitState::Until { deadline } => deadline.max(step_visit.position.base),
        _ => step_visit.position.base,
    };
    let expires_at = throttle.window.after(turn.at, &turn.zone_for(step_visit.journey));
    let limit = usize::try_from(throttle.limit).unwrap_or(usize::MAX);
    let Err(full) = try_acquire(turn, &key, limit, expires_at) else {
        return StepOutcome::Advance(Transition::to(step_visit.step.next, "passed", base));
    };
    let throttle_check = check("throttle", false, format!("{limit} of {limit} in {}: {key}", throttle.window));
    match throttle.over {
        OverLimit::Skip(target) => {
            StepOutcome::Advance(Transition::to(target, "skipped", base).with_check(throttle_check))
        }
        OverLimit::Defer => StepOutcome::Wait(WaitState::Until { deadline: full.free_at }, Some(full.free_at)),
        OverLimit::Exit => StepOutcome::Complete(EnrolmentExit {
            checks: vec![throttle_check],
            ..EnrolmentExit::natural("throttled", false)
        }),
    }
}

/// The limit is reached.
struct ThrottleFull {
    /// When the next enrolment can pass.
    free_at: Timestamp,
}

/// Records a pass that counts until `expires_at`, unless `limit` passes already count.
fn try_acquire(turn: &mut Turn<'_>, key: &str, limit: usize, expires_at: Timestamp) -> Result<(), ThrottleFull> {
    let at = turn.at;
    let throttles = &mut Arc::make_mut(&mut turn.state.enrolments).throttles;
    throttles.retain(|_, passes| {
        passes.retain(|expires_at| *expires_at > at);
        !passes.is_empty()
    });
    let passes = throttles.get(key).map_or(&[][..], Vec::as_slice);
    if passes.len() >= limit {
        let mut passes = passes.to_vec();
        passes.sort_unstable();
        return Err(ThrottleFull { free_at: passes[passes.len() - limit] });
    }
    if throttles.len() >= Enrolments::THROTTLES_MAX && !throttles.contains_key(key) {
        let soonest = throttles.iter().min_by_key(|(_, passes)| passes.iter().max().copied());
        if let Some(evicted) = soonest.map(|(key, _)| key.clone()) {
            throttles.remove(&evicted);
        }
    }
    throttles.entry(key.to_owned()).or_default().push(expires_at);
    Ok(())
}
