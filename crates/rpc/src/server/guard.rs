//! The access control in front of all routes of a port. No call reaches a service without passing it.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use baton_model::access::{AccessError, AccessRequirement, CallerTransport, Principal, Role};
use baton_net::{ConnectionOrigin, IncomingConnections, RequestBudget};
use baton_ports::gatekeeper::{FAILURE_DELAY, IncomingCall};

use baton_wire::methods;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt};
use http_body_util::{BodyExt, Limited};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::{AUTHORIZATION, ORIGIN};
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tonic::{Code, Status};

use super::admitted_call::AdmittedCall;
use super::budget::CallMemory;
use super::gzip;
use super::json::{self, JsonRoute};
use super::shutdown::GracefulShutdown;
use super::{RpcServerError, ServerOptions};
use crate::peer::{JOIN_PATH, PeerAdmission, PeerRefusal};
use crate::status::RpcError;

/// The limits of a request to join, which has a token and two addresses.
const JOIN_BYTES_MAX: usize = 4 << 10;
const JOIN_ARRIVAL_MAX: Duration = Duration::from_secs(5);

/// The methods for services, as opposed to those for operators and for nodes.
const CLIENT_API_PREFIX: &str = "/baton.v1.";

/// The admission rules of a port, which depend on who calls it.
pub(crate) enum AccessGuard {
    /// The port for API clients. The semaphore limits their open streams.
    Clients(ServerOptions, Arc<Semaphore>),
    /// The port for other nodes.
    Peers(PeerAdmission),
}

/// A tower service that passes only admitted calls to `routes`, and translates JSON requests to gRPC.
#[derive(Clone)]
pub(super) struct GuardedRoutes {
    guard: Arc<AccessGuard>,
    routes: Routes,
    budgets: Arc<PortBudgets>,
}

/// The memory for requests, by their caller. Strangers cannot keep out services, and neither can keep out an operator.
#[derive(Default)]
struct PortBudgets {
    anyone: RequestBudget,
    services: RequestBudget,
    operators: RequestBudget,
}

impl AccessGuard {
    pub(crate) fn for_clients(options: ServerOptions) -> Self {
        let streams = Arc::new(Semaphore::new(options.streams_max));
        Self::Clients(options, streams)
    }

    pub(super) fn wrap(self, routes: Routes) -> GuardedRoutes {
        GuardedRoutes { guard: Arc::new(self), routes: routes.prepare(), budgets: Arc::default() }
    }

    /// Serves `routes` behind this guard until the server shuts down.
    pub(crate) fn serve(
        self,
        server: tonic::transport::Server,
        routes: Routes,
        incoming: IncomingConnections,
        shutdown: &GracefulShutdown,
    ) -> BoxFuture<'static, Result<(), RpcServerError>> {
        let server = server.accept_http1(matches!(self, Self::Clients(..)));
        let guarded = self.wrap(routes);
        let served =
            server.serve_with_incoming_shutdown(guarded, incoming.map(Ok::<_, Infallible>), shutdown.started());
        Box::pin(async { served.await.map_err(RpcServerError::Transport) })
    }
}

impl Service<Request<Body>> for GuardedRoutes {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let origin: &Arc<ConnectionOrigin> = request.extensions().get().expect("each connection has an origin");
        let (options, streams) = match &*self.guard {
            AccessGuard::Peers(admission) => {
                return match admission.check(origin, request.uri().path(), request.headers()) {
                    Ok(()) if request.uri().path() == JOIN_PATH => Box::pin(call_join(self.routes.clone(), request)),
                    // Raft and the other calls between nodes limit themselves, and must not wait behind clients.
                    Ok(()) if request.uri().path().starts_with(CLIENT_API_PREFIX) => {
                        let memory = CallMemory::forwarded(&self.budgets.services, Arc::clone(&admission.gatekeeper));
                        let response = self.routes.call(request.map(|body| memory.charge(body)));
                        Box::pin(response.inspect(move |_| drop(memory)))
                    }
                    Ok(()) => Box::pin(self.routes.call(request)),
                    Err(refusal) => Box::pin(ready(Ok(Status::from(RpcError::from(refusal)).into_http()))),
                };
            }
            AccessGuard::Clients(options, streams) => (options, streams),
        };
        let json_route = match (!json::is_grpc(&request)).then(|| JsonRoute::from_request(&request)).transpose() {
            Ok(json_route) => json_route,
            Err(error) => return Box::pin(ready(Ok(json::refusal_response(error)))),
        };
        let admitted = admit(options, streams, &self.budgets, origin, &request).map(Arc::new);
        if admitted.as_ref().is_ok_and(|call| hides_links(call.incoming.method.requirement)) {
            request.extensions_mut().insert(options.links.clone());
        }
        match (admitted, json_route) {
            (Ok(call), None) => {
                let request = gzip::decompress_call(request.map(|body| call.watch_request(body)), &call.memory);
                let request = request.map(|body| call.memory.charge(body));
                Box::pin(call_admitted(&mut self.routes, request, call).map(Ok))
            }
            (Ok(call), Some(json_route)) => Box::pin(json_route.serve(self.routes.clone(), request, call).map(Ok)),
            (Err(refusal), json_route) => {
                options.gatekeeper.count_refusal(refusal.reason());
                Box::pin(async move {
                    if refusal == AccessError::ManyFailures {
                        tokio::time::sleep(FAILURE_DELAY).await;
                    }
                    let status = Status::from(RpcError::Access(refusal));
                    Ok(if json_route.is_some() { json::status_response(&status) } else { status.into_http() })
                })
            }
        }
    }
}

