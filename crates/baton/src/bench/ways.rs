//! The ways to the nodes: each event goes to the node that leads its customer's shard, as a client that knows the cluster
//! sends it. Where that cannot be known, any node takes it.
//!
//! The calls are made here and not by `baton-client`, because requests are bytes already and every answer is counted, also
//! those that the client deals with and does not tell.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use baton_client::{Address, Channel, Client};
use baton_ctl::{Connection, Failure};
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

use super::stream::customer_name;

/// The call.
const INGEST: &str = "/baton.v1.EventService/Ingest";

/// How long a call may take: as long as the client of the product gives it.
const CALL_WAIT_MAX: Duration = Duration::from_secs(10);

/// The cluster is asked who leads at most this often.
const REFRESH_EACH_MIN: Duration = Duration::from_millis(100);

/// Connections to every node, and who leads what.
#[derive(Debug)]
pub(super) struct Ways {
    client: Client,
    /// By node: its id, 0 if it is not known, and its connections.
    nodes: Vec<(u64, Vec<Grpc<Channel>>)>,
    /// By shard: the place of its leader in `nodes`. Empty if there is nothing to choose.
    leaders: RefCell<BTreeMap<u32, usize>>,
    slots: RefCell<SlotTable>,
    /// Counts calls, to take connections in turn.
    calls: Cell<usize>,
    is_stale: Cell<bool>,
}

impl Ways {
    /// Connects to every node that the cluster names. If one cannot be reached from here, `given` are used in turn.
    pub(super) async fn open(connection: &Connection, given: &[String], connections: u32) -> anyhow::Result<Self> {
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
        let ways = Self { client, nodes, leaders: RefCell::default(), slots: RefCell::default(), calls, is_stale };
        ways.learn(&cluster);
        Ok(ways)
    }

    /// How many there are.
    pub(super) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// The way to a customer.
    pub(super) fn to(&self, customer: u64) -> usize {
        if self.nodes.len() == 1 {
            return 0;
        }
        let leaders = self.leaders.borrow();
        let name = CustomerId::new(&customer_name(customer)).expect("customers have valid names");
        leaders.get(&self.slots.borrow().shard_of(&name).0).copied().unwrap_or_default()
    }

    /// Makes one call.
    pub(super) async fn ingest(&self, way: usize, events: Bytes) -> Result<pb::IngestResponse, Status> {
        let call = self.calls.get();
        self.calls.set(call.wrapping_add(1));
        let connections = &self.nodes[way].1;
        let mut connection = connections[call % connections.len()].clone();
        let mut request = Request::new(events);
        request.set_timeout(CALL_WAIT_MAX);
        connection.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let answered = connection.unary(request, PathAndQuery::from_static(INGEST), Encoded).await;
        answered.map(tonic::Response::into_inner)
    }

    /// A node does not lead, or is not there. Where there is one way, there is nothing to learn.
    pub(super) fn doubt(&self) {
        self.is_stale.set(self.nodes.len() > 1);
    }

    /// Asks who leads whenever there is doubt. Does not end.
    pub(super) async fn keep_fresh(&self) {
        loop {
            tokio::time::sleep(REFRESH_EACH_MIN).await;
            if self.is_stale.take() {
                match cluster(&self.client).await {
                    Ok(cluster) => self.learn(&cluster),
                    Err(_) => self.is_stale.set(true),
                }
            }
        }
    }

    /// A shard without a leader keeps the last one.
    fn learn(&self, cluster: &admin::Cluster) {
        let places: BTreeMap<u64, usize> = self.nodes.iter().enumerate().map(|(at, (id, _))| (*id, at)).collect();
        let mut leaders = self.leaders.borrow_mut();
        self.slots.replace(baton_wire::slots::table(&cluster.shards).unwrap_or_default());
        for shard in &cluster.shards {
            match places.get(&shard.leader) {
                Some(place) => *leaders.entry(shard.id).or_default() = *place,
                None => self.doubt(),
            }
        }
    }
}

async fn cluster(client: &Client) -> Result<admin::Cluster, Failure> {
    let asked =
        client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
    Ok(asked.await?)
}

async fn connect(client: &Client, url: &str, count: u32) -> anyhow::Result<Vec<Grpc<Channel>>> {
    let mut open = Vec::new();
    for _ in 0..count {
        open.push(Grpc::new(client.channel(Address::parse(url)?).await?));
    }
    Ok(open)
}

/// Requests that are bytes already, and answers of the contract.
#[derive(Debug, Clone, Copy)]
struct Encoded;

impl Codec for Encoded {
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

impl Encoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, request: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(request);
        Ok(())
    }
}
