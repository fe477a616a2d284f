//! What another node knows of keys, callers and nodes.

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
use tonic::Code;

use super::{PeerChannels, reason};

/// Somebody who is served only because the cluster is open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenCaller {
    /// The node that was called.
    pub node: NodeId,
    /// From where.
    pub address: String,
    /// What for.
    pub method: String,
    /// They have a key, and lack TLS.
    pub has_key: bool,
    /// When last.
    pub last: Timestamp,
}

/// What one node knows of callers and of other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AccessReport {
    /// Of the keyring by which it admits.
    pub keyring_version: u64,
    /// When keys were last used there.
    pub uses: BTreeMap<KeyName, Timestamp>,
    /// Who called it without a key or without TLS.
    pub callers: Vec<OpenCaller>,
    /// Its node table: the peer address of each.
    pub nodes: BTreeMap<NodeId, String>,
    /// What the probe found in the way of mutual TLS.
    pub obstacles: Vec<String>,
}

impl From<OpenCaller> for admin::OpenCaller {
    fn from(OpenCaller { node, address, method, has_key, last }: OpenCaller) -> Self {
        Self { node: node.0, address, method, has_key, last_time: Some(instant::to_pb(last)) }
    }
}

/// Asks the peer that advertises `address`, within `max`. The error is for people.
pub fn report_access<'a>(
    peers: &'a PeerChannels,
    address: &'a str,
    probe: bool,
    max: Duration,
) -> BoxFuture<'a, Result<AccessReport, String>> {
    Box::pin(async move {
        let mut client = PeerServiceClient::new(peers.to(address).map_err(|error| error.to_string())?);
        match timeout(max, client.report_access(peers.request(pb::ReportAccessRequest { probe }))).await {
            Ok(Ok(report)) => Ok(from_pb(report.into_inner())),
            Ok(Err(status)) if status.code() == Code::Unimplemented => Err("it runs an earlier release".to_owned()),
            Ok(Err(status)) => Err(reason(&status)),
            Err(_) => Err(format!("no response within {max:?}")),
        }
    })
}

/// The answer to another node.
pub fn to_pb(report: AccessReport) -> pb::AccessReport {
    let AccessReport { keyring_version, uses, callers, nodes, obstacles } = report;
    pb::AccessReport {
        keyring_version,
        uses: uses.into_iter().map(|(key, at)| (key.to_string(), at.as_millisecond())).collect(),
        callers: callers.into_iter().map(Into::into).collect(),
        nodes: nodes.into_iter().map(|(node, address)| (node.0, address)).collect(),
        obstacles,
    }
}

fn from_pb(report: pb::AccessReport) -> AccessReport {
    let pb::AccessReport { keyring_version, uses, callers, nodes, obstacles } = report;
    let caller = |admin::OpenCaller { node, address, method, has_key, last_time }| {
        Some(OpenCaller { node: NodeId(node), address, method, has_key, last: instant::from_pb(last_time?).ok()? })
    };
    AccessReport {
        keyring_version,
        uses: uses.into_iter().filter_map(|(key, at)| Some((key.parse().ok()?, from_millis(at)))).collect(),
        callers: callers.into_iter().filter_map(caller).collect(),
        nodes: nodes.into_iter().map(|(node, address)| (NodeId(node), address)).collect(),
        obstacles,
    }
}