/// Passes on a request to join once all of it has arrived. Anyone can send one, so its limits are tight.
async fn call_join(mut routes: Routes, request: Request<Body>) -> Result<Response<Body>, Infallible> {
    let (head, body) = request.into_parts();
    match timeout(JOIN_ARRIVAL_MAX, Limited::new(body, JOIN_BYTES_MAX).collect()).await {
        Ok(Ok(body)) => routes.call(Request::from_parts(head, Body::new(body))).await,
        _ => Ok(Status::from(RpcError::from(PeerRefusal::NotAMember)).into_http()),
    }
}

/// Returns whether signed links, such as unsubscribe links, are disabled in the responses of a method with this access
/// requirement. Methods open to the `ingest` role return no customer data, and the methods of a customer's in-app inbox
/// decide this themselves, by the inbox key that the caller presents.
fn hides_links(requirement: AccessRequirement) -> bool {
    requirement != AccessRequirement::Nothing && !requirement.roles().contains(&Role::Ingest)
}

/// Authenticates and authorises a client's call, and applies the connection, rate and stream limits.
fn admit(
    options: &ServerOptions,
    streams: &Arc<Semaphore>,
    budgets: &PortBudgets,
    origin: &ConnectionOrigin,
    request: &Request<Body>,
) -> Result<AdmittedCall, AccessError> {
    if origin.is_over_limit {
        return Err(AccessError::Connections);
    }
    let gatekeeper = Arc::clone(&options.gatekeeper);
    let method = methods::by_path(request.uri().path());
    let key = request.headers().get(AUTHORIZATION).and_then(|value| IncomingCall::parse_bearer_key(value.as_bytes()));
    let incoming = IncomingCall {
        method,
        transport: origin.transport,
        from: origin.address,
        key,
        person: request.extensions().get().cloned(),
    };
    let principal = gatekeeper.admit(&incoming)?;
    // An unsecured cluster trusts its network, but not the web pages that users on that network visit, so a browser's
    // JSON request needs a key. A page can send gRPC only through a gRPC-Web proxy.
    if principal == Principal::Anonymous && request.headers().contains_key(ORIGIN) && !json::is_grpc(request) {
        return Err(AccessError::NoKey);
    }
    gatekeeper.check_rate_limit(&principal)?;
    // An admitted call protects its connection from eviction and, if it streams, takes a permit. That excludes methods
    // that anyone can call, with no key or a public write key, and the operator's Unix socket, which has no limits.
    let uses_capacity = !matches!(method.requirement, AccessRequirement::Nothing | AccessRequirement::WriteKey)
        && origin.transport != CallerTransport::Socket;
    if uses_capacity {
        // The value is the caller's node id, which a client does not have.
        origin.admitted.get_or_init(|| None);
    }
    let stream_permit = (uses_capacity && method.is_stream).then(|| Arc::clone(streams).try_acquire_owned());
    let stream_permit = stream_permit.transpose().map_err(|_| AccessError::Streams)?;
    let budget = match method.requirement {
        AccessRequirement::Nothing => &budgets.anyone,
        _ if method.path.starts_with(CLIENT_API_PREFIX) => &budgets.services,
        _ => &budgets.operators,
    };
    Ok(AdmittedCall {
        memory: CallMemory::new(budget, Arc::clone(&gatekeeper)),
        gatekeeper,
        incoming,
        principal,
        request_timeout: options.request_timeout,
        _stream_permit: stream_permit,
    })
}

/// Passes an admitted gRPC call to its service. A response stream ends early if the caller loses access.
pub(super) fn call_admitted(
    routes: &mut Routes,
    mut request: Request<Body>,
    call: Arc<AdmittedCall>,
) -> impl Future<Output = Response<Body>> + Send + use<> {
    let method = call.incoming.method;

    request.extensions_mut().insert(Arc::clone(&call));
    let is_compressed = request.headers().get(gzip::GRPC_ENCODING).is_some_and(|encoding| encoding != "identity");
    let future = routes.call(request);
    async move {
        let Ok(response) = future.await;
        // tonic itself refuses oversized requests and other compressions, so they are only counted here.
        match response.headers().get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes())) {
            Some(Code::OutOfRange) => call.gatekeeper.count_refusal("too_large"),
            Some(Code::Unimplemented) if is_compressed => call.gatekeeper.count_refusal("compressed"),
            None if method.is_stream => return response.map(|body| call.watch_response(body)),
            _ => {}
        }
        response
    }
}
