//! Reads what is new in the histories of a shard's customers, for `baton export`.
//!
//! A page merges the shard's customers with those whom the caller knows, so it also finds the erased ones. It may end
//! within a history, and the next page therefore begins with the same customer.
//!
//! Callers name the shards that the cluster was initialised with, so their positions outlive a split. Each descendant
//! of such a shard reads a part of the page, and the page ends where the first part does.

mod contributions;
mod part;
mod rows;
mod state;

use baton_control::system::topology::Topology;
use baton_model::ids::ShardId;
use baton_model::slots::initial_slots;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_customer_id};
use baton_rpc::status::RpcError;
use baton_storage::records::restored_backup_id;
use baton_wire::instant;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use futures::future::BoxFuture;
use futures::future::try_join_all;
use tonic::{Request, Response, Status};

use self::part::PartReader;
use self::state::StateReader;
use super::CustomerService;
use crate::audit::ExportAudit;

/// A page ends when it has read or produced this many bytes, so that it fits into a response and arrives soon.
const PAGE_BYTES: usize = 1 << 20;

impl CustomerService {
    pub(super) async fn histories(
        &self,
        request: Request<pb::ReadHistoriesRequest>,
    ) -> Result<Response<pb::ReadHistoriesResponse>, Status> {
        let audit = ExportAudit::new(&self.system, &request, "export histories", "all customers".to_owned());
        audit.record(self.read_histories_page(request).await).await
    }

    async fn read_histories_page(
        &self,
        request: Request<pb::ReadHistoriesRequest>,
    ) -> Result<Response<pb::ReadHistoriesResponse>, Status> {
        let topology = self.system.topology();
        let queries = queries(request.get_ref(), &topology).map_err(RpcError::from)?;
        if let [query] = &queries[..] {
            let here = async |_| self.history_page(vec![self.history_part(query.clone()).await?]);
            return self
                .forwarder
                .serve_on_shard_leader(
                    ShardId(query.shard),
                    request,
                    here,
                    method!(CustomerServiceClient::read_histories),
                )
                .await;
        }
        let forwarder = self.forwarder.for_new_call();
        let parts = try_join_all(queries.into_iter().map(|query| {
            let there = method!(PeerServiceClient::read_history_part);
            forwarder.serve_on_shard_leader(
                ShardId(query.shard),
                Request::new(query),
                |query| self.history_part(query),
                there,
            )
        }));
        Ok(Response::new(self.history_page(parts.await?.into_iter().map(Response::into_inner).collect())?))
    }

    /// Reads a page of histories from one shard that this node leads, for another node.
    pub fn history_part(&self, query: peer::HistoryQuery) -> BoxFuture<'_, Result<peer::HistoryPart, RpcError>> {
        Box::pin(async move {
            if query.with_state {
                self.list.catch_up().await.map_err(ClusterError::from)?;
            }
            let served = self.customers.served(ShardId(query.shard))?;
            let now = self.clock.now();
            let links = self.links.clone();
            let list = std::sync::Arc::clone(&self.list);
            let hasher = list.hasher().map_err(ClusterError::from)?;
            let library = self.definitions.newest();
            let read = move |records: &dyn Records| {
                let reader = PartReader { records, query: &query, now, links: &links, hasher: &hasher, state: None };
                let histories = match list.group().filter(|_| query.with_state) {
                    Some(group) => group.read_blocking(|list_records| {
                        let state = Some(StateReader {
                            list: &list,
                            list_records,
                            hasher: &hasher,
                            taxonomy: &library.current().taxonomy,
                        });
                        PartReader { state, ..reader }.read()
                    })??,
                    None => reader.read()?,
                };
                Ok(peer::HistoryPart { histories, backup: restored_backup_id(records)?.unwrap_or_default() })
            };
            Ok(served.scan(read).await?)
        })
    }

    fn history_page(&self, parts: Vec<peer::HistoryPart>) -> Result<pb::ReadHistoriesResponse, RpcError> {
        let topology = self.system.topology();
        let periods = [topology.retention.visitor_days, topology.retention.silent_days];
        // The id alone is not enough, because `cluster.id` can give a new or restored cluster that of the old one.
        let rebuilds = topology.rebuilds.values().map(|rebuild| rebuild.catch_up);
        let catch_up =
            rebuilds.chain(topology.restoration.as_ref().and_then(|it| it.catch_up)).map(|it| it.since).max();
        let origin = [
            self.customers.cluster.to_string(),
            topology.initial_shard_count().to_string(),
            self.list.hasher().map_err(ClusterError::from)?.secret_id(),
            crate::string_or_empty(parts.first().map(|part| &part.backup)),
            crate::string_or_empty(catch_up),
        ];
        Ok(pb::ReadHistoriesResponse {
            origin: origin.join("/"),
            shard_count: topology.initial_shard_count(),
            time: Some(instant::to_pb(self.clock.now())),
            inactivity_days: periods.into_iter().filter(|days| *days > 0).min().unwrap_or_default(),
            ..merge(parts)
        })
    }
}

