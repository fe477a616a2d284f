//! `baton.admin.v1.BackupService`: reads and restores all data of a cluster.
//!
//! A backup consists of *parts*, such as one shard, and each part is streamed as *pieces* of rows. The leader of a
//! part's Raft group handles the call.

mod erasures;
mod read;
pub(crate) mod restore;
mod supplement;

use std::sync::Arc;

use baton_api::audit::ExportAudit;
use baton_api::events::names::NameCounter;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_jobs::archive::BASE_REQUEST;
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, Seq, ShardId, Slot};
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_ports::replica::ReplicaPort;
use baton_ports::routing::LeaderRoute;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::fan_out::unknown_as_unreachable;
use baton_rpc::forward::{Forwarder, PeerError};
use baton_rpc::method;
use baton_rpc::request::{self, RequestError, invalid_field};
use baton_rpc::status::{RpcError, grpc_response};
use baton_shard_protocol::gate::EpochGate;
use baton_storage::records::archive::RestoreSource;
use baton_storage::records::resharding::PieceOrigin;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::backup_service_client::BackupServiceClient;
use baton_wire::pb::admin::v1::restore_piece_request::Stage;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::vitals::LAST_BACKUP;
use baton_worker::shards::LocalShards;
use bytes::Bytes;
use futures::stream::{BoxStream, StreamExt};
use jiff::Timestamp;
use tonic::{Request, Response, Status};

use crate::access::keys::KeyStore;

pub(crate) struct BackupService {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) shards: Arc<LocalShards>,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) names: Arc<NameCounter>,
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) keys: Arc<KeyStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) forwarder: Forwarder,
    pub(crate) has_archive: bool,
}

/// A unit of a backup that is read as one consistent snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BackupPart {
    /// Every published document.
    Documents,
    /// The customers of a shard.
    Shard(ShardId),
    /// The offsets of the source partitions that a shard reads. They are restored along with the shard's pieces.
    Offsets(ShardId),
    /// API keys and browser keys.
    Keys,
}

/// A chunk of the rows of one part, parsed from a restore request.
#[derive(Debug, Clone, PartialEq, Eq)]
struct BackupPiece {
    /// The id of the backup.
    backup: String,
    /// The cluster that was backed up, if the caller names it.
    cluster: Option<ClusterId>,
    /// Its data format.
    format: DataFormat,
    /// The newest customer time in the backup.
    backup_at: Timestamp,
    /// The earliest customer time in the backup.
    began_at: Timestamp,
    /// The piece belongs to another shard, and only its customer merges concern this one.
    is_foreign: bool,
    /// The piece is from a supplement: its stored events are newer than those of the backup.
    is_supplement: bool,
    part: BackupPart,
    /// The part's position when it was backed up.
    as_of: EpochGate,
    /// The rows, encoded as `ReadPart` returned them.
    rows: Bytes,
    /// The caller, for the audit log.
    by: AuditActor,
    /// Set if the backup has a different number of shards than this cluster.
    origin: Option<PieceOrigin>,
    /// For [`BackupPart::Keys`]: the names of keys that are not restored.
    excluded_keys: Vec<String>,
    /// For [`BackupPart::Documents`]: the stage of the restore, which selects what is done with the piece.
    stage: Stage,
}

/// The pieces of a part.
type PieceStream = BoxStream<'static, Result<pb::PartPiece, Status>>;

#[baton_macros::grpc_service]
impl pb::backup_service_server::BackupService for BackupService {
    type ReadPartStream = PieceStream;

    async fn read_part(&self, request: Request<pb::ReadPartRequest>) -> Result<Response<PieceStream>, Status> {
        grpc_response(async {
            // The deadline does not cover the stream of pieces: the client waits for each piece separately.
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let audit = ExportAudit::new(&self.system, &request, "backup", "all data".to_owned());
            let request = request.into_inner();
            let route = self.route(parse_part(request.shard), deadline).await?;
            let pieces = match self.read_via_route(route, request, deadline).await {
                Err(RpcError::Peer(PeerError::Unreachable { .. } | PeerError::NoLeader { .. }))
                    if request.survivors =>
                {
                    self.read_from_survivor(request, deadline).await
                }
                read => read,
            };
            // The survivors of a disaster may have no quorum for the audit log.
            if request.survivors && self.system.leader().is_none() { pieces } else { audit.record(pieces).await }
        })
        .await
    }

