//! The fields of a `Sync` document, as its author writes them.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{Owner, PurposeId, SegmentId, SyncId};

/// Keeps a list in another tool, such as an ad audience, equal to the consenting members of a segment.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Sync")]
pub struct SyncDocument {
    /// The sync's id, which consists of letters, digits, `-` and `_`.
    pub id: SyncId,
    /// The person or team responsible for the sync.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The segment whose members belong on the list.
    pub segment: SegmentId,
    /// The provider that has the list, by its name in the node configuration.
    pub to: String,
    /// The provider's id of the list. Defaults to the sync's id.
    #[serde(default)]
    pub list: Option<String>,
    /// The purpose that members must have consented to. Required without `ignore_consent`.
    #[serde(default)]
    pub purpose: Option<PurposeId>,
    /// If `true`, members need no consent, and stay on the list when they unsubscribe.
    #[serde(default)]
    pub ignore_consent: bool,
    /// The fields of each member, as CEL expressions over `customer.id` and `customer.traits`. A field without a value
    /// is omitted.
    pub fields: BTreeMap<String, String>,
    /// The field that identifies a member. Defaults to the only field, or else to `email`.
    #[serde(default)]
    pub key: Option<String>,
    /// How often changes are sent, from `1s` to `1d`. Opt-outs and erasures do not wait for it. Defaults to `1m`.
    #[serde(default)]
    pub every: Option<CalendarSpan>,
    /// The longest time that the provider may take to apply a request, from `1s` to `1d`. If a member changes twice
    /// within it, the second change is repeated afterwards. Defaults to `15m`.
    #[serde(default)]
    pub repeat_after: Option<CalendarSpan>,
    /// If `false`, an edit may remove most of the list without `baton sync confirm`. Defaults to `true`.
    #[serde(default)]
    pub brake: Option<bool>,
}
