//! A waiting message moves to the newest version of its step, so that it is rendered from a corrected template. If its
//! enrolment is pinned, or the step is gone, it keeps the step and takes only the newest template.

use std::sync::Arc;

use baton_journey::correction::PinnedStep;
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
    let with_template =
        || turn.supports(DataFormat::NEWEST_TEMPLATES).then(|| with_newest_template(turn, &send.kind))?;
    let (kind, has_same_items) = with_newest_step(turn, &send.kind).or_else(with_template)?;
    let corrected = OutboundMessage { kind: Arc::new(kind), ..send.clone() };
    let ledger = Arc::make_mut(&mut turn.state.ledger);
    ledger.put(corrected);
    if !has_same_items {
        ledger.clear_items(id);
    }
    Some(())
}

/// Returns the attributes in the newest version, and whether the items that were fetched are still right.
fn with_newest_step(turn: &Turn<'_>, kind: &SendAttributes) -> Option<(SendAttributes, bool)> {
    let library = turn.environment.library;
    let current = &turn.current;
    let old = library.version(kind.version)?.journeys.get(&kind.journey)?;
    let new = current.journeys.get(&kind.journey)?;
    let message = new.replacement_message_step(old, &kind.step, &kind.channel)?;
    let has_same_items = old.digest == new.digest && library.template(kind) == current.templates.get(&message.template);
    let kind = SendAttributes {
        version: current.version,
        corrected_in: None,
        template: message.template.clone(),
        topic: message.topic.clone(),
        purpose: new.purpose.clone().filter(|_| kind.is_to_customer()),
        ..kind.clone()
    };
    Some((kind, has_same_items))
}

/// Like [`with_newest_step`], for the same step with the newest form of its template that it can use.
fn with_newest_template(turn: &Turn<'_>, kind: &SendAttributes) -> Option<(SendAttributes, bool)> {
    let library = turn.environment.library;
    let pinned = PinnedStep { version: kind.version, journey: &kind.journey, step: &kind.step, channel: &kind.channel };
    let newest = library.corrections(pinned, turn.current.version).next()?;
    let is_corrected = newest.version > kind.template_version()
        && newest.has_corrected(library.version(kind.template_version())?, &kind.template);
    is_corrected.then(|| (SendAttributes { corrected_in: Some(newest.version), ..kind.clone() }, false))
}
