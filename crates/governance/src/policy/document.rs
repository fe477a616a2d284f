//! The `Policy` document as its author writes it, and its validation and compilation.

use baton_model::document_kind::DocumentKind;
use baton_model::send::Category;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{ChannelId, JourneyId, PolicyId, SegmentId, TopicId};
use baton_rules::{Rule, RuleError, RuleNames, RuleSite};
use serde::Deserialize;

use super::channel_role::ChannelRole;
use super::charter::Charter;
use super::entry::{ExclusiveGroup, JourneyConcurrency};
use super::exempt::Exempt;
use super::frequency_cap::FrequencyCap;
use super::look_ahead::LookAhead;
use super::min_gap::MinGapDocument;
use super::quiet_hours::QuietHours;
use super::report::PolicyDiagnostics;
use super::scope::{MessageScope, ScopeFilter};
use super::spacing::SpacingDocument;
use super::suppress_while::{RequireBeforeDocument, SuppressWhile, SuppressWhileDocument, SuppressionCheckKind};
use super::trial::TrialDocument;
use super::{Policy, PolicyCheck};

/// A set of checks, such as frequency caps and quiet hours, that apply across journeys. The latest published version
/// applies to all enrolments.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Policy")]
pub struct PolicyDocument {
    /// The policy's id, unique among policies.
    pub id: PolicyId,
    /// Which journeys the policy applies to.
    #[serde(default)]
    pub applies_to: AppliesTo,
    /// Limits the policy to some customers.
    #[serde(rename = "for", default)]
    pub customers: Option<PolicyCustomers>,
    /// Waives the policy for some customers, to measure its effect.
    #[serde(default)]
    pub trial: Option<TrialDocument>,
    /// The checks. Baton runs them in a fixed order by type, whatever their order here.
    #[schemars(length(min = 1))]
    pub checks: Vec<CheckDocument>,
}

/// The customers that a policy applies to.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PolicyCustomers")]
pub struct PolicyCustomers {
    /// The policy applies to customers while they are in this segment.
    pub segment: SegmentId,
}

/// Which journeys a policy applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AppliesTo {
    /// Every journey.
    All,
    /// Only journeys that list the policy in `policies`.
    #[default]
    Named,
}

/// One check of a policy: a map with exactly one field.
#[derive(Debug, Clone, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Check")]
pub enum CheckDocument {
    /// Blocks marketing messages while a rule is true.
    SuppressWhile(Box<SuppressWhileDocument>),
    /// Keeps a minimum time between messages.
    MinGap(MinGapDocument),
    /// Keeps a minimum time between messages on certain channels.
    Spacing(SpacingDocument),
    /// Defers a marketing message while a more important one is about to go out.
    LookAhead(LookAhead),
    /// Blocks marketing and service messages during part of the customer's day.
    QuietHours(QuietHours),
    /// Limits the number of messages in a period.
    FrequencyCap(FrequencyCap),
    /// Blocks marketing messages until a rule is true.
    RequireBefore(Box<RequireBeforeDocument>),
    /// Reserves a channel for messages with certain roles.
    ChannelRole(ChannelRole),
    /// Allows a customer in only one of several journeys at a time.
    ExclusiveGroup(ExclusiveGroup),
    /// Limits the number of journeys that a customer is in at a time.
    JourneyConcurrency(JourneyConcurrency),
    /// Sets a weekly message limit and bans terms from templates.
    Charter(Charter),
}

