//! Tests balancing by measured size and load, on 30 simulated nodes with unequal disks and 480 shards of skewed size
//! and load.

use super::*;
use crate::balancer::{BalancerState, ClusterView};
use crate::observed::ObservedState;

const GB: u64 = 1_000_000_000;

/// A layout, with the true disk sizes, shard sizes and loads from which the nodes' reports are generated.
struct SimulatedCluster {
    layout: ClusterLayout,
    disks: BTreeMap<NodeId, u64>,
    /// The size in bytes and the load (microseconds of work per second) of each shard.
    shards: BTreeMap<ShardId, (u64, u64)>,
    rng: fastrand::Rng,
}

impl SimulatedCluster {
    /// Builds a cluster whose shards were placed by count, before the last six nodes joined.
    fn new(seed: u64) -> Self {
        let zones: Vec<_> = ["a", "b", "c"].into_iter().cycle().take(30).collect();
        let mut layout = cluster(&zones, &[&[][..]; 480]);
        for (node, spec) in &mut layout.nodes {
            spec.capacity = [2, 3, 4][usize::try_from((node.0 - 1) / 3 % 3).unwrap()];
        }
        layout.shards = plan(&layout.without(&(25..=30).map(NodeId).collect())).after.shards;
        let mut this = Self {
            layout: layout.clone(),
            disks: BTreeMap::new(),
            shards: BTreeMap::new(),
            rng: fastrand::Rng::with_seed(seed),
        };
        this.disks = layout
            .nodes
            .iter()
            .map(|(node, spec)| (*node, u64::from(spec.capacity) * (700 + this.rng.u64(..300)) * GB))
            .collect();
        this.shards = layout
            .shards
            .keys()
            .map(|shard| (*shard, (this.random_skewed(8 * GB), this.random_skewed(20_000))))
            .collect();
        this
    }

    /// Returns a random number that is usually near `least`, and up to about 13 times as large.
    fn random_skewed(&mut self, least: u64) -> u64 {
        least * 108 / (8 + self.rng.u64(..100))
    }

    /// Generates the nodes' status reports, with a random error of up to `noise_percent`.
    fn measure(&mut self, noise_percent: u64) {
        let status =
            |(node, disk): (&NodeId, &u64)| (*node, NodeStatus { spare_bytes: *disk, ..NodeStatus::default() });
        let mut statuses: BTreeMap<_, _> = self.disks.iter().map(status).collect();
        for (shard, (bytes, load)) in self.shards.clone() {
            let [bytes, mut load] =
                [bytes, load].map(|exact| exact * (100 - noise_percent + self.rng.u64(..=2 * noise_percent)) / 100);
            for node in &self.layout.shards[&shard] {
                let status = statuses.get_mut(node).unwrap();
                status.spare_bytes = status.spare_bytes.saturating_sub(bytes);
                status.replicas.insert(
                    RaftGroup::Shard(shard),
                    ReplicaStatus { bytes, load: std::mem::take(&mut load), ..ReplicaStatus::default() },
                );
            }
        }
        self.layout.observed = ObservedState { statuses, ..ObservedState::default() };
    }

    /// Measures the cluster, and then computes and applies a plan.
    fn balance(&mut self, noise_percent: u64) -> PlacementPlan {
        self.measure(noise_percent);
        let plan = plan(&self.layout);
        self.layout = plan.after.clone();
        plan
    }

    /// Returns the largest deviation of any node from the mean, per unit of capacity and in percent.
    fn deviation(&self, sums: &BTreeMap<NodeId, u64>) -> u64 {
        let capacity = |node: &NodeId| u64::from(self.layout.nodes[node].capacity);
        let mean = sums.values().sum::<u64>() / sums.keys().map(capacity).sum::<u64>();
        sums.iter().map(|(node, sum)| ((sum / capacity(node)).abs_diff(mean) * 100).div_ceil(mean)).max().unwrap()
    }
}

#[test]
fn bytes_and_load_become_even_and_then_nothing_moves() {
    for seed in 0..8 {
        let mut cluster = SimulatedCluster::new(seed);
        cluster.balance(0);
        let deviations =
            [cluster.layout.bytes_by_node(), cluster.layout.load_by_node()].map(|sums| cluster.deviation(&sums));
        assert!(deviations[0] <= 15 && deviations[1] <= 25, "seed {seed}: {deviations:?}");
        assert!(cluster.layout.shards.values().all(|nodes| cluster.layout.zone_count(nodes) == 3));
        assert!(cluster.balance(0).is_empty(), "seed {seed}");

        let mut vacated = BTreeSet::new();
        for change in (0..10).flat_map(|_| cluster.balance(10).moves) {
            assert!(!vacated.contains(&(change.shard, Some(change.to))), "seed {seed}: noise has moved a replica back");
            vacated.insert((change.shard, change.from));
        }
    }
}

#[test]
fn a_full_disk_is_relieved_and_a_small_one_is_not_filled() {
    let mut cluster = SimulatedCluster::new(0);
    cluster.measure(0);
    let full = NodeId(1);
    let small = NodeId(30);
    cluster.disks.extend([(full, cluster.layout.bytes_by_node()[&full] * 100 / 95), (small, 500 * GB)]);
    let plan = cluster.balance(0);
    assert!(plan.reasons.values().any(|reason| *reason == "its disk is almost full"));
    let percent = |node| cluster.layout.bytes_by_node()[&node] * 100 / cluster.disks[&node];
    assert!(percent(full) <= 90 && (50..=80).contains(&percent(small)));
    let moved: u64 = plan.moves.iter().map(|change| cluster.shards[&change.shard].0).sum();
    assert_eq!(plan.duration(&BalancerSettings::default(), GB).as_secs(), (moved / 4).div_ceil(GB));
}

#[test]
fn load_based_leader_changes_have_a_cooldown() {
    let mut cluster = SimulatedCluster::new(0);
    cluster.balance(0);
    cluster.layout.shards.values_mut().for_each(|nodes| nodes.sort());
    let mut balancer = BalancerState::default();
    let acts = [0, 5, 10, 34, 35].map(|minute| {
        let view = ClusterView {
            layout: &cluster.layout,
            version: 0,
            silence: BTreeMap::new(),
            has_running_moves: false,
            split: None,
        };
        balancer.evaluate(Duration::from_mins(minute), Duration::from_mins(5), view).is_some()
    });
    assert_eq!(acts, [false, true, false, false, true]);
}
