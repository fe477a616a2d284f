//! Starts a node in stages, each of which depends only on earlier ones: identity, the operators' HTTP server, free disk
//! space, the disk, Raft, the system group, documents, the suppression list, shards, the other servers, and jobs.
//!
//! The HTTP server comes early so that it responds to probes, because reading the log after a crash may take minutes.
//!
//! At first, a node knows the cluster only from its own rows. Later changes arrive through its replica of the system
//! group.

mod api;
mod clocks;
mod disk;
mod disk_space;
mod free_ports;
mod jobs;
mod open_files;
mod operator_http;
mod raft;
mod servers;
mod shards;
mod suppression_list;
mod system_group;
mod thread_pool;

use std::sync::Arc;

use baton_config::Config;
use baton_config::address::AdvertisedAddresses;
use baton_control::access::NodeGatekeeper;
use baton_control::definitions::DefinitionStore;
use baton_control::membership::identity::NodeIdentity;
use baton_control::peer_watch::PeerWatch;
use baton_control::source_credentials::SourceCredentials;
use baton_delivery::providers::ConfiguredProviders;
use baton_jobs::archive::ArchiveTarget;
use baton_management::ManagementApi;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::NodeCertificates;
use baton_ports::broker::{Broker, BrokerConnection, BrokerError};
use baton_ports::clock::Clock;
use baton_ports::routing::PeerNode;
use baton_rpc::peer::channels::{PeerChannels, PeerIdentity};
use baton_source::BrokerKind;
use baton_storage::records::NodeRecord;
use baton_telemetry::Metrics;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::vitals::{NodeVitals, Throughput, watch_disk, watch_throughput};
use baton_worker::job_runner::{Job, JobRunner};
use baton_worker::leadership::ShardLeadership;
use tokio::sync::watch;

use self::clocks::NodeClocks;
use self::disk::NodeStorage;
use self::operator_http::OperatorHttpServer;
use self::raft::RaftRuntime;
use super::RunningNode;
use crate::bootstrap;
use crate::bootstrap::BootstrapMode;
use crate::certificates::{certificate_request, load_certificates, renew_certificate};
use crate::start_error::StartError;

pub(super) use self::servers::RunningServers;
pub(super) use self::thread_pool::ThreadPool;

/// Rejects a configuration that [`start`] would reject, as far as that is possible without opening a directory or a
/// port.
pub(super) fn check(config: &Config) -> Result<(), StartError> {
    ConfiguredProviders::from_config(&config.delivery)?;
    ArchiveTarget::from_config(&config.archive).map_err(StartError::Archive)?;
    SourceCredentials::from_config(config, broker_client)?;
    load_certificates(config)?;
    bootstrap::check(config)
}

