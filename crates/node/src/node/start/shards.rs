//! Starts the shards that are placed on this node, and builds the ports (dependencies) of their actors.

use std::sync::Arc;

use baton_actors::{Arbiters, CustomerMemory, ShardPorts};
use baton_actors::{IngestTraffic, MergeWork};
use baton_config::Config;
use baton_control::budgets::NodeBudgets;
use baton_control::codes::NodeCodes;
use baton_control::definitions::DefinitionStore;
use baton_control::rule_health::FailingRules;
use baton_control::settings::SettingsUpdater;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_delivery::courier::{CourierParts, NodeCourier};
use baton_delivery::delivery_health::NationalNumberCounter;
use baton_delivery::inbound::InboundActivity;
use baton_delivery::items::{AttachmentDownloader, CatalogItems, CatalogServiceClient};
use baton_delivery::links::MessageLinks;
use baton_delivery::provider_health::ProviderHealth;
use baton_delivery::providers::ConfiguredProviders;
use baton_model::ids::{ClusterId, NodeId};
use baton_ports::clock::Clock;
use baton_ports::courier::Courier;
use baton_ports::preferences::UnsubscribeLinks;
use baton_telemetry::memory_limit;
use baton_worker::job_runner::Job;
use baton_worker::other_replicas::ReplicaPeers;
use baton_worker::shards::{LocalShards, ShardReplica, ShardsConfig};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use super::StartContext;
use super::disk::NodeStorage;
use super::raft::RaftRuntime;
use super::thread_pool::ThreadPool;
use crate::start_error::StartError;

/// The capacity of the queue of the shards' merge requests and reports. A request that does not fit is retried.
const MERGE_WORK_MAX: usize = 4_096;

/// The shards, and the threads of their actors and deliveries.
pub(super) struct StartedShards {
    pub(super) shards: Arc<LocalShards>,
    pub(super) arbiters: Arc<Arbiters>,
    pub(super) delivery: ThreadPool,
    pub(super) settings: Arc<SettingsUpdater>,
    pub(super) items: Arc<CatalogItems>,
    pub(super) budgets: Arc<NodeBudgets>,
    pub(super) courier: NodeCourier,
    pub(super) merges: Receiver<MergeWork>,
}

