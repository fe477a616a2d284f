//! Interrupts replica moves at each step, by killing a participant or cancelling. Every move must end with a complete
//! Raft group and no leftover data.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_client::{Client, ClientConfig};
use baton_local_cluster::LocalNode;
use baton_wire::pb::admin::v1 as admin;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use crate::fixture::{ClusterFixture, READY_MAX, SERVING_MAX, SHARDS};
use crate::stalls::pause;

/// Enough for the system group to keep its quorum with two nodes paused.
const NODES: usize = 5;

/// The states of a move of a leading replica, in order.
const STATES: [&str; 8] =
    ["pending", "learner_added", "catching_up", "transferring", "joint", "leaving_joint", "removing", "deleting"];

/// States that a move skips or passes instantly, unless a node is paused.
const CATCHING_UP: &str = "catching_up";
const LEAVING_JOINT: &str = "leaving_joint";

/// The time between killing a node and restarting it.
const DOWNTIME: Duration = Duration::from_millis(300);

/// After this time, the request for a step has timed out.
const STEP_MAX: Duration = Duration::from_secs(6);

/// How a move is interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Interruption {
    /// Kill the controller, which decides the next step.
    Controller,
    /// Kill the node that the replica leaves.
    Source,
    /// Kill the node that the replica moves to.
    Target,
    /// Kill the shard's current leader.
    Leader,
    /// Cancel the move.
    Cancel,
}

impl Interruption {
    const ALL: [Self; 5] = [Self::Controller, Self::Source, Self::Target, Self::Leader, Self::Cancel];
}

/// A move that has begun.
struct StartedMove {
    id: u64,
    shard: u32,
    from: u64,
    to: u64,
    /// How far it has come.
    state: String,
}

/// A cluster in which moves are interrupted.
struct MoveScenario {
    fixture: ClusterFixture,
    /// Each node's number in the local cluster, by node id.
    numbers: BTreeMap<u64, usize>,
    /// The nodes that are paused to keep a move in its state.
    paused: BTreeSet<usize>,
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_a_move_ends_cleanly_after_a_crash_at_any_step() {
    // Without a load, which other tests have, it takes half of the time.
    let mut scenario = MoveScenario::start().await;
    let mut shards = (0..SHARDS).cycle();
    let mut met = BTreeSet::new();
    for state in STATES {
        for interruption in Interruption::ALL {
            let began = Instant::now();
            let begun = scenario.reach_state(state, &mut shards).await;
            let at = begun.state.clone();
            let Some(ended) = scenario.interrupt(begun, interruption).await else { continue };
            println!("{state}: {interruption:?} at {at}, {ended} after {:.1} s", began.elapsed().as_secs_f32());
            met.insert(at);
        }
    }
    let missed: Vec<_> = STATES.iter().filter(|state| !met.contains(**state)).collect();
    assert!(missed.is_empty(), "nothing happened at {missed:?}");
    for shard in scenario.cluster().await.shards {
        assert_eq!(shard.replicas.len(), 3, "of shard {}", shard.id);
    }
    let mut fixture = scenario.fixture;
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    fixture.finish().await;
}

impl MoveScenario {
    async fn start() -> Self {
        let fixture = ClusterFixture::start_with(|config| config.nodes = NODES).await;
        let mut scenario = Self { fixture, numbers: BTreeMap::new(), paused: BTreeSet::new() };
        for node in scenario.cluster().await.nodes {
            let is_there = |known: &&LocalNode| node.address.ends_with(&format!(":{}", known.grpc().port()));
            let number = scenario.fixture.cluster.nodes().iter().find(is_there).unwrap().number();
            scenario.numbers.insert(node.id, number);
        }
        scenario
    }

    /// Starts moves until one reaches `state`. Passing it is enough if every move spends time in that state.
    async fn reach_state(&mut self, state: &str, shards: &mut impl Iterator<Item = u32>) -> StartedMove {
        loop {
            let begun = self.begin(state, shards.next().unwrap()).await;
            if begun.state == state || ![CATCHING_UP, LEAVING_JOINT].contains(&state) {
                return begun;
            }
            self.resume_all();
            self.end(begun.id).await;
        }
    }

    /// Moves the replica that leads a shard until the move has come to a state, or past it.
    async fn begin(&mut self, state: &str, shard: u32) -> StartedMove {
        let (from, to) = eventually("the shard is led by a node that has a place for it", async || {
            let cluster = self.cluster().await;
            let found = cluster.shards.iter().find(|known| known.id == shard)?;
            let free = cluster.nodes.iter().find(|node| !found.replicas.contains(&node.id))?;
            (found.leader != 0 && found.replicas.contains(&found.leader)).then_some((found.leader, free.id))
        })
        .await;
        let request = admin::MoveReplicaRequest { shard, from, to, by: "a test".to_owned(), force: false };
        let call = async |node: baton_client::Node, request| node.cluster().move_replica(request).await;
        let id = self.fixture.client.ask(request, call).await.unwrap().id;
        match state {
            CATCHING_UP => self.pause([to]).await,
            LEAVING_JOINT => self.interrupt_vote(id, shard, from, to).await,
            _ => {}
        }
        let place = |state: &str| STATES.iter().position(|other| *other == state).unwrap_or(STATES.len());
        let mut at = self.state(id).await;
        while place(&at) < place(state) {
            at = self.state(id).await;
        }
        StartedMove { id, shard, from, to, state: at }
    }