impl PolicyDocument {
    /// Validates and compiles the policy. `names` has the other documents that it may refer to. Returns all errors,
    /// with paths relative to the policy.
    pub fn compile(&self, names: &RuleNames<'_>) -> Result<Policy, Vec<RuleError>> {
        let mut report = PolicyDiagnostics::default();
        if self.checks.is_empty() {
            report.error("checks", "must contain at least one check, such as `- quiet_hours: {from: ..., to: ...}`");
        }
        let mut checks = Vec::new();
        for (index, document) in self.checks.iter().enumerate() {
            let mut nested = PolicyDiagnostics::default();
            let compiled = document.compile(names, &mut nested);
            report.merge(nested, |path| format!("checks[{index}].{path}"));
            checks.extend(compiled);
        }
        let has_cooldown =
            |check: &&PolicyCheck| matches!(check, PolicyCheck::SuppressWhile(policy) if policy.resume.is_some());
        if checks.iter().filter(has_cooldown).count() > 1 {
            let message = "only one `suppress_while` can have `resume`: move the others to separate policies";
            report.error("checks", message);
        }
        let segment = self.customers.as_ref().map(|customers| customers.segment.clone());
        if let Some(segment) = &segment {
            report.require_document("for.segment", DocumentKind::Segment, segment, names.segments.contains(segment));
        }
        let trial = self.trial.as_ref().map(|trial| trial.compile(&self.id, &self.checks, names, &mut report).into());
        let applies_to_all = self.applies_to == AppliesTo::All;
        let PolicyDiagnostics { errors, references } = report;
        if errors.is_empty() {
            Ok(Policy {
                id: self.id.clone(),
                applies_to_all,
                segment,
                trial,
                checks,
                references: references.into(),
                awaited: Vec::new(),
            })
        } else {
            Err(errors)
        }
    }
}

impl CheckDocument {
    fn compile(&self, names: &RuleNames<'_>, report: &mut PolicyDiagnostics) -> Option<PolicyCheck> {
        match self {
            Self::SuppressWhile(document) => {
                compile_suppression(SuppressionCheckKind::SuppressWhile, "when", document, names, report)
            }
            Self::MinGap(document) => {
                check_scope("min_gap", &document.scope, names.taxonomy, report);
                check_count("min_gap", &document.count, report);
                Some(PolicyCheck::Spacing(document.clone().into()))
            }
            Self::Spacing(document) => {
                let channels = document.after.iter().chain([&document.channel]);
                check_channels("spacing", channels, names.taxonomy, report);
                check_count("spacing", &document.count, report);
                Some(PolicyCheck::Spacing(document.clone().into()))
            }
            Self::LookAhead(check) => {
                check_channels("look_ahead.channels", &check.channels, names.taxonomy, report);
                check_channels("look_ahead.before", &check.before, names.taxonomy, report);
                if !check.within.is_positive() {
                    report.error("look_ahead.within", "must be a positive duration, such as `3h`");
                }
                Some(PolicyCheck::LookAhead(check.clone()))
            }
            Self::QuietHours(document) => {
                check_quiet_hours(document, names, report);
                Some(PolicyCheck::QuietHours(document.clone()))
            }
            Self::FrequencyCap(document) => {
                check_scope("frequency_cap", &document.scope, names.taxonomy, report);
                check_count("frequency_cap", &document.count, report);
                Some(PolicyCheck::FrequencyCap(document.clone()))
            }
            Self::RequireBefore(document) => {
                let mut nested = PolicyDiagnostics::default();
                let document = document.to_suppress_while();
                let compiled =
                    compile_suppression(SuppressionCheckKind::RequireBefore, "rule", &document, names, &mut nested);
                // Remove the `not` that the conversion added, so that paths match the author's document.
                report.merge(nested, |path| path.replacen(".not", "", 1));
                compiled
            }
            Self::ChannelRole(policy) => {
                check_channels("channel_role.channel", [&policy.channel], names.taxonomy, report);
                if policy.roles.is_empty() {
                    report.error("channel_role.roles", "must list at least one role, or nothing would be sent");
                }
                Some(PolicyCheck::ChannelRole(policy.clone()))
            }
            Self::ExclusiveGroup(group) => {
                check_journeys("exclusive_group.journeys", &group.journeys, names, report);
                if group.journeys.len() < 2 {
                    report.error("exclusive_group.journeys", "must list at least two journeys");
                }
                Some(PolicyCheck::ExclusiveGroup(group.clone()))
            }
            Self::JourneyConcurrency(concurrency) => {
                if concurrency.limit == 0 {
                    report.error("journey_concurrency.limit", "must be at least 1, or no customer could enter");
                }
                Some(PolicyCheck::JourneyConcurrency(concurrency.clone()))
            }
            Self::Charter(charter) => {
                if charter.banned_terms.iter().any(|term| term.trim().is_empty()) {
                    report.error("charter.banned_terms", "an empty term would match every message: remove it");
                }
                charter.weekly_cap().map(PolicyCheck::FrequencyCap)
            }
        }
    }
}

