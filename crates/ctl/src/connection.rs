//! The client connection to a cluster. Any node can serve a call, and calls fail over between nodes.

use std::time::Duration;

use baton_client::{Channel, Client, ClientConfig, ConfigError, Node, Unreachable};
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::v1::approval_service_client::ApprovalServiceClient;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use futures::future::BoxFuture;

use crate::{CliError, CliExit};

/// Where a node on this machine listens by default.
const LOCAL_ENDPOINT: &str = "127.0.0.1:7400";

/// How long a command waits to reach a node: long enough for a newly initialised node to listen again, and short enough
/// to report a wrong endpoint promptly.
const CONNECT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The addresses of the cluster. If the user gives none, `baton bench` starts a cluster of its own.
#[derive(Debug, Clone, clap::Args)]
pub struct Endpoints {
    /// Address of a node [default: 127.0.0.1:7400]
    ///
    /// Repeat the option or separate addresses with commas to fail over when a node is unreachable.
    #[arg(
        long = "endpoint",
        value_name = "URL",
        env = "BATON_ENDPOINT",
        hide_env_values = true,
        value_delimiter = ',',
        global = true,
        help_heading = "Global options"
    )]
    pub urls: Vec<String>,
}

impl Endpoints {
    /// Returns the given endpoints, or the default local one if there are none.
    pub(crate) fn or_local(&self) -> Vec<String> {
        if self.urls.is_empty() { vec![LOCAL_ENDPOINT.to_owned()] } else { self.urls.clone() }
    }
}

/// A client of the cluster, and the first of its nodes that could be reached. Clones share both.
#[derive(Debug, Clone)]
pub struct ClusterConnection {
    client: Client,
    node: Node,
}

impl ClusterConnection {
    /// Connects to the first reachable endpoint, and fails quickly if there is none. Later calls wait for a node that
    /// becomes unreachable.
    pub fn open(endpoints: &Endpoints) -> BoxFuture<'_, Result<Self, CliError>> {
        Self::with_config(ClientConfig::to(endpoints.or_local()))
    }

    /// Connects like [`Self::open`], with further settings such as a CA and an API key.
    pub fn with_config(config: ClientConfig) -> BoxFuture<'static, Result<Self, CliError>> {
        Self::within(config, CONNECT_WAIT_MAX)
    }

    /// Connects like [`Self::with_config`], but waits this long for a node.
    pub(crate) fn within(config: ClientConfig, wait_max: Duration) -> BoxFuture<'static, Result<Self, CliError>> {
        Box::pin(async move {
            let client = Client::connect(config)?;
            let node = client.reach(wait_max).await?;
            Ok(Self { client, node })
        })
    }

    /// Returns the client, which fails over between nodes.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the event service of the connected node. [`Client::ingest`] uses all nodes instead.
    pub fn events(&self) -> EventServiceClient<Channel> {
        self.node.events()
    }

    /// Returns the definition service of the connected node, without failover.
    pub fn definitions(&self) -> DefinitionServiceClient<Channel> {
        self.node.definitions()
    }

    /// Returns the customer service of the connected node, without failover.
    pub fn customers(&self) -> CustomerServiceClient<Channel> {
        self.node.customers()
    }

    /// Returns the message service of the connected node, without failover.
    pub fn messages(&self) -> MessageServiceClient<Channel> {
        self.node.messages()
    }

    /// Returns the journey service of the connected node, without failover.
    pub fn journeys(&self) -> JourneyServiceClient<Channel> {
        self.node.journeys()
    }

    /// Returns the approval service of the connected node, without failover.
    pub fn approvals(&self) -> ApprovalServiceClient<Channel> {
        self.node.approvals()
    }

    /// Returns the cluster service of the connected node, without failover.
    pub fn cluster(&self) -> ClusterServiceClient<Channel> {
        self.node.cluster()
    }
}

impl From<ConfigError> for CliError {
    fn from(error: ConfigError) -> Self {
        let advice = match error {
            ConfigError::Authority(_) => "pass the cluster's CA certificate with `--ca`",
            ConfigError::KeyExposed(_) => "",
            ConfigError::NoEndpoint | ConfigError::Endpoint(_) | ConfigError::NoCalls => {
                "pass the address of a node, such as `--endpoint http://127.0.0.1:7400`"
            }
        };
        Self::usage(error.to_string(), advice)
    }
}

impl From<Unreachable> for CliError {
    fn from(error: Unreachable) -> Self {
        let advice = match error.tried.first().and_then(|(address, _)| address.as_str().split(':').next()) {
            Some("https") => "check `--endpoint` and `--ca`, or check the context with `baton context list`",
            Some("unix") => "use `admin.sock` in the data directory of a running node, as the node's user or as root",
            _ => "start a node with `baton dev`, or pass the address of a running node with `--endpoint`",
        };
        let details = error.tried.iter().map(|(address, reason)| format!("{address}: {reason}")).collect();
        Self { details, ..Self::new(CliExit::Unavailable, "no node can be reached", advice) }
    }
}