pub(super) async fn start(
    context: &StartContext,
    disk: &NodeStorage,
    raft: &RaftRuntime,
    system: &Arc<SystemGroup>,
    definitions: &Arc<DefinitionStore>,
    list: &Arc<SuppressionList>,
    providers: ConfiguredProviders,
) -> Result<StartedShards, StartError> {
    let arbiters = Arc::new(Arbiters::start(threads(&context.config))?);
    let delivery = ThreadPool::start("delivery", 1).map_err(StartError::Threads)?;
    let capabilities = providers.capabilities();
    let accounts = providers.accounts.clone();
    let relays = providers.relays.clone();
    let country = context.config.delivery.default_country.clone();
    let keeper = Arc::new(SettingsUpdater::new(Arc::clone(system), capabilities, country));
    definitions.update_before_loading(&keeper);
    context.jobs.spawn(Job::continuous("settings", &keeper, SettingsUpdater::run).essential());
    let links = Arc::new(MessageLinks { system: Arc::clone(system), url: context.config.public.url.clone() });
    let courier = providers.into_courier(context.clock(), Some(&(Arc::clone(&links) as _)))?;
    let topology = system.watch_topology();
    courier.isolate_while(move || topology.borrow().is_isolated());
    let services = CatalogServiceClient::new(Arc::clone(&courier), context.clock());
    let files = AttachmentDownloader::new(Arc::clone(&courier), context.clock());
    let items =
        Arc::new(CatalogItems { system: Arc::clone(system), definitions: Arc::clone(definitions), services, files });
    let providers = Arc::new(ProviderHealth {
        courier,
        accounts,
        relays,
        inbound: InboundActivity::default(),
        waiting: Arc::default(),
        rules: Arc::new(FailingRules::new(Arc::clone(definitions), context.clock(), Arc::clone(&context.metrics))),
        national_numbers: NationalNumberCounter::default(),
        clock: context.clock(),
        metrics: Arc::clone(&context.metrics),
    });
    let courier = NodeCourier(Arc::new(CourierParts {
        providers: Arc::clone(&providers),
        list: Arc::clone(list),
        definitions: Arc::clone(definitions),
        links: MessageLinks::clone(&links),
    }));
    let (merge_work, merges) = channel(MERGE_WORK_MAX);
    let budgets = NodeBudgets::new(Arc::clone(system), raft.peers.clone());
    context.jobs.spawn(Job::continuous("budgets", &budgets, NodeBudgets::run_returns));
    let shared_ports = SharedPorts {
        budgets: Arc::clone(&budgets),
        codes: Arc::new(NodeCodes::new(Arc::clone(system), raft.peers.clone())),
        merge_work,
        delivery_runtime: delivery.handle().clone(),
        node: context.node(),
        cluster: context.cluster(),
        clock: context.clock(),
        settings: Arc::clone(&keeper),
        definitions: Arc::clone(definitions),
        items: Arc::clone(&items),
        courier: Arc::new(courier.clone()),
        links,
        list: Arc::clone(list),
        memory: Arc::new(CustomerMemory::new(context.config.actors.memory_bytes(memory_limit()))),
        traffic: Arc::default(),
        replica_peers: ReplicaPeers { system: Arc::clone(system), peers: raft.peers.clone() },
    };
    let shards = LocalShards::new(ShardsConfig {
        node: context.node(),
        groups: raft.groups.clone(),
        records: Arc::clone(&disk.customers),
        arbiters: Arc::clone(&arbiters),
        config: context.config.actors(),
        metrics: Arc::clone(&context.metrics),
        waiting: Arc::clone(&providers.waiting),
        rules: Arc::clone(&providers.rules),
        loads: Arc::clone(&system.local().loads),
        make_ports: Box::new(move |shard| shared_ports.ports(shard)),
    });
    shards.match_topology(&system.topology()).await?;
    Ok(StartedShards { shards, arbiters, delivery, settings: keeper, items, budgets, courier, merges })
}

fn threads(config: &Config) -> usize {
    match config.actors.threads {
        0 => std::thread::available_parallelism().map_or(1, std::num::NonZero::get),
        threads => threads,
    }
}

/// The dependencies that all shards of a node share.
struct SharedPorts {
    merge_work: Sender<MergeWork>,
    delivery_runtime: Handle,
    node: NodeId,
    cluster: ClusterId,
    clock: Arc<dyn Clock>,
    settings: Arc<SettingsUpdater>,
    definitions: Arc<DefinitionStore>,
    items: Arc<CatalogItems>,
    links: Arc<dyn UnsubscribeLinks>,
    list: Arc<SuppressionList>,
    budgets: Arc<NodeBudgets>,
    codes: Arc<NodeCodes>,
    courier: Arc<dyn Courier>,
    memory: Arc<CustomerMemory>,
    traffic: Arc<IngestTraffic>,
    replica_peers: ReplicaPeers,
}

impl SharedPorts {
    /// The ports of one shard. Call it on the runtime of the API.
    fn ports(&self, shard: ShardReplica) -> ShardPorts {
        ShardPorts {
            node: self.node,
            cluster: self.cluster,
            replica: shard.replica,
            other_replicas: Arc::new(self.replica_peers.for_shard(shard.shard)),
            clock: Arc::clone(&self.clock),
            renderer: self.definitions.templates(),
            items: Arc::clone(&self.items) as _,
            links: Arc::clone(&self.links),
            erasure_ids: Arc::clone(&self.list) as _,
            merges: self.merge_work.clone(),
            budgets: Arc::clone(&self.budgets) as _,
            codes: Arc::clone(&self.codes) as _,
            courier: Arc::clone(&self.courier),
            library: self.definitions.library(),
            settings: self.settings.for_shard(shard.shard),
            runtime: Handle::current(),
            delivery_runtime: self.delivery_runtime.clone(),
            observer: shard.observer,
            memory: Arc::clone(&self.memory),
            traffic: Arc::clone(&self.traffic),
        }
    }
}
