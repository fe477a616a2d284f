//! The webhooks of sources, on the public listener.
//!
//! * `POST /in/SOURCE` responds with 200 once each event is durable or set aside, or with 503 if the request must be
//!   retried.
//! * `GET` and `HEAD` respond with 200, because senders check that the URL exists.
//! * `OPTIONS` is the webhook handshake of `CloudEvents`.
//!
//! A delivery needs a signature or a key, even in an unsecured cluster.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{ALLOW, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use baton_model::access::{AccessError, Principal};
use baton_model::source::SourceCounts;
use baton_net::ConnectionOrigin;
use baton_ports::gatekeeper::{Gatekeeper, IncomingCall};
use baton_ports::webhooks::{SourceWebhooks, WebhookAuth, WebhookReceipt, WebhookRequest};
use baton_telemetry::trace::Span;
use baton_wire::limits::PAYLOAD_BYTES_MAX;
use baton_wire::methods;
use serde_json::json;

use crate::body::{BodyBudget, ReceivedBody};
use crate::guard::{CallerOrigin, scheme_and_host};
use crate::response::{self, IngressError};
use crate::write_key;

const ROUTE: &str = "/in/{source}";

/// The headers that are hidden from a source's expressions.
const CREDENTIALS: [&str; 4] = ["authorization", "proxy-authorization", "cookie", "x-write-key"];

/// The state of the routes.
pub(crate) struct WebhookApi {
    gatekeeper: Arc<dyn Gatekeeper>,
    webhooks: Arc<dyn SourceWebhooks>,
    /// The public URL of this listener.
    url: Option<String>,
    /// A separate budget, because a body is read before its sender is authenticated.
    budget: BodyBudget,
}

impl WebhookApi {
    pub(crate) fn new(
        gatekeeper: Arc<dyn Gatekeeper>,
        webhooks: Arc<dyn SourceWebhooks>,
        url: Option<String>,
        budget: BodyBudget,
    ) -> Self {
        Self { gatekeeper, webhooks, url, budget }
    }

    /// Returns the routes, both with and without the prefix `path`, because a proxy may keep or strip it.
    pub(crate) fn router(self, path: &str) -> Router {
        let mut router = Router::new();
        for before in crate::server::prefixes(path) {
            for after in ["", "/"] {
                router = router.route(
                    &format!("{before}{ROUTE}{after}"),
                    post(handle).get(handle_probe).options(handle_handshake),
                );
            }
        }
        router.with_state(Arc::new(self))
    }

    async fn receive(
        &self,
        origin: &ConnectionOrigin,
        source: String,
        request: Request,
    ) -> Result<WebhookReceipt, IngressError> {
        let (head, body) = request.into_parts();
        let proof = self.webhooks.required_auth(&source)?;
        if proof == WebhookAuth::Key {
            self.admit(origin, &head)?;
        }
        let mut held = self.budget.reserve();
        let ReceivedBody { decompressed: unpacked, compressed: packed } =
            held.read(&head.headers, body, PAYLOAD_BYTES_MAX).await?;
        let url = url_of(self.url.as_deref(), origin, &head, 2);
        let headers = without_credentials(&head.headers);
        // A signature is verified only later, so its sender must not choose what is sampled.
        let span =
            Span::server("POST /in/{source}", &if proof == WebhookAuth::Key { head.headers } else { HeaderMap::new() });
        let request = WebhookRequest { source, auth: proof, url, headers, body: unpacked, compressed_body: packed };
        let receipt = span.trace().scope(self.webhooks.receive(request)).await?;
        // The sender is authenticated, so a full port must not evict its connection.
        origin.admitted.get_or_init(|| None);
        Ok(receipt)
    }

