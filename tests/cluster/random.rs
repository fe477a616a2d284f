//! Injects overlapping faults in random order, at times enough to lose the quorum: kills, pauses, partitions, full and
//! replaced disks, machines replaced at new addresses, unreachable nodes and exhausted file descriptors. The healthy
//! nodes must accept writes and operator commands within seconds, whatever the state of one other node.
//!
//! The parts of a run have three and five nodes in turn. The balancer's delay is short, so that its splits and repairs
//! meet the faults. Two of five nodes are also cut off together. Between the parts, a disk is rolled back or
//! cloned, or all disks fill up.
//!
//! The seed is printed. `BATON_CLUSTER_SEED` repeats a run, and `BATON_CLUSTER_SECONDS` sets its duration.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use baton_local_cluster::{ClusterLinks, ElectionTimeouts, RelayMode};
use baton_testkit::seeded::SimRng;
use tests::waiting::eventually_within;
use tokio::time::Instant;

use crate::fixture::{ClusterFixture, MailRelay, READY_MAX, SERVING_MAX, SETTLED_MAX};
use crate::stalls::pause;
use crate::{control_plane, file_limit, full_disk, minority, old_disks, replacement};

/// The default seed.
const SEED: u64 = 20_240_229;

/// The default duration of a run.
const SECONDS: u64 = 120;

/// The longest pause between steps. Some faults end undetected, and others overlap with the next.
const STEP_MS_MAX: usize = 2_500;

/// The time within which a node exits after a fatal error.
const ENDS_WITHIN: Duration = Duration::from_secs(4);

/// The minimum number of faults for a run to be meaningful.
const FAULTS_MIN: usize = 6;

/// The kinds of steps. Each comes once before any comes again.
const KINDS: usize = 15;

/// Enough for five nodes, and for a replacement at an address that no member has.
const ADDRESSES: usize = 7;

/// Fewer than nodes, so that the cluster splits one at once, and more when it grows.
const FIRST_SHARDS: u32 = 2;

/// The balancer's settings. Shards reach this size only in a long run.
const THROTTLE: &str = "cluster throttle --down-after 3s --split-above-mib 32";

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_faults_in_any_order_lose_nothing_and_repeat_nothing_under_load() {
    let seed = setting("BATON_CLUSTER_SEED", SEED);
    let seconds = setting("BATON_CLUSTER_SECONDS", SECONDS);
    println!(
        "again: BATON_CLUSTER_SEED={seed} BATON_CLUSTER_SECONDS={seconds} cargo test -p tests --test cluster in_any_order"
    );
    let mail = MailRelay::start().await;
    let mut fixture = ClusterFixture::start_with(|config| {
        (config.nodes, config.late_nodes) = (ADDRESSES, ADDRESSES - 3);
        config.shard_count = FIRST_SHARDS;
        config.elections = Some(ElectionTimeouts::DISTANT);
        mail.configure(config);
    })
    .await;
    fixture.probed_ranges = 32;
    MailRelay::publish(&fixture).await;
    let mut left = Duration::from_secs(seconds);
    let mut faults = FaultInjector {
        rng: SimRng::new(seed),
        mail,
        members: vec![1, 2, 3],
        unused: (4..=ADDRESSES).collect(),
        kinds: Vec::new(),
        node_faults: BTreeMap::new(),
        replaced: None,
        were_starved: BTreeSet::new(),
        links: Vec::new(),
        done: 0,
    };
    // Check every minute, so that a long run fails early and uses little memory.
    for part in 1.. {
        let duration = left.min(Duration::from_secs(seconds.div_ceil(2).min(60)));
        let has_five = part % 2 == 0;
        let run = async |fixture: &mut ClusterFixture| {
            if part == 1 {
                fixture.operator(&faults.members).run(THROTTLE).await;
            }
            if has_five {
                faults.grow(fixture);
            }
            faults.wait_for_due_split(fixture).await;
            faults.run(fixture, duration).await;
            if has_five {
                faults.shrink(fixture).await;
            }
            fixture.wait_until_settled().await;
        };
        fixture.phase(&format!("random part {part}"), run).await;
        left -= duration;
        if left.is_zero() {
            break;
        }
        match faults.rng.below(8) {
            0 => fixture.phase(&format!("old disk {part}"), old_disks::roll_back_disk).await,
            1 => fixture.phase(&format!("copied disk {part}"), old_disks::clone_running_disk).await,
            2 => fixture.phase(&format!("full disks {part}"), full_disk::all_writes_fail).await,
            _ => continue,
        };
    }
    assert!(faults.done >= FAULTS_MIN, "only {} faults happened", faults.done);
    let shards = fixture.view().await.shards.len();
    println!("{} faults happened, and the cluster has split into {shards} shards", faults.done);
    assert!(shards >= 5, "five nodes had only {shards} shards to lead");
    fixture.finish().await;
}

