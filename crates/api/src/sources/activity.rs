//! The in-memory state of event sources since this node started. The durable offsets of partitions are in the rows of
//! their shards.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use baton_model::source::{RecordLoss, SkippedItem, SourceCounts};
use baton_model::text_id::SourceId;
use baton_source::SignatureError;
use baton_storage::records::scrubs::{ScrubId, ScrubSchedule};
use jiff::{SignedDuration, Timestamp};

/// A source is failing after this many requests with a bad signature and no valid one between them. Anyone can send one
/// such request.
const BAD_SIGNATURES_MAX: u64 = 5;

/// The same for refused requests of any kind. Scanners do not sign, but neither does a sender whose scheme is not the
/// source's.
const REFUSALS_MAX: u64 = 20;

/// How long after its last refusal a source is reported as failing. A node that gets no further request recovers then.
const REPORTED_FOR: SignedDuration = SignedDuration::from_hours(1);

/// A pause of this length ends a run of refusals, so that stray requests to an idle source do not add up over weeks.
const FORGOTTEN_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// What this node has seen of each source.
#[derive(Default)]
pub struct SourceActivity(Mutex<BTreeMap<SourceId, LocalSourceState>>);

/// What this node has seen of one source.
#[derive(Clone, Default)]
pub struct LocalSourceState {
    /// The counts of the source's webhook requests.
    pub counts: SourceCounts,
    /// The latest items that did not become events.
    pub skipped_items: Vec<SkippedItem>,
    /// The last scrub (removal of erased data) that had started when the skipped items arrived.
    pub scrub: Option<ScrubId>,
    /// How long the latest events took to be stored.
    pub latency: std::time::Duration,
    pub(crate) refused: u64,
    pub(crate) last_refusal: Option<String>,
    refusals: Option<RefusalStreak>,
    /// Why the broker's topic cannot be described.
    pub problem: Option<String>,
    /// The partitions that this node reads.
    pub partitions: BTreeMap<u32, LocalPartitionState>,
}

/// The requests that were refused since the last valid signature.
#[derive(Clone, Copy, Default)]
struct RefusalStreak {
    all: u64,
    signed: u64,
    last_at: Timestamp,
}

/// The state of a partition that this node reads.
#[derive(Clone, Default)]
pub struct LocalPartitionState {
    /// The next offset to read.
    pub next: Option<u64>,
    /// The offset after the last record.
    pub end: Option<u64>,
    /// Records that the broker deleted before they were read.
    pub loss: Option<RecordLoss>,
    /// Why reading has stopped.
    pub problem: Option<String>,
}

impl SourceActivity {
    /// Calls `access` with the state of a source, which is created if it is missing.
    pub fn with<T>(&self, source: &SourceId, access: impl FnOnce(&mut LocalSourceState) -> T) -> T {
        access(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(source.clone()).or_default())
    }
}

impl LocalSourceState {
    /// Deletes the excerpts from before the newest scrub, which may be an erased customer's.
    pub fn follow_scrubs(&mut self, scrubs: &ScrubSchedule) {
        let newest = scrubs.last.as_ref().map(|scrub| scrub.id);
        if std::mem::replace(&mut self.scrub, newest) != newest {
            self.skipped_items.clear();
        }
    }

    /// Records the result of checking a request's signature.
    pub fn record_signature_check(&mut self, checked: &Result<(), SignatureError>, now: Timestamp) {
        let earlier = self.refusals.take().filter(|run| now.duration_since(run.last_at) < FORGOTTEN_AFTER);
        let Err(error) = checked else { return };
        let RefusalStreak { all, signed, .. } = earlier.unwrap_or_default();
        let signed = signed + u64::from(!matches!(error, SignatureError::Missing(_)));
        self.refusals = Some(RefusalStreak { all: all + 1, signed, last_at: now });
        self.refused += 1;
        self.last_refusal = Some(error.to_string());
    }

    /// Describes the problem if all recent signatures have failed.
    pub fn signature_problem(&self, now: Timestamp) -> Option<String> {
        let RefusalStreak { all, signed, last_at } = self.refusals?;
        let is_failing =
            (signed >= BAD_SIGNATURES_MAX || all >= REFUSALS_MAX) && now.duration_since(last_at) < REPORTED_FOR;
        let last = self.last_refusal.as_ref().filter(|_| is_failing)?;
        Some(format!("the last {all} requests all failed the signature check: {last}"))
    }

    /// Returns the problems that keep the source's topic from being read. A problem with the topic itself replaces
    /// those of its partitions.
    pub fn problems(&self) -> Vec<String> {
        let of_partition = |(number, seen): (&u32, &LocalPartitionState)| {
            Some(format!("partition {number}: {}", seen.problem.as_ref()?))
        };
        self.problem
            .clone()
            .map_or_else(|| self.partitions.iter().filter_map(of_partition).collect(), |problem| vec![problem])
    }
}
