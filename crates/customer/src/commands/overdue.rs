//! Overdue: a catch-up reaches the instant at which a send would have been attempted.
//!
//! The enrolment continues as if the message had been sent then, so that later events find it at the step where they found it in the lost
//! cluster. A call is different, because the journey needs its response: the enrolment waits until the call is really made.

use baton_journey::step::call::CALL;
use baton_model::decision::DecisionCause;
use baton_model::ids::SendId;

use super::permit;
use crate::phases::{fire, pass};
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::{Answer, Input, PermitAnswer, Waiting};

/// Keeps or drops the send. A dropped send is answered with the permit that it would have had, from which it can be shown later.
pub(super) fn run(turn: &mut Turn<'_>, send: SendId, drop: bool) -> Answer {
    fire::due(turn);
    turn.open_input(DecisionCause::Operator("catch-up".to_owned()), |_| Input::Overdue { send, drop });
    let carried = permit::carried(turn, send);
    let permitted = if drop { permit::outlook(turn, send) } else { None };
    let decided =
        turn.govern(|ledger, world, budget| baton_governance::overdue(send, drop, carried, ledger, world, budget));
    turn.take_decided(decided);
    let known = turn.state.ledger.get(send);
    if let Some(call) = known.as_ref().filter(|known| known.kind.channel.as_str() == CALL)
        && let Some(enrolment) = turn.enrolment_mut(call.enrolment)
        && let Waiting::Sends { deadline } = &mut enrolment.position.waiting
    {
        *deadline = None;
    }
    pass::react(turn, Stimulus::Fact);
    let dropped = permitted.filter(|_| known.is_some_and(|known| known.counted_at().is_some()));
    dropped.map_or(Answer::Done, |permitted| Answer::Permit(PermitAnswer::Given(Box::new(permitted))))
}
