//! How far the previous export pass got in each customer's history, read from its checkpoints one at a time.
//!
//! The positions of each shard are in order, and so are the groups of shards that a pass reads together.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use super::checkpoint::{CustomerPosition, SHARDS_AT_ONCE};
use super::destination::ExportDestination;
use crate::CliError;

pub(super) struct PreviousPositions<'a> {
    destination: &'a ExportDestination,
    unread_parts: Range<u64>,
    by_shard: BTreeMap<u32, VecDeque<CustomerPosition>>,
}

impl<'a> PreviousPositions<'a> {
    pub(super) fn new(destination: &'a ExportDestination, parts: Range<u64>) -> Self {
        Self { destination, unread_parts: parts, by_shard: BTreeMap::new() }
    }

    /// Returns enough positions for one request, in `shard` after `customer`. Discards earlier positions.
    pub(super) async fn after(&mut self, shard: u32, customer: &str) -> Result<Vec<pb::HistoryPosition>, CliError> {
        let group = shard / SHARDS_AT_ONCE;
        loop {
            self.by_shard.retain(|other, _| other / SHARDS_AT_ONCE >= group);
            let has_whole_group = self.by_shard.keys().any(|other| other / SHARDS_AT_ONCE > group);
            let positions = self.by_shard.entry(shard).or_default();
            positions.drain(..positions.partition_point(|position| position.order() <= (shard, customer)));
            let needs_more = positions.len() < PAGE_SIZE_MAX && !has_whole_group;
            let next = if needs_more { self.unread_parts.next() } else { None };
            let Some(part) = next else {
                return Ok(positions.iter().take(PAGE_SIZE_MAX).map(CustomerPosition::to_pb).collect());
            };
            for position in self.destination.checkpoint(part).await?.positions {
                self.by_shard.entry(position.order().0).or_default().push_back(position);
            }
        }
    }
}
