//! The customer behind the keys of an external list.
//!
//! The change feed names customers, and a provider knows only keys. This record connects them: it says which key to remove for a
//! customer who has changed or no longer exists, and whether that removal may be held back.

use jiff::Timestamp;

use crate::erasure::ErasureId;
use crate::text_id::CustomerId;

/// What a sync knows of one customer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeyHolder {
    /// `None` after an erasure.
    pub customer: Option<CustomerId>,
    /// Since when the sync has known the customer, in customer time.
    pub since: Timestamp,
    /// Whether they belong on the list.
    pub eligibility: Eligibility,
    /// The keys under which they do.
    pub keys: Vec<String>,
    /// The hash of their fields.
    pub digest: u64,
    /// Their keys whose removal has not finished.
    pub former_keys: Vec<FormerKey>,
    /// The tags of all these keys, and of the addresses whose suppression concerns them.
    pub tags: Vec<u32>,
    /// Hashes of the names of the fields that have had a value. Only those are ever cleared at the provider.
    pub filled_fields: Vec<u32>,
    /// The primary, if they were merged.
    pub merged_into: Option<ErasureId>,
}

/// A key that a customer no longer has on the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerKey {
    /// The key.
    pub key: String,
    /// Neither a pause nor the brake holds its removal back.
    pub is_urgent: bool,
}

/// Whether a customer belongs on a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Eligibility {
    /// They do.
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
    /// Whether the record must be kept. An invalid customer is counted, and a lift must find a suppressed one.
    pub fn is_needed(&self) -> bool {
        self.eligibility != Eligibility::Outside || !self.former_keys.is_empty()
    }

    /// The current and the former keys.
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
