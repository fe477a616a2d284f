//! Send ids of other clusters in a history. A restore below format 8 did not keep the lineage, so the ids from before it are not those that
//! a replay derives, and recorded outcomes would belong to no send.

use std::collections::BTreeMap;

use baton_model::ids::{ClusterId, SendId};

use super::Recorded;
use crate::{Customer, Input, Settings};

impl Recorded {
    /// Renames every send that the customer still knows to the id that a replay gives it, and returns that id of `wanted`.
    pub fn rename_sends(
        &mut self,
        customer: &Customer,
        cluster: ClusterId,
        settings: &Settings,
        wanted: SendId,
    ) -> SendId {
        let ledger = customer.sections().ledger;
        let lineage = settings.lineage.unwrap_or(cluster);
        let derived: BTreeMap<SendId, SendId> = ledger
            .sends()
            .iter()
            .filter(|send| !ledger.is_requested(send.id))
            .map(|send| {
                (send.id, SendId::derive(lineage, send.enrolment, &send.kind.step, send.visit, &send.kind.channel))
            })
            .collect();
        let renamed = |send: SendId| derived.get(&send).copied().unwrap_or(send);
        for row in &mut self.inputs {
            match &mut row.input {
                Input::Permit { send, .. }
                | Input::Outcome { send, .. }
                | Input::OutcomeNoted { send, .. }
                | Input::Attempted { send, .. }
                | Input::Report { send, .. }
                | Input::Redelivered { send, .. }
                | Input::Overdue { send, .. } => *send = renamed(*send),
                // The id of a retry follows from the id that it replaces.
                Input::Resent { send, again, .. } if *again != send.retry() => *send = renamed(*send),
                _ => {}
            }
        }
        renamed(wanted)
    }
}