/// Starts a node and returns when its servers listen.
pub(super) async fn start(mut config: Config, mode: BootstrapMode) -> Result<RunningNode, StartError> {
    let providers = ConfiguredProviders::from_config(&config.delivery)?;
    let archive = ArchiveTarget::from_config(&config.archive).map_err(StartError::Archive)?;
    let credentials = SourceCredentials::from_config(&config, broker_client)?;
    let certificates = load_certificates(&config)?;
    open_files::raise_limit()?;
    baton_storage::priority::set_background_nice(config.storage.background_nice);
    let _held_until_servers_listen = free_ports::reserve(&mut config)?;
    let identity = Box::pin(bootstrap::load_or_create_identity(&config, mode, certificates.as_ref())).await?;
    let certificates = match (certificates, identity.cluster_ca.clone()) {
        (None, Some(ca)) => Some(NodeCertificates::issue(ca, certificate_request(&config, identity.node()))?),
        (configured, _) => configured,
    };
    let context = StartContext::new(config, identity, certificates);
    let web = OperatorHttpServer::open(&context)?;
    disk_space::wait(&context.config.storage, &web).await?;
    let disk = NodeStorage::open(&context).await?;
    let raft = RaftRuntime::start(&context, &disk)?;

    // The job `fitness` allows leading once it has judged this node.
    raft.groups.allow_leading(false);
    let system = system_group::open(&context, &disk, &raft).await?;
    if archive.is_some() {
        system.begin_archive_check();
    }
    if let Some(certificates) = &context.guard.certificates {
        renew_certificate(certificates, &context.config, &system);
    }
    let outdated_peer = system_group::watch_peer_formats(&context, &system);
    let peer_watch = Arc::clone(system.peers());
    let clocks = context.clocks.start_monitor(&system, &context.jobs);
    context.clocks.follow_test_clock(&system, &context.jobs);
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
    disk.readiness.mark_started(leadership.clone());

    let vitals = start_vitals(&context, &leadership, &disk.readiness, peer_watch);
    let api = api::build(&context, &disk, &raft, &started, vitals, credentials, archive);
    let weak_vitals = Arc::downgrade(&api.vitals);
    context.metrics.set_node_state_source(move || Some(weak_vitals.upgrade()?.state()));
    let management = Arc::new(ManagementApi::new(Arc::clone(&api)));
    let servers = servers::open(&context, &raft, &api, &management, web)?;
    jobs::spawn(&context, &api, &management, started.merges);

    let cluster = context.cluster();
    let node = context.node();
    let grpc = servers.grpc;
    let http = servers.http;
    let public = servers.public.map(tracing::field::display);
    tracing::info!(%cluster, %node, %grpc, %http, public, "the node is listening");
    let StartContext { metrics, jobs, config, .. } = context;
    let failures = disk.fatal_error_sources(&raft.groups, outdated_peer);
    let readiness = disk.readiness;
    let RaftRuntime { threads, groups, .. } = raft;
    Ok(RunningNode {
        cluster,
        metrics,
        readiness,
        leadership,
        groups,
        arbiters: started.arbiters,
        jobs,
        servers,
        raft: threads,
        delivery: started.delivery,
        failures,
        directory: config.storage.dir,
    })
}

fn broker_client(kind: BrokerKind, connection: BrokerConnection) -> Result<Arc<dyn Broker>, BrokerError> {
    match kind {
        BrokerKind::Kafka => baton_brokers::kafka(&connection),
        BrokerKind::Nats => Ok(baton_brokers::nats(connection)),
    }
}

/// Starts the measurements from which the node's status is computed.
fn start_vitals(
    context: &StartContext,
    leadership: &ShardLeadership,
    readiness: &Arc<NodeReadiness>,
    peers: Arc<PeerWatch>,
) -> NodeVitals {
    let storage = &context.config.storage;
    let clock = context.clock();
    let (looked, disk) = watch::channel(None);
    context.jobs.spawn(Job::continuous("disk-size", &(storage.dir.clone(), looked), |(directory, looked)| {
        watch_disk(directory, looked)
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
    NodeVitals {
        clock,
        started,
        leadership,
        readiness,
        guard: Arc::clone(&context.guard),
        peers,
        disk,
        free_min_bytes,
        has_archive: context.config.archive.location.is_some(),
        throughput,
    }
}

/// What every stage needs.
struct StartContext {
    config: Config,
    identity: NodeIdentity,
    addresses: AdvertisedAddresses,
    clocks: NodeClocks,
    metrics: Arc<Metrics>,
    guard: Arc<NodeGatekeeper>,
    jobs: JobRunner,
}

impl StartContext {
    fn new(config: Config, identity: NodeIdentity, certificates: Option<Arc<NodeCertificates>>) -> Self {
        let addresses = AdvertisedAddresses::from_config(&config);
        let clocks = NodeClocks::from_config(&config.clock);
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
        let AdvertisedAddresses { peer, grpc } = self.addresses.clone();
        PeerNode { node: self.node(), peer_address: peer, grpc_address: grpc }
    }

    /// Returns this node's record as the first node of a new cluster.
    fn first_node(&self) -> NodeRecord {
        let AdvertisedAddresses { peer, grpc } = self.addresses.clone();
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
