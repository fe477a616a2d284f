//! What is known of an address: that the customer must not be reached there, and which messages went to it.
//!
//! As long as the customer has the address, the first stands with its channel, and messages do not say where they went. Once the
//! customer has another, both say which address it was. If it comes back, so does what is known of it.

use std::sync::Arc;

use baton_governance::Ledger;
use baton_governance::destination::stated_country;
use baton_model::address::AddressHash;
use baton_model::profile::{BlockedAddress, FormerAddress, Profile};
use baton_model::suppression::LIFTED_CHANNELS;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use crate::Rejection;

/// Why a device is not reached any more: its token is nobody's. Unlike an address it can be stated anew.
pub(crate) const UNREGISTERED: &str = "unregistered";

/// The most addresses of a customer that are remembered as barred: more than anybody changes. Tokens leave first, as only an old event
/// could bring one back.
const BARRED_MAX: usize = 20;

/// Follows a change of addresses from `before` to `after`.
pub(super) fn follow(before: &Profile, after: &mut Profile, ledger: &mut Arc<Ledger>, taxonomy: &Taxonomy) {
    for channel in taxonomy.channels.values() {
        if channel.address(before) == channel.address(after) {
            continue;
        }
        let old = address(channel, before);
        let new = address(channel, after);
        if old == new {
            continue;
        }
        let stated = after.suppressed.remove(&channel.id);
        if let Some(old) = old {
            if let Some(stated) = stated {
                bar(after, BlockedAddress { channel: channel.id.clone(), address: old, stated });
            }
            if ledger.sends().any_lacks_address(&channel.id) {
                Arc::make_mut(ledger).note_address(&channel.id, old);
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
        let of = |profile: &Profile| {
            let address = channel.address(profile)?.into_owned();
            let traits = if channel.kind == ChannelKind::Sms { profile.country_traits() } else { Fields::new() };
            Some(FormerAddress { kind: channel.kind, address, country: stated_country(&traits).to_owned(), until })
        };
        let Some(old) = of(before) else { continue };
        if of(after).is_none_or(|new| !new.is_same(&old)) {
            after.add_former_address(old);
        }
    }
}

/// `Suppression Lifted {channels}`: earlier bounces and complaints no longer apply on those channels. The suppression list is checked
/// before each attempt whatever the profile says, so this event alone does not let a message through.
pub(super) fn lift(profile: &mut Profile, properties: &EncodedFields, at: Timestamp) -> Result<(), Rejection> {
    let Some(Value::List(channels)) = properties.get(LIFTED_CHANNELS) else {
        return Err(super::invalid(LIFTED_CHANNELS, "missing: use `baton suppression lift`, which sends this event"));
    };
    profile.suppressed.retain(|channel, stated| stated.at > at || !channels.contains(&Value::from(channel.as_str())));
    Ok(())
}

/// The address at which a channel reaches the customer.
pub(crate) fn address(channel: &Channel, profile: &Profile) -> Option<AddressHash> {
    channel.address(profile).as_deref().map(AddressHash::new)
}

/// Remembers an address that the customer does not have now, unless something newer is known of it.
pub(crate) fn bar(profile: &mut Profile, barred: BlockedAddress) {
    let all = &mut profile.barred;
    let is_it = |known: &BlockedAddress| (&known.channel, known.address) == (&barred.channel, barred.address);
    if all.iter().any(|known| is_it(known) && barred.stated.at < known.stated.at) {
        return;
    }
    all.retain(|known| !is_it(known));
    if all.len() == BARRED_MAX {
        let token = all.iter().position(|known| known.stated.value == UNREGISTERED);
        all.remove(token.unwrap_or(0));
    }
    all.push(barred);
}

#[cfg(test)]
mod tests;
