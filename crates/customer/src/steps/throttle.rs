//! A throttle: whoever passes takes a place for as long as the window; who finds none does what the step says.

use std::sync::Arc;

use baton_journey::step::throttle::{Over, Throttle};
use jiff::Timestamp;

use super::{Outcome, Visiting, text_of};
use crate::phases::depart::Transition;
use crate::phases::exits::Ending;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolments, Waiting};

/// Passes if there is room. Whoever waited for room asks again: another one may have taken it.
pub(crate) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, throttle: &Throttle) -> Outcome {
    let key = match &throttle.key {
        None => Some(format!("{}/{}", visiting.journey.id, visiting.step.id)),
        Some(key) => text_of(turn, visiting, key),
    };
    let Some(key) = key else {
        return Outcome::Error("`key` must evaluate to a string or a number".to_owned());
    };
    let base = match visiting.position.waiting {
        Waiting::Until { deadline } => deadline.max(visiting.position.base),
        _ => visiting.position.base,
    };
    let leaves = throttle.window.after(turn.at, &turn.zone_for(visiting.journey));
    let limit = usize::try_from(throttle.limit).unwrap_or(usize::MAX);
    let Err(full) = take_place(turn, &key, limit, leaves) else {
        return Outcome::Go(Transition::to(visiting.step.next, "passed", base));
    };
    let seen = check("throttle", false, format!("{limit} of {limit} in {}: {key}", throttle.window));
    match throttle.over {
        Over::Skip(target) => Outcome::Go(Transition::to(target, "skipped", base).because(seen)),
        Over::Defer => Outcome::Wait(Waiting::Until { deadline: full.free_at }, Some(full.free_at)),
        Over::Exit => Outcome::Complete(Ending { checks: vec![seen], ..Ending::natural("throttled", false) }),
    }
}

/// There is no room.
struct Full {
    /// When there will be some.
    free_at: Timestamp,
}

/// Takes a place until `leaves`, if fewer than `limit` are taken.
fn take_place(turn: &mut Turn<'_>, key: &str, limit: usize, leaves: Timestamp) -> Result<(), Full> {
    let at = turn.at;
    let throttles = &mut Arc::make_mut(&mut turn.state.enrolments).throttles;
    throttles.retain(|_, places| {
        places.retain(|leaves| *leaves > at);
        !places.is_empty()
    });
    let places = throttles.get(key).map_or(&[][..], Vec::as_slice);
    if places.len() >= limit {
        let mut places = places.to_vec();
        places.sort_unstable();
        return Err(Full { free_at: places[places.len() - limit] });
    }
    if throttles.len() >= Enrolments::THROTTLES_MAX && !throttles.contains_key(key) {
        let soonest = throttles.iter().min_by_key(|(_, places)| places.iter().max().copied());
        if let Some(forgotten) = soonest.map(|(key, _)| key.clone()) {
            throttles.remove(&forgotten);
        }
    }
    throttles.entry(key.to_owned()).or_default().push(leaves);
    Ok(())
}
