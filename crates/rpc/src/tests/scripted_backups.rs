//! A scripted gateway with one piece of each part. What is restored is written down.

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use baton_ports::gateway::{Backups, ClusterError, Gate, Part, PartRows, Piece, RestoredPiece};
use futures::future::{BoxFuture, ready};
use futures::{FutureExt, StreamExt, stream};
use jiff::Timestamp;

use super::scripted::Scripted;

impl Backups for Scripted {
    fn read_part(&self, part: Part, survivors: bool) -> BoxFuture<'_, Result<PartRows, ClusterError>> {
        let at = Timestamp::UNIX_EPOCH;
        let as_of = Gate { epoch: Epoch(7), seq: Seq(2), definitions_version: DefinitionsVersion(1), at };
        let pieces =
            [Ok(format!("rows of {part:?}").into()), Err(ClusterError::Unavailable { reason: "gone".to_owned() })];
        ready(Ok(PartRows { as_of, confirmed: !survivors, pieces: stream::iter(pieces).boxed() })).boxed()
    }

    fn restore_piece(&self, piece: Piece) -> BoxFuture<'_, Result<RestoredPiece, ClusterError>> {
        self.note(format!("{piece:?}"));
        ready(Ok(RestoredPiece::default())).boxed()
    }
}
