//! Publishes documents, and waits until every shard has adopted them.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_control::definitions::requests::{ApplyReport, ApplyRequest, DeleteSelection};
use baton_control::system::topology::Topology;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_placement::operation::MembershipStep;
use baton_ports::errors::DefinitionsError;
use baton_rpc::peer::membership_step::request_step;
use baton_storage::records::ShardRecord;
use futures::future::join_all;

use super::DefinitionService;

/// How long a publish waits for every shard to decide under it. Those that do not by then are listed.
const ADOPT_WAIT: Duration = Duration::from_secs(10);

/// How often a publish looks whether a shard decides under it yet.
const ADOPT_RETRY: Duration = Duration::from_millis(5);

/// How long another node may take to say so.
const ASK_MAX: Duration = Duration::from_secs(1);

impl DefinitionService {
    pub(crate) async fn publish(&self, mut request: ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        self.check_disk()?;
        if request.delete != DeleteSelection::Nothing {
            request.finished = Box::pin(self.journeys.finished_broadcasts()).await;
        }
        let mut report = self.definitions.apply(&request).await?;
        self.journeys.count_outdated(&mut report.consequences).await;
        if !request.dry_run {
            report.pending = self.adopt(report.version, request.wait).await;
        }
        Ok(report)
    }

    pub(crate) fn check_disk(&self) -> Result<(), DefinitionsError> {
        if self.readiness.disk_is_low() {
            return Err(DefinitionsError::Unavailable { reason: "the disk is almost full".to_owned() });
        }
        Ok(())
    }

    /// Waits until every shard decides under a version. Lists those that do not: at once, or after [`ADOPT_WAIT`].
    pub(crate) async fn adopt(&self, version: DefinitionsVersion, wait: bool) -> Vec<ShardId> {
        let deadline = tokio::time::Instant::now() + if wait { ADOPT_WAIT } else { Duration::ZERO };
        let mut done = BTreeSet::new();
        loop {
            // A shard may be split meanwhile.
            let topology = self.system.topology();
            let open = topology.shards.values().filter(|record| !done.contains(&record.shard));
            let adopted =
                join_all(open.map(async |record| {
                    (self.adopted(record, &topology).await >= Some(version)).then_some(record.shard)
                }))
                .await;
            done.extend(adopted.into_iter().flatten());
            let pending: Vec<_> = topology.shards.keys().copied().filter(|shard| !done.contains(shard)).collect();
            if pending.is_empty() || tokio::time::Instant::now() >= deadline {
                return pending;
            }
            tokio::time::sleep(ADOPT_RETRY).await;
        }
    }

    /// The documents under which a shard decides, as its replica here has applied it, or else that of the first node that says so.
    async fn adopted(&self, record: &ShardRecord, topology: &Topology) -> Option<DefinitionsVersion> {
        let here = topology.replica_on(record.shard, self.system.node());
        if let Some(served) = here.and_then(|_| self.shards.get(record.shard)) {
            return Some(served.group.gate().definitions_version);
        }
        for placed in record.replicas.iter().filter(|placed| placed.node != self.system.node()) {
            let Some(node) = topology.nodes.get(&placed.node) else { continue };
            let asked =
                request_step(&self.forwarder.peers, &node.peer_address, record.shard, MembershipStep::Inspect, ASK_MAX)
                    .await;
            if let Some(there) = asked.ok().filter(|there| there.replica.is_some()) {
                return Some(there.definitions_version);
            }
        }
        None
    }
}
