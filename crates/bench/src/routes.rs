//! Routes each event to the leader of its customer's shard, or to any node if the leader is unknown. A *route* is the
//! index of a node.
//!
//! This module does not send through `baton-client`, because the requests are already encoded and the benchmark counts
//! every result, including those that the client handles silently.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use baton_client::{Address, Channel, Client};
use baton_ctl::{CliError, ClusterConnection};
use baton_model::slots::SlotTable;
use baton_model::text_id::CustomerId;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use bytes::{BufMut, Bytes};
use tonic::client::Grpc;
use tonic::codec::{Codec, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Request, Status};
use tonic_prost::ProstDecoder;

use crate::stream::customer_name;

const INGEST_PATH: &str = "/baton.v1.EventService/Ingest";

/// The timeout of a call, which is the same as in `baton-client`.
const CALL_WAIT_MAX: Duration = Duration::from_secs(10);

/// The minimum time between two lookups of the leaders.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Connections to every node, and the leader of each shard.
#[derive(Debug)]
pub(crate) struct NodeRoutes {
    client: Client,
    /// Each node's id (0 if unknown) and connections.
    nodes: Vec<(u64, Vec<Grpc<Channel>>)>,
    /// The index in `nodes` of each shard's leader. Empty if the nodes' ids are unknown.
    leaders: RefCell<BTreeMap<u32, usize>>,
    slots: RefCell<SlotTable>,
    /// Counts calls, to take connections in turn.
    calls: Cell<usize>,
    is_stale: Cell<bool>,
}

impl NodeRoutes {
    /// Connects to every node of the cluster. If one is unreachable, uses the `given` endpoints in turn, as a single
    /// route.
    pub(crate) async fn open(
        connection: &ClusterConnection,
        given: &[String],
        connections: u32,
    ) -> anyhow::Result<Self> {
        let cluster = cluster(connection.client()).await?;
        let mut nodes = Vec::new();
        for node in &cluster.nodes {
            match connect(connection.client(), &node.address, connections).await {
                Ok(open) => nodes.push((node.id, open)),
                Err(_) => break,
            }
        }
        if nodes.len() < cluster.nodes.len() {
            let mut all = Vec::new();
            for url in given {
                all.extend(
                    connect(connection.client(), url, connections)
                        .await
                        .with_context(|| format!("cannot connect to {url}"))?,
                );
            }
            nodes = vec![(0, all)];
        }
        let client = connection.client().clone();
        let calls = Cell::new(0);
        let is_stale = Cell::new(false);
        let routes = Self { client, nodes, leaders: RefCell::default(), slots: RefCell::default(), calls, is_stale };
        routes.update_leaders(&cluster);
        Ok(routes)
    }

    /// Returns the number of routes.
    pub(crate) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the route to the leader of a customer's shard.
    pub(crate) fn route_for(&self, customer: u64) -> usize {
        if self.nodes.len() == 1 {
            return 0;
        }
        let leaders = self.leaders.borrow();
        let name = CustomerId::new(&customer_name(customer)).expect("customers have valid names");
        leaders.get(&self.slots.borrow().shard_of(&name).0).copied().unwrap_or_default()
    }

    /// Makes one call.
    pub(crate) async fn ingest(&self, route: usize, events: Bytes) -> Result<pb::IngestResponse, Status> {
        let call = self.calls.get();
        self.calls.set(call.wrapping_add(1));
        let connections = &self.nodes[route].1;
        let mut connection = connections[call % connections.len()].clone();
        let mut request = Request::new(events);
        request.set_timeout(CALL_WAIT_MAX);
        connection.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let response = connection.unary(request, PathAndQuery::from_static(INGEST_PATH), RawRequestCodec).await;
        response.map(tonic::Response::into_inner)
    }

    /// Requests a refresh after a node was unreachable or not the leader. Does nothing with a single route.
    pub(crate) fn mark_stale(&self) {
        self.is_stale.set(self.nodes.len() > 1);
    }

    /// Fetches the leaders whenever they are marked stale. Never returns.
    pub(crate) async fn refresh_loop(&self) {
        loop {
            tokio::time::sleep(REFRESH_INTERVAL_MIN).await;
            if self.is_stale.take() {
                match cluster(&self.client).await {
                    Ok(cluster) => self.update_leaders(&cluster),
                    Err(_) => self.is_stale.set(true),
                }
            }
        }
    }

    /// Updates the leaders. A shard without a leader keeps its previous one.
    fn update_leaders(&self, cluster: &admin::Cluster) {
        let indexes: BTreeMap<u64, usize> = self.nodes.iter().enumerate().map(|(at, (id, _))| (*id, at)).collect();
        let mut leaders = self.leaders.borrow_mut();
        self.slots.replace(baton_wire::slots::table(&cluster.shards).unwrap_or_default());
        for shard in &cluster.shards {
            match indexes.get(&shard.leader) {
                Some(index) => *leaders.entry(shard.id).or_default() = *index,
                None => self.mark_stale(),
            }
        }
    }
}

async fn cluster(client: &Client) -> Result<admin::Cluster, CliError> {
    let response =
        client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
    Ok(response.await?)
}

async fn connect(client: &Client, url: &str, count: u32) -> anyhow::Result<Vec<Grpc<Channel>>> {
    let mut open = Vec::new();
    for _ in 0..count {
        open.push(Grpc::new(client.channel(Address::parse(url)?).await?));
    }
    Ok(open)
}

/// A gRPC codec that sends pre-encoded requests and decodes protobuf responses.
#[derive(Debug, Clone, Copy)]
struct RawRequestCodec;

impl Codec for RawRequestCodec {
    type Encode = Bytes;
    type Decode = pb::IngestResponse;
    type Encoder = Self;
    type Decoder = ProstDecoder<pb::IngestResponse>;

    fn encoder(&mut self) -> Self::Encoder {
        *self
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::default()
    }
}

impl Encoder for RawRequestCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, request: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(request);
        Ok(())
    }
}
