//! Publishes documents, and waits until every shard has adopted the new version, that is, uses it for decisions.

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

/// How long a publish waits for all shards to adopt it. The response lists those that have not.
const ADOPT_WAIT: Duration = Duration::from_secs(10);

/// How often a publish polls the shards.
const ADOPT_RETRY: Duration = Duration::from_millis(5);

/// How long another node may take to report a shard's version.
const PEER_CALL_MAX: Duration = Duration::from_secs(1);

impl DefinitionService {
    pub(crate) async fn publish(&self, mut request: ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        self.check_disk()?;
        if request.delete != DeleteSelection::Nothing {
            request.finished = Box::pin(self.journeys.finished_broadcasts()).await;
        }
        let ApplyRequest { dry_run, wait, .. } = request;
        let mut report = self.journeys.apply(request).await?;
        self.journeys.warn_about_running(&mut report.consequences).await;
        if !dry_run {
            report.pending = self.wait_for_adoption(report.version, wait).await;
        }
        Ok(report)
    }

    pub(crate) fn check_disk(&self) -> Result<(), DefinitionsError> {
        if self.readiness.disk_is_low() {
            return Err(DefinitionsError::Unavailable { reason: "the disk is almost full".to_owned() });
        }
        Ok(())
    }

    /// Returns the shards that have not adopted `version`. With `wait`, it first waits for them for up to
    /// [`ADOPT_WAIT`].
    pub(crate) async fn wait_for_adoption(&self, version: DefinitionsVersion, wait: bool) -> Vec<ShardId> {
        let deadline = tokio::time::Instant::now() + if wait { ADOPT_WAIT } else { Duration::ZERO };
        let mut done = BTreeSet::new();
        loop {
            // A shard may be split meanwhile.
            let topology = self.system.topology();
            let open = topology.shards.values().filter(|record| !done.contains(&record.shard));
            let adopted = join_all(open.map(async |record| {
                (self.adopted_version(record, &topology).await >= Some(version)).then_some(record.shard)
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

    /// Returns the version that a shard uses, from the local replica or else from the first node that reports one.
    async fn adopted_version(&self, record: &ShardRecord, topology: &Topology) -> Option<DefinitionsVersion> {
        let here = topology.replica_on(record.shard, self.system.node());
        if let Some(served) = here.and_then(|_| self.shards.get(record.shard)) {
            return Some(served.group.gate().definitions_version);
        }
        for placed in record.replicas.iter().filter(|placed| placed.node != self.system.node()) {
            let Some(node) = topology.nodes.get(&placed.node) else { continue };
            let response = request_step(
                &self.forwarder.peers,
                &node.peer_address,
                record.shard,
                MembershipStep::Inspect,
                PEER_CALL_MAX,
            )
            .await;
            if let Some(there) = response.ok().filter(|there| there.replica.is_some()) {
                return Some(there.definitions_version);
            }
        }
        None
    }
}
