//! Issues and verifies inbox keys. A key is a sealed token with its expiry and the inbox's customer. From data format
//! 9, 0x00 and the time of issue follow. A key that also opens the preferences ends with 0x00 and a mark.
//!
//! A key that was requested with an API key (its *issuer*) also seals the hash of that key's secret, which is checked
//! on every use. The name would not be enough: a revoked key can be created again under the same name, and rotating a
//! leaked secret must invalidate the inbox keys that it issued.

use std::sync::Arc;
use std::time::Duration;

use baton_control::access::{NodeGatekeeper, hash};
use baton_delivery::links::MessageLinks;
use baton_model::access::{AccessError, KeyHash, Principal, Role};
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_ports::clock::Clock;
use baton_ports::errors::{InboxKeyError, QueryError};
use jiff::Timestamp;

/// The kind of token for keys without an issuer.
const KIND: &str = "inbox keys";

/// The kind of token for keys with an issuer.
const ISSUED_KIND: &str = "issued inbox keys";

/// The last part of a key that also opens the preferences.
const PREFERENCES_MARK: &str = "preferences";

/// The length of a [`KeyHash`].
const ISSUER_BYTES: usize = 32;

/// Issues inbox keys and reads them. Nothing is stored.
pub(crate) struct InboxKeys {
    pub(crate) links: MessageLinks,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) clock: Arc<dyn Clock>,
}

/// What a valid inbox key grants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct InboxGrant {
    /// Whose inbox it opens.
    pub(super) customer: CustomerId,
    /// Whether unsubscribe links in the messages work. They do not if the issuer may not change subscriptions itself.
    pub(super) has_links: bool,
    /// Whether it may read and change the customer's subscriptions.
    pub(super) has_preferences: bool,
    /// When it was issued, or else the earliest time at which it can have been.
    pub(super) issued_at: Timestamp,
}

impl InboxKeys {
    /// Returns a key to one customer's inbox, and its expiry. `issuer` is the secret of the caller's API key.
    pub(super) fn issue(
        &self,
        customer: &CustomerId,
        lifetime: Duration,
        issuer: Option<&str>,
        has_preferences: bool,
    ) -> Result<(String, Timestamp), QueryError> {
        let not_yet =
            || QueryError::FailedPrecondition { reason: "the cluster has no signing key yet: try again".to_owned() };
        let end = self.clock.wall_now().saturating_add(lifetime).unwrap_or(Timestamp::MAX);
        let (kind, issuer) = match issuer {
            Some(secret) => (ISSUED_KIND, hash(secret).0),
            None => (KIND, Vec::new()),
        };
        let issued_at = format!("\0{}", self.clock.now().as_millisecond());
        let rights = if has_preferences { format!("\0{PREFERENCES_MARK}") } else { String::new() };
        let contents = [
            &issuer[..],
            &end.as_millisecond().to_be_bytes(),
            customer.as_str().as_bytes(),
            issued_at.as_bytes(),
            rights.as_bytes(),
        ]
        .concat();
        Ok((self.links.signer(kind).ok_or_else(not_yet)?.seal(&contents), end))
    }

    /// Checks that a key is still valid, and returns what it grants.
    pub(super) fn verify(&self, key: &str) -> Result<InboxGrant, InboxKeyError> {
        let open = |kind| self.links.signer(kind)?.open(key);
        let issued = || {
            let contents = open(ISSUED_KIND)?;
            let (issuer, rest) = contents.split_at_checked(ISSUER_BYTES)?;
            Some((Some(KeyHash(issuer.to_vec())), rest.to_vec()))
        };
        let (issuer, contents) = issued().or_else(|| Some((None, open(KIND)?))).ok_or(InboxKeyError::Unknown)?;
        let (end, customer) = contents.split_first_chunk().ok_or(InboxKeyError::Unknown)?;
        if i64::from_be_bytes(*end) <= self.clock.wall_now().as_millisecond() {
            return Err(InboxKeyError::Expired);
        }
        let has_links = match issuer.map(|secret| self.guard.admit_issuer(secret)) {
            None => true,
            Some(Ok(issuer)) => matches!(issuer, Principal::Key(key) if key.has_role(Role::Ingest)),
            Some(Err(AccessError::StaleKeyring)) => return Err(InboxKeyError::StaleKeyList),
            Some(Err(_)) => return Err(InboxKeyError::Revoked),
        };
        let mut texts = str::from_utf8(customer).map_err(|_| InboxKeyError::Unknown)?.split('\0');
        let customer = texts.next().and_then(|id| id.parse().ok()).ok_or(InboxKeyError::Unknown)?;
        let earliest = from_millis(i64::from_be_bytes(*end)).checked_sub(super::LIFETIME_MAX).unwrap_or(Timestamp::MIN);
        let issued_at = texts.next().and_then(|millis| millis.parse().ok()).map_or(earliest, from_millis);
        let has_preferences = has_links && texts.next() == Some(PREFERENCES_MARK);
        Ok(InboxGrant { customer, has_links, has_preferences, issued_at })
    }
}
