//! Fetches another node's report on API key usage, on clients without a key or TLS, and on its peers.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_model::text_id::KeyName;
use baton_model::time::from_millis;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::time::timeout;

use super::{PeerCallError, PeerChannels};

/// A client without an API key or without TLS, which is served only because the cluster is not secured yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InsecureCaller {
    /// The node that was called.
    pub node: NodeId,
    /// The client's address.
    pub address: String,
    /// The method that the client called.
    pub method: String,
    /// Whether the client presented a key, and so lacks only TLS.
    pub has_key: bool,
    /// The time of the latest call.
    pub last_call_at: Timestamp,
}

/// One node's view of its clients and of the other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AccessReport {
    /// The version of the set of API keys with which the node authenticates clients.
    pub keyring_version: u64,
    /// When each API key was last used on the node.
    pub keys_last_used: BTreeMap<KeyName, Timestamp>,
    /// The clients that called the node without a key or without TLS.
    pub callers: Vec<InsecureCaller>,
    /// The peer address of each cluster member that the node knows.
    pub nodes: BTreeMap<NodeId, String>,
    /// The problems that prevent mutual TLS with other nodes, if a probe was requested.
    pub obstacles: Vec<String>,
}

impl From<InsecureCaller> for admin::OpenCaller {
    fn from(InsecureCaller { node, address, method, has_key, last_call_at }: InsecureCaller) -> Self {
        Self { node: node.0, address, method, has_key, last_time: Some(instant::to_pb(last_call_at)) }
    }
}

/// Fetches the report of the node at `address`. With `probe`, that node also tests mutual TLS with every other node.
pub fn fetch_access_report<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    probe: bool,
    time_limit: Duration,
) -> BoxFuture<'a, Result<AccessReport, PeerCallError>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.channel(address)?);
        match timeout(time_limit, client.report_access(peers.request(pb::ReportAccessRequest { probe }))).await {
            Ok(Ok(report)) => Ok(from_pb(report.into_inner())),
            Ok(Err(status)) => Err(status.into()),
            Err(_) => Err(PeerCallError::TimedOut(time_limit)),
        }
    })
}

/// Converts a report to its protobuf response.
pub fn to_pb(report: AccessReport) -> pb::AccessReport {
    let AccessReport { keyring_version, keys_last_used, callers, nodes, obstacles } = report;
    pb::AccessReport {
        keyring_version,
        uses: keys_last_used.into_iter().map(|(key, at)| (key.to_string(), at.as_millisecond())).collect(),
        callers: callers.into_iter().map(Into::into).collect(),
        nodes: nodes.into_iter().map(|(node, address)| (node.0, address)).collect(),
        obstacles,
    }
}

fn from_pb(report: pb::AccessReport) -> AccessReport {
    let pb::AccessReport { keyring_version, uses: keys_last_used, callers, nodes, obstacles } = report;
    let caller = |admin::OpenCaller { node, address, method, has_key, last_time }| {
        Some(InsecureCaller {
            node: NodeId(node),
            address,
            method,
            has_key,
            last_call_at: instant::from_pb(last_time?).ok()?,
        })
    };
    AccessReport {
        keyring_version,
        keys_last_used: keys_last_used
            .into_iter()
            .filter_map(|(key, at)| Some((key.parse().ok()?, from_millis(at))))
            .collect(),
        callers: callers.into_iter().filter_map(caller).collect(),
        nodes: nodes.into_iter().map(|(node, address)| (NodeId(node), address)).collect(),
        obstacles,
    }
}
