//! What stands before all routes of a port: no call reaches a service but through it.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use baton_model::access::{AccessError, AccessRequirement, CallerTransport, Principal, Role};
use baton_net::{Incoming, Origin};
use baton_ports::gatekeeper::{FAILURE_DELAY, Visit};

use baton_wire::methods;
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt};
use tokio::sync::Semaphore;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::{AUTHORIZATION, ORIGIN};
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tonic::{Code, Status};

use super::drain::Drain;
use super::json::{self, Asked};
use super::pass::Pass;
use super::{Entrance, ServerError};
use crate::peer::Admission;
use crate::status::Failure;

/// Whom a port is for.
pub(crate) enum Guard {
    /// Services and people, with the places for their streams.
    Callers(Entrance, Arc<Semaphore>),
    /// Other nodes.
    Peers(Admission),
}

#[derive(Clone)]
pub(super) struct Guarded {
    guard: Arc<Guard>,
    routes: Routes,
}

impl Guard {
    pub(crate) fn of_callers(entrance: Entrance) -> Self {
        let streams = Arc::new(Semaphore::new(entrance.streams_max));
        Self::Callers(entrance, streams)
    }

    pub(super) fn before(self, routes: Routes) -> Guarded {
        Guarded { guard: Arc::new(self), routes: routes.prepare() }
    }

    /// Serves `routes` behind this guard until the server ends.
    pub(crate) fn serve(
        self,
        server: tonic::transport::Server,
        routes: Routes,
        incoming: Incoming,
        drain: &Drain,
    ) -> BoxFuture<'static, Result<(), ServerError>> {
        let server = server.accept_http1(matches!(self, Self::Callers(..)));
        let guarded = self.before(routes);
        let served = server.serve_with_incoming_shutdown(guarded, incoming.map(Ok::<_, Infallible>), drain.ended());
        Box::pin(async { served.await.map_err(ServerError::Transport) })
    }
}

impl Service<Request<Body>> for Guarded {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let origin: &Arc<Origin> = request.extensions().get().expect("each connection has an origin");
        let (entrance, streams) = match &*self.guard {
            Guard::Peers(admission) => {
                return match admission.check(origin, request.uri().path(), request.headers()) {
                    Ok(()) => Box::pin(self.routes.call(request)),
                    Err(refusal) => Box::pin(ready(Ok(Status::from(Failure::from(refusal)).into_http()))),
                };
            }
            Guard::Callers(entrance, streams) => (entrance, streams),
        };
        let asked = match (!json::is_grpc(&request)).then(|| Asked::by(&request)).transpose() {
            Ok(asked) => asked,
            Err(error) => return Box::pin(ready(Ok(json::refused(error)))),
        };
        let admitted = admit(entrance, streams, origin, &request).map(Arc::new);
        if admitted.as_ref().is_ok_and(|pass| hides_links(pass.visit.method.requirement)) {
            request.extensions_mut().insert(entrance.links.clone());
        }
        match (admitted, asked) {
            (Ok(pass), None) => {
                let request = request.map(|body| pass.watch_request(body));
                Box::pin(call(&mut self.routes, request, pass).map(Ok))
            }
            (Ok(pass), Some(asked)) => Box::pin(asked.serve(self.routes.clone(), request, pass).map(Ok)),
            (Err(refusal), asked) => {
                entrance.gatekeeper.count(refusal.reason());
                Box::pin(async move {
                    if refusal == AccessError::ManyFailures {
                        tokio::time::sleep(FAILURE_DELAY).await;
                    }
                    let status = Status::from(Failure::Access(refusal));
                    Ok(if asked.is_some() { json::failed(&status) } else { status.into_http() })
                })
            }
        }
    }
}

/// Whether signed links are disabled in the response. Responses to senders contain nothing about customers, and an inbox decides by its key.
fn hides_links(need: AccessRequirement) -> bool {
    need != AccessRequirement::Nothing && !need.roles().contains(&Role::Ingest)
}

fn admit(
    entrance: &Entrance,
    streams: &Arc<Semaphore>,
    origin: &Origin,
    request: &Request<Body>,
) -> Result<Pass, AccessError> {
    if origin.is_surplus {
        return Err(AccessError::Connections);
    }
    let gatekeeper = Arc::clone(&entrance.gatekeeper);
    let method = methods::by_path(request.uri().path());
    let key = request.headers().get(AUTHORIZATION).and_then(|value| Visit::key_in(value.as_bytes()));
    let visit = Visit {
        method,
        transport: origin.transport,
        from: origin.address,
        key,
        person: request.extensions().get().cloned(),
    };
    let principal = gatekeeper.admit(&visit)?;
    // An open cluster trusts its network, and not the pages that somebody in it looks at. gRPC of a page has passed a proxy for gRPC-Web.
    if principal == Principal::Anonymous && request.headers().contains_key(ORIGIN) && !json::is_grpc(request) {
        return Err(AccessError::NoKey);
    }
    gatekeeper.pace(&principal)?;
    // What anybody may ask for, or has a key for, earns no place, and whoever runs the node needs none.
    let has_place = !matches!(method.requirement, AccessRequirement::Nothing | AccessRequirement::WriteKey)
        && origin.transport != CallerTransport::Socket;
    if has_place {
        origin.admitted.get_or_init(|| None);
    }
    let place = (has_place && method.is_stream).then(|| Arc::clone(streams).try_acquire_owned());
    let place = place.transpose().map_err(|_| AccessError::Streams)?;
    Ok(Pass { gatekeeper, visit, principal, request_max: entrance.request_max, _place: place })
}

/// Makes a gRPC call that was admitted.
pub(super) fn call(
    routes: &mut Routes,
    mut request: Request<Body>,
    pass: Arc<Pass>,
) -> impl Future<Output = Response<Body>> + Send + use<> {
    let method = pass.visit.method;

    request.extensions_mut().insert(Arc::clone(&pass));
    let is_compressed = request.headers().get("grpc-encoding").is_some_and(|encoding| encoding != "identity");
    let called = routes.call(request);
    async move {
        let Ok(answer) = called.await;
        // tonic refuses both, and names the cause.
        match answer.headers().get(Status::GRPC_STATUS).map(|code| Code::from_bytes(code.as_bytes())) {
            Some(Code::OutOfRange) => pass.gatekeeper.count("too_large"),
            Some(Code::Unimplemented) if is_compressed => pass.gatekeeper.count("compressed"),
            None if method.is_stream => return answer.map(|body| pass.watch_response(body)),
            _ => {}
        }
        answer
    }
}
