//! Moves of replicas, at each step of which somebody dies who takes part in it, or an operator cancels: they end, the group is whole,
//! and nothing stays behind.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_client::{Client, ClientConfig};
use baton_local_cluster::Node;
use baton_wire::pb::admin::v1 as admin;
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use crate::arena::{Arena, READY_MAX, SERVING_MAX, SHARDS};
use crate::stalls::pause;

/// Two of them may stand still, and the system group still decides.
const NODES: usize = 5;

/// The states in which a move of a replica that leads may stand, in their order.
const STATES: [&str; 8] =
    ["pending", "learner_added", "catching_up", "transferring", "joint", "leaving_joint", "removing", "deleting"];

/// Those that a move passes in a moment, or does not need, unless somebody stands still.
const CATCHING_UP: &str = "catching_up";
const LEAVING_JOINT: &str = "leaving_joint";

/// Between a death and the new life.
const DEAD: Duration = Duration::from_millis(300);

/// A step that took longer was given up by whoever asked for it.
const STEP_MAX: Duration = Duration::from_secs(6);

/// What happens to a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trouble {
    /// Who decides about the next step dies.
    Controller,
    /// Whose replica goes dies.
    Source,
    /// Where it goes dies.
    Target,
    /// The leader of that moment dies.
    Leader,
    /// An operator wants it to end without effect.
    Cancel,
}

impl Trouble {
    const ALL: [Self; 5] = [Self::Controller, Self::Source, Self::Target, Self::Leader, Self::Cancel];
}

/// A move that has begun.
struct Move {
    id: u64,
    shard: u32,
    from: u64,
    to: u64,
    /// How far it has come.
    state: String,
}

/// Where moves meet trouble.
struct Scene {
    arena: Arena,
    /// What the launcher calls each node.
    numbers: BTreeMap<u64, usize>,
    /// Nodes that stand still and hold a move where it is.
    still: BTreeSet<usize>,
}

#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_a_move_ends_cleanly_after_a_crash_at_any_step() {
    // Without a load, which other tests have, it takes half of the time.
    let mut scene = Scene::start().await;
    let mut shards = (0..SHARDS).cycle();
    let mut met = BTreeSet::new();
    for state in STATES {
        for trouble in Trouble::ALL {
            let began = Instant::now();
            let begun = scene.come_to(state, &mut shards).await;
            let at = begun.state.clone();
            let Some(ended) = scene.meet(begun, trouble).await else { continue };
            println!("{state}: {trouble:?} at {at}, {ended} after {:.1} s", began.elapsed().as_secs_f32());
            met.insert(at);
        }
    }
    let missed: Vec<_> = STATES.iter().filter(|state| !met.contains(**state)).collect();
    assert!(missed.is_empty(), "nothing happened at {missed:?}");
    for shard in scene.cluster().await.shards {
        assert_eq!(shard.replicas.len(), 3, "of shard {}", shard.id);
    }
    let mut arena = scene.arena;
    arena.every_shard_takes_writes(SERVING_MAX).await;
    arena.finish().await;
}

impl Scene {
    async fn start() -> Self {
        let arena = Arena::start_with(|config| config.nodes = NODES).await;
        let mut scene = Self { arena, numbers: BTreeMap::new(), still: BTreeSet::new() };
        for node in scene.cluster().await.nodes {
            let is_there = |known: &&Node| node.address.ends_with(&format!(":{}", known.grpc().port()));
            let number = scene.arena.cluster.nodes().iter().find(is_there).unwrap().number();
            scene.numbers.insert(node.id, number);
        }
        scene
    }

    /// Begins moves until one has come to a state; or past it, if that is one that each move takes its time with.
    async fn come_to(&mut self, state: &str, shards: &mut impl Iterator<Item = u32>) -> Move {
        loop {
            let begun = self.begin(state, shards.next().unwrap()).await;
            if begun.state == state || ![CATCHING_UP, LEAVING_JOINT].contains(&state) {
                return begun;
            }
            self.let_go();
            self.end(begun.id).await;
        }
    }

