//! Identity resolution: the ids of anonymous visitors, and the settings for merging visitors into known customers.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::text_id::{CustomerId, TextIdError};
use crate::value::{EncodedFields, Value};

/// Begins the id of every visitor. Without it, a signed-in user could take over any customer by calling their id
/// anonymous.
pub const VISITOR_PREFIX: &str = "anonymous:";

/// The field of the context in which an `identify` or `alias` event names the visitor to merge.
pub const ANONYMOUS_ID: &str = "anonymous_id";

/// The field of the context that has the id under which an event was sent, if that id was merged into another.
const MERGED_FROM: &str = "merged_from";

/// The event that Baton adds when a merge is complete.
pub const CUSTOMER_MERGED: &str = "Customer Merged";

/// The field of the context that marks a signed event from a browser.
pub const BROWSER_KEY: &str = "browser_key";

/// The field of the context that says how an import of contacts has found the customer: by `id` or by `address`. It
/// also marks the message of an unknown sender.
pub const MATCHED_BY: &str = "matched_by";

/// Begins the id of a subscriber whose address cannot be their id, because that is taken or erased.
pub const SUBSCRIBER_PREFIX: &str = "subscriber-";

/// The ids that faulty code sends for everyone who is not signed in.
const PLACEHOLDERS: [&str; 8] = ["null", "undefined", "none", "nil", "nan", "anonymous", "guest", "[object object]"];

/// Whose id a customer has, and whether a service vouches for their email address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum IdentityStatus {
    /// Nothing is recorded, so only the history can tell.
    #[default]
    Unknown,
    /// Baton made the id from an address, and no service has used it.
    Provisional,
    /// The id is a service's. The address is missing, or came from elsewhere, such as a browser.
    Unclaimed,
    /// A service has stated the address, with `email_verified: false`.
    Unverified,
    /// A service has stated the address, and so *claims* it for this id.
    Claimed,
    /// The claim is proven, by a service's `email_verified: true` or by a confirmation link. Only such a claim merges.
    Proven,
    /// Provisional, and known only because the address has written to us. That subscribes to nothing.
    Sender,
}

impl IdentityStatus {
    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Provisional => "provisional",
            Self::Unknown | Self::Unclaimed => "unclaimed",
            Self::Unverified => "unverified",
            Self::Claimed => "claimed",
            Self::Proven => "proven",
            Self::Sender => "sender",
        }
    }

    /// Returns whether Baton made the id from an address, and no service has used it.
    pub fn is_provisional(self) -> bool {
        matches!(self, Self::Provisional | Self::Sender)
    }
}

/// Whether events merge customers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MergeMode {
    /// An anonymous id is an ordinary customer id. Only a cluster with data format 10 can still have this mode.
    #[default]
    #[serde(skip_deserializing)]
    Off,
    /// `identify` and `alias` merge visitors, and a proven claim merges a subscriber.
    On,
    /// Visitors have their own ids, but no event starts a merge.
    Paused,
}

/// The cluster-wide settings for merging.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MergeSettings {
    /// Whether events merge customers.
    pub mode: MergeMode,

    /// Ids that are never merged, in addition to the built-in placeholders.
    pub blocked_ids: Vec<String>,
    /// Merging has never been off, so no visitor was stored under an id without [`VISITOR_PREFIX`].
    pub was_never_off: bool,
}

impl MergeSettings {
    /// Returns whether the id is probably shared by many people. Case and quotes do not matter.
    pub fn is_blocked(&self, id: &CustomerId) -> bool {
        let plain = |id: &str| {
            let id = id.strip_prefix(VISITOR_PREFIX).unwrap_or(id);
            id.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\'')).to_lowercase()
        };
        let id = plain(id.as_str());
        id.chars().all(|c| matches!(c, '0' | '-'))
            || PLACEHOLDERS.contains(&id.as_str())
            || self.blocked_ids.iter().any(|blocked| plain(blocked) == id)
    }
}

impl CustomerId {
    /// Returns the customer id of the visitor with that anonymous id.
    pub fn of_visitor(anonymous_id: &str) -> Result<Self, TextIdError> {
        Self::new(&format!("{VISITOR_PREFIX}{}", anonymous_id.strip_prefix(VISITOR_PREFIX).unwrap_or(anonymous_id)))
    }

    /// Returns whether the id is that of an anonymous browser or app, and not of a known person.
    pub fn is_visitor(&self) -> bool {
        self.as_str().starts_with(VISITOR_PREFIX)
    }

    /// Returns whether the id has the form of those that Baton makes from an address.
    pub fn may_be_provisional(&self) -> bool {
        let id = self.as_str();
        !self.is_visitor() && (id.contains('@') || id.starts_with('+') || id.starts_with(SUBSCRIBER_PREFIX))
    }

    /// Returns whether the id is that of a pending sign-up.
    pub fn is_sign_up(&self) -> bool {
        self.as_str().starts_with(crate::confirmation::SIGN_UP_PREFIX)
    }
}

/// Returns a copy of an event's context that records `origin`: the id under which the event was sent, which has since
/// been merged into another.
pub fn with_merged_from(context: &EncodedFields, origin: &CustomerId) -> EncodedFields {
    context.with(MERGED_FROM, Value::from(origin.as_str()))
}

/// Returns the id that [`with_merged_from`] recorded.
pub fn merged_from(context: &EncodedFields) -> Option<&str> {
    context.text(MERGED_FROM)
}

/// Returns whether the event was sent under the id of a merged visitor. Another person may be using that browser by
/// now.
pub fn is_from_visitor(context: &EncodedFields) -> bool {
    merged_from(context).is_some_and(|id| id.starts_with(VISITOR_PREFIX))
}

impl fmt::Display for MergeMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Off => "off",
            Self::On => "on",
            Self::Paused => "paused",
        })
    }
}

/// A text is not the name of a [`MergeMode`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid value `{text}`: expected `on` or `paused`")]
pub struct UnknownMergeMode {
    text: String,
}

impl FromStr for MergeMode {
    type Err = UnknownMergeMode;

    fn from_str(text: &str) -> Result<Self, UnknownMergeMode> {
        let known = [Self::On, Self::Paused].into_iter().find(|mode| mode.to_string() == text);
        known.ok_or_else(|| UnknownMergeMode { text: text.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_blocked_in_any_spelling() {
        let settings = MergeSettings { blocked_ids: vec!["Kiosk".to_owned()], ..MergeSettings::default() };
        let is_blocked = |id: &str| settings.is_blocked(&CustomerId::new(id).unwrap());
        for id in ["null", "\"NULL\"", "'guest'", "anonymous:undefined", "0", "0000-00", "anonymous:", "kiosk"] {
            assert!(is_blocked(id), "{id}");
        }
        for id in ["ada", "10", "anonymous:v7", "nullah", "kiosk-2"] {
            assert!(!is_blocked(id), "{id}");
        }
    }
}
