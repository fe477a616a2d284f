//! The client, with its connections, routing state and retry loop.

mod call_mode;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1::{SendMessageRequest, SendMessageResponse};
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};

use crate::address::Address;
use crate::backoff;
use crate::channel::Channel;
use crate::config::{ClientConfig, ConfigError};
use crate::connections::NodeConnections;
use crate::failure::CallFailure;
use crate::hint::ShardLeaderHint;
use crate::node::Node;
use crate::routes::ClientRoutes;
use call_mode::CallMode;

/// The timeout for fetching the shard leaders, after which another node is tried. A node itself waits up to 2 s for its
/// peers.
const REFRESH_WAIT_MAX: Duration = Duration::from_secs(3);

/// The wait between rounds of connection attempts to the endpoints.
const RECONNECT_WAIT: Duration = Duration::from_millis(100);

/// A client for a Baton cluster. Clones share their connections and routing information.
#[derive(Debug, Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    config: ClientConfig,
    endpoints: Vec<Address>,
    nodes: NodeConnections,
    routes: Mutex<ClientRoutes>,
    /// The origin of the times that are passed to the routing and retry logic.
    began: Instant,
}

/// The error returned when no endpoint accepts a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "no node can be reached: {}",
    .tried.iter().map(|(at, why)| format!("{at}: {why}")).collect::<Vec<_>>().join("; ")
)]
pub struct Unreachable {
    /// Each endpoint that was tried, with the reason why the connection failed.
    pub tried: Vec<(Address, String)>,
}

impl Client {
    /// Creates a client for the cluster that the configured endpoints belong to. Connections are opened on first use.
    pub fn connect(config: ClientConfig) -> Result<Self, ConfigError> {
        let endpoints = config.endpoints.iter().map(|text| config.address(text)).collect::<Result<Vec<_>, _>>()?;
        if endpoints.is_empty() {
            return Err(ConfigError::NoEndpoint);
        }
        if config.calls_in_flight_max == 0 {
            return Err(ConfigError::NoCalls);
        }
        let routes = Mutex::new(ClientRoutes::new(endpoints.clone()));
        let nodes = NodeConnections::new(&config)?;
        let began = Instant::now();
        Ok(Self { shared: Arc::new(Shared { config, endpoints, nodes, routes, began }) })
    }

    /// Connects to the first reachable endpoint, retrying for at most `within`.
    ///
    /// Use this in interactive programs to report an unreachable cluster quickly.
    pub async fn reach(&self, within: Duration) -> Result<Node, Unreachable> {
        let give_up_at = self.now() + within;
        loop {
            match self.reach_once().await {
                Err(_) if self.now() + RECONNECT_WAIT < give_up_at => sleep(RECONNECT_WAIT).await,
                reached => return reached,
            }
        }
    }

    /// Opens a dedicated connection to the node at `address`, with the same TLS settings and API key as the endpoints.
    ///
    /// Use this for services that [`Node`] does not provide.
    pub async fn channel(&self, address: Address) -> Result<Channel, Unreachable> {
        let address = address.clone().with_transport_of(&self.shared.endpoints).unwrap_or(address);
        let dialled = self.shared.nodes.dial(&address).await;
        dialled.map_err(|error| Unreachable { tried: vec![(address, root_cause(&error))] })
    }

    async fn reach_once(&self) -> Result<Node, Unreachable> {
        let mut tried = Vec::new();
        for address in &self.shared.endpoints {
            match self.shared.nodes.connect(address).await {
                Ok(node) => return Ok(node),
                Err(error) => {
                    self.routes().record_failure(address, CallFailure::NotSent, self.now());
                    tried.push((address.clone(), root_cause(&error)));
                }
            }
        }
        Err(Unreachable { tried })
    }

