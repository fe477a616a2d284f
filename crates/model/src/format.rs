//! The version of the data that nodes write for each other. During a rolling upgrade two consecutive releases run
//! together, and the newer nodes write the older format until no older node is left.
//!
//! Each feature constant is the first format that supports the feature. A *send* is one message to one customer, and
//! the *system group* is the Raft group with the cluster-wide state. The *outbox* is a shard's delivery queue, and
//! *documents* are the definitions that users publish.

use std::fmt;

/// A data format version. It increases with each release that writes data which the previous release cannot read. The
/// constants list the features that each version added.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DataFormat(pub u32);

impl DataFormat {
    /// The oldest format that this release can write. It reads every format, but uses a cluster with an older one only
    /// after raising it.
    pub const OLDEST: Self = Self(10);
    /// The release that introduced [`Self::OLDEST`]. A rolling upgrade starts from it.
    pub const OLDEST_RELEASE: &str = "0.4.0";
    /// The newest format that this release can read.
    pub const NEWEST: Self = Self(10);
    /// Snapshot rows are transferred compressed.
    pub const COMPRESSED_SNAPSHOTS: Self = Self(2);
    /// Customer rows store finished sends in a [compact encoding](crate::sends::EndedSends), in a third of the bytes.
    pub const ENCODED_SENDS: Self = Self(3);
    /// The outcome of a delivery attempt is recorded even if the customer's decision about it fails.
    pub const NOTED_OUTCOMES: Self = Self(4);
    /// Profiles store when each fact was last set.
    pub const STATED_TIMES: Self = Self(4);
    /// Sends store the address that they went to, and profiles store blocked addresses.
    pub const SEND_ADDRESSES: Self = Self(4);
    /// Customer rows store the time up to which scheduled journeys have been processed, and whether rules have seen all
    /// changes.
    pub const SERVED_SCHEDULES: Self = Self(4);
    /// The outcomes of attempts include the provider and its response.
    pub const ATTEMPT_RESPONSES: Self = Self(5);
    /// A customer's messages are paginated by time.
    pub const MESSAGES_BY_TIME: Self = Self(5);
    /// An operator can end a journey for one customer, and resend a message.
    pub const SUPPORT_ACTIONS: Self = Self(5);
    /// Policies can send a message on all its channels together.
    pub const CHANNELS_TOGETHER: Self = Self(5);
    /// Templates can have a sender and translations.
    pub const TEMPLATE_LANGUAGES: Self = Self(5);
    /// The cluster has a key that signs the links in messages.
    pub const LINK_KEY: Self = Self(5);
    /// The cluster stores the join token itself, and not only its hash.
    pub const JOIN_TOKEN: Self = Self(5);
    /// The cluster has API keys, and can be secured.
    pub const KEYS: Self = Self(5);
    /// Topics have texts that customers see.
    pub const TOPIC_TEXTS: Self = Self(5);
    /// There are `Source` documents, and shards store the offsets up to which brokers were read.
    pub const SOURCES: Self = Self(6);
    /// Shards have an index of their customers' addresses.
    pub const ADDRESS_INDEX: Self = Self(6);
    /// Shards store the events of parked customers, whose decisions are suspended after repeated failures.
    pub const PARKED_EVENTS: Self = Self(6);
    /// Messages can have the statuses `undelivered` and `unsubscribed`.
    pub const PROVIDER_OUTCOMES: Self = Self(7);
    /// There are catalogs, and sends keep their items.
    pub const CATALOGS: Self = Self(7);
    /// A channel may be a chat or an inbox.
    pub const CHATS: Self = Self(7);
    /// The system group stores the phone numbers that replied STOP.
    pub const OPT_OUTS: Self = Self(7);
    /// Shards index sends by the ids that providers gave them.
    pub const PROVIDER_IDS: Self = Self(7);
    /// Outbox rows include the channel and the category of their send.
    pub const OUTBOX_QUEUES: Self = Self(7);
    /// Templates can use MJML, refer to a template stored at a provider, or enable tracking.
    pub const PROVIDER_TEMPLATES: Self = Self(7);
    /// Shards store statistics, and customers store their assignments in experiments.
    pub const STATISTICS: Self = Self(7);
    /// The cluster has a suppression list, in a Raft group of its own.
    pub const SUPPRESSION_LIST: Self = Self(8);
    /// Statistics count messages with an unknown outcome separately from sent ones.
    pub const UNKNOWN_COUNTED: Self = Self(8);
    /// A failed message can be retried.
    pub const FAILED_RETRIES: Self = Self(8);
    /// Inbox keys name the API key that issued them.
    pub const ISSUED_INBOX_KEYS: Self = Self(8);
    /// Profiles record which of their values came from unsigned (unauthenticated) events.
    pub const UNSIGNED_VALUES: Self = Self(8);
    /// A restored cluster can catch up before it acts, and keeps the send ids of its backup.
    pub const CATCH_UP: Self = Self(8);
    /// A backup can restore keys, and can go into a different number of shards.
    pub const PORTABLE_BACKUPS: Self = Self(8);
    /// Events of sources are identified by their own id, and offsets name the topic that they belong to.
    pub const SOURCE_IDENTITIES: Self = Self(8);
    /// Customers store the incremental state of rules.
    pub const RULE_STATE: Self = Self(8);
    /// Only customers who can be in the audience of a schedule have a timer for it.
    pub const AUDIENCE_TIMERS: Self = Self(8);
    /// Documents can be deleted.
    pub const DELETED_DOCUMENTS: Self = Self(8);
    /// Each send stores what its text was rendered from.
    pub const RENDER_INPUTS: Self = Self(8);
    /// Customers can be erased, and API keys can have the role `privacy`.
    pub const ERASURES: Self = Self(8);
    /// Customers can be merged.
    pub const MERGES: Self = Self(8);
    /// A message step can have `devices`.
    pub const DEVICES: Self = Self(8);
    /// A/B tests observe their goal as hold-outs (control groups) do, and goals keep their context.
    pub const TRIALS: Self = Self(8);
    /// There are measures, costs and attribution, and statistics by channel, segment and link.
    pub const ANALYTICS: Self = Self(8);
    /// Journeys can have budgets.
    pub const BUDGETS: Self = Self(8);
    /// Messages can ask a survey question, and say why they were sent.
    pub const SURVEYS: Self = Self(8);
    /// There are proposals (changes to documents that await approval), and API keys can have the role `proposer`.
    pub const PROPOSALS: Self = Self(8);
    /// Baton stores learned model parameters (fits), A/B splits can learn, and policies can have a trial or a segment.
    pub const LEARNING: Self = Self(8);
    /// A broadcast can have `at: now` and `spread`, and every node can count the audience of a draft.
    pub const BROADCASTS: Self = Self(8);
    /// Every node lists the members of a segment with their traits.
    pub const MEMBER_TRAITS: Self = Self(8);
    /// There are brands, hidden and translated topics, and double opt-in.
    pub const RECIPIENT_PAGES: Self = Self(8);
    /// Emails can have copies, headers, attachments and UTM parameters, steps can have `to` and `expires_after`, guards
    /// can read `vars`, and inboxes store the order of their messages.
    pub const MESSAGE_OPTIONS: Self = Self(8);
    /// Shards count the names of events, properties and traits.
    pub const EVENT_NAMES: Self = Self(8);
    /// Drafts are stored.
    pub const DRAFTS: Self = Self(8);
    /// There are syncs, which keep an external list equal to a segment.
    pub const SYNCS: Self = Self(8);
    /// There are voice channels.
    pub const VOICE: Self = Self(8);
    /// Every node can record support actions in the audit log.
    pub const SUPPORT_AUDIT: Self = Self(8);
    /// Opt-outs follow the person: profiles store the basis of each statement and former addresses, and suppression
    /// entries store when they became active.
    pub const PERSONAL_OPT_OUTS: Self = Self(9);
    /// Emails with attachments wait in queues of their own.
    pub const ATTACHMENT_QUEUES: Self = Self(9);

