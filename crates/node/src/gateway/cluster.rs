//! What operators ask.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::catch_up::Preview;
use baton_model::ids::{NodeId, ShardId};
use baton_model::kill_switch::KillSwitch;
use baton_placement::balancer::Balancer;
use baton_ports::gateway::{
    AskError, CheckReport, Cluster, ClusterError, ClusterSettings, ClusterView, DiagnosticFile, Invitation, JoinToken,
    NodeView, ShardView,
};
use baton_ports::readiness::Readiness;
use baton_storage::records::{NodeRecord, join_token};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use jiff::Timestamp;

use super::Gateway;
use super::check::VIOLATIONS_MAX;
use crate::birth::draw_token;
use crate::clock::TestClock;
use crate::diagnostics::diagnostics;
use crate::system::audit::{self, Call};
use crate::system::topology::Topology;

/// The wait before a row that has not come yet is looked for again.
const SETTLE_AGAIN_AFTER: Duration = Duration::from_millis(50);

impl Cluster for Gateway {
    fn view(&self) -> BoxFuture<'_, Result<ClusterView, ClusterError>> {
        let obstacles = self.readiness.obstacles().into_iter().map(|obstacle| obstacle.detail).collect();
        let topology = self.system.topology();
        let lags = self.vitals.lags();
        let known = topology.nodes.values().map(|node| (node.node, self.known_node(node, &lags)));
        let mut nodes: BTreeMap<_, _> = known.collect();
        let (here, address) = (self.here.node, self.here.grpc_address.clone());
        // A node that the cluster does not know yet has neither.
        let (zone, capacity) = nodes.remove(&here).map(|node| (node.zone, node.capacity)).unwrap_or_default();
        let this = NodeView {
            node: here,
            address,
            obstacles,
            zone,
            capacity,
            duty: String::new(),
            event_warnings: self.event_warnings.told(),
            failing_providers: self.providers.failing(),
            delivery_problems: self.providers.problems(&self.list),
            delivery_warnings: self.providers.warnings(),
            running: Some(self.vitals.running()),
            lag_entries: 0,
            away_since: None,
        };
        nodes.insert(here, this);
        for (node, record) in &topology.duties {
            if let Some(view) = nodes.get_mut(node) {
                view.duty = audit::duty(record);
            }
        }
        // Also those without a replica here: of one without a leader no other node may tell.
        let served = self.shards.all().into_iter().map(|served| served.shard);
        let shards: BTreeSet<ShardId> = topology.shards.keys().copied().chain(served).collect();
        let shards = shards.into_iter().map(|shard| self.shard_view(shard, &topology)).collect();
        let balancer = &topology.balancer;
        let balancer = Balancer { paused: balancer.paused_at(self.system.now()).cloned(), ..balancer.clone() };
        let view = ClusterView {
            balancer,
            cluster: self.cluster,
            nodes: nodes.into_values().collect(),
            shards,
            definitions_version: self.definitions.version(),
            kill_switches: self.kill_switches(),
            catch_up: topology.catch_up(),
            format: topology.format(),
            controller: self.system.leader(),
        };
        futures::future::ready(Ok(view)).boxed()
    }

    fn check(&self) -> BoxFuture<'_, Result<CheckReport, ClusterError>> {
        let check = async move {
            let mut total = CheckReport::default();
            for served in self.led() {
                let report = self.check_shard(&served).await.map_err(|error| unavailable(&error))?;
                total.customers += report.customers;
                total.enrolments += report.enrolments;
                total.timers += report.timers;
                total.equal_replicas += report.equal_replicas;
                total.uncompared_replicas += report.uncompared_replicas;
                total.violations.extend(report.violations);
                total.violations.truncate(VIOLATIONS_MAX);
            }
            Ok(total)
        };
        check.boxed()
    }

    fn preview_catch_up(&self, drop_before: Option<Timestamp>) -> BoxFuture<'_, Result<Preview, ClusterError>> {
        self.preview_led(drop_before).boxed()
    }

    fn advance_clock(&self, to: Timestamp) -> BoxFuture<'_, Result<(), ClusterError>> {
        let advance = async move {
            self.test_clock()?;
            let _stepping = self.stepping.lock().await;
            let led = self.led();
            let walks = led.iter().map(|served| served.handle.advance_clock(to));
            if join_all(walks).await.into_iter().all(|arrived| arrived) {
                return Ok(());
            }
            let reason = "a shard did not come to the end of its walk; those that did stay there".to_owned();
            Err(ClusterError::Unavailable { reason })
        };
        advance.boxed()
    }

    fn settle_clock(&self, to: Timestamp, by: String) -> BoxFuture<'_, Result<(), ClusterError>> {
        let settle = async move {
            let clock = self.test_clock()?;
            let mut topology = self.system.watch_topology();
            loop {
                if topology.borrow_and_update().test_clock().is_some_and(|at| at >= to) {
                    clock.step_to(to);
                    return Ok(());
                }
                // The leader of the system group writes it; all others wait for the row.
                if let Err(error) = self.system.write_test_clock(to, &by).await {
                    tracing::debug!(%error, "the test clock is settled by another node");
                }
                let _ = tokio::time::timeout(SETTLE_AGAIN_AFTER, topology.changed()).await;
            }
        };
        settle.boxed()
    }

    fn settings(&self) -> BoxFuture<'_, Result<ClusterSettings, ClusterError>> {
        const HOUR_MS: i64 = 3_600_000;
        let topology = self.system.topology();
        let Some(cluster) = &topology.cluster else {
            let reason = "the settings of the cluster are not known here yet".to_owned();
            return futures::future::ready(Err(ClusterError::Unavailable { reason })).boxed();
        };
        let settings = ClusterSettings {
            shard_count: cluster.shard_count,
            fallback_zone: cluster.fallback_zone.clone(),
            trigger_max_age_ms: i64::from(cluster.trigger_max_age_hours) * HOUR_MS,
            dedup_retention_ms: i64::from(cluster.dedup_days) * 24 * HOUR_MS,
            history_retention_ms: i64::from(cluster.history_days) * 24 * HOUR_MS,
            records_retention_ms: i64::from(cluster.records_days) * 24 * HOUR_MS,
            test_clock: self.test_clock.is_some(),
        };
        futures::future::ready(Ok(settings)).boxed()
    }

    fn diagnostics(&self) -> Vec<DiagnosticFile> {
        diagnostics(&self.config, &self.metrics, &*self.clock)
    }

    fn join_token(&self) -> BoxFuture<'_, Result<Invitation, ClusterError>> {
        let known = async move {
            let unavailable = |reason: String| ClusterError::Unavailable { reason };
            // Whoever may write has everything that was written.
            self.system.writer().await.map_err(|error| unavailable(error.to_string()))?;
            // `cluster init` returns before the first rows are written, and the token is one of them.
            let topology = self.system.read_topology().await.map_err(|error| unavailable(error.to_string()))?;
            topology.cluster.ok_or_else(|| unavailable("the cluster is still being initialised".to_owned()))?;
            let read = self.system.read(join_token).await.map_err(|error| unavailable(error.to_string()))?;
            let reason = "the cluster keeps only a hash of its token, because an earlier release founded it: make another one with \
                          `baton cluster token --renew`";
            let kept = read.ok_or_else(|| ClusterError::Refused { reason: reason.to_owned() })?;
            Ok(self.invitation(JoinToken(kept.token)))
        };
        known.boxed()
    }

    fn renew_join_token(&self, by: String) -> BoxFuture<'_, Result<Invitation, ClusterError>> {
        let renew = async move {
            let token = draw_token();
            self.system.administer(Call::new("token --renew", by), |placing| placing.renew_join_token(&token)).await?;
            Ok(self.invitation(token))
        };
        renew.boxed()
    }
}

