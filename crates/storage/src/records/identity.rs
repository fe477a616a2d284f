//! The identity section of a customer's state, and the layouts of the steps of a merge. In a merge, the *secondary*
//! customer is sealed, hands its state over to the *primary*, and becomes an alias.
//!
//! Section 11, layout version 1. Only customers who took part in a merge have one.

use baton_customer::{
    AliasSeal, CustomerIdentity, MergeBatch, MergeCause, MergeClaim, MergeHandover, MergeStep, RefusedMerge,
};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::enrolments::{needs_version_5, put_version_5, take_version_5};
use super::layout::{ByteReader, Layout, MalformedDataError, decode_row, decode_row_with, layout_enum, layout_struct};
use super::state::{EncodedState, read_section};
use super::{ReadRowError, contributions, key, ledger, profile};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 11;

/// A marker before a handover whose enrolments have layout version 5. Without markers, a handover starts with the
/// length of its profile.
const WITH_VERSION_5: u8 = 0;

/// A marker before a conversation, which precedes [`WITH_VERSION_5`]. No encoded profile has length 1, so it is
/// unambiguous.
const WITH_CONVERSATION: u8 = 1;

/// A marker before counted orders, which precede the conversation. No encoded profile has length 2 either.
const WITH_ORDERS: u8 = 2;

/// A marker that comes first if the handover ends with [`contributions`]. No encoded profile has length 3 either.
const WITH_CONTRIBUTIONS: u8 = 3;

/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(CustomerIdentity { seal, aliases, claims, refused, declined, claimed_by });
layout_struct!(AliasSeal { into, confirmed_at, claim, state });
layout_struct!(MergeClaim { secondary, number, at, cause });
layout_struct!(RefusedMerge { secondary, at, reason });
layout_struct!(MergeBatch { secondary, is_first, events, rendered, state });
layout_enum!(MergeCause { 1 => Event { is_live }, 2 => Operator { by, reason } });
layout_enum!(MergeStep {
    1 => Claim { secondary, cause },
    2 => Refuse { secondary, claim, reason },
    3 => Seal { into, claim, is_forced },
    4 => Absorb(piece),
    5 => Confirm,
});

/// The profile and the ledger of messages are embedded with their own version bytes, because their layouts depend on
/// their content.
impl Layout for MergeHandover {
    fn put(&self, out: &mut Vec<u8>) {
        let has_contributions = contributions::are_present(&self.enrolments);
        out.extend(has_contributions.then_some(WITH_CONTRIBUTIONS));
        let orders = &self.enrolments.analytics.orders;
        if !orders.is_empty() {
            out.push(WITH_ORDERS);
            orders.put(out);
        }
        if let Some(conversation) = self.enrolments.conversation.as_deref() {
            out.push(WITH_CONVERSATION);
            conversation.put(out);
        }
        let is_version_5 = needs_version_5(&self.enrolments);
        if is_version_5 {
            out.push(WITH_VERSION_5);
        }
        for row in [profile::write(&self.profile), ledger::write(&self.ledger)] {
            (row.len() as u64).put(out);
            out.extend_from_slice(&row);
        }
        self.version.put(out);
        self.segments.put(out);
        if is_version_5 {
            put_version_5(&self.enrolments, out);
        } else {
            self.enrolments.put(out);
        }
        self.aliases.put(out);
        if has_contributions {
            contributions::put(&self.enrolments, out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let has_contributions = input.rest().first() == Some(&WITH_CONTRIBUTIONS);
        if has_contributions {
            u8::take(input)?;
        }
        let mut orders = Vec::new();
        if input.rest().first() == Some(&WITH_ORDERS) {
            u8::take(input)?;
            orders = Layout::take(input)?;
        }
        let mut conversation = None;
        if input.rest().first() == Some(&WITH_CONVERSATION) {
            u8::take(input)?;
            conversation = Some(Box::new(Layout::take(input)?));
        }
        let is_version_5 = input.rest().first() == Some(&WITH_VERSION_5);
        if is_version_5 {
            u8::take(input)?;
        }
        let mut row = || input.count().and_then(|len| input.bytes(len));
        let profile = profile::read(row()?)?;
        let ledger = ledger::read(row()?)?;
        let (version, segments) = Layout::take(input)?;
        let enrolments = if is_version_5 { take_version_5(input) } else { Layout::take(input) }?;
        let mut enrolments = baton_customer::Enrolments { conversation, ..enrolments };
        enrolments.analytics.orders = orders;
        let aliases = Layout::take(input)?;
        if has_contributions {
            contributions::take(&mut enrolments, input)?;
        }
        Ok(Self { version, profile, segments, enrolments, ledger, aliases })
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for MergeHandover {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        let ((version, profile), (segments, enrolments)) = Generate::generate(choices);
        Self {
            version,
            profile,
            segments,
            enrolments,
            ledger: Generate::generate(choices),
            aliases: Generate::generate(choices),
        }
    }
}

/// Reads a customer's identity section, which is empty if none is stored.
pub fn identity_of(records: &dyn Records, customer: &CustomerId) -> Result<CustomerIdentity, ReadRowError> {
    Ok(read_section(records, customer, SECTION, |section| decode_row(VERSION, section))?.unwrap_or_default())
}

/// If `id` is an alias, returns its primary and whether the merge is complete. Decodes only the start of the section.
pub fn merged_into(records: &dyn Records, id: &CustomerId) -> Result<Option<(CustomerId, bool)>, ReadRowError> {
    let beginning = |section: &[u8]| {
        decode_row_with(VERSION, section, |input| {
            let seal = if input.bool()? { Some((CustomerId::take(input)?, input.bool()?)) } else { None };
            input.bytes(input.rest().len())?;
            Ok(seal)
        })
    };
    Ok(read_section(records, id, SECTION, beginning)?.flatten())
}

/// Decodes the identity section from one of a customer's rows, if that row contains it. A delta row never does.
pub(super) fn in_row(part: key::CustomerPart, value: &[u8]) -> Result<Option<CustomerIdentity>, MalformedDataError> {
    let section = match part {
        key::CustomerPart::Base => EncodedState::salvage(value, &[]).section(SECTION)?,
        key::CustomerPart::Section(SECTION) => Some(value.into()),
        _ => None,
    };
    section.map(|section| decode_row(VERSION, &section)).transpose()
}
