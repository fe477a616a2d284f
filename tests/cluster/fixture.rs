//! The fixture for fault injection: three nodes that are linked through relays, and a webhook receiver.

mod leaders;
mod mail;

use std::net::SocketAddr;
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_model::ids::{Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_providers::Secret;
use baton_providers::sink::HttpSink;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::enrolments::{self, TEMPLATE};
use tests::events::identify;
use tests::waiting::{eventually, eventually_within};
use tokio::sync::{Mutex, MutexGuard};
use toml::Table;

use crate::checker::{ConsistencyChecker, PhaseReport};
use crate::load::BackgroundLoad;
use crate::replicas::ReplicaComparison;
pub(crate) use leaders::ObservedLeaders;
pub(crate) use mail::MailRelay;

/// Two per node, and few enough to check quickly.
pub(crate) const SHARDS: u32 = 6;

/// The event that the load sends, and the channel of the resulting messages.
pub(crate) const EVENT: &str = "Asked";
pub(crate) const CHANNEL: &str = "push";

/// Every shard must accept a write within this time after a fault ends.
pub(crate) const SERVING_MAX: Duration = Duration::from_secs(10);

/// How long a probe waits for a node that hangs before it asks another one.
const CALL_MAX: Duration = Duration::from_secs(3);

/// The time for all nodes to become ready, including a restart and catching up.
pub(crate) const READY_MAX: Duration = Duration::from_secs(40);

/// How long the cluster may take for all its moves and splits, under load on a busy machine.
pub(crate) const SETTLED_MAX: Duration = Duration::from_mins(5);

/// Between two checkpoints: they happen often enough to be interrupted.
pub(crate) const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(2);

/// How long the load runs before and after a fault.
const FAULT_MARGIN: Duration = Duration::from_secs(1);

/// The webhook signing secret.
pub(crate) const SECRET: &str = "whsec_YmF0b24gdGVzdHMsIG5vdCBhIHNlY3JldCBhdCBhbGw=";

/// `cargo test` does not know which tests are sensitive to load, so it runs one cluster at a time. Under nextest each
/// test has its own process, and this has no effect.
static ONE_AT_A_TIME: Mutex<()> = Mutex::const_new(());

/// A running cluster, with a client and the webhook receiver that it delivers to.
pub(crate) struct ClusterFixture {
    pub(crate) cluster: LocalCluster,
    pub(crate) webhook: HttpSink,
    pub(crate) client: Client,
    /// Into how many equal ranges a probe divides the slots. A test whose shards split needs more than [`SHARDS`].
    pub(crate) probed_ranges: u32,
    checker: ConsistencyChecker,
    probes: usize,
    _lock: MutexGuard<'static, ()>,
}

impl ClusterFixture {
    /// A cluster that is ready, with the documents of the load.
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    /// The same, with settings of its own.
    pub(crate) async fn start_with(change: impl FnOnce(&mut LocalClusterConfig)) -> Self {
        let turn = lock_cluster_tests().await;
        let hook = sink().await;
        let mut config = LocalClusterConfig::temporary(baton(), 3);
        config.shard_count = SHARDS;
        config.elections = Some(ElectionTimeouts::RELAXED);
        config.relays = true;
        config.every_node.settings = settings(&hook).parse().unwrap();
        change(&mut config);
        let cluster = LocalCluster::start(config).await.unwrap();
        let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
        let mut fixture = Self {
            cluster,
            webhook: hook,
            client,
            probed_ranges: SHARDS,
            checker: ConsistencyChecker::default(),
            probes: 0,
            _lock: turn,
        };
        fixture.wait_for_even_leadership().await;
        let text = [TEMPLATE.to_owned(), enrolments::documents(CHANNEL, "webhook", EVENT)].concat();
        fixture.publish("test.yaml", text).await;
        fixture
    }

    /// Runs `fault` under load, and then checks the results. `fault` must undo its damage before it returns.
    pub(crate) async fn phase(&mut self, name: &str, fault: impl AsyncFnOnce(&mut Self)) -> PhaseReport {
        let began = tokio::time::Instant::now();
        let load = BackgroundLoad::start(name, &self.cluster.endpoints());
        load.wait_for_progress().await;
        tokio::time::sleep(FAULT_MARGIN).await;
        fault(self).await;
        // This comes first, so that the deadline counts from the end of the fault.
        self.assert_all_shards_writable(SERVING_MAX).await;
        self.cluster.wait_until_ready(READY_MAX).await.unwrap();
        self.wait_for_agreed_leaders().await;
        load.wait_for_progress().await;
        tokio::time::sleep(FAULT_MARGIN).await;
        let loaded = load.stop(&self.client).await;
        let outcome = self.checker.check_phase(&self.client, &self.webhook, &loaded).await;
        println!("{name}: {outcome} in {:.1} s", began.elapsed().as_secs_f32());
        outcome
    }

    /// Runs the final checks of a test, including that all replicas have the same rows.
    pub(crate) async fn finish(self) -> ReplicaComparison {
        assert_eq!(self.webhook.receipts().rejected(), 0, "everything that came was in order");
        self.finish_after_wrong_signatures().await
    }

    /// Like `finish`, but tolerates deliveries that the sink rejected for a wrong signature time and later received
    /// again.
    pub(crate) async fn finish_after_wrong_signatures(self) -> ReplicaComparison {
        self.checker.check_sink(&self.webhook);
        self.check_replicas().await
    }

    /// Checks the stored data, stops the cluster, and compares the replicas on disk.
    pub(crate) async fn check_replicas(mut self) -> ReplicaComparison {
        let check =
            self.client.ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await);
        let check = check.await.unwrap();
        assert_eq!(check.violations, [], "of {} customers", check.customers);
        let settings = self
            .client
            .ask(admin::GetSettingsRequest {}, async |node, request| node.cluster().get_settings(request).await);
        let shards = settings.await.unwrap().shard_count;
        let others = 2 * u64::from(shards);
        assert_eq!((check.equal_replicas, check.uncompared_replicas), (others, 0), "all replicas are compared");
        // Followers learn the commit index from the next heartbeats.
        tokio::time::sleep(Duration::from_millis(4 * ElectionTimeouts::RELAXED.heartbeat_ms)).await;
        self.cluster.stop().await.unwrap();
        let replicas = ReplicaComparison::compare(self.cluster.nodes(), shards);
        println!("{replicas}");
        replicas
    }

    /// The numbers of the nodes that run.
    pub(crate) fn running(&mut self) -> Vec<usize> {
        self.cluster.nodes_mut().iter_mut().filter_map(|node| node.is_running().then(|| node.number())).collect()
    }

    /// Runs commands through any of these nodes.
    pub(crate) fn operator(&self, numbers: &[usize]) -> TestCaller {
        TestCaller::new(Vec::from_iter(numbers.iter().map(|number| self.cluster.node(*number).endpoint())).join(","))
    }

    /// The cluster as any node sees it.
    pub(crate) async fn view(&self) -> admin::Cluster {
        let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
        self.client.ask(admin::GetClusterRequest {}, call).await.unwrap()
    }

    /// Returns the operations that have not ended, or `None` if no controller responds.
    pub(crate) async fn open_operations(&self) -> Option<Vec<admin::Operation>> {
        let call = async |node: baton_client::Node, request| node.cluster().list_operations(request).await;
        let mut operations = self.client.ask(admin::ListOperationsRequest {}, call).await.ok()?.operations;
        operations.retain(|operation| !["done", "failed", "cancelled"].contains(&operation.state.as_str()));
        Some(operations)
    }

    /// Waits until the nodes that run are the only members, and no move or split is running or planned.
    pub(crate) async fn wait_until_settled(&mut self) -> admin::Cluster {
        let running = self.running().len();
        eventually_within(SETTLED_MAX, &format!("{running} nodes have nothing left to move or split"), async || {
            let view = self.view().await;
            (view.nodes.len() == running && view.nodes.iter().all(|node| node.ready)).then_some(())?;
            let call = async |node: baton_client::Node, request| node.cluster().plan_rebalance(request).await;
            let plan = self.client.ask(admin::PlanRebalanceRequest::default(), call).await.ok()?;
            (plan.moves.is_empty() && plan.split.is_none() && self.open_operations().await?.is_empty()).then_some(())
        })
        .await;
        self.view().await
    }

    /// Waits until every node that runs sees the same leader of every shard.
    pub(crate) async fn wait_for_agreed_leaders(&mut self) -> ObservedLeaders {
        leaders::agreed(self.cluster.nodes_mut()).await
    }

    /// Waits until each node that runs leads as many shards as the others.
    pub(crate) async fn wait_for_even_leadership(&mut self) {
        // The time limit is for each improvement, because more shards need more transfers.
        let mut spread = None;
        while spread.is_none_or(|spread| spread > 1) {
            let before = spread;
            let improved = eventually("nodes lead more evenly", async || {
                let leaders = self.wait_for_agreed_leaders().await;
                let counts: Vec<_> = self.running().into_iter().map(|node| leaders.count_for(node)).collect();
                Some(counts.iter().max()? - counts.iter().min()?)
                    .filter(|now| before.is_none_or(|before| *now < before))
            });
            spread = Some(improved.await);
        }
    }

    /// Waits until a node that was started has read its disk, and takes part: only then does it count for a quorum.
    pub(crate) async fn wait_until_rejoined(&self, number: usize) {
        let peer = self.cluster.node(number).peer();
        let listens = async {
            while tokio::net::TcpStream::connect(peer).await.is_err() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(READY_MAX, listens).await.unwrap_or_else(|_| panic!("node {number} does not come back"));
    }

    /// Asserts that every shard accepts a write in time.
    pub(crate) async fn assert_all_shards_writable(&mut self, within: Duration) {
        let ranges = self.probed_ranges;
        let probe = |range| {
            let customer = self.new_customer(|slot| slot.initial_shard(ranges).0 == range);
            identify(&customer, "probe", &json!({"probe": true}))
        };
        let probes: Vec<pb::Event> = (0..ranges).map(probe).collect();
        let endpoints = self.cluster.endpoints();
        let config = ClientConfig { give_up_after: within, call_wait_max: CALL_MAX, ..ClientConfig::to(endpoints) };
        let answers = Client::connect(config).unwrap().ingest(probes).await;
        for (range, answer) in answers.iter().enumerate() {
            assert!(
                matches!(answer, Answer::Accepted(_) | Answer::Duplicate),
                "range {range} of {ranges} after {within:?}: {answer:?}"
            );
        }
    }

    /// A new customer of that shard.
    pub(crate) fn new_customer_on(&mut self, shard: u32) -> String {
        self.new_customer(|slot| slot.initial_shard(SHARDS).0 == shard)
    }

    /// A new customer of a shard that a node has described.
    pub(crate) fn new_customer_in(&mut self, shard: &admin::Shard) -> String {
        self.new_customer(|slot| (shard.first_slot..shard.first_slot + shard.slot_count).contains(&slot.0.into()))
    }

    fn new_customer(&mut self, fits: impl Fn(Slot) -> bool) -> String {
        loop {
            self.probes += 1;
            let customer = format!("probe-{}", self.probes);
            if fits(slot_of(&customer)) {
                return customer;
            }
        }
    }

    /// Publishes one file more, and waits until every shard knows it.
    pub(crate) async fn publish(&self, name: &str, text: String) {
        let files = vec![pb::DocumentFile { name: name.to_owned(), text }];
        let request = pb::ApplyRequest { files, ..Default::default() };
        let apply = self.client.ask(request, async |node, request| node.definitions().apply(request).await);
        let applied = apply.await.unwrap();
        assert!(applied.pending_shards.is_empty(), "every shard adopts: {:?}", applied.pending_shards);
    }
}

impl Drop for ClusterFixture {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.cluster.keep();
            eprintln!("the logs and the data of the nodes are kept: {}", self.cluster.directory().display());
        }
    }
}

