//! `baton.admin.v1.BackupService`: everything a cluster knows, part by part. The node that leads a part answers.

use std::sync::Arc;

use baton_model::ids::{DefinitionsVersion, Epoch, Seq, ShardId, Slot};
use baton_ports::gateway::{Backups, Gate, Part, Piece, PieceOrigin, RestoredPiece};
use baton_ports::routing::Route;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::backup_service_client::BackupServiceClient;
use futures::stream::{BoxStream, StreamExt, once};
use tonic::{Request, Response, Status};

use crate::cluster::placement::who;
use crate::deadline::{CALL_MAX, Deadline};
use crate::forward::fan_out::name;
use crate::forward::{PeerError, Way, method};
use crate::request::{RequestError, wrong};
use crate::status::{Failure, answer};

/// The service.
pub(crate) struct BackupService {
    pub(crate) backups: Arc<dyn Backups>,
    pub(crate) way: Way,
}

/// The pieces of a part.
type Pieces = BoxStream<'static, Result<pb::PartPiece, Status>>;

#[tonic::async_trait]
impl pb::backup_service_server::BackupService for BackupService {
    type ReadPartStream = Pieces;

    async fn read_part(&self, request: Request<pb::ReadPartRequest>) -> Result<Response<Pieces>, Status> {
        answer(async {
            // The pieces may take longer: the reader waits for each.
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let request = request.into_inner();
            let route = self.route(part(request.shard), deadline).await?;
            match self.read(route, request, deadline).await {
                Err(Failure::Peer(PeerError::NotReached { .. } | PeerError::NoLeader { .. })) if request.survivors => {
                    self.read_survivor(request, deadline).await
                }
                read => read,
            }
        })
        .await
    }

    async fn restore_piece(
        &self,
        request: Request<pb::RestorePieceRequest>,
    ) -> Result<Response<pb::RestorePieceResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            match self.route(part(request.get_ref().shard), deadline).await? {
                Route::Here => {
                    let piece = piece(request.into_inner())?;
                    let RestoredPiece { other_shards, keys } =
                        deadline.bound(self.backups.restore_piece(piece)).await??;
                    Ok(pb::RestorePieceResponse {
                        other_shards: other_shards.into_iter().map(|shard| shard.0).collect(),
                        keys: keys.into_iter().map(|(old, new)| (old.to_string(), new.to_string())).collect(),
                    })
                }
                Route::Peer(node) => {
                    let there = method!(BackupServiceClient::restore_piece);
                    Ok(self.way.peer(node).ask(deadline, request.into_inner(), there).await?)
                }
                Route::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
            }
        })
        .await
    }
}

impl BackupService {
    async fn route(&self, part: Part, deadline: Deadline) -> Result<Route, RequestError> {
        if !self.way.forwards() {
            return Ok(Route::Here);
        }
        let Part::Shard(shard) = part else { return Ok(self.way.routing.system()) };
        let shards = self.way.routing.shards();
        if !shards.is_empty() && !shards.contains(&shard) {
            return Err(wrong("shard", format!("is {shard}: the cluster has shards 0 to {}", shards.len() - 1)));
        }
        Ok(self.way.once_led(self.way.routing.shard(shard), shard, deadline).await)
    }

    async fn read(&self, route: Route, request: pb::ReadPartRequest, deadline: Deadline) -> Result<Pieces, Failure> {
        match route {
            Route::Here => self.read_here(request, deadline).await,
            Route::Peer(node) => {
                let there = method!(BackupServiceClient::read_part);
                let read = self.way.peer(node.clone()).ask(deadline, request, there).await;
                Ok(read.map_err(|error| name(&node, error.into()))?.boxed())
            }
            Route::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        }
    }

    /// From a node that has the rows. Every node has the documents.
    async fn read_survivor(&self, request: pb::ReadPartRequest, deadline: Deadline) -> Result<Pieces, Failure> {
        let Part::Shard(shard) = part(request.shard) else { return self.read_here(request, deadline).await };
        let holders = self.way.routing.holders(shard);
        if holders.contains(&self.way.routing.here()) {
            return self.read_here(request, deadline).await;
        }
        let there = method!(BackupServiceClient::read_part);
        Ok(self.way.ask_holder(&holders, deadline, request, there).await?.boxed())
    }

    async fn read_here(&self, request: pb::ReadPartRequest, deadline: Deadline) -> Result<Pieces, Failure> {
        let part = match part(request.shard) {
            Part::Shard(shard) if request.offsets => Part::Offsets(shard),
            Part::Documents if request.keys => Part::Keys,
            part => part,
        };
        let rows = deadline.bound(self.backups.read_part(part, request.survivors)).await??;
        let (as_of, unconfirmed) = (Some(as_of_to_pb(&rows.as_of)), !rows.confirmed);
        let first = pb::PartPiece { as_of, unconfirmed, ..pb::PartPiece::default() };
        let pieces = rows.pieces.map(|piece| match piece {
            Ok(rows) => Ok(pb::PartPiece { rows, ..pb::PartPiece::default() }),
            Err(error) => Err(Failure::from(error).into()),
        });
        Ok(once(async { Ok(first) }).chain(pieces).boxed())
    }
}

fn part(shard: Option<u32>) -> Part {
    shard.map_or(Part::Documents, |shard| Part::Shard(ShardId(shard)))
}

fn piece(request: pb::RestorePieceRequest) -> Result<Piece, RequestError> {
    let pb::RestorePieceRequest {
        backup,
        shard,
        as_of,
        rows,
        by,
        origin,
        keys,
        excluded_keys,
        cluster_id,
        backup_time,
    } = request;
    if backup.is_empty() {
        return Err(wrong("backup", "is missing: write the id of the backup"));
    }
    let as_of = as_of.ok_or_else(|| wrong("as_of", "is missing: write that of the part"))?;
    if origin.is_some_and(|origin| origin.shard >= origin.shard_count || origin.shard_count > Slot::COUNT.into()) {
        return Err(wrong("origin", format!("is invalid: expected shard < shard_count <= {}", Slot::COUNT)));
    }
    let origin = origin.map(|origin| PieceOrigin { shard: ShardId(origin.shard), shard_count: origin.shard_count });
    let part = if keys && shard.is_none() { Part::Keys } else { part(shard) };
    let as_of = as_of_from_pb(as_of)?;
    let cluster =
        (!cluster_id.is_empty()).then(|| cluster_id.parse()).transpose().map_err(|error| wrong("cluster_id", error))?;
    let backup_at = crate::request::instant("backup_time", backup_time)?.unwrap_or(as_of.at);
    Ok(Piece { backup, cluster, backup_at, part, as_of, rows, by: who(by)?, origin, excluded_keys })
}

fn as_of_to_pb(gate: &Gate) -> pb::AsOf {
    let Gate { epoch, seq, definitions_version, at } = gate;
    pb::AsOf { epoch: epoch.0, seq: seq.0, definitions_version: definitions_version.0, at: Some(instant::to_pb(*at)) }
}

fn as_of_from_pb(as_of: pb::AsOf) -> Result<Gate, RequestError> {
    let pb::AsOf { epoch, seq, definitions_version, at } = as_of;
    let at = crate::request::instant("as_of.at", at)?.ok_or_else(|| wrong("as_of.at", "is missing"))?;
    let (epoch, definitions_version) = (Epoch(epoch), DefinitionsVersion(definitions_version));
    Ok(Gate { epoch, seq: Seq(seq), definitions_version, at })
}
