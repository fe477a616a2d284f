//! The Segment HTTP API, on the listener that the whole world may reach: the libraries of Segment, RudderStack and Jitsu send to it as
//! they are.
//!
//! | path | answer |
//! |---|---|
//! | `POST /v1/CALL`, and Jitsu's `/api/s/CALL` | 200 once each event is durable or rejected; 429 if the request has to come again |
//! | `GET /v1/projects/KEY/settings` | what `analytics.js` and the libraries for phones ask first: where to send |
//!
//! Everything needs a key, also in an open cluster.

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
use baton_net::Origin;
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

use crate::answer::{self, Refused};
use crate::body::{Budget, Held};
use crate::guard::{Caller, asked_for};
use crate::write_key;

/// Where calls are posted. They need the same, so the first stands for all in the table of methods.
const CALLS: [&str; 3] = ["/v1/{call}", "/api/s/{call}", "/api/s/s2s/{call}"];

const SETTINGS: &str = "/v1/projects/{key}/settings";

/// How long a browser may remember that its page may send. Chromium remembers two hours at most.
const PREFLIGHT_KEPT: Duration = Duration::from_hours(2);

/// What the routes ask.
pub(crate) struct SegmentApi {
    gatekeeper: Arc<dyn Gatekeeper>,
    intake: Arc<dyn AnalyticsIntake>,
    /// Under which the world reaches this listener.
    url: Option<String>,
    budget: Budget,
}

impl SegmentApi {
    /// `request_max` is the time for a body to arrive.
    pub(crate) fn new(
        gatekeeper: Arc<dyn Gatekeeper>,
        intake: Arc<dyn AnalyticsIntake>,
        url: Option<String>,
        request_max: Duration,
    ) -> Self {
        Self { gatekeeper, intake, url, budget: Budget::new(request_max) }
    }

    /// The routes, with and without `path` before them: a proxy may leave it in requests or take it out.
    pub(crate) fn router(self, path: &str) -> Router {
        let mut router = Router::new();
        for before in crate::server::prefixes(path) {
            router = CALLS.iter().fold(router, |router, calls| router.route(&format!("{before}{calls}"), post(take)));
            router = router.route(&format!("{before}{SETTINGS}"), get(settings));
        }
        let gatekeeper = Arc::clone(&self.gatekeeper);
        // A preflight has no key. Whether the one that follows is for that page is seen then.
        let is_known =
            move |origin: &HeaderValue, _: &_| origin.to_str().is_ok_and(|origin| gatekeeper.allows_origin(origin));
        let cors = CorsLayer::new()
            .allow_origin(AllowOrigin::predicate(is_known))
            .allow_methods([Verb::GET, Verb::POST])
            .allow_headers(AllowHeaders::mirror_request())
            .allow_credentials(true)
            .expose_headers([RETRY_AFTER])
            .max_age(PREFLIGHT_KEPT);
        router.route_layer(cors).with_state(Arc::new(self))
    }

    async fn take(&self, origin: &Origin, name: &str, request: Request) -> Result<Response, Refused> {
        let endpoint = Endpoint::named(name).ok_or(Refused::NoCall)?;
        let (head, body) = request.into_parts();
        let admit = |secret| self.admit(CALLS[0], origin, &head.headers, secret);
        // With a wrong key in the headers nothing is read.
        let shown = write_key::in_headers(&head.headers).map(|secret| admit(Some(secret))).transpose()?;
        let mut held = self.budget.hold();
        let (key, calls) = {
            let body = held.read(&head.headers, body, endpoint.bytes_max()).await?.unpacked;
            let body =
                str::from_utf8(&body).map_err(|error| Refused::Malformed(format!("the body is not UTF-8: {error}")))?;
            let body = segment::as_json(body);
            let request = segment::Request::read(&body, endpoint).map_err(Refused::Malformed)?;
            let key = shown.map_or_else(|| admit(request.write_key().map(str::to_owned)), Ok)?;
            (key, calls(&request, &mut held, self.intake.has_visitors())?)
        };
        // A browser key is public, so its callers must not choose what is sampled.
        let headers = if key.browser.is_some() { HeaderMap::new() } else { head.headers };
        let span = Span::server("POST /v1/{call}", &headers);
        answer::of(&span.trace().scope(self.intake.ingest(key, calls)).await)
    }

    fn admit(
        &self,
        route: &str,
        origin: &Origin,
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
        // What everybody has earns no place at a full port.
        if key.browser.is_none() {
            origin.admitted.get_or_init(|| None);
        }
        Ok(Arc::clone(key))
    }

    /// Scheme and address under which the caller reaches this listener.
    fn reached_at<'a>(&'a self, origin: &Origin, headers: &'a HeaderMap) -> (&'a str, &'a str) {
        self.url.as_deref().and_then(|url| url.split_once("://")).unwrap_or_else(|| asked_for(origin, headers))
    }
}

async fn take(
    State(api): State<Arc<SegmentApi>>,
    ConnectInfo(Caller(origin)): ConnectInfo<Caller>,
    Path(name): Path<String>,
    request: Request,
) -> Response {
    match api.take(&origin, &name, request).await {
        Ok(response) => response,
        Err(refused) => refused.tell(&*api.gatekeeper).await,
    }
}

async fn settings(
    State(api): State<Arc<SegmentApi>>,
    ConnectInfo(Caller(origin)): ConnectInfo<Caller>,
    Path(key): Path<String>,
    headers: HeaderMap,
) -> Response {
    if let Err(refusal) = api.admit(SETTINGS, &origin, &headers, Some(key.clone())) {
        return Refused::from(refusal).tell(&*api.gatekeeper).await;
    }
    let (protocol, address) = api.reached_at(&origin, &headers);
    let host = format!("{address}/v1");
    let settings = json!({
        "integrations": {"Segment.io": {"apiKey": key, "apiHost": host, "protocol": protocol, "retryQueue": true}},
        "plan": {},
        "edgeFunction": {},
        "middlewareSettings": {},
        // Or the library reports on itself to Segment.
        "metrics": {"sampleRate": 0, "host": host},
    });
    answer::json(StatusCode::OK, &settings)
}

/// The calls of a request as events, if there is memory for them.
fn calls(
    request: &segment::Request<'_>,
    held: &mut Held<'_>,
    has_visitors: bool,
) -> Result<Vec<Result<PostedEvent, InvalidCall>>, Refused> {
    held.grow_to(request.bytes())?;
    let nonce = generate(&SystemRandom::new()).expect("the system has random numbers once it runs").expose();
    let read = request.calls(nonce).map(|call| call.map_err(|message| InvalidCall { field: None, message }));
    Ok(read.map(|call| call.and_then(|call| posted(call, has_visitors))).collect())
}

fn posted(Call { event, is_anonymous, signature }: Call, has_visitors: bool) -> Result<PostedEvent, InvalidCall> {
    let CustomerEvent { customer, event } = CustomerEvent::parse(event, has_visitors)
        .map_err(|EventError { field, message }| InvalidCall { field: Some(field), message })?;
    let identity = match signature {
        Some(signature) => ClaimedIdentity::Signed(signature),
        None if is_anonymous => ClaimedIdentity::Anonymous,
        None => ClaimedIdentity::Claimed,
    };
    Ok(PostedEvent { event: IngestEvent { customer, event }, identity })
}
