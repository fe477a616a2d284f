//! The progress of an export at the end of one *part*, a set of files that is committed together. A *pass* over all
//! customers consists of parts. A checkpoint is stored as compressed JSON, whose checksum reveals damage.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader, BufWriter};
use std::ops::Range;

use baton_wire::pb::v1 as pb;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};

/// The layout that this release writes. Layout 1 lacks the fields that have defaults, and layouts 1 and 2 read one
/// shard at a time.
const LAYOUT: u32 = 3;

/// A pass reads the shards in groups of this many. The order of stored positions depends on it.
pub(super) const SHARDS_AT_ONCE: u32 = 4;

const DAY_SECONDS: i64 = 24 * 60 * 60;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct ExportCheckpoint {
    layout: u32,
    /// By shard, the cluster and restore for which its positions are valid.
    pub(super) origins: BTreeMap<u32, String>,
    /// The number of the part, from 1.
    pub(super) part: u64,
    /// Distinguishes the staged files of this part from those of other attempts to write it.
    pub(super) attempt: String,
    /// The parts of the previous pass.
    pub(super) previous_pass: Range<u64>,
    /// The parts of the current pass. If it is [large](Self::is_large), a run ends with a part that belongs to no pass.
    #[serde(default)]
    pub(super) current_pass: Range<u64>,
    /// The number of customer positions in the current pass.
    #[serde(default)]
    position_count: usize,
    /// Where the change feed was when the current pass began.
    #[serde(default)]
    pub(super) feed: Option<FeedProgress>,
    /// The sizes of this part's files, by dataset.
    #[serde(default)]
    pub(super) files: BTreeMap<String, u64>,
    /// When the previous and the current pass began, in seconds by the cluster's clock.
    previous_began: Option<i64>,
    began: Option<i64>,
    /// The shards that the pass is reading, and where it continues in each.
    #[serde(default)]
    pub(super) open_shards: BTreeMap<u32, Option<CustomerPosition>>,
    /// The first shard that the pass has not opened; `None` if the pass is complete.
    #[serde(rename = "shard")]
    next_shard: Option<u32>,
    /// In layouts 1 and 2, where the pass continues in `next_shard`.
    #[serde(skip_serializing)]
    start: Option<CustomerPosition>,
    /// The exports from before restores, whose erased customers each run lists.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) previous_locations: BTreeSet<String>,
    pub(super) gaps: ExportGaps,
    /// The customers that this part has finished.
    pub(super) positions: Vec<CustomerPosition>,
}

/// A position in the change feed, taken from a [`pb::ListChangedResponse`].
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct FeedProgress {
    pub(super) cursor: String,
    pub(super) incarnation: String,
    pub(super) rules_digest: String,
}

/// What could not be exported. It is stored so that the run that completes an interrupted pass reports it.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct ExportGaps {
    /// Timeline entries and decision records that the first pass found removed.
    pub(super) before_first_run: u64,
    /// Those that a later pass found removed.
    pub(super) missed: u64,
    /// Two passes were so far apart that a customer could be created and erased for inactivity between them.
    pub(super) may_lack_customers: bool,
    /// Files of an interrupted run that are missing or have another size.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) lost_files: Vec<String>,
    /// Exports from before restores that this run could not read, each with the reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) unread_locations: BTreeMap<String, String>,
}

/// A shard and the fields of a [`pb::HistoryPosition`]. There is one for each customer, so it is stored without names.
#[derive(Serialize, Deserialize)]
pub(super) struct CustomerPosition(
    u32,
    String,
    u64,
    i64,
    u64,
    #[serde(default)] (u64, u64, u64, Vec<u32>),
    #[serde(default)] u64,
);

impl CustomerPosition {
    pub(super) fn order(&self) -> (u32, &str) {
        (self.0, &self.1)
    }

    pub(super) fn to_pb(&self) -> pb::HistoryPosition {
        let (revision, profile_hash, permissions_hash, address_tags) = self.5.clone();
        pb::HistoryPosition {
            customer_id: self.1.clone(),
            input: self.2,
            input_time_ms: self.3,
            record: self.4,
            revision,
            profile_hash,
            permissions_hash,
            address_tags,
            contributions_hash: self.6,
        }
    }
}

impl ExportCheckpoint {
    /// The state before the first run: a complete pass without parts.
    pub(super) fn new() -> Self {
        Self { layout: LAYOUT, ..Self::default() }
    }

    /// Whether a run with nothing new should not have to read and write the positions.
    pub(super) fn is_large(&self) -> bool {
        self.position_count > 5_000
    }

    pub(super) fn begin_pass(&mut self) {
        self.previous_pass = std::mem::replace(&mut self.current_pass, self.part + 1..self.part + 1);
        self.previous_began = self.began.take();
        self.next_shard = Some(0);
        self.position_count = 0;
    }

