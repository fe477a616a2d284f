//! Publishing, and every shard's adoption of what was published.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_journey::document::Kind;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::text_id::JourneyId;
use baton_placement::operation::Step;
use baton_ports::gateway::{
    ApplyReport, ApplyRequest, Definitions, DefinitionsError, DocumentView, SimulateError, TemplatePreview,
    TemplateRequest, TestError, TestMessage, Tested,
};
use baton_rpc::steer;
use baton_storage::records::ShardRecord;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};

use super::Gateway;
use crate::system::topology::Topology;

/// How long a publish waits for every shard to decide under it. Those that do not by then are listed.
const ADOPT_WAIT: Duration = Duration::from_secs(10);

/// How often a publish looks whether a shard decides under it yet.
const ADOPT_RETRY: Duration = Duration::from_millis(5);

/// How long another node may take to say so.
const ASK_MAX: Duration = Duration::from_secs(1);

impl Definitions for Gateway {
    fn apply(&self, request: ApplyRequest) -> BoxFuture<'_, Result<ApplyReport, DefinitionsError>> {
        let apply = async move {
            if self.readiness.disk_is_low() {
                return Err(DefinitionsError::Unavailable { reason: "the disk is almost full".to_owned() });
            }
            let mut report = self.definitions.apply(&request).await?;
            if !request.dry_run {
                report.pending = self.adopt(report.version, request.wait).await;
            }
            Ok(report)
        };
        apply.boxed()
    }

    fn get(
        &self,
        kind: String,
        id: String,
        version: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<DocumentView, DefinitionsError>> {
        self.definitions.view(kind, id, version).boxed()
    }

    fn list(&self, kind: Option<String>) -> BoxFuture<'_, Result<Vec<DocumentView>, DefinitionsError>> {
        let list = async move {
            if let Some(kind) = kind.clone().filter(|kind| Kind::named(kind).is_none()) {
                return Err(DefinitionsError::NotFound { kind, id: "*".to_owned() });
            }
            let mut views = self.definitions.views().await?;
            views.retain(|view| kind.as_ref().is_none_or(|kind| *kind == view.kind));
            Ok(views)
        };
        list.boxed()
    }

    fn check_unused(
        &self,
        deleted: Vec<String>,
        running: BTreeSet<(JourneyId, DefinitionsVersion)>,
    ) -> BoxFuture<'_, Result<(), DefinitionsError>> {
        self.definitions.check_unused(deleted, running).boxed()
    }

    fn preview_template(&self, request: TemplateRequest) -> BoxFuture<'_, Result<TemplatePreview, SimulateError>> {
        self.look_at_template(request).boxed()
    }

    fn send_test(&self, message: TestMessage) -> BoxFuture<'_, Result<Tested, TestError>> {
        self.deliver_test(message).boxed()
    }
}

impl Gateway {
    /// Waits until every shard decides under a version. Lists those that do not: at once, or after [`ADOPT_WAIT`].
    async fn adopt(&self, version: DefinitionsVersion, wait: bool) -> Vec<ShardId> {
        let deadline = tokio::time::Instant::now() + if wait { ADOPT_WAIT } else { Duration::ZERO };
        let topology = self.system.topology();
        let adopting = topology.shards.values().map(async |record| {
            loop {
                if self.adopted(record, &topology).await >= Some(version) {
                    return None;
                }
                if tokio::time::Instant::now() >= deadline {
                    return Some(record.shard);
                }
                tokio::time::sleep(ADOPT_RETRY).await;
            }
        });
        join_all(adopting).await.into_iter().flatten().collect()
    }

    /// The documents under which a shard decides, as its replica here has applied it, or else that of the first node that says so.
    async fn adopted(&self, record: &ShardRecord, topology: &Topology) -> Option<DefinitionsVersion> {
        let here = topology.replica_on(record.shard, self.here.node);
        if let Some(served) = here.and_then(|_| self.shards.get(record.shard)) {
            return Some(served.group.gate().definitions_version);
        }
        for placed in record.replicas.iter().filter(|placed| placed.node != self.here.node) {
            let Some(node) = topology.nodes.get(&placed.node) else { continue };
            let asked = steer(&self.peers, &node.peer_address, record.shard, Step::Look, ASK_MAX).await;
            if let Some(there) = asked.ok().filter(|there| there.replica.is_some()) {
                return Some(there.definitions_version);
            }
        }
        None
    }
}