    fn admit(&self, origin: &ConnectionOrigin, head: &Parts) -> Result<(), AccessError> {
        let mut query = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes());
        let in_query = || query.find(|(name, _)| name == "access_token").map(|(_, key)| key.into_owned());
        let key = write_key::in_headers(&head.headers).or_else(in_query);
        let visit = IncomingCall {
            method: methods::by_path(ROUTE),
            transport: origin.transport,
            from: origin.address,
            key,
            person: None,
        };
        let principal = self.gatekeeper.admit(&visit)?;
        match &principal {
            // Only an `ConnectionOrigin` with a scheme indicates a browser. Senders of CloudEvents set it without one.
            Principal::Key(key)
                if head.headers.get(ORIGIN).is_some_and(|page| page.as_bytes().starts_with(b"http")) =>
            {
                Err(AccessError::SecretInPage(key.name.clone()))
            }
            Principal::Key(_) => self.gatekeeper.check_rate_limit(&principal),
            Principal::Anonymous | Principal::Socket | Principal::Person(_) => Err(AccessError::NoKey),
        }
    }
}

/// Reconstructs the URL that the sender used. The route is the last `segments` segments of the path, and `public` is
/// the base URL before them.
pub(crate) fn url_of(public: Option<&str>, origin: &ConnectionOrigin, head: &Parts, segments: usize) -> String {
    let target = head.uri.path_and_query().map_or("", |target| target.as_str());
    let (scheme, host) = scheme_and_host(origin, &head.headers);
    let route = head.uri.path().trim_end_matches('/').rmatch_indices('/').nth(segments - 1).map_or(0, |(at, _)| at);
    public.map_or_else(|| format!("{scheme}://{host}{target}"), |url| format!("{url}{}", &target[route..]))
}

async fn handle(
    State(api): State<Arc<WebhookApi>>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    Path(source): Path<String>,
    request: Request,
) -> Response {
    match api.receive(&origin, source, request).await {
        Ok(WebhookReceipt { counts: SourceCounts { events, unmatched, set_aside, .. }, set_aside: reasons }) => {
            let body = json!({
                "success": true,
                "events": events,
                "unmatched": unmatched,
                "set_aside": set_aside,
                "reasons": reasons,
            });
            response::json(StatusCode::OK, &body)
        }
        Err(refused) => refused.count_and_respond(&*api.gatekeeper).await,
    }
}

async fn handle_probe(State(api): State<Arc<WebhookApi>>, Path(source): Path<String>) -> Response {
    match api.webhooks.required_auth(&source) {
        Ok(_) => response::json(StatusCode::OK, &json!({"success": true, "message": "this is a webhook: POST to it"})),
        Err(error) => IngressError::from(error).count_and_respond(&*api.gatekeeper).await,
    }
}

/// Allows every sender at any rate, because deliveries are authenticated by their key.
async fn handle_handshake(State(api): State<Arc<WebhookApi>>, Path(source): Path<String>) -> Response {
    let any = |name| (HeaderName::from_static(name), "*");
    match api.webhooks.required_auth(&source) {
        Ok(_) => [(ALLOW, "GET, HEAD, OPTIONS, POST"), any("webhook-allowed-origin"), any("webhook-allowed-rate")]
            .into_response(),
        Err(error) => IngressError::from(error).count_and_respond(&*api.gatekeeper).await,
    }
}

/// Returns the headers other than credentials. The values of a repeated header are joined (RFC 9110 §5.3).
pub(crate) fn without_credentials(headers: &HeaderMap) -> BTreeMap<String, String> {
    let joined = |name: &HeaderName| {
        let values: Vec<_> = headers.get_all(name).iter().map(|value| header_text(value.as_bytes())).collect();
        (name.as_str().to_owned(), values.join(", "))
    };
    headers.keys().filter(|name| !CREDENTIALS.contains(&name.as_str())).map(joined).collect()
}

/// UTF-8, or else Latin-1, which the HTTP clients of Node.js and Python send (RFC 9110 §5.5).
fn header_text(bytes: &[u8]) -> Cow<'_, str> {
    str::from_utf8(bytes).map_or_else(|_| encoding_rs::mem::decode_latin1(bytes), Cow::Borrowed)
}