    /// A shard can be rebuilt, and the suppression list has copies of tombstones (records of erasures).
    pub const REBUILDS: Self = Self(9);

    /// A node that has peers can change its peer address.
    pub const ADDRESS_CHANGES: Self = Self(9);

    /// The system group stores the last runs of jobs.
    pub const JOB_RUNS: Self = Self(9);

    /// There is a change feed, and syncs store the customer of each list member.
    pub const FEED: Self = Self(9);

    /// Customers have conversations, and classifiers can use embeddings.
    pub const CONVERSATIONS: Self = Self(9);

    /// Logging out ends a console session on every node.
    pub const ENDED_SESSIONS: Self = Self(9);

    /// Journeys can have sensitive values.
    pub const SENSITIVE_VALUES: Self = Self(9);

    /// A customer's state is stored as a base row and a delta row, and the records of a decision share a row.
    pub const BASE_ROWS: Self = Self(9);
    /// The page token of an audience can name several shards.
    pub const PARALLEL_COUNTS: Self = Self(9);
    /// There are archives, rehearsals, supplements to backups and the role `backup`.
    pub const ARCHIVES: Self = Self(9);
    /// Shards can be split.
    pub const SPLITS: Self = Self(9);
    /// Nodes lend each other their shares of a provider's rate.
    pub const RATE_LOANS: Self = Self(9);
    /// There is a `Revenue` document, experiments have participants, and an SMS can be costed by its parts.
    pub const REVENUE: Self = Self(9);
    /// Cancelled broadcasts and segments that wait for a fit are stored, waiting messages take corrected templates, and
    /// counts of an audience include missing values and budgets.
    pub const CAMPAIGNS: Self = Self(9);
    /// Contacts can be imported, and imports into the suppression list can be undone.
    pub const CONTACT_IMPORTS: Self = Self(9);
    /// There are emails from blocks, uploaded images, sign-up forms and display names.
    pub const BLOCKS: Self = Self(9);
    /// Inputs store the format under which they were decided, so that a replay applies the rules of that time.
    pub const INPUT_FORMATS: Self = Self(10);
    /// An order counts once for its key, and customers store the documents under which their orders were counted.
    pub const ORDER_KEYS: Self = Self(10);
    /// The trials of policies have participants, and therefore verdicts.
    pub const TRIAL_VERDICTS: Self = Self(10);
    /// Messages remember that only machines have opened them. Statistics count who opened, mailbox providers, retries
    /// and the causes of suppressions.
    pub const BROADCAST_REPORTS: Self = Self(10);
    /// Template variables select recent events, or take a single-use code from a pool.
    pub const RECENT_ITEMS_AND_CODES: Self = Self(10);
    /// The entry event of a segment change has its cause, and the numbers that the segment's rule names.
    pub const SEGMENT_REASONS: Self = Self(10);
    /// A policy can defer a message for a more important one that is about to go out.
    pub const LOOK_AHEAD: Self = Self(10);
    /// An entry can name several events.
    pub const ENTRY_EVENTS: Self = Self(10);
    /// Transactional journeys have a reserve above a customer's limits, and without waits they run once for each event.
    pub const TRANSACTIONAL_RESERVE: Self = Self(10);
    /// Entries and exits follow the time of their events, and an exit removes only its own item from a digest.
    pub const EVENT_ORDER: Self = Self(10);
    /// Templates have the message's time zone and language, and filters that use them.
    pub const LOCAL_FORMATS: Self = Self(10);
    /// Shards index lists and groups, one event can go to all their members, and a group event merges its traits.
    pub const FAN_OUTS: Self = Self(10);
    /// An inbox key can give access to its customer's preferences.
    pub const APP_PREFERENCES: Self = Self(10);
    /// Provisional customers and their merges, erased addresses, and imported consent that can be undone.
    pub const SUBSCRIBERS: Self = Self(10);
    /// A short or shortened retention applies to idle customers within days.
    pub const SCALED_SWEEPS: Self = Self(10);
    /// Messages from unverified and unknown senders, and the refusal of entries that would answer an autoresponder.
    pub const RECEIVED_MESSAGES: Self = Self(10);
    /// The header image and the link buttons of a provider template.
    pub const TEMPLATE_COMPONENTS: Self = Self(10);
    /// A restore stores the moment that it has restored, its release can let journeys continue, and enrolments that
    /// begin after the failure have ids of their own.
    pub const CONTINUED_JOURNEYS: Self = Self(10);
    /// An archive names its predecessors, and skips rounds while the cluster is idle.
    pub const ARCHIVE_PREDECESSORS: Self = Self(10);
    /// A consumer of the feed can be tied to an API key, and can begin at a restore.
    pub const CONSUMER_OPTIONS: Self = Self(10);
    /// The brand has the tracking of new emails, and counts of an audience include time zones.
    pub const COMPANY_DEFAULTS: Self = Self(10);
    /// An email can list the items of a cart, and can link to a copy of itself for browsers.
    pub const CARTS_AND_BROWSER_VIEWS: Self = Self(10);
    /// Contacts can be added and edited one at a time, an event can add and remove tags, and a search has more filters.
    pub const CONTACT_EDITS: Self = Self(10);
    /// A `call` step fails if a parameter is `null`, or if its `output` cannot be stored.
    pub const CHECKED_CALLS: Self = Self(10);
}

impl fmt::Display for DataFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
