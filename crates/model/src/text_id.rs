//! Identifiers that a person or a customer's system chose: bounded, non-empty UTF-8 without control characters.
//!
//! Up to 23 bytes are stored inline, so comparing or copying a typical id touches no other memory. Copies of a longer
//! id share its text.

use std::fmt;

use smol_str::SmolStr;

use crate::redaction::{Masked, Pseudonym};

/// Why a string is not a valid identifier.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TextIdError {
    /// The string is empty.
    #[error("{kind} is empty: expected 1 to {bytes_max} bytes of UTF-8")]
    Empty {
        /// The kind of identifier, such as `customer_id`.
        kind: &'static str,
        /// The maximum length.
        bytes_max: usize,
    },
    /// The string is too long.
    #[error("{kind} is {bytes} bytes long, but the limit is {bytes_max}")]
    TooLong {
        /// The kind of identifier.
        kind: &'static str,
        /// The actual length.
        bytes: usize,
        /// The maximum length.
        bytes_max: usize,
    },
    /// The string contains a control character, which logs and storage keys cannot carry.
    #[error("{kind} contains a control character at byte {at}: remove it")]
    ControlCharacter {
        /// The kind of identifier.
        kind: &'static str,
        /// The byte offset of the first one.
        at: usize,
    },
}

/// Checks that an identifier is not empty, not too long and free of control characters.
pub(crate) fn check(kind: &'static str, bytes_max: usize, text: &str) -> Result<(), TextIdError> {
    if text.is_empty() {
        return Err(TextIdError::Empty { kind, bytes_max });
    }
    if text.len() > bytes_max {
        return Err(TextIdError::TooLong { kind, bytes: text.len(), bytes_max });
    }
    // Nearly all ids are plain ASCII, where looking at bytes is enough.
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return Ok(());
    }
    match text.char_indices().find(|(_, c)| c.is_control()) {
        Some((at, _)) => Err(TextIdError::ControlCharacter { kind, at }),
        None => Ok(()),
    }
}

/// Whether two names differ at most in case, spaces and punctuation. A `/` counts, because it separates a topic from a
/// type of channel, and so does the `*` that stands for all topics.
pub fn is_spelt_alike(one: &str, other: &str) -> bool {
    fn letters(name: &str) -> impl Iterator<Item = char> {
        let is_significant =
            |sign: &char| !sign.is_ascii() || sign.is_ascii_alphanumeric() || matches!(sign, '/' | '*');
        name.chars().filter(is_significant).flat_map(char::to_lowercase)
    }
    letters(one).eq(letters(other))
}

/// Returns the JSON Schema of an identifier. It counts characters, not bytes, so it may allow a little more than
/// [`check`].
fn schema(kind: &str, bytes_max: usize) -> schemars::Schema {
    schemars::json_schema!({"title": kind, "type": "string", "minLength": 1, "maxLength": bytes_max})
}

/// Declares a string newtype that is validated on construction. The optional fourth argument is a function that masks
/// the string in `Debug` output.
macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident, $kind:literal, $bytes_max:literal) => {
        text_id!($(#[$doc])* $name, $kind, $bytes_max, std::convert::identity);
    };
    ($(#[$doc:meta])* $name:ident, $kind:literal, $bytes_max:literal, $shown:expr) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(SmolStr);

        impl $name {
            /// The most bytes this identifier may have.
            pub const BYTES_MAX: usize = $bytes_max;

            /// Checks that `text` is a valid identifier.
            pub fn check(text: &str) -> Result<(), TextIdError> {
                check($kind, Self::BYTES_MAX, text)
            }

            /// Validates `text` and creates the identifier.
            pub fn new(text: &str) -> Result<Self, TextIdError> {
                Self::check(text)?;
                Ok(Self(SmolStr::new(text)))
            }

            /// Returns the identifier as a string.
            #[inline]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_tuple(stringify!($name)).field(&$shown(self.as_str())).finish()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::str::FromStr for $name {
            type Err = TextIdError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Self::new(text)
            }
        }

        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schema($kind, Self::BYTES_MAX)
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
                Self::new(&text).map_err(serde::de::Error::custom)
            }
        }
    };
}

text_id!(
    /// Identifies a customer. The inputs of one customer are processed in order.
    CustomerId,
    "customer_id",
    256,
    Pseudonym::of
);
text_id!(
    /// The client's id for an event, by which retries are deduplicated. It is unrelated to outbound messages.
    MessageId,
    "message_id",
    256,
    Masked
);
text_id!(
    /// A journey, as its author named it.
    JourneyId,
    "journey id",
    128
);
text_id!(
    /// A step of a journey; stable across versions.
    StepId,
    "step id",
    128
);
text_id!(
    /// A segment of customers.
    SegmentId,
    "segment id",
    128
);
text_id!(
    /// A governance policy.
    PolicyId,
    "policy id",
    128
);
text_id!(
    /// A message template.
    TemplateId,
    "template id",
    128
);
text_id!(
    /// A subscription topic.
    TopicId,
    "topic id",
    128
);
text_id!(
    /// A consent purpose.
    PurposeId,
    "purpose id",
    128
);
text_id!(
    /// A source of events.
    SourceId,
    "source id",
    64
);
text_id!(
    /// A quantity that is measured from events, such as the time to a first order.
    MeasureId,
    "measure id",
    64
);
text_id!(
    /// A score: a sum of points for the rules that a customer matches.
    ScoreId,
    "score id",
    64
);
text_id!(
    /// A classifier, which labels the text in events.
    ClassifierId,
    "classifier id",
    64
);
text_id!(
    /// A recommender of catalog items.
    RecommenderId,
    "recommender id",
    64
);
text_id!(
    /// A sync, which keeps an external list equal to a segment.
    SyncId,
    "sync id",
    64
);
text_id!(
    /// A fit: the parameters that Baton has learned for one model.
    FitId,
    "fit id",
    400
);
text_id!(
    /// A catalog of items that messages show.
    CatalogId,
    "catalog id",
    64
);
text_id!(
    /// A pool of single-use codes.
    PoolId,
    "pool id",
    64
);
text_id!(
    /// An item of a catalog, such as a product.
    ItemId,
    "item id",
    256,
    Masked
);
text_id!(
    /// A channel on which messages are sent, such as `email`.
    ChannelId,
    "channel id",
    64
);
text_id!(
    /// The name of an event, such as `Order Completed`.
    EventName,
    "event name",
    256
);
text_id!(
    /// A support ticket, as the ticket system named it.
    TicketId,
    "ticket_id",
    256,
    Masked
);
text_id!(
    /// The value of an enrolment's correlation key, such as a cart id.
    CorrelationKey,
    "correlation key",
    256,
    Masked
);
text_id!(
    /// The name of a journey's owner or of an operator.
    Owner,
    "owner",
    128
);
text_id!(
    /// The name of an API key.
    KeyName,
    "key name",
    64
);

impl CustomerId {
    /// Returns the customer's name for logs, logged errors and panics, because the id itself is often an email address.
    pub fn pseudonym(&self) -> Pseudonym {
        Pseudonym::of(self.as_str())
    }
}
