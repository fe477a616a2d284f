//! A waiting message moves to the newest version of its step, so that it is rendered from a corrected template.

use std::sync::Arc;

use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::send::{OutboundMessage, SendAttributes};

use crate::turn::Turn;

/// A message that was sent below this format kept its template, which matters when its content is found by a replay.
const FIRST_FORMAT_WITH_CORRECTIONS: DataFormat = DataFormat(9);

/// Moves a pending send to the current version. Returns `None` if it stays unchanged. A message that a provider may
/// have accepted keeps its text, because a repeat must be the same message. So does a resend.
pub(crate) fn apply(turn: &mut Turn<'_>, id: SendId) -> Option<()> {
    let ledger = &turn.state.ledger;
    let current = &turn.current;
    let send = ledger.pending().find(|send| send.id == id && send.kind.version < current.version)?;
    if !turn.supports(FIRST_FORMAT_WITH_CORRECTIONS) || ledger.may_have_been_sent(send) || ledger.is_resend(id) {
        return None;
    }
    let earlier = turn.environment.library.version(send.kind.version)?;
    let old = earlier.journeys.get(&send.kind.journey)?;
    let new = current.journeys.get(&send.kind.journey)?;
    let message = new.replacement_message_step(old, &send.kind.step, &send.kind.channel)?;
    let has_same_items = old.digest == new.digest
        && earlier.templates.get(&send.kind.template) == current.templates.get(&message.template);
    let kind = SendAttributes {
        version: current.version,
        template: message.template.clone(),
        topic: message.topic.clone(),
        purpose: new.purpose.clone().filter(|_| send.kind.is_to_customer()),
        ..SendAttributes::clone(&send.kind)
    };
    let corrected = OutboundMessage { kind: Arc::new(kind), ..send.clone() };
    let ledger = Arc::make_mut(&mut turn.state.ledger);
    ledger.put(corrected);
    if !has_same_items {
        ledger.clear_items(id);
    }
    Some(())
}
