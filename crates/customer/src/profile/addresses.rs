//! Keeps bounces, complaints and sent messages tied to their address when the customer's address changes.
//!
//! For the current address, a suppression is stored by channel, and sends store no address. After a change, the sends
//! record a hash of the old address. The suppression list keeps that address's suppression. For the other types of
//! channel it moves to the *barred* list, and returns if the address does.

use std::sync::Arc;

use baton_governance::SendLedger;
use baton_governance::destination::stated_country;
use baton_model::address::AddressHash;
use baton_model::format::DataFormat;
use baton_model::profile::{BlockedAddress, FormerAddress, Profile};
use baton_model::suppression::{LIFTED_CHANNELS, SUPPRESSIBLE_KINDS};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use crate::EventRejection;

/// The reason for barring a push token that is no longer registered. Unlike a bounce, a new registration lifts it.
pub(crate) const UNREGISTERED: &str = "unregistered";

/// The most barred addresses per customer, which is more than a person changes. Push tokens are evicted first, because
/// only an old event could bring one back.
const BARRED_MAX: usize = 20;

/// Moves suppressions and records the old address on sends, for each channel whose address differs between `before` and
/// `after`.
pub(super) fn apply_changes(
    before: &Profile,
    after: &mut Profile,
    ledger: &mut Arc<SendLedger>,
    taxonomy: &Taxonomy,
    format: DataFormat,
) {
    for channel in taxonomy.channels.values() {
        if channel.address(before) == channel.address(after) {
            continue;
        }
        let old = address_hash(channel, before);
        let new = address_hash(channel, after);
        if old == new {
            continue;
        }
        let stated = after.suppressed.remove(&channel.id);
        if let Some(old) = old {
            if let Some(stated) = stated.filter(|_| is_barrable(channel, format)) {
                bar(after, BlockedAddress { channel: channel.id.clone(), address: old, stated });
            }
            if ledger.sends().any_lacks_address(&channel.id) {
                Arc::make_mut(ledger).backfill_address(&channel.id, old);
            }
        }
        let is_new = |barred: &BlockedAddress| barred.channel == channel.id && Some(barred.address) == new;
        if let Some(known) = after.barred.iter().position(is_new) {
            let BlockedAddress { channel, stated, .. } = after.barred.remove(known);
            after.suppressed.insert(channel, stated);
        }
    }
}

/// Remembers the addresses that `before` has and `after` does not.
pub(crate) fn remember_former(before: &Profile, after: &mut Profile, taxonomy: &Taxonomy, until: Timestamp) {
    for channel in taxonomy.address_channels() {
        let former_address_in = |profile: &Profile| {
            let address = channel.address(profile)?.into_owned();
            let traits = if channel.kind == ChannelKind::Sms { profile.country_traits() } else { Fields::new() };
            Some(FormerAddress { kind: channel.kind, address, country: stated_country(&traits).to_owned(), until })
        };
        let Some(old) = former_address_in(before) else { continue };
        if former_address_in(after).is_none_or(|new| !new.is_same(&old)) {
            after.add_former_address(old);
        }
    }
}

/// `Suppression Lifted {channels}`: earlier bounces and complaints no longer apply on those channels. The suppression
/// list is checked before each attempt whatever the profile says, so this event alone does not let a message through.
pub(super) fn lift(profile: &mut Profile, properties: &EncodedFields, at: Timestamp) -> Result<(), EventRejection> {
    let Some(Value::List(channels)) = properties.get(LIFTED_CHANNELS) else {
        return Err(super::invalid_property(
            LIFTED_CHANNELS,
            "missing: use `baton suppression lift`, which sends this event",
        ));
    };
    profile.suppressed.retain(|channel, stated| stated.at > at || !channels.contains(&Value::from(channel.as_str())));
    Ok(())
}

/// Returns the hash of the customer's address on a channel.
pub(crate) fn address_hash(channel: &Channel, profile: &Profile) -> Option<AddressHash> {
    channel.address(profile).as_deref().map(AddressHash::new)
}

/// Whether a profile keeps the suppression of an address that it has given up. A lift in the suppression list could not
/// reach such a copy, which would stop messages when the address returns.
pub(crate) fn is_barrable(channel: &Channel, format: DataFormat) -> bool {
    format < DataFormat::LISTED_OPT_OUTS || !SUPPRESSIBLE_KINDS.contains(&channel.kind)
}

/// Bars an address that the customer does not currently have, unless it has a newer entry.
pub(crate) fn bar(profile: &mut Profile, barred: BlockedAddress) {
    let all = &mut profile.barred;
    let is_same_address = |known: &BlockedAddress| (&known.channel, known.address) == (&barred.channel, barred.address);
    if all.iter().any(|known| is_same_address(known) && barred.stated.at < known.stated.at) {
        return;
    }
    all.retain(|known| !is_same_address(known));
    if all.len() == BARRED_MAX {
        let token = all.iter().position(|known| known.stated.value == UNREGISTERED);
        all.remove(token.unwrap_or(0));
    }
    all.push(barred);
}

#[cfg(test)]
mod tests;
