//! Adopt: newly published documents become the customer's. Every command does it first.

use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::reason::ReasonCode;
use jiff::Timestamp;

use crate::phases::exits::{self, Ending};
use crate::phases::{fire, invitations, pass, running, segments, withdrawal};
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Enrolment, Head, Input, Waiting};

/// Takes over the newest documents and lets everything look at them.
pub(super) fn run(turn: &mut Turn<'_>) -> Result<Answer, GivenUp> {
    let version = turn.current.version;
    if !fire::due(turn) && !turn.adopted {
        return Err(GivenUp::Nothing);
    }
    turn.open_input(DecisionCause::Publish(version), |_| Input::Adopted(version));
    pass::react(turn, Stimulus::Fact);
    Ok(Answer::Done)
}

/// Takes over the newest documents if the last decision was made under others. Segments are brought up to date without an
/// input: who is in a new one was in it before. A customer nothing was known of has nothing to bring up to date.
pub(super) fn follow(turn: &mut Turn<'_>) {
    if turn.state.head.version == turn.current.version {
        return;
    }
    turn.adopted = true;
    let previous = turn.state.head.version;
    let before = turn.environment.library.version(previous).cloned();
    turn.state.head.version = turn.current.version;
    turn.cause = DecisionCause::Publish(turn.current.version);
    turn.input = turn.state.head.next_input;
    let is_new = turn.state.head.next_input == Head::default().next_input;
    turn.touched.all = true;
    if !is_new {
        segments::adopt(turn, before.as_ref());
    }
    let withdrawn = withdrawal::forget_entries(turn);
    invitations::adopt(turn, before.as_ref().filter(|_| !is_new));
    running::follow(turn, previous, &withdrawn);
    // Last: their ways out are looked at with the current input, before they run.
    try_faulted_again(turn);
}

/// Whether a step of the customer could not be run.
pub(super) fn is_any_faulted(turn: &Turn<'_>) -> bool {
    turn.state.enrolments.live.values().any(is_faulted)
}

/// Makes the enrolments whose steps could not be run runnable again, unless they are too old by now. Their ways out are looked at again.
pub(super) fn try_faulted_again(turn: &mut Turn<'_>) {
    let live = turn.state.enrolments.live.values();
    let faulted: Vec<EnrolmentId> =
        live.filter(|enrolment| is_faulted(enrolment)).map(|enrolment| enrolment.id).collect();
    for id in faulted {
        let Some(expires) = turn.enrolment(id).map(|enrolment| expires(turn, enrolment)) else { continue };
        if expires.is_some_and(|expires| expires <= turn.due) {
            exits::exit(turn, id, Ending::of(ReasonCode::MaxAge, ""));
            continue;
        }
        let due = turn.due;
        if let Some(enrolment) = turn.enrolment_mut(id) {
            enrolment.position.waiting = Waiting::Arriving;
            enrolment.expires_at = expires;
            enrolment.exit_flip = Some(due);
        }
    }
}

/// When an enrolment is too old. One that was parked because a timer failed has no timers any more.
fn expires(turn: &Turn<'_>, enrolment: &Enrolment) -> Option<Timestamp> {
    let of_journey = || {
        let journey = turn.journey_of(enrolment)?;
        Some(journey.limits.max_age.as_ref()?.after(enrolment.entered_at, &turn.zone_for(&journey)))
    };
    enrolment.expires_at.or_else(of_journey)
}

fn is_faulted(enrolment: &Enrolment) -> bool {
    matches!(enrolment.position.waiting, Waiting::Faulted { .. })
}
