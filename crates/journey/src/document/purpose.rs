//! The fields of a `Purpose` document, as its author writes them.

use baton_model::text_id::PurposeId;

/// A use of personal data that customers consent to. Consent is opt-in: without a consent record for its journey's
/// purpose, a marketing message is not sent.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Purpose")]
pub struct PurposeDocument {
    /// The purpose's id, unique among purposes.
    pub id: PurposeId,
    /// The legal basis, such as `consent` or `legitimate_interest`. It is for documentation, and does not affect any
    /// check.
    pub legal_basis: String,
}
