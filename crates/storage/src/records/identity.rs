//! The identity section, and the layouts of the steps of a merge.
//!
//! Section 11. Only a customer who was part of a merge has one. Layout version 1.

use baton_customer::{
    AliasSeal, CustomerIdentity, MergeBatch, MergeCause, MergeClaim, MergeHandover, MergeStep, RefusedMerge,
};
use baton_model::format::DataFormat;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::enrolments::{needs_version_5, put_version_5, take_version_5};
use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct, read_row, read_row_by};
use super::state::{State, read_section};
use super::{ReadError, key, ledger, profile};

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 11;

/// What a handover begins with if its enrolments have layout version 5. Any other begins with the length of a row.
const WITH_VERSION_5: u8 = 0;

/// Precedes a conversation, which precedes all that. No row is this short.
const WITH_CONVERSATION: u8 = 1;

/// The layout this version writes.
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

/// The profile and the ledger are whole rows, because their layouts depend on what they contain.
impl Layout for MergeHandover {
    fn put(&self, out: &mut Vec<u8>) {
        if let Some(conversation) = self.enrolments.conversation.as_deref() {
            out.push(WITH_CONVERSATION);
            conversation.put(out);
        }
        let is_version_5 = needs_version_5(&self.enrolments);
        if is_version_5 {
            out.push(WITH_VERSION_5);
        }
        for row in [profile::write(&self.profile, DataFormat::NEWEST), ledger::write(&self.ledger, DataFormat::NEWEST)]
        {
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
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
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
        let enrolments = baton_customer::Enrolments { conversation, ..enrolments };
        Ok(Self { version, profile, segments, enrolments, ledger, aliases: Layout::take(input)? })
    }
}

#[cfg(test)]
impl super::tests::made_up::MadeUp for MergeHandover {
    fn make_up(choices: &mut super::tests::made_up::Choices<'_>) -> Self {
        use super::tests::made_up::MadeUp;
        let ((version, profile), (segments, enrolments)) = MadeUp::make_up(choices);
        Self {
            version,
            profile,
            segments,
            enrolments,
            ledger: MadeUp::make_up(choices),
            aliases: MadeUp::make_up(choices),
        }
    }
}

/// The section of a customer; an empty one if there is none.
pub fn identity_of(records: &dyn Records, customer: &CustomerId) -> Result<CustomerIdentity, ReadError> {
    Ok(read_section(records, customer, SECTION, |section| read_row(VERSION, section))?.unwrap_or_default())
}

/// The customer whose alias an id is, and whether that merge is complete. This reads only the beginning of the section.
pub fn merged_into(records: &dyn Records, id: &CustomerId) -> Result<Option<(CustomerId, bool)>, ReadError> {
    let beginning = |section: &[u8]| {
        read_row_by(VERSION, section, |input| {
            let seal = if input.bool()? { Some((CustomerId::take(input)?, input.bool()?)) } else { None };
            input.bytes(input.rest().len())?;
            Ok(seal)
        })
    };
    Ok(read_section(records, id, SECTION, beginning)?.flatten())
}

/// The section in a row of a customer, if that row has it. A delta never does.
pub(super) fn in_row(part: key::CustomerPart, value: &[u8]) -> Result<Option<CustomerIdentity>, MalformedDataError> {
    let section = match part {
        key::CustomerPart::Base => State::salvage(value, &[]).section(SECTION)?,
        key::CustomerPart::Section(SECTION) => Some(value.into()),
        _ => None,
    };
    section.map(|section| read_row(VERSION, &section)).transpose()
}
