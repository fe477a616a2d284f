//! Access control in front of the routes. The role table says what each of the operators' routes requires.

use std::sync::Arc;

use axum::extract::connect_info::Connected;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::{AUTHORIZATION, CACHE_CONTROL, HOST, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::serve::IncomingStream;
use baton_model::access::{AccessError, CallerTransport};
use baton_net::{ConnectionOrigin, NodeCertificates};
use baton_ports::gatekeeper::{FAILURE_DELAY, Gatekeeper, IncomingCall};
use baton_wire::methods;

use crate::connections::BoundedListener;

/// The authentication and TLS settings of an HTTP listener.
#[derive(Clone)]
pub struct HttpAccess {
    /// Admits or refuses each request.
    pub gatekeeper: Arc<dyn Gatekeeper>,
    /// Without certificates, the port accepts only plain text.
    pub certificates: Option<Arc<NodeCertificates>>,
}

/// Who is at the other end of a connection.
#[derive(Clone)]
pub(crate) struct CallerOrigin(pub(crate) Arc<ConnectionOrigin>);

impl Connected<IncomingStream<'_, BoundedListener>> for CallerOrigin {
    fn connect_info(stream: IncomingStream<'_, BoundedListener>) -> Self {
        Self(Arc::clone(stream.io().origin()))
    }
}

pub(crate) async fn guard(
    State(gatekeeper): State<Arc<dyn Gatekeeper>>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    request: Request,
    next: Next,
) -> Response {
    let key = request.headers().get(AUTHORIZATION).and_then(|value| IncomingCall::parse_bearer_key(value.as_bytes()));
    let visit = IncomingCall {
        method: methods::by_path(request.uri().path()),
        transport: origin.transport,
        from: origin.address,
        key,
        person: None,
    };
    let Err(refusal) = gatekeeper.admit(&visit).and_then(|principal| gatekeeper.check_rate_limit(&principal)) else {
        return next.run(request).await;
    };
    gatekeeper.count_refusal(refusal.reason());
    if refusal == AccessError::ManyFailures {
        tokio::time::sleep(FAILURE_DELAY).await;
    }
    let status = status_of(&refusal);
    let text = format!("{refusal}\n");
    match status {
        StatusCode::UNAUTHORIZED => (status, [(WWW_AUTHENTICATE, "Bearer realm=\"baton\"")], text).into_response(),
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            (status, [(RETRY_AFTER, "1")], text).into_response()
        }
        _ => (status, text).into_response(),
    }
}

/// Asks every caller of the public listener to try again while the cluster waits for its restore, or was replaced.
pub(crate) async fn restore_gate(
    State(gatekeeper): State<Arc<dyn Gatekeeper>>,
    request: Request,
    next: Next,
) -> Response {
    let Some(refusal) = gatekeeper.restore_refusal() else { return next.run(request).await };
    gatekeeper.count_refusal(refusal.reason());
    // Recipients read this too.
    let text = "This service is temporarily unavailable, and nothing was changed. Please try again later.\n";
    (StatusCode::SERVICE_UNAVAILABLE, [(RETRY_AFTER, "10"), (CACHE_CONTROL, "no-store")], text).into_response()
}

/// Attaches the connection's origin to the request, for routes that authenticate callers themselves.
pub(crate) async fn with_origin(
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    mut request: Request,
) -> Request {
    request.extensions_mut().insert(origin);
    request
}

/// Scheme and host that a request was sent to.
pub(crate) fn scheme_and_host<'a>(origin: &ConnectionOrigin, headers: &'a HeaderMap) -> (&'a str, &'a str) {
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let is_tls = origin.transport == CallerTransport::Tls || header("x-forwarded-proto") == Some("https");
    (if is_tls { "https" } else { "http" }, header(HOST.as_str()).unwrap_or_default())
}

pub(crate) fn status_of(refusal: &AccessError) -> StatusCode {
    match refusal {
        AccessError::Plaintext
        | AccessError::NoKey
        | AccessError::UnknownKey
        | AccessError::ManyFailures
        | AccessError::Expired(..) => StatusCode::UNAUTHORIZED,
        AccessError::Role { .. }
        | AccessError::Groups(_)
        | AccessError::BrowserKey(_)
        | AccessError::Origin(_)
        | AccessError::ConsumerKey(..)
        | AccessError::SecretInPage(_) => StatusCode::FORBIDDEN,
        AccessError::Rate { .. } | AccessError::Memory => StatusCode::TOO_MANY_REQUESTS,
        AccessError::Slow => StatusCode::REQUEST_TIMEOUT,
        AccessError::StaleKeyring
        | AccessError::AwaitingRestore
        | AccessError::Replaced
        | AccessError::Removed
        | AccessError::Connections
        | AccessError::Streams => StatusCode::SERVICE_UNAVAILABLE,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    //! A fake for an unsecured cluster. API keys are tested on real nodes.

    use baton_model::access::Principal;
    use baton_model::ids::NodeId;
    use baton_ports::gatekeeper::NodeListing;

    use super::*;

    pub(crate) fn allow_all() -> HttpAccess {
        HttpAccess { gatekeeper: Arc::new(AllowAll), certificates: None }
    }

    struct AllowAll;

    impl Gatekeeper for AllowAll {
        fn admit(&self, _: &IncomingCall) -> Result<Principal, AccessError> {
            Ok(Principal::Anonymous)
        }

        fn check_rate_limit(&self, _: &Principal) -> Result<(), AccessError> {
            Ok(())
        }

        fn count_refusal(&self, _: &'static str) {}

        fn is_secured(&self) -> bool {
            false
        }

        fn restore_refusal(&self) -> Option<AccessError> {
            None
        }

        fn allows_origin(&self, _: &str) -> bool {
            false
        }

        fn node(&self, _: NodeId) -> NodeListing {
            NodeListing::Unknown
        }
    }
}
