//! How far the previous export pass got in each customer's history, read from its checkpoints one at a time.

use std::collections::VecDeque;
use std::ops::Range;

use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use super::checkpoint::CustomerPosition;
use super::destination::ExportDestination;
use crate::CliError;

pub(super) struct PreviousPositions<'a> {
    destination: &'a ExportDestination,
    unread_parts: Range<u64>,
    positions: VecDeque<CustomerPosition>,
}

impl<'a> PreviousPositions<'a> {
    pub(super) fn new(destination: &'a ExportDestination, parts: Range<u64>) -> Self {
        Self { destination, unread_parts: parts, positions: VecDeque::new() }
    }

    /// Returns enough positions for one request, in `shard` after `customer`. Discards earlier positions.
    pub(super) async fn after(&mut self, shard: u32, customer: &str) -> Result<Vec<pb::HistoryPosition>, CliError> {
        loop {
            let passed = self.positions.partition_point(|position| position.order() <= (shard, customer));
            self.positions.drain(..passed);
            let next = if self.positions.len() < PAGE_SIZE_MAX { self.unread_parts.next() } else { None };
            let Some(part) = next else { break };
            self.positions.extend(self.destination.checkpoint(part).await?.positions);
        }
        let of_shard = self.positions.iter().take_while(|position| position.order().0 == shard);
        Ok(of_shard.take(PAGE_SIZE_MAX).map(CustomerPosition::to_pb).collect())
    }
}
