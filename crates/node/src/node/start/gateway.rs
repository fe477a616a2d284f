//! What services, operators and other nodes may ask of this node.

use std::sync::Arc;

use baton_model::format::Format;
use baton_ports::gateway::Configured;
use baton_rpc::PeerChannels;

use super::Context;
use super::disk::Disk;
use crate::courier::NodeCourier;
use crate::definitions::DefinitionStore;
use crate::event_warnings::EventWarnings;
use crate::gateway::Gateway;
use crate::items::CatalogItems;
use crate::links::Links;
use crate::sources::{Means, Seen};
use crate::vitals::Vitals;

pub(super) fn over(
    context: &Context,
    peers: &PeerChannels,
    vitals: Vitals,
    definitions: Arc<DefinitionStore>,
    disk: &Disk,
    (courier, items): (NodeCourier, Arc<CatalogItems>),
    source_means: Arc<Means>,
) -> Arc<Gateway> {
    let (here, config) = (context.here(), &context.config);
    let (leadership, readiness) = (vitals.leadership.clone(), Arc::clone(&vitals.readiness));
    let configured = Configured {
        grpc_address: here.grpc_address.clone(),
        zone: config.node.zone.clone(),
        capacity: config.node.capacity,
    };
    Arc::new(Gateway {
        cluster: context.cluster(),
        here,
        shard_count: context.identity.shard_count,
        format: Format(config.cluster.format_max),
        configured,
        incarnations: Arc::clone(&disk.incarnations),
        system: Arc::clone(&leadership.system),
        shards: Arc::clone(&leadership.shards),
        waits: Arc::default(),
        definitions,
        peers: peers.clone(),
        clock: context.clock(),
        guard: Arc::clone(&context.guard),
        links: Links { system: Arc::clone(&leadership.system), url: config.public.url.clone() },
        items,
        test_clock: context.clocks.test_clock.clone(),
        leadership,
        readiness,
        vitals,
        config: config.clone(),
        metrics: Arc::clone(&context.metrics),
        event_warnings: EventWarnings::default(),
        providers: Arc::clone(&courier.0.providers),
        list: Arc::clone(&courier.0.list),
        courier,
        source_means,
        sources_seen: Seen::default(),
        stepping: tokio::sync::Mutex::new(()),
    })
}
