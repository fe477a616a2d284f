//! What nodes write for each other, as a number. Nodes of two releases in a row run together: the newer ones write what the older
//! ones read, until there are no older ones any more.

use std::fmt;

/// Grows with each release whose nodes write something for others that the release before does not read.
///
/// 1. The first.
/// 2. The rows of snapshots travel compressed.
/// 3. Sends that are over take a third of the bytes in the rows of customers.
/// 4. Customers know when each thing was stated, where messages went, and up to where schedules have let them in.
/// 5. Customers know who was asked to deliver each message, and what they answered. Templates have a sender, and texts by language. Topics
///    have names, and the cluster signs links to customers. It has keys, and can be closed.
/// 6. There are sources. Shards have their offsets, an index of addresses, and the events of parked customers.
/// 7. Messages may be undelivered, or unsubscribed from. Rows of the outbox name their queue. Templates may be MJML, or held by a provider.
///    Channels may be chats or inboxes. The cluster knows the numbers that said stop and the items of catalogs, and shards the ids that
///    providers gave. Shards keep figures, and customers their places in experiments.
/// 8. The cluster has a suppression list. Statistics count unknown outcomes separately. Failed messages can be retried. Inbox keys name
///    the API key that issued them. A restored cluster can catch up, keeps its send ids, and may have another number of shards. Offsets of
///    sources name their topic. Customers store the state of rules, and sends what they were rendered from. Only the audience of a schedule
///    has timers for it. Documents can be deleted. Customers can be erased and merged. Hold-outs and A/B tests observe
///    goals in the same way. There are measures, costs, budgets, surveys and proposals, and statistics by channel and segment.
/// 9. Profiles store the authority of each statement, and former addresses. Entries of the suppression list store when they became
///    active. Emails with attachments have their own queues. Shards can be rebuilt, and nodes can change their peer address.
///    The system group stores job runs and ended sessions. Enrolments can have sensitive values. A customer's state is a base
///    row and a delta row. There is a definition of revenue, and experiments observe value and cost across entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Format(pub u32);

impl Format {
    /// The oldest that this release still writes.
    pub const OLDEST: Self = Self(1);
    /// The newest that this release reads.
    pub const NEWEST: Self = Self(9);
    /// From here on the rows of snapshots travel compressed.
    pub const COMPRESSED_SNAPSHOTS: Self = Self(2);
    /// From here on sends that are over are [packed](crate::sends::EndedSends) in the rows of customers.
    pub const PACKED_SENDS: Self = Self(3);
    /// From here on the outcome of an attempt that nobody can decide about is noted as such.
    pub const NOTED_OUTCOMES: Self = Self(4);
    /// From here on profiles say [when each thing was stated](crate::profile::Times).
    pub const STATED_TIMES: Self = Self(4);
    /// From here on sends say [where they went](crate::send::Send::went_to), and profiles which addresses are barred.
    pub const SEND_ADDRESSES: Self = Self(4);
    /// From here on the rows of customers say up to where schedules have let them in, and whether rules have seen everything.
    pub const SERVED_SCHEDULES: Self = Self(4);
    /// From here on the ends of attempts are kept with who was asked, and what they answered.
    pub const ATTEMPT_ANSWERS: Self = Self(5);
    /// From here on a page of one customer's messages ends at a time.
    pub const MESSAGES_BY_TIME: Self = Self(5);
    /// From here on somebody can end a journey for one customer, and have a message sent again.
    pub const SUPPORT_ACTS: Self = Self(5);
    /// From here on policies may say that a message goes to all its channels together.
    pub const CHANNELS_TOGETHER: Self = Self(5);
    /// From here on templates may have a sender, and texts by language.
    pub const TEMPLATE_LANGUAGES: Self = Self(5);
    /// From here on the cluster has a key that signs links to customers.
    pub const LINK_KEY: Self = Self(5);
    /// From here on the cluster keeps the token that lets a node join, and not its hash alone.
    pub const JOIN_TOKEN: Self = Self(5);
    /// From here on the cluster has keys, and can be closed.
    pub const KEYS: Self = Self(5);
    /// From here on topics say how customers read them.
    pub const TOPIC_TEXTS: Self = Self(5);
    /// From here on documents may be sources, and shards have their offsets.
    pub const SOURCES: Self = Self(6);
    /// From here on shards have an index of their customers' addresses.
    pub const ADDRESS_INDEX: Self = Self(6);
    /// From here on shards store events of parked customers.
    pub const BACKLOGS: Self = Self(6);
    /// From here on messages may be undelivered, or unsubscribed from.
    pub const PROVIDER_OUTCOMES: Self = Self(7);
    /// From here on there are catalogs, and sends keep their items.
    pub const CATALOGS: Self = Self(7);
    /// From here on a channel may be a chat or an inbox.
    pub const CHATS: Self = Self(7);
    /// From here on the system group has the numbers that said stop.
    pub const OPT_OUTS: Self = Self(7);
    /// From here on shards know sends by the ids that providers gave them.
    pub const PROVIDER_IDS: Self = Self(7);
    /// From here on rows of the outbox say the channel and the category of their send.
    pub const OUTBOX_QUEUES: Self = Self(7);
    /// From here on templates may be written in MJML, name one that a provider holds, or be tracked.
    pub const PROVIDER_TEMPLATES: Self = Self(7);
    /// From here on shards keep figures, and customers their places in experiments.
    pub const FIGURES: Self = Self(7);
    /// From here on the cluster has a suppression list, in a Raft group of its own.
    pub const SUPPRESSION_LIST: Self = Self(8);
    /// From here on statistics count messages with an unknown outcome separately from sent ones.
    pub const UNKNOWN_COUNTED: Self = Self(8);
    /// From here on a failed message can be retried.
    pub const FAILED_RETRIES: Self = Self(8);
    /// From here on inbox keys name the API key that issued them.
    pub const ISSUED_INBOX_KEYS: Self = Self(8);
    /// From here on profiles record which of their values came from unsigned events.
    pub const UNSIGNED_VALUES: Self = Self(8);
    /// From here on a restored cluster can catch up before it acts, and keeps the send ids of its backup.
    pub const CATCH_UP: Self = Self(8);
    /// From here on a backup can restore keys, and can go into a different number of shards.
    pub const PORTABLE_BACKUPS: Self = Self(8);
    /// From here on events of sources are identified by their own id, and offsets name the topic that they belong to.
    pub const SOURCE_IDENTITIES: Self = Self(8);
    /// From here on customers store the incremental state of rules.
    pub const RULE_STATE: Self = Self(8);
    /// From here on only customers who can be in the audience of a schedule have a timer for it.
    pub const AUDIENCE_TIMERS: Self = Self(8);
    /// From here on documents can be deleted.
    pub const DELETED_DOCUMENTS: Self = Self(8);
    /// From here on each send stores what its text was rendered from.
    pub const RENDER_INPUTS: Self = Self(8);
    /// From here on customers can be erased, and API keys can have the role `privacy`.
    pub const ERASURES: Self = Self(8);
    /// From here on customers can be merged.
    pub const MERGES: Self = Self(8);
    /// From here on a message step can have `devices`.
    pub const DEVICES: Self = Self(8);
    /// From here on A/B tests observe their goal as hold-outs do, and goals keep their context.
    pub const TRIALS: Self = Self(8);
    /// From here on there are measures, costs and attribution, and statistics by channel, segment and link.
    pub const ANALYTICS: Self = Self(8);
    /// From here on journeys can have budgets.
    pub const BUDGETS: Self = Self(8);
    /// From here on messages can ask a survey question, and say why they were sent.
    pub const SURVEYS: Self = Self(8);
    /// From here on there are proposals, and API keys can have the role `proposer`.
    pub const PROPOSALS: Self = Self(8);
    /// From here on there are fits, splits that learn, and policies with a trial or a segment.
    pub const LEARNING: Self = Self(8);
    /// From here on a broadcast can have `at: now` and `spread`, and every node can count the audience of a draft.
    pub const BROADCASTS: Self = Self(8);
    /// From here on every node lists the members of a segment with their traits.
    pub const MEMBER_TRAITS: Self = Self(8);
    /// From here on there are brands, hidden and translated topics, and double opt-in.
    pub const RECIPIENT_PAGES: Self = Self(8);
    /// From here on emails can have copies, headers, attachments and UTM parameters, steps can have `to` and `expires_after`, guards can
    /// read `vars`, and inboxes store the order of their messages.
    pub const MESSAGE_OPTIONS: Self = Self(8);
    /// From here on shards count the names of events, properties and traits.
    pub const EVENT_NAMES: Self = Self(8);
    /// From here on drafts are stored.
    pub const DRAFTS: Self = Self(8);
    /// From here on there are syncs.
    pub const SYNCS: Self = Self(8);
    /// From here on there are voice channels.
    pub const VOICE: Self = Self(8);
    /// From here on every node can record support actions in the audit log.
    pub const SUPPORT_AUDIT: Self = Self(8);
    /// From here on opt-outs follow the person: profiles store authorities and former addresses, and list entries when they began.
    pub const PERSONAL_OPT_OUTS: Self = Self(9);
    /// From here on emails with attachments wait in queues of their own.
    pub const ATTACHMENT_QUEUES: Self = Self(9);

