//! The rows of a shard: what a decision writes, and how it is read back.
//!
//! ```text
//! kind  workspace  rest of the key                     value
//! 0x10  u16        customer 0x00 0x7e page             a page of a customer's event index
//! 0x10  u16        customer 0x00 0x80 number           one input of a customer
//! 0x10  u16        customer 0x00 0x81 number           a message id of a customer whose event was removed
//! 0x11  u16        customer 0x00 number                the records of one decision
//! 0x12  u16        customer 0x00 send                  what the text of a send was rendered from
//! 0x13  u16        slot hash                           the tombstone of an erased customer
//! 0x14  u16        customer 0x00 part                  the base or the delta of a customer's state
//! 0x20  u16        due customer 0x00 timer             an armed timer
//! 0x21  u16        send                                a released send, and its queue
//! 0x22  u16        customer 0x00 number                an event that waits for its parked customer
//! 0x23  u16        customer 0x00                       an erasure in progress
//! 0x24  u16        state time slot hash                whether an erased customer's bytes are still on disk
//! 0x25  u16        customer 0x00 other 0x00 task       a request: work that involves another customer
//! 0x30  u16        segment 0x00 customer               one member of a segment
//! 0x31  u16        customer 0x00 enrolment             an enrolment that waits for a person
//! 0x32  u16        segment                             how many members a segment has
//! 0x33  u16        journey 0x00 version                what has become of enrolments
//! 0x34  u16        trait address 0x00 customer         a customer with that address
//! 0x35  u16        week provider 0x00 id               a send by the id that its provider gave it
//! 0x36  u16        part …                              figures of journeys: their journal, and the pages that it is folded into
//! 0x37  u16        customer                            a customer who has a dead letter or is parked
//! 0x38  u16                                            the backup of which the shard's rows are, if it was restored
//! 0x38  u16        shard piece                         a piece of that backup whose totals were added, if it had another shard count
//! 0x39  u16                                            how far customers have looked at newly published documents
//! 0x3a  u16                                            how far addresses are indexed
//! 0x3b  u16        source 0x00 topic 0x00 partition    how far a partition is read
//! 0x3c  u16        source 0x00 topic 0x00 partition    the last records of a partition that are no events
//! 0x3d  u16                                            whether the figures have every customer
//! 0x3e  u16                                            the last scrub for which the shard was swept
//! 0x3f  u16                                            the shard has applied the events that it stored during a catch-up
//! 0x40  u16        kind 0x00 id 0x00 version           a published document, in the system group
//! 0x41  u16                                            the cluster, in the system group
//! 0x42  u16        node                                a node, in the system group
//! 0x43  u16        shard                               where a shard's replicas are, in the system group
//! 0x44  u16                                            what is known of all placing, in the system group
//! 0x45  u16        operation                           a replica on its way, in the system group
//! 0x46  u16        node                                what a node is kept from, in the system group
//! 0x47  u16                                            how replicas move by themselves, in the system group
//! 0x48  u16        number                              what an operator asked for, in the system group
//! 0x49  u16                                            kill switches, in the system group
//! 0x4a  u16                                            what signs links to customers, in the system group
//! 0x4b  u16                                            what lets a node join, in the system group
//! 0x4c  u16                                            the keys of callers, in the system group
//! 0x4d  u16        type 0x00 number                    a number that said stop or start, in the system group
//! 0x4f  u16                                            the Raft group of the suppression list, in the system group
//! 0x50  u16        hash                                what is suppressed for an address, in the suppression list
//! 0x51  u16        hash hash                           an international number by its national digits, in the suppression list
//! 0x52  u16        hash                                who registered a push token last, in the suppression list
//! 0x53  u16        shard                               a shard whose bounces and tokens were copied, in the suppression list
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
//! Numbers are big endian, instants biased, so that bytes sort as they mean. A customer id holds no control character, so
//! the 0x00 after it ends it. Each value begins with its format version.
//!
//! [`kinds`] declares what backup, merge, export and erasure do with each kind. `legacy.rs` has the keys of customers up to format 8.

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
mod figures;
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
mod offsets;
mod opt_outs;
mod outbox;
mod placement;
mod profile;
pub mod proposals;
mod provider_ids;
pub mod rebuilds;
pub mod receipts;
mod render_inputs;
pub mod resharding;
mod rules;
mod scan;
pub mod scrubs;
mod seen;
mod segments;
pub mod sessions;
mod shown_key;
pub mod split_copy;
pub mod splits;
mod state;
pub mod supplement;
pub mod suppression_list;
pub mod sweep;
pub mod syncs;
mod tallies;
mod timers;
pub mod unread;
mod words;

