//! The profile section (number 2) of a customer's state: traits, devices, consents and subscriptions.
//!
//! * Layout version 1 is only read.
//! * Version 2 adds when each trait was set, closed tickets, and `barred`: blocked addresses that the customer no
//!   longer uses. Blocks on current addresses are in `suppressed`.
//! * Version 3 adds which values came from *unsigned* events (sent by a browser without the site's signature, and so
//!   untrusted), and since when the customer has had each *restated* address (one that an event set again, unchanged).
//! * Version 4 adds former addresses, a *guest* (another person who used one of the customer's anonymous ids), and the
//!   *authority* of each consent and subscription. That is how it was given, for example live by the recipient or in
//!   an undated import, which decides whether it can reverse an opt-out.
//! * Version 5 has the identity status, followed by the section in one of the other versions.
//! * Version 6 has the proof of each consent and subscription, followed by the section in one of the other versions.
//!   In those, the source of a double opt-in names its type of channel.
//!
//! Versions 3 to 6 are written only for profiles that need them.

use baton_model::event::confirmed_on;
use baton_model::identity::IdentityStatus;
use baton_model::permission::StatementBasis;
use baton_model::profile::{
    BlockedAddress, Consent, Device, FormerAddress, Guest, LastSeen, Profile, StatedFact, Subscription, SupportTicket,
    TimestampMap, TraitTimes, UnsignedValues,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::EncodedFields;
use bytes::Bytes;

use super::layout::{
    ByteReader, Layout, MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with, layout_enum,
    layout_struct,
};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 2;
/// The layout version of an ordinary profile.
pub(crate) const VERSION: u8 = 2;
/// The layout of a profile with values from unsigned events, or with restated addresses.
const VERSION_3: u8 = 3;

/// The layout of a profile with authorities, former addresses or a guest.
const VERSION_4: u8 = 4;

/// The layout of a profile whose identity status is known.
const VERSION_5: u8 = 5;

/// The layout of a profile in which a statement has another proof than its source names.
const VERSION_6: u8 = 6;

/// Encodes the section in the oldest layout from version 2 on that fits.
pub(crate) fn write(profile: &Profile) -> Bytes {
    let rest = write_without_proofs(profile);
    let consents = profile.consents.values().map(|stated| (stated.confirmed_on, &stated.source));
    let all = consents.chain(profile.subscriptions.values().map(|stated| (stated.confirmed_on, &stated.source)));
    if all.clone().all(|(proof, source)| proof == confirmed_on(source)) {
        return rest;
    }
    encode_row_with(VERSION_6, |out| {
        all.map(|(proof, _)| proof).collect::<Vec<_>>().put(out);
        out.extend_from_slice(&rest);
    })
}

fn write_without_proofs(profile: &Profile) -> Bytes {
    let rest = write_without_identity(profile);
    if profile.identity == IdentityStatus::Unknown {
        return rest;
    }
    encode_row_with(VERSION_5, |out| {
        profile.identity.put(out);
        out.extend_from_slice(&rest);
    })
}

/// Encodes the section, and leaves the identity status out.
pub(super) fn write_without_identity(profile: &Profile) -> Bytes {
    let has_explicit_authorities = profile.consents.values().any(has_explicit_authority)
        || profile.subscriptions.values().any(has_explicit_authority);
    if has_explicit_authorities || profile.guest.is_some() || !profile.former_addresses.is_empty() {
        return encode_row_with(VERSION_4, |out| {
            put_version_3(profile, out);
            profile.consents.values().for_each(|stated| stated.authority.put(out));
            profile.subscriptions.values().for_each(|stated| stated.authority.put(out));
            profile.former_addresses.put(out);
            profile.guest.as_deref().cloned().put(out);
        });
    }
    if !(profile.unsigned.is_empty() && profile.restated_addresses.is_empty()) {
        return encode_row_with(VERSION_3, |out| put_version_3(profile, out));
    }
    encode_row(VERSION, profile)
}

/// Decodes the section from any layout version.
pub(crate) fn read(row: &[u8]) -> Result<Profile, MalformedDataError> {
    if row.first() != Some(&VERSION_6) {
        return read_without_proofs(row);
    }
    decode_row_with(VERSION_6, row, |input| {
        let proofs: Vec<Option<ChannelKind>> = Layout::take(input)?;
        let mut profile = read_without_proofs(input.bytes(input.rest().len())?)?;
        let consents = profile.consents.iter_mut().map(|(_, stated)| &mut stated.confirmed_on);
        let all = consents.chain(profile.subscriptions.iter_mut().map(|(_, stated)| &mut stated.confirmed_on));
        all.zip(proofs).for_each(|(stated, proof)| *stated = proof);
        Ok(profile)
    })
}

fn read_without_proofs(row: &[u8]) -> Result<Profile, MalformedDataError> {
    if row.first() != Some(&VERSION_5) {
        return read_without_identity(row);
    }
    decode_row_with(VERSION_5, row, |input| {
        let identity = Layout::take(input)?;
        Ok(Profile { identity, ..read_without_identity(input.bytes(input.rest().len())?)? })
    })
}

fn read_without_identity(row: &[u8]) -> Result<Profile, MalformedDataError> {
    match row.first() {
        Some(1) => decode_row_with(1, row, take_version_1),
        Some(&VERSION) => decode_row(VERSION, row),
        Some(&VERSION_3) => decode_row_with(VERSION_3, row, take_version_3),
        _ => decode_row_with(VERSION_4, row, take_version_4),
    }
}

/// Returns whether the authority differs from the one that older layouts derive from the source.
fn has_explicit_authority<T>(stated: &StatedFact<T>) -> bool {
    stated.authority != StatementBasis::from_source(&stated.source)
}

fn take_version_4(input: &mut ByteReader<'_>) -> Result<Profile, MalformedDataError> {
    let mut profile = take_version_3(input)?;
    for (_, stated) in profile.consents.iter_mut() {
        stated.authority = Layout::take(input)?;
    }
    for (_, stated) in profile.subscriptions.iter_mut() {
        stated.authority = Layout::take(input)?;
    }
    Ok(Profile {
        former_addresses: Layout::take(input)?,
        guest: <Option<Guest> as Layout>::take(input)?.map(Box::new),
        ..profile
    })
}

fn put_version_3(profile: &Profile, out: &mut Vec<u8>) {
    profile.put(out);
    profile.unsigned.traits.iter().cloned().collect::<Vec<_>>().put(out);
    profile.unsigned.locale.put(out);
    profile.restated_addresses.put(out);
}

fn take_version_3(input: &mut ByteReader<'_>) -> Result<Profile, MalformedDataError> {
    let profile = Profile::take(input)?;
    let unsigned = UnsignedValues { traits: Vec::take(input)?.into_iter().collect(), locale: bool::take(input)? };
    Ok(Profile { unsigned, restated_addresses: Layout::take(input)?, ..profile })
}

impl Layout for Profile {
    fn put(&self, out: &mut Vec<u8>) {
        put_version_1(self, out);
        self.trait_times.put(out);
        self.closed_tickets.put(out);
        self.barred.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let profile = take_version_1(input)?;
        Ok(Self {
            trait_times: Layout::take(input)?,
            closed_tickets: Layout::take(input)?,
            barred: Layout::take(input)?,
            ..profile
        })
    }
}

fn put_version_1(profile: &Profile, out: &mut Vec<u8>) {
    let Profile { traits, devices, last_seen, consents, subscriptions, tickets, suppressed, .. } = profile;
    traits.put(out);
    devices.put(out);
    last_seen.put(out);
    consents.put(out);
    subscriptions.put(out);
    tickets.put(out);
    suppressed.put(out);
    profile.pause.put(out);
    profile.zone_changed_at.put(out);
}

fn take_version_1(input: &mut ByteReader<'_>) -> Result<Profile, MalformedDataError> {
    Ok(Profile {
        traits: Layout::take(input)?,
        devices: Layout::take(input)?,
        last_seen: Layout::take(input)?,
        consents: Layout::take(input)?,
        subscriptions: Layout::take(input)?,
        tickets: Layout::take(input)?,
        suppressed: Layout::take(input)?,
        pause: Layout::take(input)?,
        zone_changed_at: Layout::take(input)?,
        ..Profile::default()
    })
}

layout_struct!(BlockedAddress { channel, address, stated });
layout_struct!(Guest { visitor, traits, until });
layout_struct!(FormerAddress { kind, address, country, until });
layout_enum!(IdentityStatus { 1 => Unknown, 2 => Provisional, 3 => Unclaimed, 4 => Unverified, 5 => Claimed, 6 => Sender, 7 => Proven });
layout_enum!(StatementBasis {
    1 => Live,
    2 => Dated,
    3 => Step(enrolment),
    4 => Undated,
    5 => Visitor,
    6 => Imported(import),
    7 => Unticked,
});
// `most` is the timestamp that most traits share, and `others` has the exceptions.
layout_struct!(TraitTimes { most, others });
layout_struct!(LastSeen { timezone, locale });
layout_struct!(Device { kind, seen_at });
layout_struct!(SupportTicket { severity, opened_at });
layout_enum!(Consent { 1 => Granted, 2 => Denied });
layout_enum!(Subscription { 1 => Subscribed, 2 => Unsubscribed });

impl Layout for TimestampMap {
    fn put(&self, out: &mut Vec<u8>) {
        Layout::put(self.encoded(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        <EncodedFields as Layout>::take(input).map(Self::from)
    }
}

impl<T: Layout> Layout for StatedFact<T> {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { value, at, source, authority: _, confirmed_on: _ } = self;
        value.put(out);
        at.put(out);
        source.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let stated = Self::new(T::take(input)?, Layout::take(input)?, String::take(input)?);
        Ok(Self {
            authority: StatementBasis::from_source(&stated.source),
            confirmed_on: confirmed_on(&stated.source),
            ..stated
        })
    }
}
