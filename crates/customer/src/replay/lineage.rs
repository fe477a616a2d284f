//! Translates the send ids in a restored history. Send ids are derived from the *lineage*, the id of the original
//! cluster, which a restore below format 8 did not keep. A replay would then derive other ids, and recorded outcomes
//! would match no send.

use std::collections::BTreeMap;

use baton_model::ids::{ClusterId, SendId};

use super::RecordedHistory;
use crate::{Customer, DecisionSettings, HistoryInput};

impl RecordedHistory {
    /// Renames every send that the customer still has to the id that a replay gives it. Returns the new id of `wanted`.
    pub fn rename_sends(
        &mut self,
        customer: &Customer,
        cluster: ClusterId,
        settings: &DecisionSettings,
        wanted: SendId,
    ) -> SendId {
        let ledger = customer.sections().ledger;
        let lineage = settings.lineage.unwrap_or(cluster);
        let derived: BTreeMap<SendId, SendId> = ledger
            .sends()
            .iter()
            .filter(|send| !ledger.is_resend_or_retry(send.id))
            .map(|send| {
                (send.id, SendId::derive(lineage, send.enrolment, &send.kind.step, send.visit, &send.kind.channel))
            })
            .collect();
        let renamed = |send: SendId| derived.get(&send).copied().unwrap_or(send);
        for row in &mut self.inputs {
            match &mut row.input {
                HistoryInput::Permit { send, .. }
                | HistoryInput::Outcome { send, .. }
                | HistoryInput::OutcomeNoted { send, .. }
                | HistoryInput::Attempted { send, .. }
                | HistoryInput::Report { send, .. }
                | HistoryInput::SuspectedBounce { send, .. }
                | HistoryInput::MachineReport { send, .. }
                | HistoryInput::ChannelLeft { send, .. }
                | HistoryInput::Redelivered { send, .. }
                | HistoryInput::Overdue { send, .. } => *send = renamed(*send),
                // The id of a retry follows from the id that it replaces.
                HistoryInput::Resent { send, new_send, .. } if *new_send != send.retry() => *send = renamed(*send),
                _ => {}
            }
        }
        renamed(wanted)
    }
}
