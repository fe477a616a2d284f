//! The Segment HTTP API, on the public listener. The libraries of Segment, RudderStack and Jitsu work with it
//! unchanged.
//!
//! * `POST /v1/CALL`, and Jitsu's `/api/s/CALL`, respond with 200 once each event is durable or rejected, or with 429
//!   if the request must be retried.
//! * `GET /v1/projects/KEY/settings` tells `analytics.js` and the mobile libraries where to send events.
//!
//! Every request needs a key, even in an unsecured cluster.

pub(crate) mod paths;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{ConnectInfo, Path, Request, State};
use axum::http::header::{ORIGIN, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderValue, Method as Verb, StatusCode};
use axum::response::Response;
use axum::routing::{get, post};
use baton_model::access::{AccessError, ApiKey, Principal};
use baton_model::text_id::CustomerId;
use baton_net::ConnectionOrigin;
use baton_ports::events::IngestEvent;
use baton_ports::gatekeeper::{Gatekeeper, IncomingCall};
use baton_ports::intake::{AnalyticsIntake, ClaimedIdentity, InvalidCall, PostedEvent};
use baton_telemetry::trace::Span;
use baton_wire::event::{CustomerEvent, EventError};
use baton_wire::methods;
use baton_wire::segment::{self, Call, Endpoint};
use ring::rand::{SystemRandom, generate};
use serde_json::json;
use tower_http::cors::{AllowHeaders, AllowOrigin, CorsLayer};

use crate::body::{BodyBudget, BodyReservation};
use crate::guard::{CallerOrigin, scheme_and_host};
use crate::response::{self, IngressError};
use crate::write_key;

/// The routes for calls. They need the same role, so the first represents all of them in the role table.
const CALLS: [&str; 3] = ["/v1/{call}", "/api/s/{call}", "/api/s/s2s/{call}"];

const SETTINGS: &str = "/v1/projects/{key}/settings";

/// How long a browser may cache a CORS preflight. Chromium allows two hours at most.
const PREFLIGHT_MAX_AGE: Duration = Duration::from_hours(2);

/// The state of the routes.
pub(crate) struct SegmentApi {
    gatekeeper: Arc<dyn Gatekeeper>,
    intake: Arc<dyn AnalyticsIntake>,
    /// The public URL of this listener.
    url: Option<String>,
    budget: BodyBudget,
}

impl SegmentApi {
    pub(crate) fn new(
        gatekeeper: Arc<dyn Gatekeeper>,
        intake: Arc<dyn AnalyticsIntake>,
        url: Option<String>,
        budget: BodyBudget,
    ) -> Self {
        Self { gatekeeper, intake, url, budget }
    }

    /// Returns the routes, both with and without the prefix `path`, because a proxy may keep or strip it.
    pub(crate) fn router(self, path: &str) -> Router {
        let mut router = Router::new();
        for before in crate::server::prefixes(path) {
            router = CALLS.iter().fold(router, |router, calls| router.route(&format!("{before}{calls}"), post(handle)));
            router = router.route(&format!("{before}{SETTINGS}"), get(settings));
        }
        let gatekeeper = Arc::clone(&self.gatekeeper);
        // A preflight has no key, so any known origin passes. The request that follows is checked against the origins
        // of its own key.
        let is_known =
            move |origin: &HeaderValue, _: &_| origin.to_str().is_ok_and(|origin| gatekeeper.allows_origin(origin));
        let cors = CorsLayer::new()
            .allow_origin(AllowOrigin::predicate(is_known))
            .allow_methods([Verb::GET, Verb::POST])
            .allow_headers(AllowHeaders::mirror_request())
            .allow_credentials(true)
            .expose_headers([RETRY_AFTER])
            .max_age(PREFLIGHT_MAX_AGE);
        router.route_layer(cors).with_state(Arc::new(self))
    }

    async fn receive(&self, origin: &ConnectionOrigin, name: &str, request: Request) -> Result<Response, IngressError> {
        let endpoint = Endpoint::named(name).ok_or(IngressError::UnknownEndpoint)?;
        let (head, body) = request.into_parts();
        let admit = |secret| self.admit(CALLS[0], origin, &head.headers, secret);
        // A wrong key in the headers is rejected before the body is read.
        let header_key = write_key::in_headers(&head.headers).map(|secret| admit(Some(secret))).transpose()?;
        let mut reservation = self.budget.reserve();
        let (key, calls) = {
            let body = reservation.read(&head.headers, body, endpoint.bytes_max()).await?.decompressed;
            let body = str::from_utf8(&body)
                .map_err(|error| IngressError::Malformed(format!("the body is not UTF-8: {error}")))?;
            let body = segment::as_json(body);
            let request =
                segment::Request::read(&body, endpoint).map_err(|error| IngressError::Malformed(error.to_string()))?;
            let key = header_key.map_or_else(|| admit(request.write_key().map(str::to_owned)), Ok)?;
            (key, parse_calls(&request, &mut reservation, self.intake.has_visitors())?)
        };
        let is_browser = key.browser.is_some();
        // A browser key is public, so its callers must not choose what is sampled.
        let headers = if is_browser { HeaderMap::new() } else { head.headers };
        let span = Span::server("POST /v1/{call}", &headers);
        response::from_results(&span.trace().scope(self.intake.ingest(key, calls)).await, is_browser)
    }

