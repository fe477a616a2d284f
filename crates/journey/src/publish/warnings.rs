//! Warnings about documents that are valid, but probably do not do what their author meant.
//! What would lose a message, or send a wrong one, is [refused](super::refusals) instead.

use baton_governance::Policy;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::money::Money;
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;

use super::unmeasurable;
use crate::definitions::Definitions;
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentError, DocumentErrors, DocumentReporter};
use crate::experiment::VerdictObstacle;
use crate::journey::Journey;
use crate::publish::reporter;
use crate::step::StepKind;
use crate::text::look_alikes;
use crate::text::node::{YamlNode, YamlValue};
use crate::text::path::DocumentPath;

/// Settings of a message step in which the parser ignores unknown fields: the setting, its form, and its only field.
const LENIENT_SETTINGS: [(&str, &str, &str); 2] =
    [("send_time", "optimise", "within"), ("advance", "on_delivered", "timeout")];

/// The warnings about the `changed` documents of the set `next`, by file and position.
pub fn likely_mistakes(changed: &[Document], next: &Definitions) -> Vec<DocumentError> {
    let mut warnings = DocumentErrors::default();
    for document in changed {
        let mut reporter = reporter(document, &mut warnings);
        if look_alikes::advice(&document.id).is_some() {
            // The reporter names the curly quote or invisible character, as a word processor adds them.
            let message = format!("the id of this {} is `{}`, exactly as written", document.kind, document.id);
            reporter.add_coded(DiagnosticCode::LikelyMistake, &DocumentPath::root().field("id"), message);
        }
        unmeasurable::check(document, next, &mut reporter);
        match &document.body {
            DocumentBody::Journey(body) => {
                ignored_fields(&document.tree, &mut reporter);
                if let Some(journey) = next.journeys.get(&body.id) {
                    experiments_without_verdict(journey, &mut reporter);
                    learning_without_value(journey, next, &mut reporter);
                    existing_without_fit(journey, next, &mut reporter);
                    bypassed_revenue(journey, next, &DocumentPath::root().field("goal"), &mut reporter);
                    if body.budget.is_some() {
                        budget_without_effect(journey, next, &mut reporter);
                    }
                }
            }
            DocumentBody::Score(body) if next.fits.contains_key(body.id.as_str()) && next.is_unfitted(&body.id) => {
                let message = "the fit does not apply to these `predicts` and `signals`, so the score's segments \
                    are not updated until you fit it again";
                reporter.add_coded(DiagnosticCode::UnfittedScore, &DocumentPath::root().field("signals"), message);
            }
            DocumentBody::Revenue(_) => {
                for journey in next.journeys.values() {
                    bypassed_revenue(journey, next, &DocumentPath::root(), &mut reporter);
                }
            }
            DocumentBody::Policy(_) => {
                empty_scopes(&document.tree, &mut reporter);
                look_ahead_without_priorities(&document.id, next, &mut reporter);
                quiet_inbox(&document.tree, next, &mut reporter);
            }
            _ => (),
        }
    }
    warnings.finish(()).err().unwrap_or_default()
}

/// Reports `existing: enter` for a segment that cannot have members yet.
fn existing_without_fit(journey: &Journey, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    for score in set.unfitted_entry_scores(journey).filter(|_| journey.entry.existing.is_some()) {
        let message = format!(
            "no existing customers enter, because the score `{score}` has no fit yet: publish the journey after \
             its first fit"
        );
        reporter.add_coded(DiagnosticCode::UnfittedScore, &DocumentPath::root().field("entry"), message);
    }
}

/// Reports a goal that values orders by itself, although revenue is defined.
fn bypassed_revenue(journey: &Journey, set: &Definitions, path: &DocumentPath, reporter: &mut DocumentReporter<'_>) {
    let Some((goal, revenue)) = journey.goal.as_ref().zip(set.revenue.as_ref()) else { return };
    if goal.revenue.is_none() && goal.value.is_some() && goal.name() == revenue.orders.name.as_str() {
        let problem =
            "so rates, refunds and the margin do not apply: replace its `event` and `value` by `revenue: true`";
        reporter.add_coded(
            DiagnosticCode::LikelyMistake,
            path,
            format!("the goal of `{}` has its own value, {problem}", journey.id),
        );
    }
}

/// Whether some message of a journey costs money.
fn has_cost(journey: &Journey, set: &Definitions) -> bool {
    let is_priced = |channel| set.taxonomy.channels.get(channel).is_some_and(|channel| channel.cost > Money::ZERO);
    journey.steps.iter().any(|step| {
        matches!(
            &step.kind,
            StepKind::Message(message) if message.cost > Money::ZERO || message.channels.iter().any(is_priced)
        )
    })
}

/// Reports a split that learns, but cannot weigh its costs against what it earns.
fn learning_without_value(journey: &Journey, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let learns = journey.splits().any(|(_, split)| split.learn().is_some());
    if learns && journey.goal.as_ref().is_some_and(|goal| goal.value.is_none()) && has_cost(journey, set) {
        let message = "the split ignores the cost of messages as it learns, because the goal has no `value`: add one, \
             such as `event.properties.total`";
        reporter.add_coded(DiagnosticCode::LikelyMistake, &DocumentPath::root().field("goal"), message);
    }
}

/// Reports a `budget` that can hold back no message.
fn budget_without_effect(journey: &Journey, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let reason = match (journey.budget, has_cost(journey, set)) {
        (None, _) => "transactional messages are exempt: remove it",
        (Some(_), false) => "the journey's messages cost nothing: add `cost` to their channels or steps",
        (Some(_), true) => return,
    };
    reporter.add_coded(
        DiagnosticCode::Ignored,
        &DocumentPath::root().field("budget"),
        format!("the budget has no effect, because {reason}"),
    );
}

