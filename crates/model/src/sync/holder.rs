//! Links customers to their *keys*, such as email addresses, on an external list that a sync keeps equal to a segment.
//!
//! The change feed (the stream of changes to customers) names customers, but a provider knows only keys. This record
//! determines which key to remove for a customer who has changed or no longer exists, and whether that removal may be
//! delayed.

use jiff::Timestamp;

use crate::erasure::ErasureId;
use crate::text_id::CustomerId;

/// A sync's record of one customer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeyHolder {
    /// `None` after an erasure.
    pub customer: Option<CustomerId>,
    /// When the sync first saw the customer, on the clock that rules and timers use.
    pub since: Timestamp,
    /// Whether the customer belongs on the list.
    pub eligibility: SyncEligibility,
    /// The customer's current keys on the list.
    pub keys: Vec<String>,
    /// The hash of the customer's synced fields.
    pub digest: u64,
    /// Their keys whose removal has not finished.
    pub former_keys: Vec<FormerKey>,
    /// Short hashes of all these keys, and of the addresses whose suppression affects the customer. They are used to
    /// find this record.
    pub tags: Vec<u32>,
    /// Hashes of the names of the fields that have had a value. Only those are ever cleared at the provider.
    pub filled_fields: Vec<u32>,
    /// The hashed id of the customer into whom this one was merged.
    pub merged_into: Option<ErasureId>,
}

/// A key that a customer no longer has on the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerKey {
    /// The key.
    pub key: String,
    /// Whether the key is removed even while the sync is paused, or its brake against mass removals is engaged.
    pub is_urgent: bool,
}

/// Whether a customer belongs on a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SyncEligibility {
    /// The customer belongs on the list.
    Member,
    /// They are in the segment, but have no valid key.
    Invalid,
    /// They are in the segment, but one of their addresses is suppressed.
    Suppressed,
    /// They are not in the segment, or have opted out or been erased.
    #[default]
    Outside,
}

impl KeyHolder {
    /// Returns whether the record must be kept. Invalid customers are counted, and suppressed ones must be found when
    /// their suppression ends.
    pub fn is_needed(&self) -> bool {
        self.eligibility != SyncEligibility::Outside || !self.former_keys.is_empty()
    }

    /// Returns the current and the former keys.
    pub fn all_keys(&self) -> impl Iterator<Item = &String> {
        self.keys.iter().chain(self.former_keys.iter().map(|former| &former.key))
    }

    /// Replaces the current keys. Those that are dropped become former keys.
    pub fn set_keys(&mut self, keys: Vec<String>) {
        let old = std::mem::replace(&mut self.keys, keys);
        self.former_keys.extend(old.into_iter().map(|key| FormerKey { key, is_urgent: false }));
        self.former_keys.retain(|former| !self.keys.contains(&former.key));
    }
}
