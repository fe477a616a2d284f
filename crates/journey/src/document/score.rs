//! The fields of a `Score` document, as its author writes them.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, Owner, ScoreId};
use baton_rules::RuleDocument;
use serde::Deserialize;

use super::step::split::FitApproval;

/// A number for each customer, from the signals that hold for them. Segments read it with the rule `score`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Score")]
pub struct ScoreDocument {
    /// The score's id, unique among scores.
    pub id: ScoreId,
    /// The person or team responsible for the score.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// Makes the score the chance of this, from 0 to 100, and has Baton learn the points. Without it, the score is the
    /// sum of the `points` of the signals that hold.
    #[serde(default)]
    pub predicts: Option<PredictsDocument>,
    /// What the score is made of: at most 64 rules.
    pub signals: Vec<SignalDocument>,
    /// When and how the points are learned. Requires `predicts`.
    #[serde(default)]
    pub learn: Option<FitScheduleDocument>,
}

/// What a score is the chance of. Set either `event` or `not`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Prediction")]
pub struct PredictsDocument {
    /// That an event of this name will occur.
    #[serde(default)]
    pub event: Option<EventName>,
    /// That no event of this name will occur.
    #[serde(default)]
    pub not: Option<EventName>,
    /// How far the score looks ahead.
    pub within: CalendarSpan,
}

/// A rule that changes a score while it holds. Set either `when` or `history`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Signal")]
pub struct SignalDocument {
    /// The rule. With `predicts`, it can only read events and messages.
    #[serde(default)]
    pub when: Option<RuleDocument>,
    /// What explanations call the rule in `when`. By default they quote it.
    #[serde(default)]
    pub name: Option<String>,
    /// The points that it adds, which may be negative. Required without `predicts`, and not allowed with it.
    #[serde(default)]
    pub points: Option<i32>,
    /// Stands for 17 rules on how recently and how often an event of this name occurred within 270 days. Requires
    /// `predicts`.
    #[serde(default)]
    pub history: Option<EventName>,
}

/// When a score or recommender is fitted, and how its fits take effect.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FitSchedule")]
pub struct FitScheduleDocument {
    /// How often it is fitted: at least `1d`.
    #[serde(default)]
    #[schemars(extend("default" = "7d"))]
    pub every: Option<CalendarSpan>,
    /// How a new fit takes effect. One that does not beat its baseline always becomes a proposal.
    #[serde(default)]
    pub approve: FitApproval,
}
