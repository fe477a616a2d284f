//! The document syntax of the `start_journey` step of a journey.

use std::collections::BTreeMap;

use baton_model::text_id::JourneyId;

use crate::document::binding::BindingDocument;

/// Enrols the customer in another journey, by recording a `Journey Started` event.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "StartJourneyStep")]
pub struct StartJourneyDocument {
    /// The journey to start. Its entry must be `api: true`.
    pub journey: JourneyId,
    /// The values that the other journey receives in its `context`, by name. The name `journey` is reserved.
    #[serde(default)]
    pub context: BTreeMap<String, BindingDocument>,
    /// A value that is passed as `event.properties.key`, for the other journey to use as its correlation key.
    #[serde(default)]
    pub key: Option<BindingDocument>,
    /// When this enrolment continues.
    #[serde(default)]
    pub wait: StartJourneyWaitDocument,
}

/// When an enrolment continues after starting another journey.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "StartJourneyWait")]
pub enum StartJourneyWaitDocument {
    /// Immediately.
    #[default]
    None,
    /// When the customer is no longer in the other journey.
    UntilExit,
}