/// Compiles a `suppress_while` or `require_before` check. `rule_field` names the field that has its rule, for error
/// paths.
fn compile_suppression(
    kind: SuppressionCheckKind,
    rule_field: &str,
    document: &SuppressWhileDocument,
    names: &RuleNames<'_>,
    report: &mut PolicyDiagnostics,
) -> Option<PolicyCheck> {
    let name = kind.name();
    check_exempt(&format!("{name}.exempt"), &document.exempt, names, report);
    if document.resume.is_some_and(|span| !span.is_positive()) {
        report.error("suppress_while.resume", "must be a positive duration such as `24h`, or be omitted");
    }
    let when = Rule::compile(&document.when, RuleSite::SUPPRESS, names);
    let when = report.record_result(&format!("{name}.{rule_field}"), when)?;
    let SuppressWhileDocument { exempt, action, resume, .. } = document;
    let compiled = SuppressWhile { kind, when, exempt: exempt.clone(), action: *action, resume: *resume };
    Some(PolicyCheck::SuppressWhile(Box::new(compiled)))
}

fn check_quiet_hours(document: &QuietHours, names: &RuleNames<'_>, report: &mut PolicyDiagnostics) {
    check_channels("quiet_hours.channels", &document.channels, names.taxonomy, report);
    check_exempt("quiet_hours.exempt", &document.exempt, names, report);
    if document.days.is_empty() {
        report.error(
            "quiet_hours.days",
            "must not be empty: list days such as `[mon..fri]`, or omit it to apply on every day",
        );
    }
    for country in &document.countries {
        if !crate::country::is_known(country) {
            report.error(
                "quiet_hours.countries",
                format!("unknown country `{country}`: expected a two-letter ISO 3166-1 code such as `DE`"),
            );
        }
    }
}

fn check_scope(path: &str, scope: &MessageScope, taxonomy: &Taxonomy, report: &mut PolicyDiagnostics) {
    match scope {
        MessageScope::Same(_) => (),
        MessageScope::Only(ScopeFilter::Channel(channel)) => {
            check_channels(&format!("{path}.scope"), [channel], taxonomy, report);
        }
        MessageScope::Only(ScopeFilter::Topic(topic)) => {
            check_topics(&format!("{path}.scope"), [topic], taxonomy, report);
        }
    }
}

fn check_exempt(path: &str, exempt: &Exempt, names: &RuleNames<'_>, report: &mut PolicyDiagnostics) {
    check_channels(&format!("{path}.channels"), &exempt.channels, names.taxonomy, report);
    check_topics(&format!("{path}.topics"), &exempt.topics, names.taxonomy, report);
    check_journeys(&format!("{path}.journeys"), &exempt.journeys, names, report);
}

fn check_journeys(path: &str, journeys: &[JourneyId], names: &RuleNames<'_>, report: &mut PolicyDiagnostics) {
    for journey in journeys {
        report.require_document(path, DocumentKind::Journey, journey, names.journeys.contains_key(journey));
    }
}

fn check_count(path: &str, count: &[Category], report: &mut PolicyDiagnostics) {
    if count.iter().any(|category| *category != Category::Service) {
        let message =
            "must be `[service]` or be omitted: marketing messages always count, and transactional ones never do";
        report.error(format!("{path}.count"), message);
    }
}

fn check_channels<'a>(
    path: &str,
    channels: impl IntoIterator<Item = &'a ChannelId>,
    taxonomy: &Taxonomy,
    report: &mut PolicyDiagnostics,
) {
    for channel in channels {
        report.require_document(path, DocumentKind::Channel, channel, taxonomy.channels.contains_key(channel));
    }
}

fn check_topics<'a>(
    path: &str,
    topics: impl IntoIterator<Item = &'a TopicId>,
    taxonomy: &Taxonomy,
    report: &mut PolicyDiagnostics,
) {
    for topic in topics {
        report.require_document(path, DocumentKind::Topic, topic, taxonomy.topics.contains_key(topic));
    }
}

#[cfg(test)]
mod tests;
