//! The servers of a node that serves: gRPC for services and operators, the peer port for other nodes, and, if it is configured, HTTP for
//! the world. HTTP for load balancers and Prometheus ([`Web`]) answers before them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_http::{HttpServer, Public};
use baton_rpc::{OwnApi, OwnCalls, PeerServer, PeerServices, Server as RpcServer, ServerError, Services};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::Context;
use super::raft::Raft;
use super::web::{self, Web};
use crate::callbacks::ProviderCallbacks;
use crate::console::ConsoleNode;
use crate::gateway::Gateway;
use crate::intake::LibraryIntake;
use crate::leadership::ShardLeadership;
use crate::observer::CallsObserver;
use crate::preferences::CustomerPreferences;
use crate::reputation;
use crate::routing::Routes;
use crate::sources::Sources;
use crate::start_error::StartError;
use crate::tracking::LinkTracker;

/// Servers that listen.
pub(crate) struct Servers {
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
    pub(crate) public: Option<SocketAddr>,
    pub(crate) running: Vec<JoinHandle<()>>,
}

/// Listens, and serves until the node stops; other nodes on the threads of Raft.
pub(super) fn open(
    context: &Context,
    raft: &Raft,
    gateway: &Arc<Gateway>,
    leadership: &ShardLeadership,
    web: Web,
) -> Result<Servers, StartError> {
    let (config, background) = (&context.config.node, &context.background);
    let services = services(context, raft, gateway, leadership);
    let (cluster, inbox) = (context.cluster(), Arc::new(raft.groups.inbox()));
    let sources = Sources::new(Arc::clone(gateway), OwnCalls::new(&services));
    let world = world(context, gateway, &services, &sources)?;
    let public = world.as_ref().map(HttpServer::address);
    background.spawn(reputation::watch(Arc::clone(gateway), OwnCalls::new(&services)));
    background
        .spawn(Arc::clone(&gateway.list).keep_telling(OwnCalls::new(&services), Arc::clone(&gateway.definitions)));
    web.console.serve(ConsoleNode {
        api: OwnApi::new(services.clone()),
        gatekeeper: Arc::clone(&services.entrance.gatekeeper),
        links: gateway.links.clone(),
        clock: context.clock(),
        background: background.clone(),
    });
    let peer = PeerServices { cluster, inbox, api: services.clone(), calls: Handle::current() };
    let peer = PeerServer::bind(config.peer, peer)?;
    let rpc = RpcServer::bind(config.grpc, services)?;
    let grpc = rpc.local_addr();
    let peer = raft.threads.handle().spawn(ended("the peer server", peer.run(Box::pin(background.stopped()))));
    let rpc = tokio::spawn(ended("the gRPC server", rpc.run(Box::pin(background.stopped()))));
    let world = world.map(|world| tokio::spawn(web::run(world, background)));
    background.spawn(sources.read_topics());
    let (http, web) = web.serves(Arc::clone(&gateway.readiness));
    Ok(Servers { grpc, http, public, running: [rpc, peer, web].into_iter().chain(world).collect() })
}

/// The pages for customers, the Segment API and webhooks, if they are served here.
fn world(
    context: &Context,
    gateway: &Arc<Gateway>,
    services: &Services,
    sources: &Arc<Sources>,
) -> Result<Option<HttpServer>, StartError> {
    let public = &context.config.public;
    let Some(address) = public.listen else { return Ok(None) };
    let preferences = CustomerPreferences {
        links: gateway.links.clone(),
        list: Arc::clone(&gateway.list),
        definitions: Arc::clone(&gateway.definitions),
        calls: OwnCalls::new(services),
        clock: context.clock(),
    };
    let public = Public {
        url: public.url.clone(),
        path: public.path().to_owned(),
        request_max: Duration::from_secs(context.config.limits.request_seconds),
        preferences: Arc::new(preferences),
        tracker: Arc::new(LinkTracker::new(gateway.links.clone(), OwnCalls::new(services))),
        inboxes: Arc::new(OwnCalls::new(services)),
        intake: Arc::new(LibraryIntake { gateway: Arc::clone(gateway), calls: OwnCalls::new(services) }),
        webhooks: Arc::clone(sources) as _,
        callbacks: Arc::new(ProviderCallbacks { gateway: Arc::clone(gateway), calls: OwnCalls::new(services) }),
    };
    Ok(Some(HttpServer::bind_public(address, context.guard.http_entrance(), public)?))
}

fn services(context: &Context, raft: &Raft, gateway: &Arc<Gateway>, leadership: &ShardLeadership) -> Services {
    Services {
        events: Arc::clone(gateway) as _,
        definitions: Arc::clone(gateway) as _,
        customers: Arc::clone(gateway) as _,
        messages: Arc::clone(gateway) as _,
        inboxes: Arc::clone(gateway) as _,
        catalogs: Arc::clone(gateway) as _,
        suppressions: Arc::clone(gateway) as _,
        approvals: Arc::clone(gateway) as _,
        journeys: Arc::clone(gateway) as _,
        sources: Arc::clone(gateway) as _,
        cluster: Arc::clone(gateway) as _,
        membership: Arc::clone(gateway) as _,
        placement: Arc::clone(gateway) as _,
        backups: Arc::clone(gateway) as _,
        access: Arc::clone(gateway) as _,
        entrance: context.guard.entrance(&context.config),
        routing: Arc::new(Routes::of(context.here(), context.identity.shard_count, leadership)),
        peers: raft.peers.clone(),
        readiness: Arc::clone(&gateway.readiness) as _,
        observer: Arc::new(CallsObserver { metrics: Arc::clone(&context.metrics) }),
    }
}

async fn ended(what: &'static str, server: impl Future<Output = Result<(), ServerError>>) {
    if let Err(error) = server.await {
        tracing::error!(%error, "{what} ended");
    }
}
