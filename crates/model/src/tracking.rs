//! What is noted of how a mail is read.

use crate::text_id::PurposeId;

/// Open and click tracking for an email. Enable at least one of `opens` and `clicks`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tracking {
    /// If `true`, opens are tracked with a one-pixel image.
    #[serde(default)]
    pub opens: bool,
    /// If `true`, clicks are tracked by redirecting links through Baton.
    #[serde(default)]
    pub clicks: bool,
    /// The purpose that the customer must have consented to, both when the email is sent and when it is read.
    pub consent: PurposeId,
}
