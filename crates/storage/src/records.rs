//! The keys and values of all stored rows, with the functions that read them and build their writes.
//!
//! A row belongs to a shard, unless the table names one of the two Raft groups that every node has: the system group or
//! the suppression list. A *send* is one message to one customer, and an *input* is an event, timer or other item of a
//! customer's history.
//!
//! ```text
//! kind  workspace  rest of the key                     value
//! 0x10  u16        customer 0x00 0x7e page             a page of a customer's event index
//! 0x10  u16        customer 0x00 0x80 number           one input of a customer
//! 0x10  u16        customer 0x00 0x81 number           a message id of a customer whose event was removed
//! 0x11  u16        customer 0x00 number                the records of one decision
//! 0x12  u16        customer 0x00 send                  the template inputs of a send
//! 0x13  u16        slot hash                           the tombstone of an erased customer
//! 0x14  u16        customer 0x00 part                  the base or the delta of a customer's state
//! 0x20  u16        due customer 0x00 timer             an armed timer
//! 0x21  u16        send                                a released send, and its queue
//! 0x22  u16        customer 0x00 number                a stored event of a parked (suspended) customer
//! 0x23  u16        customer 0x00                       an erasure in progress
//! 0x24  u16        state time slot hash                whether an erased customer's bytes are still on disk
//! 0x25  u16        customer 0x00 other 0x00 task       a request: work that involves another customer
//! 0x30  u16        segment 0x00 customer               one member of a segment
//! 0x31  u16        customer 0x00 enrolment             an enrolment that waits for approval
//! 0x32  u16        segment                             how many members a segment has
//! 0x33  u16        journey 0x00 version                the enrolment counts of a journey version
//! 0x34  u16        trait address 0x00 customer         a customer with that address
//! 0x35  u16        week provider 0x00 id               a send by the id that its provider gave it
//! 0x36  u16        part …                              journey statistics: a journal and its aggregated pages
//! 0x37  u16        customer                            a customer who has a dead letter or is parked
//! 0x38  u16                                            the backup from which the shard was restored
//! 0x38  u16        shard piece                         a backup piece whose totals were added while resharding
//! 0x39  u16                                            how far customers have adopted newly published documents
//! 0x3a  u16                                            how far addresses are indexed
//! 0x3b  u16        source 0x00 topic 0x00 partition    how far a partition is read
//! 0x3c  u16        source 0x00 topic 0x00 partition    the last records of a partition that did not become events
//! 0x3d  u16                                            whether the statistics include every customer
//! 0x3e  u16                                            the last scrub for which the shard was swept
//! 0x3f  u16                                            when the shard finished its catch-up after a restore
//! 0x40  u16        kind 0x00 id 0x00 version           a published document, in the system group
//! 0x41  u16                                            the cluster, in the system group
//! 0x42  u16        node                                a node, in the system group
//! 0x43  u16        shard                               where a shard's replicas are, in the system group
//! 0x44  u16                                            cluster-wide placement state, in the system group
//! 0x45  u16        operation                           a replica move, in the system group
//! 0x46  u16        node                                a node's maintenance or decommissioning, in the system group
//! 0x47  u16                                            the balancer's settings, in the system group
//! 0x48  u16        number                              an audit log entry, in the system group
//! 0x49  u16                                            kill switches, in the system group
//! 0x4a  u16                                            the key that signs links, in the system group
//! 0x4b  u16                                            the join token, in the system group
//! 0x4c  u16                                            the API keys, in the system group
//! 0x4d  u16        type 0x00 number                    a phone number's STOP or START, in the system group
//! 0x4f  u16                                            the Raft group of the suppression list, in the system group
//! 0x50  u16        hash                                the entries of an address, in the suppression list
//! 0x51  u16        hash hash                           a phone number by its national digits, in the suppression list
//! 0x52  u16        hash                                the owner of a push token, in the suppression list
//! 0x53  u16        shard                               a shard with migrated bounces and tokens, in the suppression list
//! 0x58  u16                                            the restore of the cluster, in the system group
//! 0x59  u16                                            the schedule and progress of scrubs, in the system group
//! 0x5a  u16                                            the settings for merging customers, in the system group
//! 0x60  u16                                            counted names of events, properties and traits
//! 0x61  u16 name                                       a draft of documents
//! 0x62  u16 provider list field                        an external list, in the group of the suppression list
//! 0x63  u16 provider list field key                    a member of that list
//! 0x70  u16 epoch seq                                  the entries that one batch adds to the change feed
//! ```
//!
//! Numbers are big endian and timestamps have their sign bit flipped, so that byte order equals logical order. A
//! customer id contains no control character, so 0x00 terminates it. Each value starts with its layout version.
//!
//! [`kinds`] lists every kind, and declares what backup, merge, export and erasure do with it. `legacy.rs` has the keys
//! of customers up to data format 8.

