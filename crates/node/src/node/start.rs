//! The start of a node, stage by stage: each needs only what the ones before it give.
//!
//! ```text
//! identity ─▶ web ─▶ room ─▶ disk ─▶ Raft ─▶ system group ─▶ documents ─▶ suppression list ─▶ shards ─▶ servers ─▶ jobs
//! ```
//!
//! `web` is the HTTP server of those who run the node: it answers first, because reading the log after a crash may take minutes.
//!
//! What a node knows of the cluster when it starts is what its own rows say. The rest comes with its replica of the system group, and is
//! followed from then on.

mod api;
mod clocks;
mod disk;
mod free_ports;
mod jobs;
mod open_files;
mod raft;
mod room;
mod servers;
mod shards;
mod suppression_list;
mod system_group;
mod web;

use std::sync::Arc;

use baton_config::Config;
use baton_config::address::Addresses;
use baton_control::access::NodeGatekeeper;
use baton_control::definitions::DefinitionStore;
use baton_control::membership::identity::NodeIdentity;
use baton_control::peer_watch::PeerWatch;
use baton_control::source_credentials::SourceCredentials;
use baton_delivery::providers::Providers;
use baton_jobs::archive::Target;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::Certificates;
use baton_ports::broker::{Broker, BrokerConnection, BrokerError};
use baton_ports::clock::Clock;
use baton_ports::routing::PeerNode;
use baton_rpc::peer::channels::{PeerChannels, PeerIdentity};
use baton_source::BrokerKind;
use baton_storage::records::NodeRecord;
use baton_telemetry::Metrics;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::vitals::{Throughput, Vitals, watch_disk, watch_throughput};
use baton_worker::job_runner::{Job, JobRunner};
use baton_worker::leadership::ShardLeadership;
use tokio::sync::watch;

use self::clocks::Clocks;
use self::disk::Disk;
use self::raft::Raft;
use self::web::Web;
use super::Node;
use crate::birth;
use crate::birth::Birth;
use crate::certificates::load_certificates;
use crate::start_error::StartError;

pub(super) use self::raft::RaftThreads;
pub(super) use self::servers::Servers;

/// Refuses what [`start`] would refuse of a configuration, as far as that needs no folder to be opened and no port.
pub(super) fn check(config: &Config) -> Result<(), StartError> {
    Providers::of(&config.delivery)?;
    Target::of(&config.archive).map_err(StartError::Archive)?;
    SourceCredentials::from_config(config, broker_client)?;
    load_certificates(config)?;
    birth::check(config)
}

/// Starts a node and returns when its servers listen.
pub(super) async fn start(mut config: Config, birth: Birth) -> Result<Node, StartError> {
    let providers = Providers::of(&config.delivery)?;
    let archive = Target::of(&config.archive).map_err(StartError::Archive)?;
    let credentials = SourceCredentials::from_config(&config, broker_client)?;
    let certificates = load_certificates(&config)?;
    open_files::allow()?;
    let _held_until_servers_listen = free_ports::hold(&mut config)?;
    let identity = Box::pin(birth::identity(&config, birth, certificates.as_ref())).await?;
    let context = Context::new(config, identity, certificates);
    let web = Web::open(&context)?;
    room::wait(&context.config.storage, &web).await?;
    let disk = Disk::open(&context).await?;
    let raft = Raft::start(&context, &disk)?;

    let system = system_group::open(&context, &disk, &raft).await?;
    let peer_watch = Arc::clone(system.peers());
    let clocks = context.clocks.compare(&system, &disk.readiness, &context.jobs);
    context.clocks.follow(&system, &context.jobs);
    let has_links = context.config.public.url.is_some();
    let definitions = DefinitionStore::new(
        Arc::clone(&system),
        context.clock(),
        has_links,
        context.config.delivery.providers.keys().cloned().collect(),
        Arc::clone(&credentials),
    );
    definitions.load().await?;

    let list = suppression_list::open(&context, &disk, &raft, &system).await?;
    let started = shards::start(&context, &disk, &raft, &system, &definitions, &list, providers).await?;
    let leadership =
        ShardLeadership { system, list, shards: Arc::clone(&started.shards), clocks, peers: Arc::clone(&peer_watch) };
    disk.readiness.started(leadership.clone());

    let vitals = vitals(&context, &leadership, &disk.readiness, peer_watch);
    let api = api::of(&context, (&disk, &raft), &started, vitals, credentials, archive);
    let asked = Arc::downgrade(&api.vitals);
    context.metrics.ask_node(move || Some(asked.upgrade()?.state()));
    let servers = servers::open(&context, &raft, &api, web)?;
    jobs::spawn(&context, &api, started.merges);

    let cluster = context.cluster();
    let node = context.node();
    let grpc = servers.grpc;
    let http = servers.http;
    let public = servers.public.map(tracing::field::display);
    tracing::info!(%cluster, %node, %grpc, %http, public, "the node is listening");
    let Context { metrics, jobs, config, .. } = context;
    let failures = disk.failures(&raft.groups);
    let readiness = disk.readiness;
    let Raft { threads, groups, .. } = raft;
    Ok(Node {
        cluster,
        metrics,
        readiness,
        leadership,
        groups,
        arbiters: started.arbiters,
        jobs,
        servers,
        raft: threads,
        failures,
        folder: config.storage.dir,
    })
}

