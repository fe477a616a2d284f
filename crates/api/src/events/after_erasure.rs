//! Puts the opt-outs in an erased customer's rejected events on the suppression list. A shop that closes an account
//! often sends them just after the erasure, and they must also apply if the person returns under another id.

use baton_customer::{is_statement, opt_outs_in};
use baton_model::erasure::{RetainedOptOut, RetainedState};

use baton_model::reason::ReasonCode;
use baton_model::suppression::{SuppressionCause, SuppressionScope};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_rpc::status::RpcError;
use baton_storage::records::erasures;
use baton_worker::shards::ServedShard;

use super::{LocalEvents, NO_LEADER};

/// What one event of a batch opts out of.
pub(super) struct StatedOptOut {
    index: usize,
    customer: CustomerId,
    opt_outs: RetainedState,
}

impl LocalEvents {
    pub(super) fn stated_opt_outs(&self, events: &[IngestEvent]) -> Vec<StatedOptOut> {
        let now = self.customers.clock.now();
        let stated = |(index, one): (usize, &IngestEvent)| {
            let opt_outs = is_statement(&one.event).then(|| opt_outs_in([(&one.event, now)]))?;
            (opt_outs != RetainedState::default()).then(|| StatedOptOut {
                index,
                customer: one.customer.clone(),
                opt_outs,
            })
        };
        events.iter().enumerate().filter_map(stated).collect()
    }

    /// Lists the opt-outs whose events were rejected because of an erasure. If that fails, the sender must try again.
    pub(super) async fn list_opt_outs_of_erased(
        &self,
        served: &ServedShard,
        stated: Vec<StatedOptOut>,
        outcomes: &mut [EventOutcome],
    ) {
        for StatedOptOut { index, customer, opt_outs } in stated {
            let outcome = &mut outcomes[index];
            if matches!(outcome, EventOutcome::Rejected { reason, .. } if reason.code == ReasonCode::Erased)
                && Box::pin(self.add_to_list(served, &customer, opt_outs)).await.is_err()
            {
                *outcome = NO_LEADER;
            }
        }
    }

    async fn add_to_list(
        &self,
        served: &ServedShard,
        customer: &CustomerId,
        stated: RetainedState,
    ) -> Result<(), RpcError> {
        let id = self.list.hasher().map_err(ClusterError::from)?.erasure_id(customer);
        let tombstone = served.read(move |records| erasures::tombstone(records, id)).await?;
        let Some(tombstone) = tombstone.filter(|tombstone| tombstone.allowed.is_none()) else { return Ok(()) };
        if self.list.has_authors() {
            let listed = self.list.list_opt_outs_of_erased(customer, &tombstone, &stated).await;
            return Ok(listed.map_err(ClusterError::from)?);
        }
        // Data format 10 knows no purposes, and an erased customer has no other consent.
        let denied = stated.denied.into_values().map(|at| (SuppressionScope::Marketing, at));
        let unsubscribed = stated.unsubscribed.into_iter().map(|(topic, at)| (SuppressionScope::of_topic(&topic), at));
        let opt_out = |(scope, at)| RetainedOptOut { cause: SuppressionCause::Unsubscribe, scope, at };
        let opt_outs: Vec<_> = denied.chain(unsubscribed).map(opt_out).collect();
        Ok(self.list.add_after_erasure(tombstone, &opt_outs).await.map_err(ClusterError::from)?)
    }
}
