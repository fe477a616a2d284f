//! A fake cluster that serves the client's calls on real sockets. Each node has its own runtime, so that it can be
//! killed at once.

mod node;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_model::ids::{Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_wire::pb::v1 as pb;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tonic::Status;

/// The number of shards.
const SHARDS: u32 = 6;

/// The state that all fake nodes share.
pub(super) struct FakeClusterState {
    /// The leader and epoch of each shard.
    pub(super) leaders: Vec<(u64, u64)>,
    pub(super) gives_hints: bool,
    pub(super) reports_leaders: bool,
    nodes: BTreeMap<u64, SocketAddr>,
    dead: BTreeSet<u64>,
    /// The node that refuses all batches, if any.
    pub(super) shutting_down: Option<u64>,
    /// The events in order of acceptance.
    accepted: Vec<pb::Event>,
    forwarded_events: usize,
    refused_batches: usize,
    responders: BTreeSet<u64>,
    settings_fault: Option<(u32, Status)>,
    settings_calls: u32,
}

impl FakeClusterState {
    pub(super) fn lead_everything(&mut self, node: u64) {
        for (leader, epoch) in &mut self.leaders {
            *leader = node;
            *epoch += 1;
        }
    }
}

pub(super) struct FakeCluster {
    state: Arc<Mutex<FakeClusterState>>,
    runtimes: BTreeMap<u64, Runtime>,
}

impl FakeCluster {
    /// Starts nodes 1 to `count`, which lead the shards in turn.
    pub(super) async fn start(count: u64) -> Self {
        let state = Arc::new(Mutex::new(FakeClusterState {
            leaders: (0..u64::from(SHARDS)).map(|shard| (shard % count + 1, 1)).collect(),
            gives_hints: true,
            reports_leaders: true,
            nodes: BTreeMap::new(),
            dead: BTreeSet::new(),
            shutting_down: None,
            accepted: Vec::new(),
            forwarded_events: 0,
            refused_batches: 0,
            responders: BTreeSet::new(),
            settings_fault: None,
            settings_calls: 0,
        }));
        let mut runtimes = BTreeMap::new();
        for id in 1..=count {
            let (runtime, address) = node::start(id, Arc::clone(&state)).await;
            state.lock().unwrap().nodes.insert(id, address);
            runtimes.insert(id, runtime);
        }
        Self { state, runtimes }
    }

    pub(super) fn endpoint(&self, id: u64) -> String {
        self.state.lock().unwrap().nodes[&id].to_string()
    }

    pub(super) fn set(&self, change: impl FnOnce(&mut FakeClusterState)) {
        change(&mut self.state.lock().unwrap());
    }

    /// Breaks a node's connections and closes its listener.
    pub(super) async fn kill(&mut self, id: u64) {
        self.state.lock().unwrap().dead.insert(id);
        self.runtimes.remove(&id).unwrap().shutdown_background();
        let address = self.endpoint(id);
        while TcpStream::connect(&address).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns how many events arrived at a node that does not lead their shard.
    pub(super) fn forwarded_events(&self) -> usize {
        self.state.lock().unwrap().forwarded_events
    }

    /// How many batches were sent to the node that is shutting down.
    pub(super) fn refused_batches(&self) -> usize {
        self.state.lock().unwrap().refused_batches
    }

    pub(super) fn all_nodes_responded(&self) -> bool {
        let state = self.state.lock().unwrap();
        state.responders.len() == state.nodes.len()
    }

    /// Returns, by customer, the numbers of the events of `set` in order of acceptance.
    pub(super) fn order_of(&self, set: &str) -> BTreeMap<String, Vec<usize>> {
        let mut order: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for event in &self.state.lock().unwrap().accepted {
            if let Some(number) = event.message_id.strip_prefix(&format!("{set}/")) {
                order.entry(event.customer_id.clone()).or_default().push(number.parse().unwrap());
            }
        }
        order
    }

    /// Makes the next `times` calls of `GetSettings` fail with `fault`.
    pub(super) fn fail_settings(&self, times: u32, fault: &Status) {
        let mut state = self.state.lock().unwrap();
        state.settings_fault = Some((times, fault.clone()));
        state.settings_calls = 0;
    }

    pub(super) fn settings_calls(&self) -> u32 {
        self.state.lock().unwrap().settings_calls
    }
}

impl Drop for FakeCluster {
    fn drop(&mut self) {
        for (_, runtime) in std::mem::take(&mut self.runtimes) {
            runtime.shutdown_background();
        }
    }
}

/// Returns `count` events of 20 customers, labelled with `set`.
pub(super) fn events(set: &str, count: usize) -> Vec<pb::Event> {
    let event = |number: usize| pb::Event {
        customer_id: format!("customer-{}", number % 20),
        message_id: format!("{set}/{number}"),
        ..pb::Event::default()
    };
    (0..count).map(event).collect()
}

fn shard_of(customer: &str) -> u32 {
    Slot::for_customer(WorkspaceId(0), &CustomerId::new(customer).unwrap()).initial_shard(SHARDS).0
}
