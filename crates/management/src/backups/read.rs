//! Reads a consistent snapshot of one part of a backup, such as a shard, while the cluster keeps working.

use std::time::Duration;

use baton_consensus::snapshot::SnapshotData;
use baton_consensus::state_machine::rows::{AppliedState, AppliedStateError};
use baton_jobs::archive::pieces;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Rows;
use baton_ports::replica::read_rows;
use baton_rpc::status::RpcError;
use baton_shard_protocol::gate::EpochGate;
use baton_storage::records::suppression_list::backed_up_group_rows;
use baton_storage::records::{event_name_rows, keyring_rows, offset_rows, shard_rows, system_group_rows};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use futures::stream::{StreamExt, once};
use tokio::time::timeout;

use super::{BackupPart, BackupService, PieceStream, parse_part};

/// How long a quorum may take to confirm that this node leads. This spans many heartbeats.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(2);

impl BackupService {
    /// Streams a part from this node. If the request sets `survivors`, no quorum has to confirm that the rows are
    /// complete.
    pub(super) async fn read_here(&self, request: pb::ReadPartRequest) -> Result<PieceStream, ClusterError> {
        let part = match parse_part(request.shard) {
            BackupPart::Shard(shard) if request.offsets => BackupPart::Offsets(shard),
            BackupPart::Documents if request.keys => BackupPart::Keys,
            part => part,
        };
        if let Some(since) = request.supplement_since_time {
            return self.read_supplement(part, instant::from_pb(since).map_err(ClusterError::refused)?).await;
        }
        let survivors = request.survivors;
        let (replica, ranges) = match part {
            BackupPart::Documents => (self.system.replica(), system_group_rows()),
            BackupPart::Shard(shard) => (self.replica(shard)?, vec![shard_rows(), event_name_rows()]),
            BackupPart::Offsets(shard) => (self.replica(shard)?, vec![offset_rows()]),
            BackupPart::Keys => (self.system.replica(), vec![keyring_rows()]),
        };
        let confirmed =
            timeout(CONFIRM_WAIT_MAX, replica.confirm_leadership()).await.map_err(ClusterError::unavailable);
        let confirmed = confirmed.and_then(|confirmed| confirmed.map_err(ClusterError::unavailable));
        if !survivors {
            confirmed.clone()?;
        }
        if !survivors && matches!(part, BackupPart::Offsets(_)) {
            // Offsets are read first. Counts that were stored after the backup would make an idle shard look changed.
            let _ = timeout(CONFIRM_WAIT_MAX, self.names.flush(&self.customers)).await;
        }
        let of_list =
            if part == BackupPart::Documents { Some(self.suppression_list_rows(survivors).await?) } else { None };
        let read = read_rows(replica, move |records| {
            let gate = AppliedState::read(records)?.gate;
            let mut runs: Vec<Rows> = ranges.into_iter().map(|range| records.range(range)).collect();
            // The suppression list goes after the key that its hashes depend on, and before the documents, which take
            // effect with the last piece.
            runs.splice(1..1, of_list);
            let chunks = SnapshotData::from_rows(runs).into_chunks();
            Ok::<_, AppliedStateError>((gate, chunks))
        });
        let (as_of, chunks) = read.await.map_err(ClusterError::unavailable)?.map_err(ClusterError::unavailable)?;
        let as_of = Some(as_of_to_pb(&as_of));
        let unconfirmed = confirmed.is_err();
        let first = pb::PartPiece { as_of, unconfirmed, ..pb::PartPiece::default() };
        let pieces = pieces(chunks).map(|piece| match piece {
            Ok(rows) => Ok(pb::PartPiece { rows, ..pb::PartPiece::default() }),
            Err(error) => Err(RpcError::from(error).into()),
        });
        Ok(once(async { Ok(first) }).chain(pieces).boxed())
    }

    /// The rows of the suppression list and of syncs at one instant.
    async fn suppression_list_rows(&self, survivors: bool) -> Result<Rows, ClusterError> {
        self.list.catch_up().await.or_else(|error| if survivors { Ok(()) } else { Err(error) })?;
        let rows = self
            .list
            .read(|all, _| Ok(backed_up_group_rows().into_iter().map(|range| all.range(range)).collect::<Vec<_>>()));
        Ok(Box::new(rows.await?.into_iter().flatten()))
    }
}

fn as_of_to_pb(gate: &EpochGate) -> pb::AsOf {
    let EpochGate { epoch, seq, definitions_version, at } = gate;
    pb::AsOf { epoch: epoch.0, seq: seq.0, definitions_version: definitions_version.0, at: Some(instant::to_pb(*at)) }
}
