//! The keys and values of all stored rows, with the functions that read them and build their writes.
//!
//! Each row is replicated by one Raft group:
//!
//! * A *shard* has a share of the customers: their state, history, timers and outgoing messages, and indexes of these.
//! * The *system group* has cluster-wide state, such as nodes, settings and published documents.
//! * The group of the *suppression list* has the addresses that must not get messages, and the state of integrations.
//!
//! Every key starts with one byte for the row's kind, and a u16 for the workspace (a namespace, currently always 0).
//! [`kinds`] lists all kinds, and declares what backup, merge, export and erasure do with each. The module of a kind
//! documents the rest of its key, and leaves out the workspace. For example:
//!
//! ```text
//! kind  workspace  rest of the key                row
//! 0x10  0x0000     customer 0x00 0x80 number      an event or another item of a customer's history
//! 0x20  0x0000     due-time customer 0x00 timer   a timer, so that timers sort in firing order
//! 0x30  0x0000     segment 0x00 customer          a member of a segment
//! 0x41  0x0000                                    the cluster's identity and settings
//! ```
//!
//! Numbers are big endian and timestamps have their sign bit flipped, so that byte order equals logical order. A
//! customer id contains no control character, so 0x00 terminates it. Each value starts with the version of its binary
//! layout. `legacy.rs` has the keys of customers who were last written below format 9.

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
pub mod codes;
mod contributions;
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
mod events;
mod experiments;
pub mod expiry;
mod failures;
pub mod fan_outs;
pub mod feed;
pub mod fit_tables;
pub mod former_zones;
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
    AddressFingerprints, AddressIndexProgress, HolderFilter, address_fingerprints, address_index_progress,
    address_index_progress_write, address_writes, customers_with_address, index_addresses, prefix_of_address_row,
    profile_of, set_members, set_writes, stored_address_write,
};
pub use adoption::{AdoptionProgress, OutdatedCustomers, adoption, adoption_write, outdated_customers};
pub use approvals::approvals;
pub use attempts::attempts;
pub use attention::attention_write;
pub use audit::{audit, audit_expiry, audit_write};
pub use backlog::{BacklogEvent, backlog, backlog_event_write, backlog_events, backlogs, is_known_customer};
pub use backups::{
    event_name_rows, has_customers, offset_rows, restored_backup_id, restored_write, shard_rows, system_group_rows,
};
pub use catch_up::{caught_up_at, caught_up_write, restoration, restoration_write, take_restoration};
pub use cluster::{
    ClusterRecord, NodeRecord, PlacedReplica, ShardRecord, cluster, cluster_write, node_deletion, node_write, nodes,
    shard_write, shards,
};
pub use customer::decision_writes;
pub use customer_rows::CustomerRows;
pub use decision::decision_records;
pub use documents::{
    BROADCAST_STATE, JOURNEY_EXIT, MEASURE_STATE, PublishedDocument, SEGMENT_STATE, SOURCE_STATE, document_names,
    document_write, documents_at, named_documents_at, revision_at, revisions,
};
pub use failures::is_parked;
pub use history::{decode_outcome, encode_outcome, is_live_event};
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
pub use outbox::{QueuedSends, is_released, outbox, queue_lengths, queue_of, queued_sends, released_sends};
pub use placement::{
    AppliedPlan, LeaderPin, NodeRestriction, NodeRestrictionRecord, PlacementRecord, balancer, balancer_write,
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
