//! The parts of this node that the API is built from.

use std::sync::Arc;

use baton_api::Api;
use baton_api::events::warnings::EventWarnings;
use baton_control::source_credentials::SourceCredentials;
use baton_jobs::archive::{Archiver, Target};
use baton_jobs::embeddings::Embeddings;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::vitals::Vitals;
use baton_worker::observer::CallsObserver;
use baton_worker::routing::Routes;
use baton_worker::scrub::Scrubber;

use super::Context;
use super::disk::Disk;
use super::raft::Raft;
use super::shards::StartedShards;

pub(super) fn of(
    context: &Context,
    (disk, raft): (&Disk, &Raft),
    started: &StartedShards,
    vitals: Vitals,
    credentials: Arc<SourceCredentials>,
    archive: Option<Target>,
) -> Arc<Api> {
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
    Arc::new(Api {
        config: Arc::new(config.clone()),
        configured: AdvertisedConfig {
            grpc_address: here.grpc_address.clone(),
            zone: config.node.zone.clone(),
            capacity: config.node.capacity,
        },
        guard: Arc::clone(&context.guard),
        routing: Arc::new(Routes::of(here, &vitals.leadership)),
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
        plans: Arc::default(),
        test_clock: context.clocks.test_clock.clone(),
        stepping: Arc::default(),
        reviewing: Arc::default(),
        sync_progress: Arc::default(),
        feed_progress: Arc::default(),
        conversations: Arc::default(),
        embeddings: Arc::new(Embeddings::new(&config.embeddings, Arc::clone(&parts.definitions))),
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
