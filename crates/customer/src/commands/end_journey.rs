//! Ends a journey for a customer on request. As with an exit rule, its pending messages are cancelled.

use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};

use crate::phases::exits::{EnrolmentExit, exit};
use crate::phases::{digest_items, fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::record::check;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, Enrolment, HistoryInput};

/// Which enrolments to end, for which caller and why. Without a `key`, all enrolments in the journey end.
#[derive(Debug, Clone)]
pub(crate) struct EndJourneyArgs {
    pub journey: JourneyId,
    pub key: Option<CorrelationKey>,
    pub by: Owner,
    pub reason: String,
}

/// Ends the live enrolments of the journey, or the one with that key. If that one was merged into a digest, only its
/// item is removed.
pub(super) fn run(turn: &mut Turn<'_>, request: &EndJourneyArgs) -> Result<CommandResponse, AbortReason> {
    if matching_enrolments(turn, request).is_empty() {
        return Err(AbortReason::Unknown);
    }
    fire_timers::fire_due(turn);
    let ended = matching_enrolments(turn, request);
    if ended.is_empty() {
        // A due timer has just ended the enrolments.
        return Ok(CommandResponse::Ended(ended));
    }
    let EndJourneyArgs { journey, key, by, reason } = request.clone();
    let detail = format!("{by}: {reason}");
    turn.open_input(
        DecisionCause::Operator(by.as_str().to_owned()),
        HistoryInput::JourneyEnded { journey, key, by, reason },
    );
    for id in &ended {
        let journey = turn.enrolment(*id).and_then(|it| turn.journey_of(it)).filter(|_| request.key.is_some());
        if journey.and_then(|it| digest_items::remove_key(turn, &it, *id, request.key.as_ref())) != Some(false) {
            exit(turn, *id, ending(&detail));
        }
    }
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Ended(ended))
}

fn ending(detail: &str) -> EnrolmentExit {
    let reason = Reason::new(ReasonCode::OnRequest, detail);
    let name = ReasonCode::OnRequest.as_str();
    EnrolmentExit { name: name.to_owned(), reason, goal: false, checks: vec![check(name, true, detail)] }
}

fn matching_enrolments(turn: &Turn<'_>, request: &EndJourneyArgs) -> Vec<EnrolmentId> {
    let is_match = |enrolment: &&Enrolment| {
        enrolment.journey == request.journey
            && request.key.as_ref().is_none_or(|key| digest_items::stands_for(turn, enrolment, key))
    };
    turn.state.enrolments.live.values().filter(is_match).map(|enrolment| enrolment.id).collect()
}