/// Chooses faults, and tracks those that are active.
struct FaultInjector {
    rng: SimRng,
    mail: MailRelay,
    /// The nodes that should be running.
    members: Vec<usize>,
    /// The other nodes, the longest unused first.
    unused: VecDeque<usize>,
    /// The kinds of steps that are left of this round.
    kinds: Vec<usize>,
    node_faults: BTreeMap<usize, NodeFault>,
    /// The node with a new disk, until it is known to have its replicas. It does not count for a quorum before.
    replaced: Option<usize>,
    /// Nodes whose process has run out of file descriptors. Each repeat would double the node's back-off, beyond the
    /// end of a phase.
    were_starved: BTreeSet<usize>,
    /// Broken links, and what their relays had counted before.
    links: Vec<(LinkFault, u64)>,
    /// The number of faults that had an effect. Breaking an unused link does not count.
    done: usize,
}

/// What is wrong with a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeFault {
    Dead,
    Paused,
    DiskFull,
    /// The node can open no more files. Contains its previous limit.
    OutOfFiles(usize),
    /// The others cannot connect to it, while it connects to them.
    Unreachable,
}

/// What is wrong between two nodes.
#[derive(Debug, Clone, Copy)]
enum LinkFault {
    Separated(usize, usize),
    Silenced(usize, usize),
    Held(usize, usize),
}

impl LinkFault {
    async fn begin(self, links: &ClusterLinks) {
        match self {
            Self::Separated(one, other) => links.separate(one, other).await,
            Self::Silenced(from, to) => links.silence(from, to),
            Self::Held(from, to) => links.one_way(from, to, RelayMode::Hold),
        }
    }

    /// What it has done to connections or bytes since the cluster was started.
    fn count(self, links: &ClusterLinks) -> u64 {
        match self {
            Self::Separated(one, other) => links.relay(one, other).counts().cut + links.relay(other, one).counts().cut,
            Self::Silenced(from, to) => links.one_way_flow(from, to).dropped,
            Self::Held(from, to) => links.one_way_flow(from, to).held,
        }
    }
}