    /// Makes the controller's change of voters time out, by pausing all new voters except the next leader. Does nothing
    /// if that node is about to transfer leadership.
    async fn interrupt_vote(&mut self, id: u64, shard: u32, from: u64, to: u64) {
        let (leader, replicas) = eventually("leadership was transferred", async || {
            let found = self.cluster().await.shards.into_iter().find(|known| known.id == shard)?;
            (found.leader != 0 && found.leader != from).then_some((found.leader, found.replicas))
        })
        .await;
        if replicas.first() == Some(&leader) {
            let others = replicas.into_iter().filter(|node| ![from, to, leader].contains(node));
            self.pause(others.chain([to])).await;
            eventually("the move continues", async || (self.state(id).await != "transferring").then_some(())).await;
            sleep(STEP_MAX).await;
            self.resume_all();
        }
    }

    async fn pause(&mut self, nodes: impl IntoIterator<Item = u64>) {
        for node in nodes {
            let number = self.numbers[&node];
            pause(&mut self.fixture, number).await;
            self.paused.insert(number);
        }
    }

    fn resume_all(&mut self) {
        for number in std::mem::take(&mut self.paused) {
            self.fixture.cluster.node_mut(number).resume().unwrap();
        }
    }

    /// Interrupts a move and returns how it ended, or `None` if this would repeat another kind of interruption.
    async fn interrupt(&mut self, begun: StartedMove, interruption: Interruption) -> Option<String> {
        let StartedMove { id, shard, from, to, state } = begun;
        let victim = match interruption {
            Interruption::Controller => self.cluster().await.controller,
            Interruption::Source => from,
            Interruption::Target => to,
            Interruption::Leader => self.cluster().await.shards.iter().find(|known| known.id == shard).unwrap().leader,
            Interruption::Cancel => {
                self.cancel(id, &state).await;
                0
            }
        };
        let dies = victim != 0 && (interruption != Interruption::Leader || victim != from);
        if dies {
            let number = self.numbers[&victim];
            self.fixture.cluster.node_mut(number).kill().await.unwrap();
            self.paused.remove(&number);
            self.resume_all();
            sleep(DOWNTIME).await;
            let node = self.fixture.cluster.node_mut(number);
            node.start().unwrap();
            node.wait_until_ready(READY_MAX).await.unwrap();
        }
        self.resume_all();
        let ended = self.end(id).await;
        (dies || interruption == Interruption::Cancel).then_some(ended)
    }

    /// Cancels a move. That must succeed until the new replica is about to become a voter, and fail afterwards.
    async fn cancel(&self, id: u64, state: &str) {
        let request = admin::CancelOperationRequest { id, by: "a test".to_owned() };
        let call = async |node: baton_client::Node, request| node.cluster().cancel_operation(request).await;
        match self.client_for_unpaused().ask(request, call).await {
            Ok(_) => assert!(["pending", "learner_added", CATCHING_UP, "transferring"].contains(&state), "{state}"),
            Err(refused) => {
                let reasons = ["the members of shard ", " has already ended: done"];
                assert!(reasons.iter().any(|reason| refused.message().contains(reason)), "{state}: {refused}");
            }
        }
    }

    /// Waits until a move has ended, and returns how.
    async fn end(&self, id: u64) -> String {
        eventually("the move ends", async || {
            let state = self.state(id).await;
            matches!(state.as_str(), "done" | "cancelled" | "failed").then_some(state)
        })
        .await
    }

    /// Returns the move's state, retrying until a node responds.
    async fn state(&self, id: u64) -> String {
        let client = self.client_for_unpaused();
        let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
        eventually("operations are listed", async || {
            let listed = client.ask(admin::ListOperationsRequest {}, call).await.ok()?;
            listed.operations.into_iter().find(|operation| operation.id == id).map(|operation| operation.state)
        })
        .await
    }

    async fn cluster(&self) -> admin::Cluster {
        let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
        let cluster = self.client_for_unpaused().ask(admin::GetClusterRequest {}, call).await.unwrap();
        assert_eq!(cluster.shards.len(), SHARDS as usize, "also those without a leader");
        cluster
    }

    /// Returns a client that avoids the paused nodes.
    fn client_for_unpaused(&self) -> Client {
        let answer = self.fixture.cluster.nodes().iter().filter(|node| !self.paused.contains(&node.number()));
        Client::connect(ClientConfig::to(answer.map(LocalNode::endpoint))).unwrap()
    }
}
