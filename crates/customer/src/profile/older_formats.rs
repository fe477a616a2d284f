//! Reduces a profile to what data formats below 9 can store, so that decisions are the same before and after the
//! customer is reloaded.

use baton_model::permission::StatementBasis;
use baton_model::profile::{Profile, StatedFact};
use jiff::Timestamp;

pub(super) fn reduce(profile: &mut Profile) {
    profile.former_addresses.clear();
    profile.guest = None;
    profile.consents.iter_mut().for_each(|(_, stated)| forget_authority(stated));
    profile.subscriptions.iter_mut().for_each(|(_, stated)| forget_authority(stated));
}

/// Drops the stored basis of a consent or subscription, which decides whether it can reverse an opt-out.
fn forget_authority<T>(stated: &mut StatedFact<T>) {
    if stated.authority == StatementBasis::Undated {
        // Older nodes compare only times, and every opt-out is newer than this.
        stated.at = Timestamp::UNIX_EPOCH;
    }
    stated.authority = StatementBasis::from_source(&stated.source);
}
