//! Kills, pauses, cuts, full and replaced disks, unreachable nodes, nodes without files and heals in random order, several at a time, also
//! so many that nobody can serve. Two nodes that are whole again take writes within seconds and let an operator act, whatever the third is.
//! Between the minutes of a long run a disk is put back or cloned, or all disks are full at once.
//!
//! The order follows from a seed that is told. `BATON_CLUSTER_SEED` repeats a run, `BATON_CLUSTER_SECONDS` makes it longer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_local_cluster::{Links, Mode};
use baton_testkit::seeded::SimRng;
use tokio::time::Instant;

use crate::arena::{Arena, SERVING_MAX};
use crate::stalls::pause;
use crate::{control_plane, full_disk, old_disks, replacement, sickness};

/// The seed of a run that names none.
const SEED: u64 = 20_240_229;

/// How long a run takes that says nothing else.
const SECONDS: u64 = 60;

/// The longest pause between two steps: some faults end before anybody notices, some are met by the next.
const STEP_MS_MAX: usize = 2_500;

/// A node that cannot go on has ended by then.
const ENDS_WITHIN: Duration = Duration::from_secs(4);

/// The fewest faults of a run; one with fewer shows nothing.
const FAULTS_MIN: usize = 6;

/// The kinds of steps. Each comes once before any comes again.
const KINDS: usize = 13;

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_faults_in_any_order_lose_nothing_and_repeat_nothing() {
    let seed = setting("BATON_CLUSTER_SEED", SEED);
    let seconds = setting("BATON_CLUSTER_SECONDS", SECONDS);
    println!(
        "again: BATON_CLUSTER_SEED={seed} BATON_CLUSTER_SECONDS={seconds} cargo test -p tests --test cluster in_any_order"
    );
    let mut arena = Arena::start().await;
    let mut left = Duration::from_secs(seconds);
    let mut faults = Faults {
        choices: SimRng::new(seed),
        kinds: Vec::new(),
        ailing: BTreeMap::new(),
        replaced: None,
        were_starved: BTreeSet::new(),
        links: Vec::new(),
        done: 0,
    };
    // A verdict now and then, so that a long run knows early and keeps little in mind.
    for part in 1.. {
        let length = left.min(Duration::from_mins(1));
        arena.phase(&format!("random part {part}"), async |arena| faults.run(arena, length).await).await;
        left -= length;
        if left.is_zero() {
            break;
        }
        match faults.choices.below(8) {
            0 => arena.phase(&format!("old disk {part}"), old_disks::an_old_disk_is_put_back).await,
            1 => arena.phase(&format!("copied disk {part}"), old_disks::a_running_disk_is_copied).await,
            2 => arena.phase(&format!("full disks {part}"), full_disk::all_writes_fail).await,
            _ => continue,
        };
    }
    assert!(faults.done >= FAULTS_MIN, "only {} faults happened", faults.done);
    println!("{} faults happened", faults.done);
    arena.finish().await;
}

/// What is broken.
struct Faults {
    choices: SimRng,
    /// The kinds of steps that are left of this round.
    kinds: Vec<usize>,
    ailing: BTreeMap<usize, NodeFault>,
    /// The node with a new disk, until it is known to have its replicas. It does not count for a quorum before.
    replaced: Option<usize>,
    /// Those whose process was without files. Each further time it would stay out for twice as long, beyond the end of a phase.
    were_starved: BTreeSet<usize>,
    /// Broken links, and what their relays had counted before.
    links: Vec<(LinkFault, u64)>,
    /// Faults that did something: a link that nobody used was not broken.
    done: usize,
}

/// What is wrong with a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeFault {
    Dead,
    Paused,
    DiskFull,
    /// It can open no more files. So many were allowed before.
    Starved(usize),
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
    async fn begin(self, links: &Links) {
        match self {
            Self::Separated(one, other) => links.separate(one, other).await,
            Self::Silenced(from, to) => links.silence(from, to),
            Self::Held(from, to) => links.one_way(from, to, Mode::Hold),
        }
    }

    /// What it has done to connections or bytes since the cluster was started.
    fn count(self, links: &Links) -> u64 {
        match self {
            Self::Separated(one, other) => links.relay(one, other).counts().cut + links.relay(other, one).counts().cut,
            Self::Silenced(from, to) => links.one_way_flow(from, to).dropped,
            Self::Held(from, to) => links.one_way_flow(from, to).held,
        }
    }
}

