//! The server: bound first, so that its address is known, then run until it is told to stop.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::middleware::{from_fn_with_state, map_request};
use baton_console::Console;
use baton_ports::callbacks::CallbackReceiver;
use baton_ports::inbox::InboxCalls;
use baton_ports::intake::AnalyticsIntake;
use baton_ports::preferences::PreferenceService;
use baton_ports::readiness::Readiness;
use baton_ports::surveys::SurveyService;
use baton_ports::tracker::TrackingService;
use baton_ports::webhooks::SourceWebhooks;
use baton_telemetry::Metrics;
use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::callback::CallbackApi;
use crate::connections::{BoundedListener, CONNECTIONS_MAX, PUBLIC_CONNECTIONS_MAX};
use crate::guard::{Caller, HttpEntrance, guard, with_origin};
use crate::segment::SegmentApi;
use crate::segment::paths::Paths;
use crate::webhook::WebhookApi;
use crate::{inbox, public, routes, track};

/// How long requests in flight may take once the server is told to stop. Then they are cut off.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// A server that listens, but does not answer yet.
pub struct HttpServer {
    listener: BoundedListener,
    address: SocketAddr,
    router: Router,
    drain_max: Duration,
}

/// What is served to the world.
pub struct Public {
    /// Under which the world reaches it, if that is configured.
    pub url: Option<String>,
    /// The path of that URL, such as `/mail`, or empty.
    pub path: String,
    /// How long the body of a request may take to arrive.
    pub request_max: Duration,
    /// Answers customers.
    pub preferences: Arc<dyn PreferenceService>,
    /// Takes the answers to surveys.
    pub surveys: Arc<dyn SurveyService>,
    /// Follows tracked links.
    pub tracker: Arc<dyn TrackingService>,
    /// Answers apps that show an inbox.
    pub inboxes: Arc<dyn InboxCalls>,
    /// Takes events.
    pub intake: Arc<dyn AnalyticsIntake>,
    /// Takes what is posted to sources.
    pub webhooks: Arc<dyn SourceWebhooks>,
    /// Takes what providers tell.
    pub callbacks: Arc<dyn CallbackReceiver>,
}

/// The address cannot be listened on.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for HTTP on {address}: check that the port is free and the address belongs to this machine")]
pub struct BindError {
    address: SocketAddr,
    #[source]
    source: io::Error,
}

impl HttpServer {
    /// Listens on `address` for those who run the node; port 0 takes a free one.
    pub fn bind(
        address: SocketAddr,
        entrance: HttpEntrance,
        readiness: Arc<dyn Readiness>,
        metrics: Arc<Metrics>,
        console: &Console,
    ) -> Result<Self, BindError> {
        let guard = from_fn_with_state(Arc::clone(&entrance.gatekeeper), guard);
        let console = console.router().route_layer(map_request(with_origin));
        let router = routes::router(readiness, metrics).route_layer(guard).merge(console);
        Self::serving(address, entrance, router, CONNECTIONS_MAX)
    }

    /// Listens on `address` for the world.
    pub fn bind_public(address: SocketAddr, entrance: HttpEntrance, public: Public) -> Result<Self, BindError> {
        let Public { url, path, request_max, preferences, surveys, tracker, inboxes, intake, webhooks, callbacks } =
            public;
        let callbacks =
            CallbackApi::new(Arc::clone(&entrance.gatekeeper), callbacks, url.clone(), request_max).router(&path);
        let webhooks =
            WebhookApi::new(Arc::clone(&entrance.gatekeeper), webhooks, url.clone(), request_max).router(&path);
        let paths =
            Paths { gatekeeper: Arc::clone(&entrance.gatekeeper), intake: Arc::clone(&intake), prefix: path.clone() };
        let events = SegmentApi::new(Arc::clone(&entrance.gatekeeper), intake, url, request_max)
            .router(&path)
            .merge(webhooks)
            .merge(callbacks)
            .merge(track::router(tracker, &path))
            .merge(inbox::router(inboxes, &path, request_max));
        Self::serving(
            address,
            entrance,
            paths.before(events.merge(public::router(preferences, surveys, &path))),
            PUBLIC_CONNECTIONS_MAX,
        )
    }

    fn serving(
        address: SocketAddr,
        entrance: HttpEntrance,
        router: Router,
        connections_max: usize,
    ) -> Result<Self, BindError> {
        let listener = BoundedListener::bind(address, entrance, connections_max)
            .map_err(|source| BindError { address, source })?;
        Ok(Self { address: listener.address, listener, router, drain_max: DRAIN_MAX })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers until `shutdown` ends, then lets requests in flight finish, for at most five seconds.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(async move {
            let (stopping, stopped) = oneshot::channel();
            let shutdown = async move {
                shutdown.await;
                // Only this function waits for it.
                let _ = stopping.send(());
            };
            let served = axum::serve(self.listener, self.router.into_make_service_with_connect_info::<Caller>())
                .with_graceful_shutdown(shutdown);
            let served = served.into_future();
            tokio::pin!(served);
            tokio::select! {
                ended = &mut served => return ended,
                _ = stopped => {}
            }
            timeout(self.drain_max, served).await.unwrap_or_else(|_| {
                tracing::warn!(address = %self.address, "aborted HTTP requests that were still in flight at shutdown");
                Ok(())
            })
        })
    }
}

/// What stands before the routes of the world: nothing, or the path of the public URL. A proxy may leave it in requests or take it out.
pub(crate) fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    std::iter::once("").chain(Some(path).filter(|path| !path.is_empty()))
}

#[cfg(test)]
mod tests;
