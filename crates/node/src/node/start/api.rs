//! The parts of this node that the API is built from.

use std::sync::Arc;

use baton_api::NodeApi;
use baton_api::events::warnings::EventWarnings;
use baton_control::source_credentials::SourceCredentials;
use baton_jobs::archive::{ArchiveTarget, Archiver};
use baton_jobs::embeddings::EmbeddingsEndpoint;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::vitals::NodeVitals;
use baton_worker::observer::CallsObserver;
use baton_worker::routing::NodeRouting;
use baton_worker::scrub::Scrubber;

use super::StartContext;
use super::disk::NodeStorage;
use super::raft::RaftRuntime;
use super::shards::StartedShards;

pub(super) fn build(
    context: &StartContext,
    disk: &NodeStorage,
    raft: &RaftRuntime,
    started: &StartedShards,
    vitals: NodeVitals,
    credentials: Arc<SourceCredentials>,
    archive: Option<ArchiveTarget>,
) -> Arc<NodeApi> {
    let here = context.here();
    let config = &context.config;
    let parts = &started.courier.0;
    let customers = Arc::new(LocalCustomers {
        cluster: context.cluster(),

        system: Arc::clone(&vitals.leadership.system),
        shards: Arc::clone(&started.shards),
        definitions: Arc::clone(&parts.definitions),
        settings: Arc::clone(&started.settings),
        clock: context.clock(),
        readiness: Arc::clone(&disk.readiness),
    });
    Arc::new(NodeApi {
        config: Arc::new(config.clone()),
        configured: AdvertisedConfig {
            grpc_address: here.grpc_address.clone(),
            zone: config.node.zone.clone(),
            capacity: config.node.capacity,
        },
        guard: Arc::clone(&context.guard),
        routing: Arc::new(NodeRouting::new(here, &vitals.leadership)),
        peers: raft.peers.clone(),
        inbox: Arc::new(raft.groups.inbox()),
        system: Arc::clone(&customers.system),
        definitions: Arc::clone(&customers.definitions),
        clock: Arc::clone(&customers.clock),
        readiness: Arc::clone(&customers.readiness),
        shards: Arc::clone(&customers.shards),
        archiver: archive
            .map(|target| Archiver::new(target, Arc::clone(&customers), Arc::clone(&parts.list), raft.peers.clone())),
        scrubber: Scrubber::new(Arc::clone(&customers), Arc::clone(&parts.list)),
        customers,
        vitals: Arc::new(vitals),
        incarnations: Arc::clone(&disk.incarnations),
        waits: Arc::default(),
        test_clock: context.clocks.test_clock.clone(),
        sync_progress: Arc::default(),
        feed_progress: Arc::default(),
        conversations: Arc::default(),
        embeddings: Arc::new(EmbeddingsEndpoint::new(&config.embeddings, Arc::clone(&parts.definitions))),
        list: Arc::clone(&parts.list),
        courier: started.courier.clone(),
        providers: Arc::clone(&parts.providers),
        items: Arc::clone(&started.items),
        budgets: Arc::clone(&started.budgets),
        links: parts.links.clone(),
        credentials,
        names: Arc::default(),
        clicks: Arc::default(),
        activity: Arc::default(),
        warnings: Arc::new(EventWarnings::new(context.clock(), Arc::clone(&context.metrics))),
        observer: Arc::new(CallsObserver { metrics: Arc::clone(&context.metrics) }),
        metrics: Arc::clone(&context.metrics),
    })
}
