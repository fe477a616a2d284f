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

use crate::body::BodyBudget;
use crate::callback::CallbackApi;
use crate::connections::{BoundedListener, CONNECTIONS_MAX, PUBLIC_CONNECTIONS_MAX};
use crate::guard::{CallerOrigin, HttpAccess, guard, restore_gate, with_origin};
use crate::segment::SegmentApi;
use crate::segment::paths::PathNormaliser;
use crate::webhook::WebhookApi;
use crate::{inbox, public, routes, track};

/// How long requests in flight may take once the server is told to stop. Then they are cut off.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// A server that is bound, but not serving yet.
pub struct HttpServer {
    listener: BoundedListener,
    address: SocketAddr,
    router: Router,
    drain_max: Duration,
}

/// The settings and handlers of the public listener.
pub struct PublicHandlers {
    /// The public URL, if one is configured.
    pub url: Option<String>,
    /// The path of that URL, such as `/mail`, or empty.
    pub path: String,
    /// How long the body of a request may take to arrive.
    pub request_max: Duration,
    /// Handles the preference pages.
    pub preferences: Arc<dyn PreferenceService>,
    /// Records the answers to surveys.
    pub surveys: Arc<dyn SurveyService>,
    /// Follows tracked links.
    pub tracker: Arc<dyn TrackingService>,
    /// Serves in-app inboxes.
    pub inboxes: Arc<dyn InboxCalls>,
    /// Ingests the events of the Segment API.
    pub intake: Arc<dyn AnalyticsIntake>,
    /// Handles the webhooks of sources.
    pub webhooks: Arc<dyn SourceWebhooks>,
    /// Handles the webhooks of providers.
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
    /// Binds the operators' listener. Port 0 picks a free port.
    pub fn bind(
        address: SocketAddr,
        access: HttpAccess,
        readiness: Arc<dyn Readiness>,
        metrics: Arc<Metrics>,
        console: &Console,
    ) -> Result<Self, BindError> {
        let guard = from_fn_with_state(Arc::clone(&access.gatekeeper), guard);
        let console = console.router().route_layer(map_request(with_origin));
        let router = routes::router(readiness, metrics).route_layer(guard).merge(console);
        Self::bind_router(address, access, router, CONNECTIONS_MAX)
    }

    /// Binds the public listener.
    pub fn bind_public(address: SocketAddr, access: HttpAccess, public: PublicHandlers) -> Result<Self, BindError> {
        let PublicHandlers {
            url,
            path,
            request_max,
            preferences,
            surveys,
            tracker,
            inboxes,
            intake,
            webhooks,
            callbacks,
        } = public;
        let budget = BodyBudget::new(request_max);
        let callbacks =
            CallbackApi::new(Arc::clone(&access.gatekeeper), callbacks, url.clone(), budget.clone()).router(&path);
        let webhooks =
            WebhookApi::new(Arc::clone(&access.gatekeeper), webhooks, url.clone(), budget.clone()).router(&path);
        let paths = PathNormaliser {
            gatekeeper: Arc::clone(&access.gatekeeper),
            intake: Arc::clone(&intake),
            prefix: path.clone(),
        };
        let events = SegmentApi::new(Arc::clone(&access.gatekeeper), intake, url, budget.clone())
            .router(&path)
            .merge(webhooks)
            .merge(callbacks)
            .merge(track::router(tracker, &path))
            .merge(inbox::router(inboxes, Arc::clone(&preferences), &path, budget));
        let gate = from_fn_with_state(Arc::clone(&access.gatekeeper), restore_gate);
        let router = paths.wrap(events.merge(public::router(preferences, surveys, &path))).layer(gate);
        Self::bind_router(address, access, router, PUBLIC_CONNECTIONS_MAX)
    }

    fn bind_router(
        address: SocketAddr,
        access: HttpAccess,
        router: Router,
        connections_max: usize,
    ) -> Result<Self, BindError> {
        let listener =
            BoundedListener::bind(address, access, connections_max).map_err(|source| BindError { address, source })?;
        Ok(Self { address: listener.address, listener, router, drain_max: DRAIN_MAX })
    }

    /// Returns the bound address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until `shutdown` completes, and then lets requests in flight finish, for at most five seconds.
    pub fn run(self, shutdown: BoxFuture<'static, ()>) -> BoxFuture<'static, io::Result<()>> {
        Box::pin(async move {
            let (stopping, stopped) = oneshot::channel();
            let shutdown = async move {
                shutdown.await;
                // Only this function has the receiver, so a failed send does not matter.
                let _ = stopping.send(());
            };
            let served = axum::serve(self.listener, self.router.into_make_service_with_connect_info::<CallerOrigin>())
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

/// Returns the prefixes of public routes: the empty one, and the path of the public URL. A proxy may keep or strip that
/// path.
pub(crate) fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    std::iter::once("").chain(Some(path).filter(|path| !path.is_empty()))
}

#[cfg(test)]
mod tests;
