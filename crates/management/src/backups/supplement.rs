//! Reads the supplement to a backup: the changes since the backup that no service can send again.

use std::sync::Arc;

use baton_consensus::snapshot::SnapshotData;
use baton_jobs::archive::pieces;
use baton_model::text_id::CustomerId;
use baton_worker::shards::ServedShard;

use baton_model::time::{CLOCK_SKEW_MAX, saturating_add};
use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_storage::chunk::RowChunk;
use baton_storage::records::suppression_list::backed_up_rows;
use baton_storage::records::{CustomerScan, ScanDetail, supplement};
use baton_wire::pb::admin::v1 as pb;
use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use jiff::Timestamp;

use super::{BackupPart, BackupService, PieceStream};

/// The customers of one read.
const PAGE: usize = 2_000;

/// At this count, events of the largest size fill about half of a request.
const ROWS_PER_PIECE: usize = 64;

impl BackupService {
    pub(super) async fn read_supplement(
        &self,
        part: BackupPart,
        since: Timestamp,
    ) -> Result<PieceStream, ClusterError> {
        let pieces = if let BackupPart::Shard(shard) = part {
            let served = self.customers.served(shard).map_err(ClusterError::unavailable)?;
            let since = saturating_add(since, -CLOCK_SKEW_MAX);
            let pages = stream::try_unfold(Some(None), move |after| {
                let served = Arc::clone(&served);
                async move {
                    let Some(after) = after else { return Ok::<_, ClusterError>(None) };
                    let (pieces, next) = read_page(&served, after, since).await?;
                    Ok(Some((stream::iter(pieces).map(Ok), next.map(Some))))
                }
            });
            pages.try_flatten().boxed()
        } else {
            self.list.catch_up().await?;
            pieces(
                self.list
                    .read(|records, _| Ok(SnapshotData::from_ranges(records, backed_up_rows()).into_chunks()))
                    .await?,
            )
        };
        // Rows are restored at the position of their backup, so the first message carries no position. Every part has
        // at least one piece.
        let first = stream::iter([Ok(Bytes::new()), Ok(RowChunk::from_rows(0, false, &[]).into_compressed_bytes())]);
        Ok(first
            .chain(pieces)
            .map_ok(|rows| pb::PartPiece { rows, ..Default::default() })
            .map_err(|error| RpcError::from(error).into())
            .boxed())
    }
}

async fn read_page(
    served: &ServedShard,
    after: Option<CustomerId>,
    since: Timestamp,
) -> Result<(Vec<Bytes>, Option<CustomerId>), ClusterError> {
    let page = served.scan(move |records| {
        let mut scan = CustomerScan::new(records, after.as_ref(), ScanDetail::State).with_aliases();
        let mut rows = Vec::new();
        for customer in scan.by_ref().take(PAGE) {
            rows.extend(supplement::rows_for_customer(records, &customer?, since)?);
        }
        Ok((
            rows.chunks(ROWS_PER_PIECE)
                .map(|rows| RowChunk::from_writes(1, false, rows).into_compressed_bytes())
                .collect(),
            scan.into_cursor(),
        ))
    });
    page.await.map_err(ClusterError::unavailable)
}