impl Faults {
    /// Breaks and mends for a while and to the end of a round, then mends everything.
    async fn run(&mut self, arena: &mut Arena, length: Duration) {
        let end = Instant::now() + length;
        while Instant::now() < end || !self.kinds.is_empty() {
            self.step(arena).await;
            let pause = u64::try_from(self.choices.below(STEP_MS_MAX)).unwrap();
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
        self.mend_all_but(None, arena).await;
    }

    /// One step. It is told, so that the log of a node can be read beside it.
    async fn step(&mut self, arena: &mut Arena) {
        let node = 1 + self.choices.below(3);
        let other = 1 + (node + self.choices.below(2)) % 3;
        let links = arena.cluster.links();
        if self.kinds.is_empty() {
            self.kinds.extend(0..KINDS);
        }
        let what = match self.kinds.swap_remove(self.choices.below(self.kinds.len())) {
            0..=3 | 7 | 8 if self.ailing.contains_key(&node) => {
                self.mend(node, arena).await;
                format!("{node} is mended")
            }
            0 | 1 => {
                arena.cluster.node_mut(node).kill().await.unwrap();
                self.ails(node, NodeFault::Dead)
            }
            2 | 3 => {
                pause(arena, node).await;
                self.ails(node, NodeFault::Paused)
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
                full_disk::fill(arena.cluster.node_mut(node));
                self.ails(node, NodeFault::DiskFull)
            }
            8 if self.were_starved.insert(node) => {
                let allowed = sickness::starve(arena.cluster.node_mut(node).process_id().unwrap());
                self.ails(node, NodeFault::Starved(allowed))
            }
            9 => self.a_majority_is_enough(node, arena).await,
            10 => self.make_unreachable(node, arena).await,
            11 => self.replace_disk(node, arena).await,
            _ => {
                self.heal(links);
                "the network heals".to_owned()
            }
        };
        println!("  {what}");
    }

    /// Mends all nodes but one. Those two take writes, and an operator can use them.
    async fn a_majority_is_enough(&mut self, left: usize, arena: &mut Arena) -> String {
        let left = self.replaced.unwrap_or(left);
        self.mend_all_but(Some(left), arena).await;
        let mended = Instant::now();
        arena.every_shard_takes_writes(SERVING_MAX).await;
        let serving = mended.elapsed().as_millis();
        control_plane::works_at(arena.cluster.node(left % 3 + 1)).await;
        format!("all but {left} are mended, and serve after {serving} ms")
    }

    /// It stays so when the network heals.
    async fn make_unreachable(&mut self, node: usize, arena: &mut Arena) -> String {
        let node = self.replaced.unwrap_or(node);
        self.mend(node, arena).await;
        for relay in arena.cluster.links().towards(node) {
            relay.cut().await;
        }
        let fault = self.ails(node, NodeFault::Unreachable);
        format!("{fault}; {}", self.a_majority_is_enough(node, arena).await)
    }

    /// A second node does not lose its disk before the first has its replicas: no cluster survives that.
    async fn replace_disk(&mut self, node: usize, arena: &mut Arena) -> String {
        if self.replaced.is_some_and(|other| other != node) {
            self.mend_all_but(None, arena).await;
        }
        self.mend(node, arena).await;
        arena.cluster.replace_disk(node).await.unwrap();
        self.were_starved.remove(&node);
        (self.replaced, self.done) = (Some(node), self.done + 1);
        format!("{node} has a new disk")
    }

    async fn break_link(&mut self, fault: LinkFault, links: &Links) {
        self.links.push((fault, fault.count(links)));
        fault.begin(links).await;
    }

    /// Mends all links, and counts the faults that the relays have seen.
    fn heal(&mut self, links: &Links) {
        self.done += self.links.drain(..).filter(|(fault, before)| fault.count(links) > *before).count();
        for (_, to, relay) in links.relays() {
            if self.ailing.get(&to) != Some(&NodeFault::Unreachable) {
                relay.heal().unwrap();
            }
        }
    }

    fn ails(&mut self, node: usize, fault: NodeFault) -> String {
        self.done += 1;
        self.ailing.insert(node, fault);
        format!("{node}: {fault:?}")
    }

    async fn mend_all_but(&mut self, left: Option<usize>, arena: &mut Arena) {
        self.heal(arena.cluster.links());
        let mended = (1..=3).filter(|number| Some(*number) != left);
        for number in mended.clone() {
            self.mend(number, arena).await;
        }
        for number in mended {
            arena.is_back(number).await;
        }
        if let Some(number) = self.replaced.take_if(|_| left.is_none()) {
            replacement::is_replaced(&mut arena.cluster, number).await;
        }
    }

    /// Takes the fault of a node away, and starts it again if it has ended, as systemd would.
    async fn mend(&mut self, number: usize, arena: &mut Arena) {
        let Some(fault) = self.ailing.remove(&number) else { return };
        if fault == NodeFault::Unreachable {
            return arena.cluster.links().towards(number).for_each(|relay| relay.heal().unwrap());
        }
        let node = arena.cluster.node_mut(number);
        match (fault, node.process_id()) {
            (NodeFault::Paused, _) => return node.resume().unwrap(),
            (NodeFault::Starved(allowed), Some(process)) => {
                // It may be ending, over a file that it could not open.
                sickness::limit(process, allowed);
                tokio::time::sleep(ENDS_WITHIN).await;
            }
            // The limit goes with the process, which may end by itself just now.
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
