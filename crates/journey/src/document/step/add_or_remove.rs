//! The document syntax of the `consent`, `subscription` and `list` steps.

use crate::document::WORD_BYTES_MAX;

/// The settings of a `consent`, `subscription` or `list` step. Set exactly one of `add` and `remove`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "AddOrRemoveStep")]
pub struct AddOrRemoveDocument<T> {
    /// The purpose to grant consent to, the topic to subscribe to, or the list to join.
    pub add: Option<T>,
    /// The purpose to withdraw consent from, the topic to unsubscribe from, or the list to leave.
    pub remove: Option<T>,
    /// A CEL expression whose value is appended to a list's name, after a colon. With `add: waiting` and
    /// `key: context.sku`, the customer joins a list such as `waiting:tea-7`. Only allowed with `list`.
    pub key: Option<String>,
    /// The origin of the change, as recorded in the customer's profile. Defaults to `journey` followed by the journey's
    /// id. Not allowed with `list`.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub source: Option<String>,
}
