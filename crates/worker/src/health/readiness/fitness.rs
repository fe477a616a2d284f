//! Gathers the evidence for this node's fitness to lead, publishes the verdict of [`assess`], and explains it.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_control::clock::ClockVerdict;
use baton_control::system::SystemGroup;
use baton_model::ids::NodeId;
use baton_placement::fitness::{
    Exclusion, Fitness, FitnessEvidence, FitnessHistory, FitnessVerdict, Impairment, assess,
};
use baton_ports::readiness::ReadinessBlocker;
use tokio::time::{Instant, sleep};

use super::NodeReadiness;
use crate::health::clock_agreement::POLL_EVERY;
use crate::leadership::ShardLeadership;

/// This node's earlier verdicts.
pub(super) struct VerdictLog {
    began: Instant,
    history: FitnessHistory,
    last_rank: Fitness,
}

impl VerdictLog {
    pub(super) fn new() -> Self {
        Self { began: Instant::now(), history: FitnessHistory::default(), last_rank: Fitness::Fit }
    }
}

impl NodeReadiness {
    /// Judges the started node after each poll of its peers, and allows or forbids it to stand for election.
    pub async fn watch_fitness(self: Arc<Self>) {
        let Some(ShardLeadership { system, mut clocks, .. }) = self.leadership.get().cloned() else { return };
        while let Some(verdict) = self.judge() {
            system.local().groups.allow_leading(verdict.may_stand());
            tokio::select! {
                () = sleep(POLL_EVERY) => {}
                Ok(()) = clocks.changed() => {}
            }
        }
    }

    /// Describes this node's impairment, if it has that rank among its peers.
    pub(in crate::health) fn impairment_at(&self, rank: Fitness) -> Option<ReadinessBlocker> {
        let impairment = self.judge().filter(|verdict| verdict.rank == rank)?.impairment?;
        Some(describe(&impairment, &self.leadership.get()?.system))
    }

    /// Judges this node now, and publishes the result. Returns `None` until the node has started.
    pub(super) fn judge(&self) -> Option<FitnessVerdict> {
        let leadership = self.leadership.get()?;
        // Locked first, so that older evidence never replaces newer evidence.
        let log = &mut *self.verdicts.lock().unwrap_or_else(PoisonError::into_inner);
        let evidence = self.evidence(leadership);
        let verdict = log.history.settle(assess(&evidence), log.began.elapsed());
        self.fitness.send_replace((verdict.fitness(), evidence.own));
        let before = std::mem::replace(&mut log.last_rank, verdict.rank);
        if let Some(impairment) = verdict.impairment.as_ref().filter(|_| before < Fitness::Degraded) {
            let trouble = describe(impairment, &leadership.system).detail;
            tracing::error!(trouble, "this node is unhealthy: transferring its leadership");
        } else if verdict.rank == Fitness::Fit && before != Fitness::Fit {
            tracing::info!("this node can lead shards again");
        }
        Some(verdict)
    }

    fn evidence(&self, ShardLeadership { system, list, peers, .. }: &ShardLeadership) -> FitnessEvidence {
        let mut evidence = peers.evidence();
        evidence.exclusions = self.exclusions();
        evidence.round_trip_max = system.group().round_trip_max();
        evidence.own.failure.clone_from(&self.failure.borrow());
        evidence.own.providers.clone_from(&self.provider_runs.borrow());
        evidence.own.sync = self.syncs.longest();
        evidence.own.is_confirmed = list.is_confirmed();
        evidence
    }

    pub(super) fn exclusions(&self) -> Vec<Exclusion> {
        let started = self.leadership.get();
        let checks = [
            (Exclusion::Stopping, self.is_stopping()),
            (Exclusion::DiskFull, self.disk_is_low()),
            (Exclusion::Certificate, self.certificate_fault.borrow().is_some()),
            (Exclusion::Clock, started.is_some_and(|node| node.clocks.borrow().verdict != ClockVerdict::Agrees)),
            (Exclusion::Removed, started.is_some_and(|node| node.system.is_removed())),
            (Exclusion::Restricted, started.is_some_and(|node| !node.system.topology().may_lead(node.system.node()))),
        ];
        checks.into_iter().filter_map(|(exclusion, applies)| applies.then_some(exclusion)).collect()
    }
}

fn describe(impairment: &Impairment, system: &SystemGroup) -> ReadinessBlocker {
    let names =
        |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| format!("node {node}")).collect::<Vec<_>>().join(" and ");
    let (reason, cause) = match impairment {
        Impairment::Failure(failure) => ("sick", failure.clone()),
        Impairment::SlowDisk(sync) => {
            ("sick", format!("the disk is slow or hangs: a sync has taken {} ms", sync.as_millis()))
        }
        Impairment::Inbound(nodes) => {
            let topology = system.topology();
            let address = topology.nodes.get(&system.node()).map_or("its peer port", |node| &node.peer_address);
            let advice = "check firewalls, DNS and node.peer";
            ("unreachable", format!("{} cannot connect to this node at {address}: {advice}", names(nodes)))
        }
        Impairment::Outbound(nodes) => {
            let advice = "check DNS, egress rules and the network's latency";
            ("network", format!("this node gets calls but no responses from {}: {advice}", names(nodes)))
        }
        Impairment::Links(links) => {
            let link = |(node, round_trip): (&NodeId, &Option<Duration>)| match round_trip {
                Some(round_trip) => format!("a round trip to node {node} takes {} ms", round_trip.as_millis()),
                None => format!("the link to node {node} is broken"),
            };
            ("network", links.iter().map(link).collect::<Vec<_>>().join(", "))
        }
        Impairment::Providers(providers) => {
            let providers = Vec::from_iter(providers.iter().map(String::as_str)).join(", ");
            let advice = "check its egress rules, DNS and `delivery` section";
            ("provider", format!("this node fails to use provider {providers}, although another node can: {advice}"))
        }
        Impairment::Unconfirmed => {
            ("unconfirmed", "this node cannot confirm its suppression list, although others can".to_owned())
        }
    };
    ReadinessBlocker { reason, detail: format!("{cause}; it leaves leadership to healthier nodes where it can") }
}
