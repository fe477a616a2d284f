//! Delivery in the simulated server: it requests a permit from the customer, makes an attempt, reports the outcome, and
//! retries unless that is final.

use baton_customer::{AttemptOutcome, CommandResponse, CustomerCommand, DeliveryPermit, PermitResponse, ProviderReply};
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::outcome::CommitStatus;

use super::{CommandPurpose, RETRY_WAIT_MS, ServerContext, SimServer};
use crate::simulation::output::{NodeOutput, SimAttempt};

/// How an attempt ended.
#[derive(Debug, Clone)]
pub(in crate::simulation) struct SimAttemptResult {
    customer: CustomerId,
    attempt: baton_customer::AttemptId,
    outcome: AttemptOutcome,
}

impl SimServer {
    /// Requests a permit for each send that is ready.
    pub(super) fn deliver(&mut self, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &mut self.open_epoch else { return };
        let epoch = open_epoch.chain.epoch();
        let mut ready = Vec::new();
        for (send, waiting) in &mut open_epoch.outbox {
            if waiting.ready_at.is_some_and(|from| from <= context.now) {
                waiting.ready_at = None;
                ready.push((*send, waiting.customer.clone()));
            }
        }
        for (send, customer) in ready {
            if self.attempts.begin(send, QueueId::Unnamed) {
                self.send(&customer, CommandPurpose::Permit(send), CustomerCommand::Permit { send, epoch });
            }
        }
    }

    /// Records the outcome of an attempt that this process began.
    pub fn on_attempt_ended(&mut self, attempt: &SimAttempt, outcome: AttemptOutcome) {
        let SimAttempt { send, customer, attempt_id: attempt, .. } = attempt.clone();
        self.attempts.end(send, SimAttemptResult { customer, attempt, outcome });
    }

    /// Sends the unreported outcomes of attempts to their customers.
    pub(super) fn report_outcomes(&mut self) {
        let unreported: Vec<SendId> = self.attempts.unreported().map(|(send, _)| send).collect();
        for send in unreported {
            let Some(SimAttemptResult { customer, attempt, outcome }) = self.attempts.begin_report(send) else {
                continue;
            };
            let command = CustomerCommand::Settle {
                send,
                attempt: Some(attempt),
                outcome,
                provider_reply: ProviderReply::default(),
            };
            self.send(&customer, CommandPurpose::Settle(send), command);
        }
    }

    /// Schedules a retry or removes the send from the outbox, once the outcome of its attempt is applied.
    pub(super) fn on_outcome_applied(&mut self, send: SendId, now: u64) {
        let Some(ended) = self.attempts.report_applied(send) else { return };
        let Some(open_epoch) = &mut self.open_epoch else { return };
        if !is_retryable(&ended.outcome) {
            open_epoch.outbox.remove(&send);
        } else if let Some(waiting) = open_epoch.outbox.get_mut(&send) {
            waiting.ready_at = Some(now + RETRY_WAIT_MS);
        }
    }

    /// Handles a permit whose epoch has ended. The provider is not called.
    pub(super) fn on_late_permit(
        &mut self,
        send: SendId,
        customer: &CustomerId,
        response: &CommandResponse,
        status: CommitStatus,
    ) {
        match (status, response) {
            (
                CommitStatus::Applied(_) | CommitStatus::Unknown,
                CommandResponse::Permit(PermitResponse::Given(permitted)),
            ) => {
                let outcome = AttemptOutcome::NotAttempted(Reason::new(ReasonCode::Internal, "the epoch is over"));
                self.attempts
                    .end(send, SimAttemptResult { customer: customer.clone(), attempt: permitted.attempt, outcome });
            }
            _ => self.attempts.cancel(send),
        }
    }
}

pub(super) fn begin(permitted: &DeliveryPermit, customer: CustomerId, epoch: Epoch, context: &mut ServerContext<'_>) {
    let send = permitted.send;
    let which = permitted.attempt;
    context.outputs.push(NodeOutput::Attempted(SimAttempt { send, customer, epoch, attempt_id: which }));
}

fn is_retryable(outcome: &AttemptOutcome) -> bool {
    matches!(outcome, AttemptOutcome::Failed(_) | AttemptOutcome::NotAttempted(_) | AttemptOutcome::Unknown(_))
}