/// Reports a hold-out or an A/B test whose arms cannot be compared.
fn experiments_without_verdict(journey: &Journey, reporter: &mut DocumentReporter<'_>) {
    let no_window = |what: &str| {
        let advice = if journey.goal.is_some() { "add `within` to the `goal`" } else { "add a `goal` with `within`" };
        format!(
            "{what} gets no verdict, because its groups are not observed for the same time: {advice}, such as \
             `within: 14d`"
        )
    };
    for experiment in journey.experiments().iter().filter(|it| it.obstacle == Some(VerdictObstacle::LateMessages)) {
        let problem = "a group gets its first message after the window has ended: make `within` longer than its delays";
        reporter.add_coded(
            DiagnosticCode::Unmeasurable,
            &DocumentPath::root().field("goal"),
            format!("the experiment `{}` gets no verdict, because {problem}", experiment.name),
        );
    }
    let holdout = DocumentPath::root().field("holdout");
    if journey.holdout.share > 0.0 && journey.goal.is_some() && !journey.has_event_goal() {
        let message = "the hold-out gets no verdict, because its customers get no message whose status could be the \
             goal: use a goal with `event`";
        reporter.add_coded(DiagnosticCode::Unmeasurable, &holdout, message);
    } else if journey.holdout.share > 0.0 && journey.window().is_none() {
        reporter.add_coded(DiagnosticCode::Unmeasurable, &holdout, no_window("the hold-out"));
    }
    for (index, step) in journey.steps.iter().enumerate() {
        let StepKind::Split(split) = &step.kind else { continue };
        let path = DocumentPath::root().field("steps").item(index).field("split");
        let name = &split.experiment;
        if journey.window().is_none() {
            reporter.add_coded(DiagnosticCode::Unmeasurable, &path, no_window(&format!("the experiment `{name}`")));
        } else if split.has_shared_units() {
            let message = format!(
                "the experiment `{name}` gets no verdict, because customers who share a unit do not behave \
                 independently: use `unit: customer` or `unit: enrolment` if you need one"
            );
            reporter.add_coded(DiagnosticCode::Unmeasurable, &path.field("unit"), message);
        }
    }
}

/// Reports the unknown fields in the [`LENIENT_SETTINGS`] of a journey.
fn ignored_fields(journey: &YamlNode, reporter: &mut DocumentReporter<'_>) {
    for (index, step) in journey.get("steps").map_or_default(YamlNode::items).iter().enumerate() {
        for (setting, form, known) in LENIENT_SETTINGS {
            let Some(map) = step.get("message").and_then(|message| message.get(setting)?.get(form)) else { continue };
            for name in map.fields().iter().map(|field| field.name.as_str()).filter(|name| *name != known) {
                let path = DocumentPath::root().field("steps").item(index).field("message").field(setting).field(form);
                reporter.add_coded(
                    DiagnosticCode::Ignored,
                    &path.field(name),
                    format!("unknown field `{name}` is ignored: `{form}` only has `{known}`"),
                );
            }
        }
    }
}

/// Reports the scopes of a policy that lack their id, such as `{topic: }`, which the parser reads as `topic`.
fn empty_scopes(policy: &YamlNode, reporter: &mut DocumentReporter<'_>) {
    for (index, item) in policy.get("checks").map_or_default(YamlNode::items).iter().enumerate() {
        for check in item.fields() {
            let Some([scope]) = check.value.get("scope").map(YamlNode::fields) else { continue };
            let name = scope.name.as_str();
            if matches!(name, "topic" | "channel") && scope.value.data == YamlValue::Null {
                let message = format!(
                    "`{name}` has no id, so the check applies to each {name} separately: write `{{{name}: <id>}}` for \
                     one {name}, or `scope: {name}` if this is intended"
                );
                reporter.add_coded(
                    DiagnosticCode::LikelyMistake,
                    &DocumentPath::root().field("checks").item(index).field(&check.name).field("scope"),
                    message,
                );
            }
        }
    }
}

/// Warns if a policy looks ahead although no message is more important than another.
fn look_ahead_without_priorities(id: &str, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let journeys = set.journeys.values().filter(|journey| journey.category != Category::Transactional);
    let priorities: Vec<_> = journeys.map(|journey| journey.priority).collect();
    let looks_ahead = set.policies.get(id).is_some_and(Policy::looks_ahead);
    if looks_ahead && priorities.len() > 1 && priorities.iter().all(|priority| *priority == priorities[0]) {
        let message = "`look_ahead` has no effect while all journeys have the same priority: give the important ones a \
                       higher `priority`";
        reporter.add_coded(DiagnosticCode::Ignored, &DocumentPath::root().field("checks"), message);
    }
}

/// Reports quiet hours that apply to an inbox only because they name no channels.
fn quiet_inbox(policy: &YamlNode, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let Some(inbox) = set.taxonomy.channels.values().find(|channel| channel.kind == ChannelKind::Inbox) else { return };
    for (index, check) in policy.get("checks").map_or_default(YamlNode::items).iter().enumerate() {
        if check.get("quiet_hours").is_some_and(|hours| hours.get("channels").is_none()) {
            let message = format!(
                "quiet hours also keep the inbox `{}` empty, although it disturbs nobody: list the `channels` that \
                 they apply to",
                inbox.id
            );
            reporter.add_coded(
                DiagnosticCode::LikelyMistake,
                &DocumentPath::root().field("checks").item(index),
                message,
            );
        }
    }
}