    /// From here on a shard can be rebuilt, and the suppression list has copies of tombstones.
    pub const REBUILDS: Self = Self(9);

    /// From here on a node that has peers can change its peer address.
    pub const ADDRESS_CHANGES: Self = Self(9);

    /// From here on the system group stores the last runs of jobs.
    pub const JOB_RUNS: Self = Self(9);

    /// From here on there is a change feed, and syncs store which customers are behind their members.
    pub const FEED: Self = Self(9);

    /// From here on customers have conversations, and classifiers can use embeddings.
    pub const CONVERSATIONS: Self = Self(9);

    /// From here on logging out ends a console session on every node.
    pub const ENDED_SESSIONS: Self = Self(9);

    /// From here on journeys can have sensitive values.
    pub const SENSITIVE_VALUES: Self = Self(9);

    /// From here on a customer's sections are stored as a base row and a delta row, and the records of a decision share a row.
    pub const BASE_ROWS: Self = Self(9);
    /// From here on the page token of an audience can name several shards.
    pub const PARALLEL_COUNTS: Self = Self(9);
    /// From here on there are archives, rehearsals, supplements to backups and the role `backup`.
    pub const ARCHIVES: Self = Self(9);
    /// From here on shards can be split.
    pub const SPLITS: Self = Self(9);
    /// From here on nodes lend each other their shares of a provider's rate.
    pub const RATE_LOANS: Self = Self(9);
    /// From here on there is a `Revenue` document, experiments have participants, and an SMS can be costed by its parts.
    pub const REVENUE: Self = Self(9);
    /// Cancelled broadcasts and segments that wait for a fit are stored, waiting messages take corrected templates, and
    /// counts of an audience include missing values and budgets.
    pub const CAMPAIGNS: Self = Self(9);
    /// From here on contacts can be imported, and imports into the suppression list can be undone.
    pub const CONTACT_IMPORTS: Self = Self(9);
    /// From here on there are emails from blocks, uploaded images, sign-up forms and display names.
    pub const BLOCKS: Self = Self(9);
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