impl Gateway {
    fn invitation(&self, token: JoinToken) -> Invitation {
        let seeds = self.system.topology().nodes.values().map(|node| node.peer_address.clone()).collect();
        Invitation { cluster: self.cluster, token, seeds }
    }

    /// Those that are on.
    pub(super) fn kill_switches(&self) -> Vec<KillSwitch> {
        let (topology, now) = (self.system.topology(), self.clock.now());
        let on = |switch: &&KillSwitch| switch.hold.until.is_none_or(|until| now < until);
        topology.kill_switches.on.iter().filter(on).cloned().collect()
    }

    fn test_clock(&self) -> Result<&TestClock, ClusterError> {
        let reason =
            "customer time is not stepped on this cluster: start it with clock.test_start, in development only";
        self.test_clock.as_deref().ok_or_else(|| ClusterError::Refused { reason: reason.to_owned() })
    }

    /// Another node, of which only its row is known here, and what this one notices of it.
    fn known_node(&self, record: &NodeRecord, lags: &BTreeMap<NodeId, u64>) -> NodeView {
        let NodeRecord { node, grpc_address, zone, capacity, .. } = record;
        let obstacle = match self.system.topology().replacement_of(record) {
            Some(new) => format!("node {} has its peer address {} and replaces it", new.node, new.peer_address),
            None => "not heard of".to_owned(),
        };
        let (address, zone, obstacles) = (grpc_address.clone(), zone.clone(), vec![obstacle]);
        NodeView {
            node: *node,
            address,
            obstacles,
            zone,
            capacity: *capacity,
            duty: String::new(),
            event_warnings: Vec::new(),
            failing_providers: Vec::new(),
            delivery_problems: Vec::new(),
            delivery_warnings: Vec::new(),
            running: None,
            lag_entries: lags.get(node).copied().unwrap_or(0),
            away_since: self.vitals.peers.of(*node).and_then(|peer| Some(peer.away?.since)),
        }
    }

    /// A shard as its replica here knows it; where there is none, only its place is known.
    fn shard_view(&self, shard: ShardId, topology: &Topology) -> ShardView {
        let served = self.shards.get(shard);
        let status = served.as_ref().map(|served| served.handle.status()).unwrap_or_default();
        // One that nobody follows any more decides nothing, and may not know it yet.
        let leads = status.leading && served.as_ref().is_some_and(|served| served.group.has_quorum());
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        ShardView {
            shard,
            leader: leads.then_some(self.here.node),
            epoch: status.epoch,
            seq: status.seq,
            definitions_version: status.definitions_version,
            apply_lag: served.as_ref().map_or(0, |served| served.lag()),
            active_customers: count(status.active_customers),
            outbox: count(status.outbox),
            replicas: placed.map(|replica| replica.node).collect(),
            bytes: served.as_ref().map_or(0, |served| served.group.disk_bytes()),
            catching_up: status.catching_up,
            pinned: topology.placement.pins.iter().any(|pin| pin.shard == shard),
        }
    }
}

fn unavailable(error: &AskError) -> ClusterError {
    ClusterError::Unavailable { reason: error.to_string() }
}

fn count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}
