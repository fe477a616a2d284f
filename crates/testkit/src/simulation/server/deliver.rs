//! The outbox: a permit, an attempt, its outcome, and again later if that is not the last word.

use baton_customer::{AttemptOutcome, CommandResponse, CustomerCommand, DeliveryPermit, PermitResponse, ProviderReply};
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::outcome::CommitStatus;

use super::{MOMENT, Purpose, Server, Setting};
use crate::simulation::said::{Attempt, Said};

/// How an attempt ended.
#[derive(Debug, Clone)]
pub(in crate::simulation) struct Ended {
    customer: CustomerId,
    attempt: baton_customer::AttemptId,
    outcome: AttemptOutcome,
}

impl Server {
    /// Asks for permits.
    pub(super) fn deliver(&mut self, setting: &mut Setting<'_>) {
        let Some(reign) = &mut self.reign else { return };
        let epoch = reign.chain.epoch();
        let mut ready = Vec::new();
        for (send, waiting) in &mut reign.outbox {
            if waiting.from.is_some_and(|from| from <= setting.now) {
                waiting.from = None;
                ready.push((*send, waiting.customer.clone()));
            }
        }
        for (send, customer) in ready {
            if self.attempts.begin(send, QueueId::Unnamed) {
                self.send(&customer, Purpose::Permit(send), CustomerCommand::Permit { send, epoch });
            }
        }
    }

    /// An attempt that this process began has ended.
    pub fn attempted(&mut self, attempt: &Attempt, outcome: AttemptOutcome) {
        let Attempt { send, customer, which: attempt, .. } = attempt.clone();
        self.attempts.end(send, Ended { customer, attempt, outcome });
    }

    /// Tells customers how their attempts ended.
    pub(super) fn tell_outcomes(&mut self) {
        let untold: Vec<SendId> = self.attempts.unreported().map(|(send, _)| send).collect();
        for send in untold {
            let Some(Ended { customer, attempt, outcome }) = self.attempts.begin_report(send) else { continue };
            let command =
                CustomerCommand::Settle { send, attempt: Some(attempt), outcome, asked: ProviderReply::default() };
            self.send(&customer, Purpose::Settle(send), command);
        }
    }

    /// The end of an attempt is applied: another one follows after a moment, or none.
    pub(super) fn settled(&mut self, send: SendId, now: u64) {
        let Some(ended) = self.attempts.report_applied(send) else { return };
        let Some(reign) = &mut self.reign else { return };
        if !comes_again(&ended.outcome) {
            reign.outbox.remove(&send);
        } else if let Some(waiting) = reign.outbox.get_mut(&send) {
            waiting.from = Some(now + MOMENT);
        }
    }

    /// A permit of an epoch that is over: nobody is asked any more.
    pub(super) fn permit_is_late(
        &mut self,
        send: SendId,
        customer: &CustomerId,
        answer: &CommandResponse,
        told: CommitStatus,
    ) {
        match (told, answer) {
            (
                CommitStatus::Applied(_) | CommitStatus::Unknown,
                CommandResponse::Permit(PermitResponse::Given(permitted)),
            ) => {
                let outcome = AttemptOutcome::NotAttempted(Reason::new(ReasonCode::Internal, "the epoch is over"));
                self.attempts.end(send, Ended { customer: customer.clone(), attempt: permitted.attempt, outcome });
            }
            _ => self.attempts.cancel(send),
        }
    }
}

pub(super) fn begin(permitted: &DeliveryPermit, customer: CustomerId, epoch: Epoch, setting: &mut Setting<'_>) {
    let send = permitted.send;
    let which = permitted.attempt;
    setting.said.push(Said::Attempted(Attempt { send, customer, epoch, which }));
}

/// Whether the sender makes another attempt after this.
fn comes_again(outcome: &AttemptOutcome) -> bool {
    matches!(outcome, AttemptOutcome::Failed(_) | AttemptOutcome::NotAttempted(_) | AttemptOutcome::Unknown(_))
}