mod addresses;
mod adoption;
mod approvals;
pub mod archive;
mod attempts;
mod attention;
mod audit;
mod backlog;
mod backups;
pub mod budgets;
mod catch_up;
mod cluster;
pub mod conversations;
mod customer;
mod customer_rows;
mod decision;
mod dedup_ids;
mod documents;
pub mod drafts;
mod enrolments;
pub mod erasures;
mod event_index;
pub mod event_names;
mod event_pages;
mod experiments;
pub mod expiry;
mod failures;
pub mod feed;
pub mod fit_tables;
mod head;
mod history;
mod identity;
pub mod images;
mod items;
pub mod job_runs;
mod join_token;
mod key;
mod keyring;
mod kill_switches;
pub mod kinds;
mod layout;
mod ledger;
mod legacy;
mod link_key;
mod loading;
mod marks;
mod members;
pub mod merges;
mod model_types;
mod offsets;
mod opt_outs;
mod outbox;
mod placement;
mod profile;
pub mod proposals;
mod provider_ids;
pub mod rebuilds;
pub mod receipts;
mod redacted_key;
mod render_inputs;
pub mod resharding;
mod rules;
mod scan;
pub mod scrubs;
mod segments;
pub mod sessions;
pub mod split_copy;
pub mod splits;
mod state;
mod statistics;
pub mod supplement;
pub mod suppression_list;
pub mod sweep;
pub mod syncs;
mod tallies;
mod timers;
pub mod unread;

pub use addresses::{
    AddressIndexProgress, address_index_progress, address_index_progress_write, address_writes, customers_with_address,
    index_addresses, profile_of, stored_address_write,
};
pub use adoption::{AdoptionProgress, OutdatedCustomers, adoption, adoption_write, outdated_customers};
pub use approvals::approvals;
pub use attempts::attempts;
pub use attention::attention_write;
pub use audit::{audit, audit_expiry, audit_write};
pub use backlog::{BacklogEvent, backlog, backlog_event_write, backlog_events, backlogs, is_known_customer};
pub use backups::{has_customers, offset_rows, restored_backup_id, restored_write, shard_rows, system_group_rows};
pub use catch_up::{caught_up_at, caught_up_write, restoration, restoration_write, take_restoration};
pub use cluster::{
    ClusterRecord, NodeRecord, PlacedReplica, ShardRecord, cluster, cluster_write, node_deletion, node_write, nodes,
    shard_write, shards,
};
pub use customer::decision_writes;
pub use customer_rows::CustomerRows;
pub use decision::decision_records;
pub use documents::{
    BROADCAST_STATE, JOURNEY_EXIT, PublishedDocument, SEGMENT_STATE, SOURCE_STATE, document_names, document_write,
    documents_at, revision_at, revisions,
};
pub use failures::is_parked;
pub use history::{decode_outcome, encode_outcome};
pub use identity::{identity_of, merged_into};
pub use items::{item, item_count, item_count_write, item_counts, item_write, items};
pub use join_token::{JoinTokenRecord, join_token, join_token_write};
pub use key::{CustomerPart, MalformedKeyError, customer_row};
pub use keyring::{keyring, keyring_in, keyring_rows, keyring_write};
pub use kill_switches::{kill_switches, kill_switches_write, take_kill_switches};
pub use layout::MalformedDataError;
pub use legacy::{converted_write, is_converted, unconverted_customers};
pub use link_key::{LinkKey, link_key, link_key_write, take_link_key};
pub use loading::{has_customer, input, inputs, load_customer, load_customer_lazily, load_events, salvage_customer};
pub use members::{is_member, members, segment_size_write, segment_sizes};
pub use offsets::{
    all_progress, progress, progress_write, skipped_records, skipped_records_expiry, skipped_records_write,
};
pub use opt_outs::{opt_out, opt_out_deletion, opt_out_write, opt_outs, take_opt_outs};
pub use outbox::{QueuedSends, is_released, outbox, queue_of, queued_sends, released_sends};
pub use placement::{
    LeaderPin, NodeRestriction, NodeRestrictionRecord, PlacementRecord, balancer, balancer_write,
    node_restriction_write, node_restrictions, operation_deletion, operation_write, operations, placement,
    placement_write,
};
pub use provider_ids::{provider_id_expiry, provider_id_write, send_for_provider_id};
pub use render_inputs::{render_inputs, render_inputs_write};
pub use scan::{CustomerScan, ScanDetail};
pub use statistics::{
    GaugeCoverage, GaugeRecount, JournalBounds, JournalFold, StatsReader, SubjectFilter, decode_evidence,
    encode_evidence, expired_page_deletions, fold_journal, gauge_correction, gauge_coverage, gauge_coverage_write,
    journal_bounds, journal_write, recount, remove_erased_examples,
};
pub use tallies::{Tallies, tallies, tally_write};
pub use timers::{ArmedTimer, TimerCursor, has_timer, timers, timers_between};

use baton_ports::record_store::RecordError;

/// Why rows could not be read. A corrupt row is not skipped: the read that needs it fails.
#[derive(Debug, thiserror::Error)]
pub enum ReadRowError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] RecordError),
    /// A key is malformed.
    #[error(transparent)]
    Key(#[from] MalformedKeyError),
    /// A value is malformed.
    #[error("the {kind} row {key} is malformed")]
    Row {
        /// The name of the row's kind.
        kind: &'static str,
        /// The key in hexadecimal, with any customer id replaced by its pseudonym.
        key: String,
        /// The decoding error.
        #[source]
        cause: MalformedDataError,
    },
}

impl ReadRowError {
    fn row(kind: &'static str, key: &[u8], cause: MalformedDataError) -> Self {
        Self::Row { kind, key: redacted_key::redact_key(key), cause }
    }
}

#[cfg(test)]
mod tests;