/// Waits until no other cluster of this process runs, and keeps others waiting.
pub(crate) async fn lock_cluster_tests() -> MutexGuard<'static, ()> {
    ONE_AT_A_TIME.lock().await
}

/// Whether tests with many cases run them all, and not the sample that fits into the time of CI.
pub(crate) fn is_full_run() -> bool {
    std::env::var_os("BATON_FULL").is_some_and(|value| !value.is_empty())
}

/// The shard of a customer.
pub(crate) fn shard_of(customer: &str) -> u32 {
    slot_of(customer).initial_shard(SHARDS).0
}

fn slot_of(customer: &str) -> Slot {
    Slot::for_customer(WorkspaceId(0), &CustomerId::new(customer).unwrap())
}

/// The nodes' setting for minimum free disk space.
pub(crate) const FREE_MIN: &str = "free_min_mib = 64";

/// A receiver of messages.
pub(crate) async fn sink() -> HttpSink {
    HttpSink::start(SocketAddr::from(([127, 0, 0, 1], 0)), &Secret::new(SECRET)).await.unwrap()
}

/// Adds a channel with a receiver of its own to what all nodes are configured with.
pub(crate) fn add_channel(config: &mut LocalClusterConfig, channel: &str, sink: &HttpSink) {
    let delivery = config.every_node.settings["delivery"].as_table_mut().unwrap();
    let provider = format!("type = \"webhook\"\nurl = \"{}\"\nsecret = \"{SECRET}\"", sink.url());
    let mut add = |section: &str, text: &str| {
        let table: Table = text.parse().unwrap();
        delivery[section].as_table_mut().unwrap().insert(channel.to_owned(), table.into());
    };
    add("providers", &provider);
    add("channels", &format!("providers = [\"{channel}\"]"));
}

/// Returns the nodes' settings, under which failed deliveries are retried immediately.
pub(crate) fn settings(hook: &HttpSink) -> String {
    format!(
        "
[storage]
checkpoint_seconds = {}
{FREE_MIN}
[telemetry]
json = true
[delivery]
retry_wait_ms = 200
[delivery.providers.hook]
type = \"webhook\"
url = \"{}\"
secret = \"{SECRET}\"
[delivery.channels.{CHANNEL}]
providers = [\"hook\"]
",
        CHECKPOINT_INTERVAL.as_secs(),
        hook.url()
    )
}
