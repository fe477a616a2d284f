//! The document syntax of the `escalate` step of a journey.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use crate::document::WORD_BYTES_MAX;
use crate::document::binding::BindingDocument;
use crate::document::step::approval::SHOWN_MAX;

/// How the default of `until` is written.
const RESOLVED: &str = "resolved";

/// Opens the customer's conversation, and hands it over to a person. The enrolment continues when they close it.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EscalateStep")]
pub struct EscalateDocument {
    /// The person or team that the request is assigned to.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub to: String,
    /// The values to show with the request, by name.
    #[serde(default)]
    #[schemars(extend("maxProperties" = SHOWN_MAX))]
    pub payload: BTreeMap<String, BindingDocument>,
    /// Which messages wait until the conversation is closed.
    #[serde(default)]
    pub pause: Option<PauseScope>,
    /// If `true`, all of the customer's journeys and messages are paused while the request is open, even transactional
    /// ones.
    #[serde(default)]
    pub pause_customer: bool,
    /// `resolved` waits until the person responds. A duration such as `2d` waits at most that long.
    #[serde(default)]
    #[schemars(extend("default" = RESOLVED))]
    pub until: EscalateUntilDocument,
}

/// When an escalation ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, schemars::JsonSchema)]
#[schemars(inline, with = "String")]
pub enum EscalateUntilDocument {
    /// When the person says so.
    #[default]
    Resolved,
    /// After that time at the latest.
    For(CalendarSpan),
}

impl<'de> Deserialize<'de> for EscalateUntilDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Cow::<'de, str>::deserialize(deserializer)?;
        if text == RESOLVED {
            return Ok(Self::Resolved);
        }
        let span = text.parse().map_err(|error| D::Error::custom(format!("{error}, or `resolved`")))?;
        Ok(Self::For(span))
    }
}

/// The messages that a hand-over holds back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PauseScope {
    /// Marketing and service messages. Transactional messages go out.
    NonTransactional,
}
