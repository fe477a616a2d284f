//! The job that reviews the [recent outcomes](baton_stats::delivery) of all messages, and turns automatic kill switches
//! on and off. It runs on the controller and keeps no state, so neither the number of nodes nor a restart changes its
//! verdicts.

mod reading;
mod verdicts;

use std::sync::Arc;
use std::time::Duration;

use baton_config::DeliveryConfig;
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_model::format::DataFormat;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::status::RpcError;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_worker::job_runner::Job;
use tokio::time::sleep;

pub use self::reading::OutcomeReader;
use self::verdicts::{Evidence, Verdict};

const REVIEW_INTERVAL: Duration = Duration::from_secs(2);

/// A node that takes longer is left out of one review.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The parts of the job.
pub struct DeliveryReview {
    /// Reads the shards that this node leads.
    pub outcomes: Arc<OutcomeReader>,
    /// Reaches the leaders of the other shards.
    pub forwarder: Forwarder,
    /// The configured limits.
    pub limits: DeliveryConfig,
}

impl DeliveryReview {
    /// Returns the job.
    pub fn job(self) -> Job {
        let review = Arc::new(self);
        Job::continuous("delivery-review", &review, Self::run).on_controller(&review.outcomes.customers.system)
    }

    async fn run(self: Arc<Self>) -> Result<(), RpcError> {
        loop {
            sleep(REVIEW_INTERVAL).await;
            if self.outcomes.customers.system.format() < DataFormat::DELIVERY_REVIEW {
                continue;
            }
            let mut verdicts = self.review(pb::OutcomeQuery::default()).await;
            if verdicts.iter().any(Verdict::quotes_provider) {
                verdicts = self.review(pb::OutcomeQuery { with_reasons: true }).await;
            }
            for verdict in verdicts {
                self.apply(verdict).await?;
            }
        }
    }

    /// The shards that respond are a fair sample of all, so an outage of others does not suspend the review. A failed
    /// probe may be in any shard, however, so a switch is turned off only if all respond.
    async fn review(&self, query: pb::OutcomeQuery) -> Vec<Verdict> {
        let customers = &self.outcomes.customers;
        let there = |channel, query| async move {
            PeerServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX).read_outcomes(query).await
        };
        let here = self.outcomes.read_here(query);
        let responses =
            self.forwarder.query_known_leaders(CallDeadline::after(READ_TIMEOUT), &query, here, there).await;
        let is_complete = responses.iter().all(|response| response.result.is_ok()) && self.forwarder.has_all_leaders();
        let buckets = responses.into_iter().filter_map(|response| response.result.ok()).flat_map(|it| it.buckets);
        let evidence = Evidence::new(buckets, customers.definitions.newest().current(), customers.clock.now());
        let mut verdicts = evidence.verdicts(&customers.system.topology().kill_switches, &self.limits);
        verdicts.retain(|verdict| is_complete || verdict.reason.is_some());
        verdicts
    }

    async fn apply(&self, Verdict { scope, reason }: Verdict) -> Result<(), RpcError> {
        let customers = &self.outcomes.customers;
        let now = customers.clock.now();
        let current = customers.system.kill_switches(now).into_iter().find(|switch| switch.scope == scope);
        if current.as_ref().map(|switch| &switch.hold.reason) == reason.as_ref() {
            return Ok(());
        }
        let by = AuditActor::component(SendingPause::BY_REPUTATION);
        let owner = by.owner()?;
        let since = current.as_ref().map_or(now, |switch| switch.hold.since);
        let pause = reason.map(|reason| SendingPause { by: owner, reason, since, until: None });
        let is_on = pause.is_some();
        let call = AuditedCall::new(format!("kill-switch {scope}{}", if is_on { "" } else { " --off" }), &by);
        let set = |update: &mut TopologyUpdate| {
            // An operator may have changed the switch since the review.
            let stored = update.kill_switch(&scope, now);
            if stored == current.as_ref() {
                update.set_kill_switch(&scope, pause, now);
            }
            Ok(())
        };
        if is_on && current.is_some() {
            // Only the provider's words have changed. The audit log does not keep those.
            customers.system.update_topology(set).await?;
        } else {
            customers.system.administer(call, set).await?;
        }
        customers.system.refresh().await.map_err(ClusterError::unavailable)?;
        log(&scope, current.is_some(), is_on);
        Ok(())
    }
}

fn log(scope: &KillSwitchScope, was_on: bool, is_on: bool) {
    if !is_on {
        tracing::info!(%scope, "resumed sending, because messages arrive again");
    } else if !was_on {
        tracing::error!(%scope, "paused sending because of bounces, complaints or undelivered messages");
    }
}