    fn admit(
        &self,
        route: &str,
        origin: &ConnectionOrigin,
        headers: &HeaderMap,
        secret: Option<String>,
    ) -> Result<Arc<ApiKey>, AccessError> {
        let visit = IncomingCall {
            method: methods::by_path(route),
            transport: origin.transport,
            from: origin.address,
            key: secret,
            person: None,
        };
        let principal = self.gatekeeper.admit(&visit)?;
        let Principal::Key(key) = &principal else { return Err(AccessError::NoKey) };
        if let Some(page) = headers.get(ORIGIN) {
            key.check_origin(page.to_str().unwrap_or_default())?;
        }
        self.gatekeeper.check_rate_limit(&principal)?;
        // A browser key is public, so it does not protect a connection from eviction at a full port.
        if key.browser.is_none() {
            origin.admitted.get_or_init(|| None);
        }
        Ok(Arc::clone(key))
    }

    /// Scheme and address under which the caller reaches this listener.
    fn public_address<'a>(&'a self, origin: &ConnectionOrigin, headers: &'a HeaderMap) -> (&'a str, &'a str) {
        self.url.as_deref().and_then(|url| url.split_once("://")).unwrap_or_else(|| scheme_and_host(origin, headers))
    }
}

async fn handle(
    State(api): State<Arc<SegmentApi>>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    Path(name): Path<String>,
    request: Request,
) -> Response {
    match api.receive(&origin, &name, request).await {
        Ok(response) => response,
        Err(refused) => refused.count_and_respond(&*api.gatekeeper).await,
    }
}

async fn settings(
    State(api): State<Arc<SegmentApi>>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Response {
    if let Err(refusal) = api.admit(SETTINGS, &origin, &headers, Some(key.clone())) {
        return IngressError::from(refusal).count_and_respond(&*api.gatekeeper).await;
    }
    let (protocol, address) = api.public_address(&origin, &headers);
    let host = format!("{address}/v1");
    let settings = json!({
        "integrations": {"Segment.io": {"apiKey": key, "apiHost": host, "protocol": protocol, "retryQueue": true}},
        "plan": {},
        "edgeFunction": {},
        "middlewareSettings": {},
        // Otherwise the library sends its own metrics to Segment.
        "metrics": {"sampleRate": 0, "host": host},
    });
    response::json(StatusCode::OK, &settings)
}

/// The calls of a request as events, if there is memory for them.
fn parse_calls(
    request: &segment::Request<'_>,
    reservation: &mut BodyReservation,
    has_visitors: bool,
) -> Result<Vec<Result<PostedEvent, InvalidCall>>, IngressError> {
    reservation.grow_to(request.bytes())?;
    let nonce = generate(&SystemRandom::new()).expect("the system's random number generator is available").expose();
    let read =
        request.calls(nonce).map(|call| call.map_err(|error| InvalidCall { field: None, message: error.to_string() }));
    Ok(read.map(|call| call.and_then(|call| to_posted_event(call, has_visitors))).collect())
}

fn to_posted_event(
    Call { event, is_anonymous, signature }: Call,
    has_visitors: bool,
) -> Result<PostedEvent, InvalidCall> {
    let anonymous_id = Some(event.anonymous_id.trim()).filter(|id| !id.is_empty());
    let visitor = anonymous_id.and_then(|id| CustomerId::of_visitor(id).ok());
    let CustomerEvent { customer, event } = CustomerEvent::parse(event, has_visitors)
        .map_err(|EventError { field, message }| InvalidCall { field: Some(field), message })?;
    let identity = match signature {
        Some(signature) => ClaimedIdentity::Signed(signature),
        None if is_anonymous => ClaimedIdentity::Anonymous,
        None => ClaimedIdentity::Claimed,
    };
    Ok(PostedEvent { event: IngestEvent { customer, event }, identity, visitor })
}
