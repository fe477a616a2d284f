//! Whether a partition is still the one that its stored offset belongs to.
//!
//! A recreated topic starts at its first offset again, and may pass the stored one before Baton looks. The Kafka client
//! gives no topic id, and NATS can change the creation time of an intact stream, so the times of records are compared
//! instead.

use std::ops::Range;

use baton_model::source::{PartitionProgress, RecordStamp};

/// `sample` is [`Broker::sample`](baton_ports::broker::Broker::sample) for the partition.
pub(super) async fn is_recreated<F: Future<Output = Result<Option<RecordStamp>, String>>>(
    progress: &PartitionProgress,
    extent: &Range<u64>,
    sample: impl Fn(u64) -> F,
) -> Result<bool, String> {
    if progress.next > extent.end || progress.mark.is_some_and(|mark| mark.last.offset >= extent.end) {
        return Ok(true);
    }
    // The mark identifies the last record that was read. If all records come after it, they are all read in either
    // case.
    let Some(mark) = progress.mark.filter(|mark| mark.last.offset >= extent.start) else { return Ok(false) };
    if let Some(same) = sample(mark.last.offset).await?.filter(|record| record.offset == mark.last.offset) {
        return Ok(same != mark.last);
    }
    // The marked record is compacted or unavailable. In the same topic, an earlier record cannot be newer than every
    // record read so far.
    let oldest = sample(extent.start).await?;
    Ok(oldest.is_some_and(|oldest| oldest.offset < mark.last.offset && oldest.millis > mark.latest_millis))
}

#[cfg(test)]
mod tests {
    use baton_model::source::{PartitionId, PartitionWatermark, SourceCounts};

    use super::*;

    #[tokio::test]
    async fn compaction_and_retention_are_not_mistaken_for_recreation() {
        let progress = PartitionProgress {
            partition: PartitionId { source: "s".parse().unwrap(), topic: "t".to_owned(), number: 0 },
            next: 5,
            pin: None,
            counts: SourceCounts::default(),
            loss: None,
            mark: Some(PartitionWatermark { last: RecordStamp { offset: 4, millis: 40 }, latest_millis: 50 }),
        };
        for (what, records, expected) in [
            ("unchanged", &[(1, 10), (4, 40), (5, 90)][..], false),
            ("compacted", &[(1, 50), (5, 90)], false),
            ("expired", &[(5, 90)], false),
            ("new and shorter", &[(1, 90)], true),
            ("new and longer", &[(1, 90), (4, 90), (5, 90)], true),
            ("new with old times", &[(1, 10), (4, 20), (5, 90)], true),
            ("new with a gap at the mark", &[(1, 90), (5, 90)], true),
        ] {
            let stamps = || records.iter().map(|&(offset, millis)| RecordStamp { offset, millis });
            let sample = |from| std::future::ready(Ok(stamps().find(|stamp| stamp.offset >= from)));
            let extent = records[0].0..records[records.len() - 1].0 + 1;
            assert_eq!(is_recreated(&progress, &extent, sample).await, Ok(expected), "{what}");
        }
    }
}
