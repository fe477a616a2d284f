//! Reconstructs a message's permit by replaying the history. A *permit* allows one delivery attempt, and has all data
//! that the message was rendered from.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::library::DefinitionsLibrary;
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, SendId};
use baton_model::send::OutboundMessage;

use super::old_messages::as_sent;
use super::{HistoryReplayer, OriginalRun, RecordedHistory, ReplayDocuments, ReplayLimitError};
use crate::{CommandResponse, Customer, DecisionSettings, DeliveryPermit, HistoryInput, HistoryRow, PermitResponse};

/// The result of reconstructing a permit.
#[derive(Debug, Clone)]
pub enum ReplayedPermit {
    /// The permit was reconstructed.
    Given {
        /// The permit, with its original values.
        permitted: Box<DeliveryPermit>,
        /// The documents that were in force.
        documents: Arc<Definitions>,
    },
    /// No delivery was attempted.
    NotAttempted,
    /// The start of the history has expired, so it cannot be replayed.
    Forgotten,
}

/// Reconstructs the permit of the attempt that the provider accepted, or else of the last attempt. `record` is the
/// send in the customer's ledger, if that still has it.
pub fn replay_permit(
    recorded: RecordedHistory,
    send: SendId,
    record: Option<&OutboundMessage>,
    versions: Arc<DefinitionsLibrary>,
    cluster: ClusterId,
    settings: &DecisionSettings,
) -> Result<ReplayedPermit, ReplayLimitError> {
    let RecordedHistory { customer, mut inputs } = recorded;
    let is_whole = inputs.first().is_some_and(|first| first.number == InputNumber(1));
    let Some(index) = permit_position(&inputs, send) else {
        return Ok(if is_whole { ReplayedPermit::NotAttempted } else { ReplayedPermit::Forgotten });
    };
    if !is_whole {
        return Ok(ReplayedPermit::Forgotten);
    }
    inputs.truncate(index + 1);
    let original = OriginalRun::from_inputs(&inputs);
    let mut replay =
        HistoryReplayer::new(Customer::new(customer), original, ReplayDocuments::Original(versions), cluster, settings);
    let mut given = ReplayedPermit::NotAttempted;
    for (position, input) in inputs.into_iter().enumerate() {
        let mut input = as_sent(input);
        let mut wanted = send;
        if position == index
            && let HistoryInput::Permit { send: requested, .. } = &mut input.input
        {
            wanted = record.and_then(|record| replay.counterpart(send, record)).map_or(send, |found| found.id);
            *requested = wanted;
        }
        if let CommandResponse::Permit(PermitResponse::Given(permitted)) = replay.replay_input(input)?
            && permitted.send == wanted
        {
            given = ReplayedPermit::Given { permitted, documents: Arc::clone(replay.library.current()) };
        }
    }
    Ok(given)
}

/// Returns the index in `inputs` of the permit request for the accepted attempt, or else for the last attempt.
pub(super) fn permit_position(inputs: &[HistoryRow], send: SendId) -> Option<usize> {
    let mut requested = None;
    let mut attempted = None;
    let mut accepted = None;
    for (index, row) in inputs.iter().enumerate() {
        match &row.input {
            HistoryInput::Permit { send: about, .. } | HistoryInput::Overdue { send: about, drop: true }
                if *about == send =>
            {
                requested = Some(index);
            }
            HistoryInput::Outcome { send: about, outcome }
            | HistoryInput::OutcomeNoted { send: about, outcome }
            | HistoryInput::Attempted { send: about, outcome, .. }
                if *about == send =>
            {
                match outcome {
                    // The permit was returned without contacting a provider.
                    _ if outcome.returns_permit() => requested = None,
                    _ if outcome.is_accepted() => accepted = requested,
                    _ => attempted = requested,
                }
            }
            _ => {}
        }
    }
    accepted.or(attempted).or(requested)
}