/// One query for each shard that has customers of the requested one.
fn queries(request: &pb::ReadHistoriesRequest, topology: &Topology) -> Result<Vec<peer::HistoryQuery>, RequestError> {
    let pb::ReadHistoriesRequest { workspace, shard, start, known, with_state, only_known, only_erasures } = request;
    let shard_count = topology.initial_shard_count();
    check_workspace(*workspace)?;
    if *shard >= shard_count {
        return Err(invalid_field("shard", format!("{shard} does not exist: expected less than {shard_count}")));
    }
    if known.len() > PAGE_SIZE_MAX {
        return Err(invalid_field("known", format!("has {} positions, but the limit is {PAGE_SIZE_MAX}", known.len())));
    }
    if !start.iter().chain(known).is_sorted_by(|first, second| first.customer_id < second.customer_id) {
        return Err(invalid_field("known", "is out of order: expected ascending customer ids after that of `start`"));
    }
    let shards: Vec<_> =
        topology.slots.within(initial_slots(ShardId(*shard), shard_count)).map(|(shard, _)| shard).collect();
    let mut queries: Vec<_> = shards
        .iter()
        .map(|shard| peer::HistoryQuery {
            shard: shard.0,
            after: crate::string_or_empty(start.as_ref().map(|start| &start.customer_id)),
            parts: u32::try_from(shards.len()).unwrap_or(u32::MAX),
            with_state: *with_state,
            only_known: *only_known || *only_erasures,
            only_erasures: *only_erasures,
            ..Default::default()
        })
        .collect();
    let part_of = |position: &pb::HistoryPosition| {
        let owner = topology.slots.shard_of(&parse_customer_id(&position.customer_id)?);
        Ok::<_, RequestError>(shards.iter().position(|shard| *shard == owner).unwrap_or(0))
    };
    if let Some(start) = start {
        queries[part_of(start)?].start = Some(start.clone());
    }
    for position in known {
        queries[part_of(position)?].known.push(position.clone());
    }
    Ok(queries)
}

fn merge(parts: Vec<peer::HistoryPart>) -> pb::ReadHistoriesResponse {
    let histories = parts.into_iter().flat_map(|part| part.histories);
    let mut histories: Vec<_> =
        histories.map(|mut history| (history.position.take().unwrap_or_default(), history)).collect();
    histories.sort_by(|one, other| one.0.customer_id.cmp(&other.0.customer_id));
    let mut page = pb::ReadHistoriesResponse::default();
    for (visited, (position, history)) in (1..).zip(histories) {
        page.missed_count += history.missed_count;
        for (dataset, lines) in history.rows {
            page.rows.entry(dataset).or_default().push_str(&lines);
        }
        // Beyond this many customers, the caller may know some that the request does not name.
        if history.is_cut
            || visited == PAGE_SIZE_MAX
            || page.rows.values().map(String::len).sum::<usize>() >= PAGE_BYTES
        {
            page.next = Some(position);
            break;
        }
        page.positions.extend((position.input > 0).then_some(position));
    }
    page
}
