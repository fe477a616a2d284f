//! A policy's `trial`: an experiment that waives the policy for some customers, to measure its effect on conversions.

use baton_model::bucket::HashVersion;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{CustomerId, EventName, PolicyId};
use baton_rules::{Expression, ReferenceTarget, Rule, RuleDocument, RuleNames, RuleSite};
use serde::Deserialize;

use super::document::CheckDocument;
use super::report::PolicyDiagnostics;

/// The maximum size of a seed, which is stored with each participant.
const SEED_BYTES_MAX: usize = 256;

/// Waives a policy for some customers, and compares them with the others. A customer takes part from the first message
/// that the policy blocks, or would block. The policy can only have `frequency_cap`, `min_gap`, `spacing` and
/// `suppress_while` checks.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PolicyTrial")]
pub struct TrialDocument {
    /// The fraction of customers for whom the policy is waived.
    #[schemars(range(min = 0, max = 1))]
    pub share: f64,
    /// What the groups are compared by.
    pub goal: TrialGoalDocument,
    /// The seed of the hash. Change it to start the trial again with new groups. Defaults to `trial` followed by a
    /// space and the policy's id.
    #[serde(default)]
    #[schemars(length(min = 1, max = SEED_BYTES_MAX))]
    pub seed: Option<String>,
}

/// What counts as a conversion in the trial of a policy.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "TrialGoal")]
pub struct TrialGoalDocument {
    /// The name of the event.
    pub event: EventName,
    /// A rule that the event must match.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// For how long each participant is observed.
    pub within: CalendarSpan,
    /// A CEL expression for the value of the conversion, such as `event.properties.total`.
    #[serde(default)]
    pub value: Option<String>,
}

/// The compiled trial of a policy.
#[derive(Debug, Clone, PartialEq)]
pub struct PolicyTrial {
    /// The share of customers for whom the policy is waived.
    pub share: f64,
    /// The seed of the hash that assigns customers to the two groups.
    pub seed: String,
    /// The event that counts as a conversion.
    pub event: EventName,
    /// A rule that the event must match.
    pub filter: Option<Rule>,
    /// For how long each participant is observed.
    pub within: CalendarSpan,
    /// An expression for the value of a conversion.
    pub value: Option<Expression>,
}

impl PolicyTrial {
    /// Returns whether the policy is waived for the customer.
    pub fn waives(&self, customer: &CustomerId) -> bool {
        HashVersion::V2.bucket(&self.seed, customer.as_str()) < self.share
    }

    /// Returns the key that identifies the trial's results. They start again when it changes. `share` and `filter` are
    /// not part of it, so changing them keeps the key.
    pub fn design_key(&self) -> String {
        let value = self.value.as_ref().map_or("", Expression::source);
        format!("{}\n{}\n{}\n{value}", self.seed, self.event, self.within)
    }
}

impl TrialDocument {
    /// Compiles the trial of a policy that has these checks, and adds any errors to `report`.
    pub(super) fn compile(
        &self,
        policy: &PolicyId,
        checks: &[CheckDocument],
        names: &RuleNames<'_>,
        report: &mut PolicyDiagnostics,
    ) -> PolicyTrial {
        use CheckDocument::{FrequencyCap, MinGap, Spacing, SuppressWhile};
        let Self { share, goal, seed } = self;
        if !(*share > 0.0 && *share < 1.0) {
            report.error(
                "trial.share",
                format!("invalid share `{share}`: expected a number between 0 and 1, such as 0.5"),
            );
        }
        if !goal.within.is_positive() {
            report.error("trial.goal.within", "must be a positive duration, such as `30d`");
        }
        if seed.as_ref().is_some_and(|seed| seed.is_empty() || seed.len() > SEED_BYTES_MAX) {
            report.error("trial.seed", format!("expected 1 to {SEED_BYTES_MAX} bytes"));
        }
        for (index, check) in checks.iter().enumerate() {
            if !matches!(check, FrequencyCap(_) | MinGap(_) | Spacing(_) | SuppressWhile(_)) {
                let message = "a `trial` can waive only `frequency_cap`, `min_gap`, `spacing` and `suppress_while`: \
                    move this check to another policy";
                report.error(format!("checks[{index}]"), message);
            }
        }
        report.add_reference("trial.goal.event", ReferenceTarget::Event(goal.event.to_string()));
        // A goal can read the same data as a journey's entry rule: an event, but no enrolment context.
        let filter = goal.filter.as_ref().map(|rule| Rule::compile(rule, RuleSite::ENTRY, names));
        let value = goal.value.as_ref().map(|source| Expression::compile(source, RuleSite::ENTRY));
        PolicyTrial {
            share: *share,
            seed: seed.clone().unwrap_or_else(|| format!("trial {policy}")),
            event: goal.event.clone(),
            filter: filter.and_then(|compiled| report.record_result("trial.goal.where", compiled)),
            within: goal.within,
            value: value.and_then(|compiled| report.record_result("trial.goal.value", compiled)),
        }
    }
}
