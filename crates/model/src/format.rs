//! The version of the data that nodes write for each other. During a rolling upgrade two consecutive releases run
//! together, and the newer nodes write the older format until no older node is left.
//!
//! A feature that the previous release cannot read gets a constant with the first format that supports it. The constant
//! is deleted when [`DataFormat::OLDEST`] reaches that format.

use std::fmt;

/// A data format version. It increases with each release that writes data which the previous release cannot read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DataFormat(pub u32);

impl DataFormat {
    /// The oldest format that this release can write. It reads every format, but uses a cluster with an older one only
    /// after raising it.
    pub const OLDEST: Self = Self(10);
    /// The release that introduced [`Self::OLDEST`]. A rolling upgrade starts from it.
    pub const OLDEST_RELEASE: &str = "0.4.0";
    /// The newest format that this release can read.
    pub const NEWEST: Self = Self(11);

    /// Transactional and service messages are retried after an unknown outcome, whatever their provider.
    pub const RETRIES_BY_CATEGORY: Self = Self(11);
    /// An enrolment without a place waits for one.
    pub const QUEUED_ENROLMENTS: Self = Self(11);
    /// A kill switch needs no end.
    pub const LASTING_KILL_SWITCHES: Self = Self(11);
    /// Statistics count recent outcomes by provider, and Baton stops a journey's messages by them.
    pub const DELIVERY_REVIEW: Self = Self(11);
    /// A bounce can stop only marketing.
    pub const SUSPECTED_BOUNCES: Self = Self(11);
    /// An event is stored with its origin, and a statement with its proof.
    pub const ORIGINS: Self = Self(11);
    /// A reason is stored with the cause of a suppression.
    pub const TYPED_CAUSES: Self = Self(11);
    /// A profile records that its email address is proven.
    pub const PROVEN_CLAIMS: Self = Self(11);
    /// Neither a `Send` nor an undated repetition displaces an address.
    pub const KEPT_ADDRESSES: Self = Self(11);
    /// A permission event applies however its names are spelt, and an event that reuses the id of another is rejected.
    pub const NO_LOST_OPT_OUTS: Self = Self(11);
    /// A customer's opt-outs are listed for their addresses, and only they or a proven holder reverse them there.
    pub const LISTED_OPT_OUTS: Self = Self(11);
    /// A broadcast reaches an address once, however many customers have it.
    pub const ONE_COPY: Self = Self(11);
    /// Visitors and subscribers are merged, unless merging is paused.
    pub const MERGING: Self = Self(11);
    /// A rule can ask for unsigned events.
    pub const UNSIGNED_IN_RULES: Self = Self(11);
    /// Without `reentry`, a further event is not ignored: it gets its own notice or digest item, or moves the date.
    pub const NO_IGNORED_EVENTS: Self = Self(11);
    /// A waiting message of a pinned enrolment is rendered from the newest template.
    pub const NEWEST_TEMPLATES: Self = Self(11);
    /// A schedule reads a date that JavaScript wrote as midnight UTC as a day.
    pub const MIDNIGHT_DAYS: Self = Self(11);
    /// A customer who states a time zone before their first entry gets a schedule's next occurrence in that zone.
    pub const FIRST_OCCURRENCES: Self = Self(11);
    /// A late event changes a list, and so does the event `List Changed`. A digest can keep sums.
    pub const EXACT_LISTS: Self = Self(11);
    /// Documents can use short forms, shared values and aliases of events.
    pub const SHORT_FORMS: Self = Self(11);
    /// A document records who changed it and which source owns it, so a deployment cannot overwrite an unseen edit.
    pub const AUTHORSHIP: Self = Self(11);
    /// A customer stores their conversions and measured events, so that late events, refunds and merges correct them.
    pub const CONTRIBUTIONS: Self = Self(11);
    /// A rule without a moving window remembers the events that the history has lost.
    pub const LASTING_RULES: Self = Self(11);
    /// Statistics keep a time zone for the times before it was changed.
    pub const FORMER_ZONES: Self = Self(11);
    /// Statistics count the messages in which a machine has followed a link.
    pub const MACHINE_CLICKS: Self = Self(11);
    /// The codes that a deleted pool has given out are kept as hashes.
    pub const SPENT_CODES: Self = Self(11);
    /// An HTML email needs no `text`, a text block can have any characters, and a journey's `why` has translations.
    pub const PASTED_EMAILS: Self = Self(11);
    /// A join token can expire.
    pub const EXPIRING_JOIN_TOKENS: Self = Self(11);
    /// A restore records the archives that it replaces, and their addresses are in the rounds of its own.
    pub const REPLACED_ARCHIVES: Self = Self(11);
    /// The cluster splits its own shards, and remembers its lost nodes and applied plans. Its system group can be
    /// rebuilt.
    pub const UNATTENDED: Self = Self(11);
}

impl fmt::Display for DataFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