    pub(super) fn is_in_pass(&self) -> bool {
        self.next_shard.is_some()
    }

    /// If no shard is open, opens the next group of shards or else completes the pass.
    pub(super) fn open_next_shards(&mut self, shard_count: u32) {
        let Some(first) = self.next_shard.filter(|_| self.open_shards.is_empty()) else { return };
        let end = shard_count.min((first + 1).next_multiple_of(SHARDS_AT_ONCE));
        self.open_shards.extend((first..end).map(|shard| (shard, None)));
        self.next_shard = (first < end).then_some(end);
    }

    pub(super) fn begin_part(&mut self) {
        self.part += 1;
        self.attempt = uuid::Uuid::new_v4().simple().to_string();
        self.positions.clear();
        self.files.clear();
        if self.is_in_pass() {
            self.current_pass.end = self.part + 1;
        }
    }

    /// Notes that nothing had changed by the time of that page, so the last pass is still current.
    pub(super) fn confirm_pass(&mut self, page: &pb::ReadHistoriesResponse) {
        self.began = page.time.map(|time| time.seconds);
    }

    /// Moves past a page of that shard.
    pub(super) fn advance(&mut self, shard: u32, page: pb::ReadHistoriesResponse) {
        let position = |it: pb::HistoryPosition| {
            CustomerPosition(
                shard,
                it.customer_id,
                it.input,
                it.input_time_ms,
                it.record,
                (it.revision, it.profile_hash, it.permissions_hash, it.address_tags),
                it.contributions_hash,
            )
        };
        self.position_count += page.positions.len();
        self.positions.extend(page.positions.into_iter().map(position));
        match page.next {
            Some(next) => self.open_shards.insert(shard, Some(position(next))),
            None => self.open_shards.remove(&shard),
        };
        let now = page.time.unwrap_or_default().seconds;
        self.began.get_or_insert(now);
        if let Some(previous) = self.previous_began {
            self.gaps.missed += page.missed_count;
            let inactivity = i64::from(page.inactivity_days) * DAY_SECONDS;
            self.gaps.may_lack_customers |= 0 < inactivity && inactivity <= now - previous;
        } else {
            self.gaps.before_first_run += page.missed_count;
        }
    }

    /// Whether the checkpoint of a part is still needed.
    pub(super) fn needs(&self, part: u64) -> bool {
        part >= self.part
            || self.current_pass.contains(&part)
            || (self.is_in_pass() && self.previous_pass.contains(&part))
    }

    pub(super) fn encode(&self) -> io::Result<Vec<u8>> {
        let mut file = BufWriter::new(GzEncoder::new(Vec::new(), Compression::fast()));
        serde_json::to_writer(&mut file, self)?;
        file.into_inner()?.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, String> {
        let mut checkpoint: Self = serde_json::from_reader(BufReader::new(GzDecoder::new(bytes)))
            .map_err(|error| format!("it is damaged: {error}"))?;
        match checkpoint.layout {
            1 => checkpoint.current_pass = checkpoint.previous_pass.end..checkpoint.part + 1,
            2 | LAYOUT => {}
            _ => return Err("it needs a newer version of Baton".to_owned()),
        }
        if let Some(start) = checkpoint.start.take() {
            checkpoint.next_shard = Some(start.0 + 1);
            checkpoint.open_shards.insert(start.0, Some(start));
        }
        Ok(Self { layout: LAYOUT, ..checkpoint })
    }
}

pub(super) fn gzip() -> GzEncoder<Vec<u8>> {
    GzEncoder::new(Vec::new(), Compression::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupted_pass_of_layout_2_continues_where_it_was_and_then_in_groups() {
        let stored = serde_json::json!({
            "layout": 2, "origins": {}, "part": 1, "attempt": "a", "previous_pass": {"start": 0, "end": 0},
            "shard": 1, "start": [1, "ada", 7, 0, 0], "gaps": ExportGaps::default(), "positions": [],
        });
        let mut file = gzip();
        serde_json::to_writer(&mut file, &stored).unwrap();
        let mut checkpoint = ExportCheckpoint::decode(&file.finish().unwrap()).unwrap();
        assert_eq!(checkpoint.open_shards[&1].as_ref().unwrap().to_pb().input, 7);
        let mut groups = Vec::new();
        while checkpoint.is_in_pass() {
            checkpoint = ExportCheckpoint::decode(&checkpoint.encode().unwrap()).unwrap();
            let group: Vec<_> = checkpoint.open_shards.keys().copied().collect();
            for shard in &group {
                checkpoint.advance(*shard, pb::ReadHistoriesResponse::default());
            }
            checkpoint.open_next_shards(9);
            groups.push(group);
        }
        assert_eq!(groups, [vec![1], vec![2, 3], vec![4, 5, 6, 7], vec![8]]);
    }
}
