//! The queue of a shard's support conversations with customers, and the layout of one conversation.
//!
//! Key: kind 0x2f, the [rank](ConversationQueueEntry::rank) (u64, big endian), 0x00 and the customer. Value: layout
//! version 1, and the entry.

use baton_customer::ConversationRowChange;
use baton_model::conversation::{
    Conversation, ConversationQueueEntry, ConversationState, Escalation, Excerpt, MessageSummary,
};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row, layout_enum, layout_struct};
use crate::records::ReadRowError;

const VERSION: u8 = 1;

layout_struct!(Conversation { state, since, revision, owner, escalation, latest, whatsapp, last_reply });
layout_enum!(ConversationState { 1 => Open, 2 => Waiting, 3 => Closed });
layout_struct!(Escalation { team, journey, at, pause });
layout_struct!(MessageSummary { at, channel_type, excerpt, labels });
layout_struct!(Excerpt { text });
layout_struct!(ConversationQueueEntry { state, since, owner, team });

/// Returns the conversations in `state`, in queue order. `after` is the rank and customer at which the previous page
/// ended.
pub fn queue(
    records: &dyn Records,
    state: ConversationState,
    after: Option<&(u64, CustomerId)>,
) -> impl Iterator<Item = Result<(CustomerId, ConversationQueueEntry), ReadRowError>> + use<> {
    // The state is the first byte of the rank. The rank's other seven bytes and a 0x00 precede the customer.
    let prefix = [&key::prefix(RowKind::Conversation)[..], &[state as u8]].concat();
    let customer_at = prefix.len() + size_of::<u64>();
    let range = match after.map(|(rank, customer)| key_of(*rank, customer)) {
        Some(last) if last.starts_with(&prefix) => Some(KeyRange::prefix(prefix).after(last)),
        Some(last) if last[..] > prefix[..] => None,
        _ => Some(KeyRange::prefix(prefix)),
    };
    range.map(|range| records.range(range)).into_iter().flatten().map(move |row| {
        let row = row?;
        let entry =
            decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("conversation", &row.key, cause))?;
        Ok((key::read_member(&row.key, customer_at)?, entry))
    })
}

/// Returns the writes that add, move or remove a customer's queue entry.
pub(super) fn writes(
    customer: &CustomerId,
    ConversationRowChange { before, after }: &ConversationRowChange,
) -> impl Iterator<Item = RowWrite> {
    let moved = before
        .as_ref()
        .map(ConversationQueueEntry::rank)
        .filter(|rank| after.as_ref().is_none_or(|entry| entry.rank() != *rank));
    let removal = moved.map(|rank| RowWrite { key: key_of(rank, customer), value: None });
    removal.into_iter().chain(
        after
            .as_ref()
            .map(|entry| RowWrite { key: key_of(entry.rank(), customer), value: Some(encode_row(VERSION, entry)) }),
    )
}

fn key_of(rank: u64, customer: &CustomerId) -> Bytes {
    [&key::prefix(RowKind::Conversation)[..], &rank.to_be_bytes(), &[0], customer.as_str().as_bytes()].concat().into()
}
