//! End journey: somebody ends a journey for the customer. It exits as by a way out of its own, and its waiting messages are cancelled.

use baton_model::decision::DecisionCause;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};

use crate::phases::exits::{Ending, exit};
use crate::phases::{fire, pass};
use crate::stimulus::Stimulus;
use crate::turn::record::check;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Enrolment, Input};

/// What somebody asks for.
#[derive(Debug, Clone)]
pub(crate) struct Wish {
    pub journey: JourneyId,
    pub key: Option<CorrelationKey>,
    pub by: Owner,
    pub reason: String,
}

/// Ends the live enrolments of the journey, or the one with that key.
pub(super) fn run(turn: &mut Turn<'_>, wish: &Wish) -> Result<Answer, GivenUp> {
    if concerned(turn, wish).is_empty() {
        return Err(GivenUp::Unknown);
    }
    fire::due(turn);
    let ended = concerned(turn, wish);
    if ended.is_empty() {
        // It came to its end by itself just now.
        return Ok(Answer::Ended(ended));
    }
    let Wish { journey, key, by, reason } = wish.clone();
    let words = format!("{by}: {reason}");
    turn.open_input(DecisionCause::Operator(by.as_str().to_owned()), |_| Input::JourneyEnded {
        journey,
        key,
        by,
        reason,
    });
    for id in &ended {
        exit(turn, *id, ending(&words));
    }
    pass::react(turn, Stimulus::Fact);
    Ok(Answer::Ended(ended))
}

fn ending(words: &str) -> Ending {
    let reason = Reason::new(ReasonCode::OnRequest, words);
    let name = ReasonCode::OnRequest.as_str();
    Ending { name: name.to_owned(), reason, goal: false, checks: vec![check(name, true, words)] }
}

fn concerned(turn: &Turn<'_>, wish: &Wish) -> Vec<EnrolmentId> {
    let is_meant = |one: &&Enrolment| one.journey == wish.journey && (wish.key.is_none() || one.key == wish.key);
    turn.state.enrolments.live.values().filter(is_meant).map(|one| one.id).collect()
}