fn broker_client(kind: BrokerKind, connection: BrokerConnection) -> Result<Arc<dyn Broker>, BrokerError> {
    match kind {
        BrokerKind::Kafka => baton_brokers::kafka(&connection),
        BrokerKind::Nats => Ok(baton_brokers::nats(connection)),
    }
}

/// How the node is, from now on.
fn vitals(
    context: &Context,
    leadership: &ShardLeadership,
    readiness: &Arc<NodeReadiness>,
    peers: Arc<PeerWatch>,
) -> Vitals {
    let storage = &context.config.storage;
    let clock = context.clock();
    let (looked, disk) = watch::channel(None);
    context.jobs.spawn(Job::continuous("disk-size", &(storage.dir.clone(), looked), |(folder, looked)| {
        watch_disk(folder, looked)
    }));
    let (looked, throughput) = watch::channel(Throughput::default());
    let state = (Arc::clone(&context.metrics), Arc::clone(&clock), looked);
    context.jobs.spawn(Job::continuous("throughput", &state, |(metrics, clock, looked)| {
        watch_throughput(metrics, clock, looked)
    }));
    let started = clock.machine_now();
    let free_min_bytes = storage.free_min_mib << 20;
    let leadership = leadership.clone();
    let readiness = Arc::clone(readiness);
    Vitals {
        clock,
        started,
        leadership,
        readiness,
        peers,
        disk,
        free_min_bytes,
        has_archive: context.config.archive.location.is_some(),
        throughput,
    }
}

/// What every stage needs.
struct Context {
    config: Config,
    identity: NodeIdentity,
    addresses: Addresses,
    clocks: Clocks,
    metrics: Arc<Metrics>,
    guard: Arc<NodeGatekeeper>,
    jobs: JobRunner,
}

impl Context {
    fn new(config: Config, identity: NodeIdentity, certificates: Option<Arc<Certificates>>) -> Self {
        let addresses = Addresses::of(&config);
        let clocks = Clocks::of(&config.clock);
        let metrics = Arc::<Metrics>::default();
        let guard = NodeGatekeeper::new(
            &config.keys,
            certificates,
            identity.closed,
            Arc::clone(&clocks.clock),
            Arc::clone(&metrics),
        );
        Self { config, identity, addresses, clocks, metrics, guard, jobs: JobRunner::default() }
    }

    fn cluster(&self) -> ClusterId {
        self.identity.cluster().unwrap_or_default()
    }

    fn node(&self) -> NodeId {
        self.identity.node()
    }

    fn clock(&self) -> Arc<dyn Clock> {
        Arc::clone(&self.clocks.clock)
    }

    /// New connections to the other nodes.
    fn peers(&self) -> PeerChannels {
        let caller = PeerIdentity { cluster: self.cluster(), node: self.node() };
        PeerChannels::new(caller, self.config.node.dial.clone(), self.guard.peer_tls())
    }

    /// This node, as others reach it.
    fn here(&self) -> PeerNode {
        let Addresses { peer, grpc } = self.addresses.clone();
        PeerNode { node: self.node(), peer_address: peer, grpc_address: grpc }
    }

    /// This node as the first row of a cluster that it founds.
    fn first_node(&self) -> NodeRecord {
        let Addresses { peer, grpc } = self.addresses.clone();
        NodeRecord {
            node: self.node(),
            system_replica: self.identity.system_replica(),
            nonce: String::new(),
            peer_address: peer,
            grpc_address: grpc,
            zone: self.config.node.zone.clone(),
            capacity: self.config.node.capacity,
            joined_at: self.clock().now(),
        }
    }
}

#[cfg(test)]
mod tests;