pub use addresses::{
    Indexed, address_writes, customers_with, index_some, indexed, indexed_write, profile_of, stored_address_write,
};
pub use adoption::{Adoption, Behind, adoption, adoption_write, behind};
pub use approvals::approvals;
pub use attempts::attempts;
pub use attention::attention_write;
pub use audit::{audit, audit_expiry, audit_write};
pub use backlog::{Deferred, backlog, backlogs, deferred, deferred_write, is_known};
pub use backups::{has_customers, offset_rows, restored, restored_write, shard_rows, shared_rows};
pub use catch_up::{caught_up_at, caught_up_write, restoration, restoration_write, take_restoration};
pub use cluster::{
    ClusterRecord, NodeRecord, PlacedReplica, ShardRecord, cluster, cluster_write, node_forget, node_write, nodes,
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
pub use figures::{
    Counting, Figures, Fold, JournalPlace, Recount, Whose, counting, counting_write, decode_evidence, encode_evidence,
    fold, forget_examples, journal_place, journal_write, lacking, old_pages, recount,
};
pub use history::{outcome, read_outcome};
pub use identity::{identity_of, merged_into};
pub use items::{item, item_count, item_count_write, item_counts, item_write, items};
pub use join_token::{JoinTokenRecord, join_token, join_token_write};
pub use key::{CustomerPart, MalformedKey, customer_row};
pub use keyring::{keyring, keyring_in, keyring_rows, keyring_write};
pub use kill_switches::{kill_switches, kill_switches_write, take_kill_switches};
pub use layout::MalformedDataError;
pub use legacy::{converted_write, is_converted, unconverted};
pub use link_key::{LinkKey, link_key, link_key_write, take_link_key};
pub use loading::{has_customer, input, inputs, load_customer, load_customer_at_rest, load_events, salvage};
pub use members::{is_member, members, segment_size_write, segment_sizes};
pub use offsets::{all_progress, leftovers, leftovers_write, old_leftovers, progress, progress_write};
pub use opt_outs::{opt_out, opt_out_forget, opt_out_write, opt_outs, take_opt_outs};
pub use outbox::{Queued, is_released, outbox, queue_of, queued, released};
pub use placement::{
    Duty, DutyRecord, Pin, PlacementRecord, balancer, balancer_write, duties, duty_write, operation_forget,
    operation_write, operations, placement, placement_write,
};
pub use provider_ids::{old_provider_ids, provider_id_write, send_of};
pub use render_inputs::{render_inputs, render_inputs_write};
pub use scan::{CustomerScan, Detail};
pub use tallies::{Tallies, tallies, tally_write};
pub use timers::{ArmedTimer, TimerPlace, has_timer, timers, timers_between};

use baton_ports::record_store::RecordError;

/// Why rows could not be read. Nothing is skipped: a corrupt row is an error of whoever needs it.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] RecordError),
    /// A key is malformed.
    #[error(transparent)]
    Key(#[from] MalformedKey),
    /// A value is malformed.
    #[error("the {kind} row {key} is malformed")]
    Row {
        /// What kind of row.
        kind: &'static str,
        /// In hexadecimal digits, with the pseudonym in the place of a customer id.
        key: String,
        /// What is wrong.
        #[source]
        cause: MalformedDataError,
    },
}

impl ReadError {
    fn row(kind: &'static str, key: &[u8], cause: MalformedDataError) -> Self {
        Self::Row { kind, key: shown_key::shown_key(key), cause }
    }
}

#[cfg(test)]
mod tests;
