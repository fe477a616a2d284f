//! Steers a replay to a message that was sent below data format 8. Such a message has no stored render inputs, so only
//! a replay can show or resend it, and today's rules must neither lose it nor give it another event.

use std::sync::Arc;

use baton_model::event::EventKind;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::value::Fields;

use super::{HistoryReplayer, to_incoming_event};
use crate::{HistoryInput, HistoryRow, profile};

const LAST_FORMAT_WITHOUT_RENDER_INPUTS: DataFormat = DataFormat(7);

/// Prepares an input that names no data format. Journeys took such events in their order of arrival, as they still do
/// with events whose sender states no time.
pub(super) fn as_sent(mut row: HistoryRow) -> HistoryRow {
    if row.format.is_some() {
        return row;
    }
    if let HistoryInput::Event { event, .. } = &mut row.input
        && event.kind != EventKind::Identify
        && !profile::is_statement(&to_incoming_event(event, Fields::new()))
    {
        Arc::make_mut(event).client_timestamp = None;
    }
    HistoryRow { format: Some(LAST_FORMAT_WITHOUT_RENDER_INPUTS), ..row }
}

impl HistoryReplayer {
    /// Returns the pending send that stands for `sent`, whose id in the recorded inputs is `id`. Ids follow from the
    /// count of a journey's runs, which is higher in the replay if today's rules admit an event that was refused.
    pub(super) fn counterpart(&self, id: SendId, sent: &OutboundMessage) -> Option<&OutboundMessage> {
        let is_same = |send: &&OutboundMessage| {
            (&send.kind.journey, &send.kind.step, &send.kind.channel, send.decided_at)
                == (&sent.kind.journey, &sent.kind.step, &sent.kind.channel, sent.decided_at)
        };
        self.customer.sections().ledger.pending().filter(is_same).max_by_key(|send| send.id == id)
    }
}