impl FaultInjector {
    /// Injects and repairs faults for the given time and to the end of the round, and then repairs everything.
    async fn run(&mut self, fixture: &mut ClusterFixture, duration: Duration) {
        let end = Instant::now() + duration;
        while Instant::now() < end || !self.kinds.is_empty() {
            self.step(fixture).await;
            let pause = u64::try_from(self.rng.below(STEP_MS_MAX)).unwrap();
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        self.repair_all_but(None, fixture).await;
    }

    /// Runs one step, and prints it for comparison with the nodes' logs.
    async fn step(&mut self, fixture: &mut ClusterFixture) {
        let count = self.members.len();
        let index = self.rng.below(count);
        let node = self.members[index];
        let other = self.members[(index + 1 + self.rng.below(count - 1)) % count];
        let links = fixture.cluster.links();
        if self.kinds.is_empty() {
            self.kinds.extend(0..KINDS);
        }
        let what = match self.kinds.swap_remove(self.rng.below(self.kinds.len())) {
            0..=3 | 7 | 8 if self.node_faults.contains_key(&node) => {
                self.repair(node, fixture).await;
                format!("{node} is repaired")
            }
            0 | 1 => {
                fixture.cluster.node_mut(node).kill().await.unwrap();
                self.record_fault(node, NodeFault::Dead)
            }
            2 | 3 => {
                pause(fixture, node).await;
                self.record_fault(node, NodeFault::Paused)
            }
            4 => {
                self.break_link(LinkFault::Separated(node, other), links).await;
                format!("{node} and {other} are cut off from each other")
            }
            5 => {
                self.break_link(LinkFault::Silenced(node, other), links).await;
                format!("{other} does not hear {node}")
            }
            6 => {
                self.break_link(LinkFault::Held(node, other), links).await;
                format!("{other} hears {node} late")
            }
            7 => {
                full_disk::forbid_file_growth(fixture.cluster.node_mut(node));
                self.record_fault(node, NodeFault::DiskFull)
            }
            8 if self.were_starved.insert(node) => {
                let allowed = file_limit::exhaust_files(fixture.cluster.node_mut(node).process_id().unwrap());
                self.record_fault(node, NodeFault::OutOfFiles(allowed))
            }
            9 => self.a_majority_is_enough(node, fixture).await,
            10 => self.make_unreachable(node, fixture).await,
            11 => self.replace_disk(node, fixture).await,
            12 => self.replace_machine(node, fixture).await,
            13 if count == 5 => self.cut_off_minority(fixture).await,
            _ => {
                self.heal(links);
                "the network heals".to_owned()
            }
        };
        println!("  {what}");
    }

    /// Repairs all nodes but `left`, and asserts that they accept writes and operator commands.
    async fn a_majority_is_enough(&mut self, left: usize, fixture: &mut ClusterFixture) -> String {
        let left = self.replaced.unwrap_or(left);
        self.repair_all_but(Some(left), fixture).await;
        let repaired = Instant::now();
        fixture.assert_all_shards_writable(SERVING_MAX).await;
        let serving = repaired.elapsed().as_millis();
        let healthy = self.members.iter().find(|number| **number != left).unwrap();
        control_plane::works_at(fixture.cluster.node(*healthy)).await;
        format!("all but {left} are repaired, and serve after {serving} ms")
    }

    /// Blocks connections to the node. Healing the links does not undo this.
    async fn make_unreachable(&mut self, node: usize, fixture: &mut ClusterFixture) -> String {
        let node = self.replaced.unwrap_or(node);
        self.repair(node, fixture).await;
        for relay in fixture.cluster.links().towards(node) {
            relay.cut().await;
        }
        let fault = self.record_fault(node, NodeFault::Unreachable);
        format!("{fault}; {}", self.a_majority_is_enough(node, fixture).await)
    }

    /// A second node does not lose its disk before the first has its replicas: no cluster survives that.
    async fn replace_disk(&mut self, node: usize, fixture: &mut ClusterFixture) -> String {
        if self.replaced.is_some_and(|other| other != node) {
            self.repair_all_but(None, fixture).await;
        }
        self.repair(node, fixture).await;
        fixture.cluster.replace_disk(node).await.unwrap();
        self.were_starved.remove(&node);
        self.replaced = Some(node);
        self.done += 1;
        format!("{node} has a new disk")
    }

    /// Destroys a node, and starts another at a new address. No operator tells the cluster that the old one is gone.
    async fn replace_machine(&mut self, node: usize, fixture: &mut ClusterFixture) -> String {
        if self.replaced.is_some() {
            self.repair_all_but(None, fixture).await;
        }
        self.repair(node, fixture).await;
        let new = self.add_member(fixture);
        self.destroy_member(node, fixture).await;
        self.replaced = Some(new);
        self.done += 1;
        format!("{node} is replaced by {new}")
    }

    async fn cut_off_minority(&mut self, fixture: &mut ClusterFixture) -> String {
        self.repair_all_but(None, fixture).await;
        let shards = fixture.wait_until_settled().await.shards;
        let shard = &shards[self.rng.below(shards.len())];
        let minority = minority::check_that_nothing_forbidden_is_sent(fixture, &self.mail, shard).await;
        self.done += 1;
        format!("{minority:?} were a minority with shard {}", shard.id)
    }

    fn grow(&mut self, fixture: &mut ClusterFixture) {
        println!("  {} and {} join", self.add_member(fixture), self.add_member(fixture));
    }

    async fn shrink(&mut self, fixture: &mut ClusterFixture) {
        let first = self.rng.below(self.members.len() - 1);
        let leaving = [self.members[first], self.members[first + 1]];
        let [one, other] = leaving.map(|number| fixture.cluster.node(number).grpc());
        fixture.operator(&self.members).run(&format!("cluster decommission {one} {other} --wait=5m")).await;
        for number in leaving {
            self.destroy_member(number, fixture).await;
        }
        println!("  {leaving:?} have left");
    }

    fn add_member(&mut self, fixture: &mut ClusterFixture) -> usize {
        let number = self.unused.pop_front().unwrap();
        fixture.cluster.node_mut(number).start().unwrap();
        self.members.push(number);
        number
    }

    async fn destroy_member(&mut self, number: usize, fixture: &mut ClusterFixture) {
        fixture.cluster.destroy(number).await.unwrap();
        self.members.retain(|member| *member != number);
        self.were_starved.remove(&number);
        self.unused.push_back(number);
    }

    /// If a node has no shard to lead, waits until the cluster starts a split, so that the next faults interrupt it.
    async fn wait_for_due_split(&self, fixture: &mut ClusterFixture) {
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        eventually_within(SETTLED_MAX, "the cluster splits a shard", async || {
            let is_splitting = fixture.open_operations().await?.iter().any(|operation| !operation.children.is_empty());
            (is_splitting || fixture.view().await.shards.len() >= self.members.len()).then_some(())
        })
        .await;
    }

    /// Waits until the cluster has repaired the replicas of a destroyed node, and removed it. The grace period is short
    /// only now that all members are healthy, because a removed one could not return.
    async fn wait_until_replaced(&self, number: usize, fixture: &mut ClusterFixture) {
        fixture.cluster.wait_until_ready(SETTLED_MAX).await.unwrap();
        let operator = fixture.operator(&self.members);
        operator.run("cluster throttle --remove-after 15s").await;
        eventually_within(SETTLED_MAX, "the destroyed node is removed", async || {
            (replacement::view(&fixture.cluster, number).await.nodes.len() == self.members.len()).then_some(())
        })
        .await;
        operator.run("cluster throttle --remove-after 1d").await;
    }

    async fn break_link(&mut self, fault: LinkFault, links: &ClusterLinks) {
        self.links.push((fault, fault.count(links)));
        fault.begin(links).await;
    }

    /// Repairs all links, and counts the faults that affected traffic.
    fn heal(&mut self, links: &ClusterLinks) {
        self.done += self.links.drain(..).filter(|(fault, before)| fault.count(links) > *before).count();
        for (_, to, relay) in links.relays() {
            if self.node_faults.get(&to) != Some(&NodeFault::Unreachable) {
                relay.heal().unwrap();
            }
        }
    }

    fn record_fault(&mut self, node: usize, fault: NodeFault) -> String {
        self.done += 1;
        self.node_faults.insert(node, fault);
        format!("{node}: {fault:?}")
    }

    async fn repair_all_but(&mut self, left: Option<usize>, fixture: &mut ClusterFixture) {
        self.heal(fixture.cluster.links());
        let repaired = self.members.clone().into_iter().filter(|number| Some(*number) != left);
        for number in repaired.clone() {
            self.repair(number, fixture).await;
        }
        for number in repaired {
            fixture.wait_until_rejoined(number).await;
        }
        if let Some(number) = self.replaced.take_if(|_| left.is_none()) {
            self.wait_until_replaced(number, fixture).await;
        }
    }

    /// Takes the fault of a node away, and starts it again if it has ended, as systemd would.
    async fn repair(&mut self, number: usize, fixture: &mut ClusterFixture) {
        let Some(fault) = self.node_faults.remove(&number) else { return };
        if fault == NodeFault::Unreachable {
            return fixture.cluster.links().towards(number).for_each(|relay| relay.heal().unwrap());
        }
        let node = fixture.cluster.node_mut(number);
        match (fault, node.process_id()) {
            (NodeFault::Paused, _) => return node.resume().unwrap(),
            (NodeFault::OutOfFiles(allowed), Some(process)) => {
                // The node may be exiting because it could not open a file.
                file_limit::set_file_limit(process, allowed);
                tokio::time::sleep(ENDS_WITHIN).await;
            }
            // A restart removes the limit. The kill can fail, because the process may be exiting by itself.
            _ => drop(node.kill().await),
        }
        if !node.is_running() {
            self.were_starved.remove(&number);
            node.start().unwrap();
        }
    }
}

/// A number from the environment.
fn setting(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).map_or(otherwise, |text| text.parse().unwrap())
}
