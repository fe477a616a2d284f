//! The writes of a shard's leader during a scrub, which removes erased customers from disk. All writes of one sweep are
//! in one leader epoch.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_journey::definitions::Definitions;
use baton_model::feed::FeedPosition;
use baton_model::ids::{Epoch, Slot};
use baton_model::source::PartitionProgress;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::feed::customers::{marker_deletions, redact};
use baton_storage::records::kinds::{ErasureHandling, RowKind};
use baton_storage::records::scrubs::ScrubId;
use baton_storage::records::sweep::{
    SweepPage, SweepPass, cursor_names_erased_customer, request_names_erased_customer, swept_write,
};
use baton_storage::records::{all_progress, feed, progress_write};
use jiff::Timestamp;
use tokio::time::sleep;

use crate::shards::ServedShard;

/// The pause while the shard cannot change its statistics.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// How long the change feed keeps the ids of the newest erasures, so that consumers without a backlog get them.
const FEED_GRACE: Duration = Duration::from_secs(3);

const INTERRUPTED: &str = "its leader changed or was busy, so it starts again";

/// Deletes the rows that still name erased customers. An error says why the sweep must be repeated.
pub(super) async fn sweep(
    served: &ServedShard,
    list: &SuppressionList,
    documents: &Definitions,
    slots: Range<Slot>,
    scrub: ScrubId,
) -> Result<(), String> {
    let epoch = served.handle.status().epoch;
    run(served, epoch, SweepPass::Cover(scrub)).await?;
    for kind in RowKind::erased_by(ErasureHandling::Scan).collect::<Vec<_>>() {
        run(served, epoch, SweepPass::Rows(kind)).await?;
    }
    redact_feed(served, epoch, list, slots).await?;
    let partitions = served.read(all_progress).await.map_err(|error| error.to_string())?;
    write(served, epoch, forget_lookups(partitions, documents)).await?;
    let shard = [(served.shard, Arc::clone(&served.replica))];
    list.release_unused_tokens(shard.into()).await.map_err(|error| error.to_string())?;
    while !served.handle.forget_examples().await.map_err(|error| error.to_string())? {
        let status = served.handle.status();
        if !status.leading || status.epoch != epoch || served.read(|_| Ok(())).await.is_err() {
            return Err(INTERRUPTED.to_owned());
        }
        sleep(RETRY_AFTER).await;
    }
    if served.read(request_names_erased_customer).await.map_err(|error| error.to_string())? {
        return Err("waiting until the other ids of an erased customer are erased".to_owned());
    }
    if served.read(cursor_names_erased_customer).await.map_err(|error| error.to_string())? {
        return Err("waiting for a background scan to move past an erased customer".to_owned());
    }
    write(served, epoch, vec![swept_write(scrub)]).await
}

/// Issues the receipts of a scrub that all nodes had finished by that time.
pub(super) async fn confirm(served: &ServedShard, scrub: ScrubId, at: Timestamp) -> Result<(), String> {
    run(served, served.handle.status().epoch, SweepPass::Confirm(scrub, at)).await
}

async fn redact_feed(
    served: &ServedShard,
    epoch: Epoch,
    list: &SuppressionList,
    slots: Range<Slot>,
) -> Result<(), String> {
    let hasher = list.hasher().map_err(|error| error.to_string())?;
    let end = served.read(feed::end).await.map_err(|error| error.to_string())?;
    let markers =
        async || served.read(move |records| marker_deletions(records, end)).await.map_err(|error| error.to_string());
    if !markers().await?.is_empty() {
        sleep(FEED_GRACE).await;
    }
    let mut next = FeedPosition::default();
    while next < end {
        let _lock = served.feed_lock.lock().await;
        let hasher = hasher.clone();
        let slots = slots.clone();
        let step = served.read(move |records| redact(records, &(next..end), &slots, |id| hasher.erasure_id(id)));
        let writes;
        (writes, next) = step.await.map_err(|error| error.to_string())?;
        write(served, epoch, writes).await?;
    }
    loop {
        let deletions = markers().await?;
        if deletions.is_empty() {
            return Ok(());
        }
        write(served, epoch, deletions).await?;
    }
}

/// Clears the customer ids that a source saved for its addresses when it was paused or deleted within a batch. If it
/// resumes, it looks them up again.
fn forget_lookups(partitions: Vec<PartitionProgress>, documents: &Definitions) -> Vec<RowWrite> {
    let mut writes = Vec::new();
    for mut progress in partitions {
        let is_idle = documents.event_sources.get(&progress.partition.source).is_none_or(|source| source.is_paused);
        if let Some(pin) = progress.pin.as_mut().filter(|pin| is_idle && pin.found.values().any(Option::is_some)) {
            pin.found.retain(|_, customer| customer.is_none());
            writes.push(progress_write(&progress));
        }
    }
    writes
}

async fn run(served: &ServedShard, epoch: Epoch, pass: SweepPass) -> Result<(), String> {
    let mut after = None;
    loop {
        let page = served.scan(move |records| pass.page(records, after)).await;
        let SweepPage { writes, next } = page.map_err(|error| error.to_string())?;
        if !writes.is_empty() {
            write(served, epoch, writes.clone()).await?;
            let repairs = served.read_applied(move |records: &dyn Records| pass.repairs(records, &writes)).await;
            write(served, epoch, repairs.map_err(|error| error.to_string())?).await?;
        }
        after = next;
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn write(served: &ServedShard, epoch: Epoch, rows: Vec<RowWrite>) -> Result<(), String> {
    if rows.is_empty() || served.handle.write(epoch, rows).await { Ok(()) } else { Err(INTERRUPTED.to_owned()) }
}

#[cfg(test)]
mod tests {
    use baton_journey::library::DefinitionsLibrary;
    use baton_model::ids::DefinitionsVersion;
    use baton_model::source::{PartitionId, PartitionProgress, ReplayPin, ResolvedCustomers, SourceCounts};

    use super::{forget_lookups, progress_write};

    #[test]
    fn a_deleted_source_loses_its_lookups_but_keeps_its_offset() {
        let progress = |found| PartitionProgress {
            partition: PartitionId { source: "orders".parse().unwrap(), topic: "orders".to_owned(), number: 0 },
            next: 7,
            pin: Some(ReplayPin { until: 9, version: DefinitionsVersion(1), found }),
            counts: SourceCounts::default(),
            loss: None,
            mark: None,
        };
        let stored = progress(ResolvedCustomers::from([((7, 0), "ada".parse().ok())]));
        assert_eq!(
            forget_lookups(vec![stored], DefinitionsLibrary::new().current()),
            [progress_write(&progress(ResolvedCustomers::new()))]
        );
    }
}
