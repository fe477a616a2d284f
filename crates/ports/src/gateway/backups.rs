//! Everything a cluster knows, part by part, out of it and into a new one.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::ShardId;
use baton_model::text_id::KeyName;
pub use baton_shard::gate::Gate;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

use super::ClusterError;

/// Reads and restores what this node leads.
pub trait Backups: Send + Sync {
    /// Reads a part as it stands at one instant, while it goes on. With `survivors` also if no quorum confirms that it is all.
    fn read_part(&self, part: Part, survivors: bool) -> BoxFuture<'_, Result<PartRows, ClusterError>>;

    /// Writes one piece of a part into a cluster without customers and documents. A piece that comes again changes nothing.
    fn restore_piece(&self, piece: Piece) -> BoxFuture<'_, Result<RestoredPiece, ClusterError>>;
}

/// What is read at one instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Every published document.
    Documents,
    /// The customers of a shard.
    Shard(ShardId),
    /// How far the partitions of a shard are read. Its pieces are given back among those of the shard.
    Offsets(ShardId),
    /// API keys and browser keys.
    Keys,
}

/// The rows of a part.
pub struct PartRows {
    /// Where it stood.
    pub as_of: Gate,
    /// A quorum confirmed that nothing which was acknowledged is missing.
    pub confirmed: bool,
    /// Pieces that a reader gives back as they are, read as they are pulled.
    pub pieces: BoxStream<'static, Result<Bytes, ClusterError>>,
}

/// Some rows of a part, on their way back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    /// Of which backup.
    pub backup: String,
    /// Of which cluster, if the caller says.
    pub cluster: Option<baton_model::ids::ClusterId>,
    /// The newest customer time in the backup.
    pub backup_at: jiff::Timestamp,
    /// Of which part.
    pub part: Part,
    /// Where the part stood.
    pub as_of: Gate,
    /// As they were read.
    pub rows: Bytes,
    /// Who asks.
    pub by: String,
    /// Set if the backup has a different number of shards than this cluster.
    pub origin: Option<PieceOrigin>,
    /// With [`Part::Keys`]: the names of keys that are not restored.
    pub excluded_keys: Vec<String>,
}

/// The shard of the backup from which a piece was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PieceOrigin {
    /// The shard.
    pub shard: ShardId,
    /// How many shards the backup has.
    pub shard_count: u32,
}

/// The result of restoring a piece.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RestoredPiece {
    /// The other shards that need the same piece, if it has a [`PieceOrigin`].
    pub other_shards: BTreeSet<ShardId>,
    /// The name of each restored key in this cluster, by its name in the backup.
    pub keys: BTreeMap<KeyName, KeyName>,
}