    /// Moves the replica that leads a shard until the move has come to a state, or past it.
    async fn begin(&mut self, state: &str, shard: u32) -> Move {
        let (from, to) = eventually("the shard is led by a node that has a place for it", async || {
            let cluster = self.cluster().await;
            let found = cluster.shards.iter().find(|known| known.id == shard)?;
            let free = cluster.nodes.iter().find(|node| !found.replicas.contains(&node.id))?;
            (found.leader != 0 && found.replicas.contains(&found.leader)).then_some((found.leader, free.id))
        })
        .await;
        let request = admin::MoveReplicaRequest { shard, from, to, by: "a test".to_owned() };
        let call = async |node: baton_client::Node, request| node.cluster().move_replica(request).await;
        let id = self.arena.client.ask(request, call).await.unwrap().id;
        match state {
            CATCHING_UP => self.hold([to]).await,
            LEAVING_JOINT => self.interrupt_vote(id, shard, from, to).await,
            _ => {}
        }
        let place = |state: &str| STATES.iter().position(|other| *other == state).unwrap_or(STATES.len());
        let mut at = self.state(id).await;
        while place(&at) < place(state) {
            at = self.state(id).await;
        }
        Move { id, shard, from, to, state: at }
    }

    /// Has a controller begin to change the voters that gives it up before it is done: all new voters but the next leader stand still until
    /// then. Does nothing if that one is about to transfer leadership.
    async fn interrupt_vote(&mut self, id: u64, shard: u32, from: u64, to: u64) {
        let (leader, replicas) = eventually("leadership was transferred", async || {
            let found = self.cluster().await.shards.into_iter().find(|known| known.id == shard)?;
            (found.leader != 0 && found.leader != from).then_some((found.leader, found.replicas))
        })
        .await;
        if replicas.first() == Some(&leader) {
            let others = replicas.into_iter().filter(|node| ![from, to, leader].contains(node));
            self.hold(others.chain([to])).await;
            eventually("the move continues", async || (self.state(id).await != "transferring").then_some(())).await;
            sleep(STEP_MAX).await;
            self.let_go();
        }
    }

    async fn hold(&mut self, nodes: impl IntoIterator<Item = u64>) {
        for node in nodes {
            let number = self.numbers[&node];
            pause(&mut self.arena, number).await;
            self.still.insert(number);
        }
    }

    fn let_go(&mut self) {
        for number in std::mem::take(&mut self.still) {
            self.arena.cluster.node_mut(number).resume().unwrap();
        }
    }

    /// Lets something happen to a move, and returns how it ended; nothing if that was the same as other trouble.
    async fn meet(&mut self, begun: Move, trouble: Trouble) -> Option<String> {
        let Move { id, shard, from, to, state } = begun;
        let victim = match trouble {
            Trouble::Controller => self.cluster().await.controller,
            Trouble::Source => from,
            Trouble::Target => to,
            Trouble::Leader => self.cluster().await.shards.iter().find(|known| known.id == shard).unwrap().leader,
            Trouble::Cancel => {
                self.cancel(id, &state).await;
                0
            }
        };
        let dies = victim != 0 && (trouble != Trouble::Leader || victim != from);
        if dies {
            let number = self.numbers[&victim];
            self.arena.cluster.node_mut(number).kill().await.unwrap();
            self.still.remove(&number);
            self.let_go();
            sleep(DEAD).await;
            let node = self.arena.cluster.node_mut(number);
            node.start().unwrap();
            node.wait_until_ready(READY_MAX).await.unwrap();
        }
        self.let_go();
        let ended = self.end(id).await;
        (dies || trouble == Trouble::Cancel).then_some(ended)
    }

    /// Until the new replica is about to vote the move ends without effect, and from then on it cannot.
    async fn cancel(&self, id: u64, state: &str) {
        let request = admin::CancelOperationRequest { id, by: "a test".to_owned() };
        let call = async |node: baton_client::Node, request| node.cluster().cancel_operation(request).await;
        match self.awake().ask(request, call).await {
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

    /// How far a move is, as soon as somebody can say.
    async fn state(&self, id: u64) -> String {
        let client = self.awake();
        let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
        eventually("operations are listed", async || {
            let listed = client.ask(admin::ListOperationsRequest {}, call).await.ok()?;
            listed.operations.into_iter().find(|operation| operation.id == id).map(|operation| operation.state)
        })
        .await
    }

    async fn cluster(&self) -> admin::Cluster {
        let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
        let cluster = self.awake().ask(admin::GetClusterRequest {}, call).await.unwrap();
        assert_eq!(cluster.shards.len(), SHARDS as usize, "also those without a leader");
        cluster
    }

    /// Asks only nodes that answer.
    fn awake(&self) -> Client {
        let answer = self.arena.cluster.nodes().iter().filter(|node| !self.still.contains(&node.number()));
        Client::connect(ClientConfig::to(answer.map(Node::endpoint))).unwrap()
    }
}
