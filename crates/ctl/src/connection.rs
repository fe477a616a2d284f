//! The way to a cluster: any node will do, and when one is gone another one is asked.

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

use crate::{Exit, Failure};

/// Where a node on this machine listens by default.
const LOCAL: &str = "127.0.0.1:7400";

/// How long a verb waits for a node to answer: a node that was just founded listens anew, and a person does not wait
/// longer to hear of a wrong endpoint.
const REACH_WAIT_MAX: Duration = Duration::from_secs(2);

/// Where the cluster is. Empty unless somebody named it: `baton bench` then starts one of its own.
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
    /// What was named, or else a node on this machine.
    pub(crate) fn or_local(&self) -> Vec<String> {
        if self.urls.is_empty() { vec![LOCAL.to_owned()] } else { self.urls.clone() }
    }
}

/// A client of the cluster, and the first of its nodes that could be reached. Clones share both.
#[derive(Debug, Clone)]
pub struct Connection {
    client: Client,
    node: Node,
}

impl Connection {
    /// Connects to the first endpoint that can be reached. If none can, a person hears it soon; a node that goes away
    /// later is waited for.
    pub fn open(endpoints: &Endpoints) -> BoxFuture<'_, Result<Self, Failure>> {
        Self::with(ClientConfig::to(endpoints.or_local()))
    }

    /// The same with an authority and a key, or other settings.
    pub fn with(config: ClientConfig) -> BoxFuture<'static, Result<Self, Failure>> {
        Box::pin(async move {
            let client = Client::connect(config)?;
            let node = client.reach(REACH_WAIT_MAX).await?;
            Ok(Self { client, node })
        })
    }

    /// Makes calls to the cluster, at whichever node answers.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Takes events, at this node alone. [`Client::ingest`] does it at all nodes.
    pub fn events(&self) -> EventServiceClient<Channel> {
        self.node.events()
    }

    /// Publishes documents, at this node alone.
    pub fn definitions(&self) -> DefinitionServiceClient<Channel> {
        self.node.definitions()
    }

    /// Knows customers, at this node alone.
    pub fn customers(&self) -> CustomerServiceClient<Channel> {
        self.node.customers()
    }

    /// Knows sends, at this node alone.
    pub fn messages(&self) -> MessageServiceClient<Channel> {
        self.node.messages()
    }

    /// Knows what journeys would do, at this node alone.
    pub fn journeys(&self) -> JourneyServiceClient<Channel> {
        self.node.journeys()
    }

    /// Knows what journeys ask people, at this node alone.
    pub fn approvals(&self) -> ApprovalServiceClient<Channel> {
        self.node.approvals()
    }

    /// Knows the cluster, at this node alone.
    pub fn cluster(&self) -> ClusterServiceClient<Channel> {
        self.node.cluster()
    }
}

impl From<ConfigError> for Failure {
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

impl From<Unreachable> for Failure {
    fn from(error: Unreachable) -> Self {
        let advice = match error.tried.first().and_then(|(address, _)| address.as_str().split(':').next()) {
            Some("https") => "check `--endpoint` and `--ca`, or check the context with `baton context list`",
            Some("unix") => "use `admin.sock` in the data directory of a running node, as the node's user or as root",
            _ => "start a node with `baton dev`, or pass the address of a running node with `--endpoint`",
        };
        let details = error.tried.iter().map(|(address, reason)| format!("{address}: {reason}")).collect();
        Self { details, ..Self::new(Exit::Unavailable, "no node can be reached", advice) }
    }
}
