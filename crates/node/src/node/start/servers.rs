//! Starts a node's servers: gRPC for services and operators, the peer port for other nodes, and the public HTTP
//! listener if it is configured. The [`OperatorHttpServer`] is already running by then.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use baton_api::NodeApi;
use baton_http::{HttpServer, PublicHandlers};
use baton_ingress::callbacks::ProviderCallbacks;
use baton_ingress::intake::LibraryIntake;
use baton_ingress::preferences::{CustomerPreferences, SignUpRate};
use baton_ingress::sources::SourceRuntime;
use baton_ingress::surveys::SurveyAnswers;
use baton_ingress::tracking::LinkTracker;
use baton_management::ManagementApi;
use baton_rpc::peer::server::{PeerServer, PeerServices};
use baton_rpc::server::routes::RpcServices;
use baton_rpc::server::{ApiServer, InProcessApi, RpcServerError};
use baton_worker::job_runner::Job;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::StartContext;
use super::operator_http::{self, OperatorHttpServer};
use super::raft::RaftRuntime;
use crate::console::ConsoleNode;
use crate::start_error::StartError;

/// The addresses and tasks of the servers.
pub(crate) struct RunningServers {
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
    pub(crate) public: Option<SocketAddr>,
    pub(crate) running: Vec<JoinHandle<()>>,
}

/// Binds the servers and runs them until the node stops. The peer port runs on the Raft threads.
pub(super) fn open(
    context: &StartContext,
    raft: &RaftRuntime,
    api: &Arc<NodeApi>,
    management: &Arc<ManagementApi>,
    web: OperatorHttpServer,
) -> Result<RunningServers, StartError> {
    let config = &context.config.node;
    let jobs = &context.jobs;
    let all = Arc::clone(management);
    let services = RpcServices {
        register: Arc::new(move |routes| all.add_to(routes)),
        options: context.guard.server_access(&context.config),
        readiness: Arc::clone(&api.readiness) as _,
        observer: Arc::clone(&api.observer),
    };
    let sources = SourceRuntime::new(api);
    let callbacks = Arc::new(ProviderCallbacks::new(api));
    let world = bind_public_listener(context, api, &sources, &callbacks)?;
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
    let rpc = ApiServer::bind(config.grpc, services)?;
    let grpc = rpc.local_addr();
    let peer = raft.threads.handle().spawn(log_failure("the peer server", peer.run(Box::pin(jobs.stopped()))));
    let rpc = tokio::spawn(log_failure("the gRPC server", rpc.run(Box::pin(jobs.stopped()))));
    let world = world.map(|world| tokio::spawn(operator_http::run(world, jobs)));
    jobs.spawn(Job::continuous("sources", &sources, SourceRuntime::read_topics));
    for job in callbacks.mailbox_jobs() {
        jobs.spawn(job);
    }
    let (http, web) = web.finish_startup(Arc::clone(&api.readiness));
    Ok(RunningServers { grpc, http, public, running: [rpc, peer, web].into_iter().chain(world).collect() })
}

/// Binds the listener for recipient pages, the Segment API and webhooks, if it is configured.
fn bind_public_listener(
    context: &StartContext,
    api: &NodeApi,
    sources: &Arc<SourceRuntime>,
    callbacks: &Arc<ProviderCallbacks>,
) -> Result<Option<HttpServer>, StartError> {
    let public = &context.config.public;
    let Some(address) = public.listen else { return Ok(None) };
    let definitions = || Arc::clone(&api.definitions);
    let preferences = CustomerPreferences {
        sign_ups: SignUpRate::default(),
        links: api.links.clone(),
        list: Arc::clone(&api.list),
        definitions: definitions(),
        calls: api.internal_client(),
        clock: context.clock(),
    };
    let public = PublicHandlers {
        url: public.url.clone(),
        path: public.path().to_owned(),
        request_max: Duration::from_secs(context.config.limits.request_seconds),
        preferences: Arc::new(preferences),
        surveys: Arc::new(SurveyAnswers {
            links: api.links.clone(),
            definitions: definitions(),
            calls: api.internal_client(),
        }),
        tracker: Arc::new(LinkTracker::new(api.links.clone(), api.internal_client())),
        inboxes: Arc::new(api.internal_client()),
        intake: Arc::new(LibraryIntake {
            definitions: definitions(),
            clock: context.clock(),
            warnings: Arc::clone(&api.warnings),
            calls: api.internal_client(),
        }),
        webhooks: Arc::clone(sources) as _,
        callbacks: Arc::clone(callbacks) as _,
    };
    Ok(Some(HttpServer::bind_public(address, crate::http_access(&context.guard), public)?))
}

async fn log_failure(what: &'static str, server: impl Future<Output = Result<(), RpcServerError>>) {
    if let Err(error) = server.await {
        tracing::error!(%error, "{what} stopped with an error");
    }
}