    /// Makes a call that is safe to retry.
    ///
    /// Tries one node after another until the call succeeds, fails permanently, or [`ClientConfig::give_up_after`] has
    /// passed. On failure, returns the status of the last attempt.
    pub async fn ask<Q: Clone, A>(
        &self,
        request: Q,
        call: impl AsyncFn(Node, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Status> {
        self.run(CallMode::Idempotent, None, request, call).await
    }

    /// Like [`Self::ask`], but starts with the leader of the customer's shard, if that is known.
    pub async fn ask_about<Q: Clone, A>(
        &self,
        customer: &str,
        request: Q,
        call: impl AsyncFn(Node, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Status> {
        self.refresh_if_due();
        self.run(CallMode::Idempotent, Some(customer), request, call).await
    }

    /// Sends a template to a customer. The call fails over, and its `idempotency_key` prevents a second message.
    pub async fn send_message(&self, request: SendMessageRequest) -> Result<SendMessageResponse, Status> {
        let customer = request.customer_id.clone();
        self.ask_about(&customer, request, async |node, request| node.messages().send(request).await).await
    }

    /// Like [`Self::ask`], but for long-running calls. An attempt that starts in time has no deadline: the client waits
    /// for as long as the node stays reachable.
    pub async fn ask_for_long<Q: Clone, A>(
        &self,
        request: Q,
        call: impl AsyncFn(Node, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Status> {
        self.run(CallMode::LongRunning, None, request, call).await
    }

    /// Makes a call that is not idempotent. The call is retried only if it is certain that it had no effect.
    pub async fn tell<Q: Clone, A>(
        &self,
        request: Q,
        call: impl AsyncFn(Node, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Status> {
        self.run(CallMode::AtMostOnce, None, request, call).await
    }

    /// Lets later calls fail over to the nodes of `cluster`, besides the configured endpoints.
    pub fn learn_nodes(&self, cluster: &admin::Cluster) {
        self.routes().learn_cluster(cluster);
    }

    pub(crate) fn config(&self) -> &ClientConfig {
        &self.shared.config
    }

    /// Returns the time since the client was created.
    pub(crate) fn now(&self) -> Duration {
        self.shared.began.elapsed()
    }

    pub(crate) fn node(&self, address: &Address) -> Node {
        self.shared.nodes.get_or_create(address)
    }

    /// Locks the routing table. Do not hold it across an await. Poisoning is ignored, because a panic at worst leaves
    /// routes stale, which they may be anyway.
    pub(crate) fn routes(&self) -> MutexGuard<'_, ClientRoutes> {
        self.shared.routes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches the shard leaders in the background, if the routes are stale and were not just refreshed.
    pub(crate) fn refresh_if_due(&self) {
        let now = self.now();
        let mut routes = self.routes();
        if let Some(address) = routes.begin_refresh(now) {
            tokio::spawn(self.clone().refresh(address));
        }
    }

    async fn refresh(self, address: Address) {
        let mut request = Request::new(admin::GetClusterRequest {});
        request.set_timeout(REFRESH_WAIT_MAX);
        let result = self.node(&address).cluster().get_cluster(request).await;
        let mut routes = self.routes();
        match result {
            Ok(cluster) => {
                routes.mark_reachable(&address);
                routes.learn_cluster(cluster.get_ref());
                self.shared.nodes.retain(|address| routes.is_known(address));
            }
            Err(status) => routes.record_failure(&address, CallFailure::from_status(&status), self.now()),
        }
    }

    async fn run<Q: Clone, A>(
        &self,
        mode: CallMode,
        customer: Option<&str>,
        request: Q,
        call: impl AsyncFn(Node, Request<Q>) -> Result<Response<A>, Status>,
    ) -> Result<A, Status> {
        let give_up_at = self.now() + self.config().give_up_after;
        let mut last: Option<Address> = None;
        let mut tries = 0;
        loop {
            let now = self.now();
            let address = match (customer, &last) {
                (Some(customer), None) => self.routes().node_for_customer(customer, now),
                _ => self.routes().any_node(now, last.as_ref()).clone(),
            };
            let mut attempt = Request::new(request.clone());
            if mode.has_deadline() {
                attempt.set_timeout(give_up_at.saturating_sub(now));
            }
            let status = match call(self.node(&address), attempt).await {
                Ok(response) => {
                    let mut routes = self.routes();
                    routes.mark_reachable(&address);
                    if let Some(hint) = ShardLeaderHint::from_headers(response.metadata()) {
                        routes.learn(hint);
                    }
                    drop(routes);
                    return Ok(response.into_inner());
                }
                Err(status) => status,
            };
            let failure = CallFailure::from_status(&status);
            let failed_at = self.now();
            self.routes().record_failure(&address, failure, failed_at);
            if let (Some(customer), CallFailure::NotApplied { .. }) = (customer, failure) {
                self.routes().record_not_leader(&address, customer);
            }
            let pause = backoff::wait(tries, failure.after(), backoff::LONGEST, random_jitter());
            if !failure.may_retry(mode.is_idempotent()) || failed_at + pause >= give_up_at {
                return Err(status);
            }
            sleep(pause).await;
            tries += 1;
            last = Some(address);
        }
    }
}

/// Returns a random number that spreads the retries of clients that failed together.
pub(crate) fn random_jitter() -> u128 {
    uuid::Uuid::new_v4().as_u128()
}

/// The innermost error: the outer ones only say that something failed.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}
