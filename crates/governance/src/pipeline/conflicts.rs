//! Which journeys hold back another journey's message. Nothing that is decided depends on this.

use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::JourneyId;

use super::{Subject, caps, spacing};
use crate::ledger::Ledger;
use crate::world::World;

/// The other journeys whose messages have just made a send wait, or be dropped. Empty if it already lacked a place `before`.
pub(crate) fn blockers(
    send: &OutboundMessage,
    before: Option<&SendState>,
    ledger: &Ledger,
    world: &World<'_>,
) -> Vec<JourneyId> {
    let cause = |state: &SendState| {
        let code = state.reason()?.code;
        matches!(code, ReasonCode::FrequencyCap | ReasonCode::Outranked | ReasonCode::MinGap).then_some(code)
    };
    let code = cause(&send.state).filter(|_| before.and_then(cause).is_none());
    let Some((code, message)) = code.and_then(|code| Some((code, world.message(send)?))) else { return Vec::new() };
    let subject = Subject { send, message: &message, ledger, world };
    let mut journeys = if code == ReasonCode::MinGap { spacing::blockers(&subject) } else { caps::blockers(&subject) };
    journeys.retain(|journey| *journey != send.kind.journey);
    journeys.sort();
    journeys.dedup();
    journeys
}
