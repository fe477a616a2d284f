//! The permit under which a message went out, given again: with it comes everything that the message was written from.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::library::Library;
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, SendId};

use super::{Documents, Recorded, Replay, Then, TooMuch};
use crate::{Answer, Customer, HistoryRow, Input, PermitAnswer, Permitted, Settings};

/// The permit of an attempt at a message.
#[derive(Debug, Clone)]
pub enum PermitThen {
    /// It was this one.
    Given {
        /// With the values of then.
        permitted: Box<Permitted>,
        /// The documents that were in force.
        documents: Arc<Definitions>,
    },
    /// Nobody has attempted to deliver the message.
    NotAttempted,
    /// What happened to the customer first is no longer kept, and what followed from it cannot be told.
    Forgotten,
}

/// The permit of the attempt at which the message was taken; if it was not, that of the last one.
pub fn permit_then(
    recorded: Recorded,
    send: SendId,
    versions: Arc<Library>,
    cluster: ClusterId,
    settings: &Settings,
) -> Result<PermitThen, TooMuch> {
    let Recorded { customer, mut inputs } = recorded;
    let is_whole = inputs.first().is_some_and(|first| first.number == InputNumber(1));
    let Some(place) = place_of_permit(&inputs, send) else {
        return Ok(if is_whole { PermitThen::NotAttempted } else { PermitThen::Forgotten });
    };
    if !is_whole {
        return Ok(PermitThen::Forgotten);
    }
    inputs.truncate(place + 1);
    let then = Then::of(&inputs);
    let mut replay = Replay::begin(Customer::new(customer), then, Documents::OfThen(versions), cluster, settings);
    let mut given = PermitThen::NotAttempted;
    for input in inputs {
        if let Answer::Permit(PermitAnswer::Given(permitted)) = replay.happen(input)?
            && permitted.send == send
        {
            given = PermitThen::Given { permitted, documents: Arc::clone(replay.library.current()) };
        }
    }
    Ok(given)
}

/// Where the sender asked who then got the message through, or else who tried last.
pub(super) fn place_of_permit(inputs: &[HistoryRow], send: SendId) -> Option<usize> {
    let mut asked = None;
    let mut attempted = None;
    let mut accepted = None;
    for (place, row) in inputs.iter().enumerate() {
        match &row.input {
            Input::Permit { send: about, .. } | Input::Overdue { send: about, drop: true } if *about == send => {
                asked = Some(place);
            }
            Input::Outcome { send: about, outcome }
            | Input::OutcomeNoted { send: about, outcome }
            | Input::Attempted { send: about, outcome, .. }
                if *about == send =>
            {
                match outcome {
                    // Nobody has seen the message.
                    _ if outcome.returns_permit() => asked = None,
                    _ if outcome.is_taken() => accepted = asked,
                    _ => attempted = asked,
                }
            }
            _ => {}
        }
    }
    accepted.or(attempted).or(asked)
}