    async fn restore_piece(
        &self,
        request: Request<pb::RestorePieceRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::RestorePieceResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            match self.route(parse_part(request.get_ref().shard), deadline).await? {
                LeaderRoute::Local => {
                    let piece = parse_piece(request.into_inner(), by)?;
                    Ok(deadline.run(Box::pin(self.restore_here(piece))).await??)
                }
                LeaderRoute::Peer(node) => {
                    let there = method!(BackupServiceClient::restore_piece);
                    Ok(self.forwarder.peer(node).call(deadline, request.into_inner(), there).await?)
                }
                LeaderRoute::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
            }
        })
        .await
    }

    async fn begin_restore(
        &self,
        request: Request<pb::BeginRestoreRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::BeginRestoreResponse>, Status> {
        let here = async |request: pb::BeginRestoreRequest| {
            let version = self.system.group().gate().definitions_version;
            if version > DefinitionsVersion(0) {
                return Err(restore::already_published(version).into());
            }
            if self.system.is_in_use() {
                return Err(ClusterError::refused(restore::HAS_CUSTOMERS).into());
            }
            let pb::RestoreSource {
                archive,
                round,
                unadopted_version,
                rehearsal,
                restored_time,
                replaced_archives,
                ..
            } = request.source.unwrap_or_default();
            let restored_time = request::parse_optional_timestamp("source.restored_time", restored_time)?;
            let source = RestoreSource {
                has_begun: true,
                archive: (!archive.is_empty()).then_some((archive, round)),
                unadopted_version: DefinitionsVersion(unadopted_version),
                is_rehearsal: rehearsal,
                restored_time,
                replaced_archives: replaced_archives.into_iter().collect(),
                ..RestoreSource::default()
            };
            self.system
                .administer(AuditedCall::new("restore", by), |placing| {
                    placing.set_restore_source(source);
                    Ok(())
                })
                .await?;
            Ok::<_, RpcError>(pb::BeginRestoreResponse {})
        };
        self.forwarder.serve_on_system_leader(request, here, method!(BackupServiceClient::begin_restore)).await
    }

    async fn request_base(
        &self,
        request: Request<pb::RequestBaseRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::RequestBaseResponse>, Status> {
        grpc_response(async {
            if !self.has_archive || !self.system.may_archive() {
                return Err(ClusterError::refused(
                    "the cluster has no archive: set archive.location, and publish documents",
                )
                .into());
            }
            self.system
                .record_audit(AuditedCall::new("archive --new-base", by), "base".to_owned(), "requested".to_owned())
                .await?;
            self.system.record_job_run(BASE_REQUEST.0, BASE_REQUEST.1, "").await?;
            Ok(pb::RequestBaseResponse {})
        })
        .await
    }

    async fn record_backup(
        &self,
        request: Request<pb::RecordBackupRequest>,
    ) -> Result<Response<pb::RecordBackupResponse>, Status> {
        grpc_response(async {
            let time = request::parse_optional_timestamp("start_time", request.into_inner().start_time)?
                .ok_or_else(|| invalid_field("start_time", "is required"))?;
            self.system.record_job_run(LAST_BACKUP.0, LAST_BACKUP.1, &time.min(self.system.now()).to_string()).await?;
            Ok(pb::RecordBackupResponse {})
        })
        .await
    }

    async fn restore_erasures(
        &self,
        request: Request<pb::RestoreErasuresRequest>,
    ) -> Result<Response<pb::RestoreErasuresResponse>, Status> {
        let shard = ShardId(request.get_ref().shard);
        self.check_shard(shard).map_err(RpcError::from)?;
        let here = |request| self.restore_erasures_here(request);
        let there = method!(BackupServiceClient::restore_erasures);
        self.forwarder.serve_on_shard_leader(shard, request, here, there).await
    }
}

impl BackupService {
    fn check_shard(&self, shard: ShardId) -> Result<(), RequestError> {
        let topology = self.system.topology();
        if topology.shards.is_empty()
            || topology.shards.contains_key(&shard)
            || topology.split_creating(shard).is_some()
        {
            return Ok(());
        }
        let advice = if topology.slots.was_split() {
            "shards were split, so use the `baton` command of the nodes' release".to_owned()
        } else {
            format!("the cluster has shards 0 to {}", topology.slots.count() - 1)
        };
        Err(invalid_field("shard", format!("{shard} does not exist; {advice}")))
    }

    async fn route(&self, part: BackupPart, deadline: CallDeadline) -> Result<LeaderRoute, RequestError> {
        if !self.forwarder.may_forward() {
            return Ok(LeaderRoute::Local);
        }
        let BackupPart::Shard(shard) = part else { return Ok(self.forwarder.routing.system_leader()) };
        self.check_shard(shard)?;
        Ok(self.forwarder.wait_for_leader(self.forwarder.routing.shard_leader(shard), shard, deadline).await)
    }

    async fn read_via_route(
        &self,
        route: LeaderRoute,
        request: pb::ReadPartRequest,
        deadline: CallDeadline,
    ) -> Result<PieceStream, RpcError> {
        match route {
            LeaderRoute::Local => Ok(deadline.run(self.read_here(request)).await??),
            LeaderRoute::Peer(node) => {
                let there = method!(BackupServiceClient::read_part);
                let read = self.forwarder.peer(node.clone()).call(deadline, request, there).await;
                Ok(read.map_err(|error| unknown_as_unreachable(&node, error.into()))?.boxed())
            }
            LeaderRoute::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        }
    }

    /// Reads a part from any node that still has its rows. Every node has the documents.
    async fn read_from_survivor(
        &self,
        request: pb::ReadPartRequest,
        deadline: CallDeadline,
    ) -> Result<PieceStream, RpcError> {
        let BackupPart::Shard(shard) = parse_part(request.shard) else {
            return Ok(deadline.run(self.read_here(request)).await??);
        };
        let holders = self.forwarder.routing.replica_nodes(shard);
        if holders.contains(&self.forwarder.routing.local_node()) {
            return Ok(deadline.run(self.read_here(request)).await??);
        }
        let there = method!(BackupServiceClient::read_part);
        Ok(self.forwarder.call_any_replica(&holders, deadline, request, there).await?.boxed())
    }

    fn replica(&self, shard: ShardId) -> Result<Arc<dyn ReplicaPort>, ClusterError> {
        let served = self
            .shards
            .get(shard)
            .ok_or_else(|| ClusterError::unavailable(format!("shard {shard} is not on this node")))?;
        Ok(Arc::clone(&served.replica))
    }
}

fn parse_part(shard: Option<u32>) -> BackupPart {
    shard.map_or(BackupPart::Documents, |shard| BackupPart::Shard(ShardId(shard)))
}

fn parse_piece(request: pb::RestorePieceRequest, by: &AuditActor) -> Result<BackupPiece, RequestError> {
    let stage = request.stage();
    let pb::RestorePieceRequest {
        backup,
        shard,
        as_of,
        rows,
        origin,
        keys,
        excluded_keys,
        cluster_id,
        backup_time,
        backup_start_time,
        source_shard,
        supplement,
        format,
        ..
    } = request;
    if backup.is_empty() {
        return Err(invalid_field("backup", "is required: specify the id of the backup"));
    }
    let as_of = as_of.ok_or_else(|| invalid_field("as_of", "is required: specify the `as_of` of the backup part"))?;
    if origin.is_some_and(|origin| origin.shard >= origin.shard_count || origin.shard_count > Slot::COUNT.into()) {
        return Err(invalid_field("origin", format!("is invalid: expected shard < shard_count <= {}", Slot::COUNT)));
    }
    let origin = origin.map(|origin| PieceOrigin { shard: ShardId(origin.shard), shard_count: origin.shard_count });
    let part = if keys && shard.is_none() { BackupPart::Keys } else { parse_part(shard) };
    let as_of = as_of_from_pb(as_of)?;
    let cluster = (!cluster_id.is_empty())
        .then(|| cluster_id.parse())
        .transpose()
        .map_err(|error| invalid_field("cluster_id", error))?;
    let backup_at = request::parse_optional_timestamp("backup_time", backup_time)?.unwrap_or(as_of.at);
    let began_at = request::parse_optional_timestamp("backup_start_time", backup_start_time)?.unwrap_or(Timestamp::MIN);
    let is_foreign = source_shard.is_some_and(|source| Some(source) != shard);
    Ok(BackupPiece {
        backup,
        cluster,
        format: DataFormat(format),
        backup_at,
        began_at,
        is_supplement: supplement,
        is_foreign,
        part,
        as_of,
        rows,
        by: by.clone(),
        origin,
        excluded_keys,
        stage,
    })
}

fn as_of_from_pb(as_of: pb::AsOf) -> Result<EpochGate, RequestError> {
    let pb::AsOf { epoch, seq, definitions_version, at } = as_of;
    let at =
        request::parse_optional_timestamp("as_of.at", at)?.ok_or_else(|| invalid_field("as_of.at", "is required"))?;
    let epoch = Epoch(epoch);
    let definitions_version = DefinitionsVersion(definitions_version);
    Ok(EpochGate { epoch, seq: Seq(seq), definitions_version, at })
}
