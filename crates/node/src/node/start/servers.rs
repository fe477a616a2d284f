//! The servers of a node that serves: gRPC for services and operators, the peer port for other nodes, and, if it is configured, HTTP for
//! the world. HTTP for load balancers and Prometheus ([`Web`]) answers before them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_api::Api;
use baton_http::{HttpServer, Public};
use baton_ingress::callbacks::ProviderCallbacks;
use baton_ingress::intake::LibraryIntake;
use baton_ingress::preferences::{CustomerPreferences, SignUpRate};
use baton_ingress::sources::Sources;
use baton_ingress::surveys::SurveyAnswers;
use baton_ingress::tracking::LinkTracker;
use baton_rpc::peer::server::{PeerServer, PeerServices};
use baton_rpc::server::routes::RpcServices;
use baton_rpc::server::{ApiServer as RpcServer, InProcessApi, RpcServerError};
use baton_worker::job_runner::Job;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::Context;
use super::raft::Raft;
use super::web::{self, Web};
use crate::console::ConsoleNode;
use crate::start_error::StartError;

/// Servers that listen.
pub(crate) struct Servers {
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
    pub(crate) public: Option<SocketAddr>,
    pub(crate) running: Vec<JoinHandle<()>>,
}

/// Listens, and serves until the node stops; other nodes on the threads of Raft.
pub(super) fn open(context: &Context, raft: &Raft, api: &Arc<Api>, web: Web) -> Result<Servers, StartError> {
    let config = &context.config.node;
    let jobs = &context.jobs;
    let all = Arc::clone(api);
    let services = RpcServices {
        register: Arc::new(move |routes| all.add_to(routes)),
        options: context.guard.server_access(&context.config),
        readiness: Arc::clone(&api.readiness) as _,
        observer: Arc::clone(&api.observer),
    };
    let sources = Sources::new(api);
    let world = world(context, api, &sources)?;
    let public = world.as_ref().map(HttpServer::address);
    web.console.serve(ConsoleNode {
        api: InProcessApi::new(&services),
        system: Arc::clone(&api.system),
        single_sign_on: crate::console::single_sign_on(context.config.oidc.clone()),
        gatekeeper: Arc::clone(&services.options.gatekeeper),
        links: api.links.clone(),
        clock: context.clock(),
        jobs: jobs.clone(),
    });
    let peer = PeerServices { cluster: context.cluster(), api: services.clone(), api_runtime: Handle::current() };
    let peer = PeerServer::bind(config.peer, peer)?;
    let rpc = RpcServer::bind(config.grpc, services)?;
    let grpc = rpc.local_addr();
    let peer = raft.threads.handle().spawn(ended("the peer server", peer.run(Box::pin(jobs.stopped()))));
    let rpc = tokio::spawn(ended("the gRPC server", rpc.run(Box::pin(jobs.stopped()))));
    let world = world.map(|world| tokio::spawn(web::run(world, jobs)));
    jobs.spawn(Job::continuous("sources", &sources, Sources::read_topics));
    let (http, web) = web.serves(Arc::clone(&api.readiness));
    Ok(Servers { grpc, http, public, running: [rpc, peer, web].into_iter().chain(world).collect() })
}

/// The pages for customers, the Segment API and webhooks, if they are served here.
fn world(context: &Context, api: &Api, sources: &Arc<Sources>) -> Result<Option<HttpServer>, StartError> {
    let public = &context.config.public;
    let Some(address) = public.listen else { return Ok(None) };
    let definitions = || Arc::clone(&api.definitions);
    let preferences = CustomerPreferences {
        sign_ups: SignUpRate::default(),
        links: api.links.clone(),
        list: Arc::clone(&api.list),
        definitions: definitions(),
        calls: api.own_calls(),
        clock: context.clock(),
    };
    let public = Public {
        url: public.url.clone(),
        path: public.path().to_owned(),
        request_max: Duration::from_secs(context.config.limits.request_seconds),
        preferences: Arc::new(preferences),
        surveys: Arc::new(SurveyAnswers {
            links: api.links.clone(),
            definitions: definitions(),
            calls: api.own_calls(),
        }),
        tracker: Arc::new(LinkTracker::new(api.links.clone(), api.own_calls())),
        inboxes: Arc::new(api.own_calls()),
        intake: Arc::new(LibraryIntake {
            definitions: definitions(),
            clock: context.clock(),
            warnings: Arc::clone(&api.warnings),
            calls: api.own_calls(),
        }),
        webhooks: Arc::clone(sources) as _,
        callbacks: Arc::new(ProviderCallbacks {
            providers: Arc::clone(&api.providers),
            list: Arc::clone(&api.list),
            definitions: definitions(),
            links: api.links.clone(),
            calls: api.own_calls(),
        }),
    };
    Ok(Some(HttpServer::bind_public(address, crate::http_entrance(&context.guard), public)?))
}

async fn ended(what: &'static str, server: impl Future<Output = Result<(), RpcServerError>>) {
    if let Err(error) = server.await {
        tracing::error!(%error, "{what} stopped with an error");
    }
}
