//! Validates and compiles a journey's `goal` and `holdout`.

use baton_model::bucket::holdout_seed;
use baton_model::send::MessageStatus;
use baton_model::text_id::StepId;
use baton_rules::{ReferenceTarget, RuleSite};

use crate::document::DocumentKind;
use crate::document::goal::{GoalDocument, HoldoutDocument};
use crate::document::journey::JourneyDocument;
use crate::experiment::Holdout;
use crate::goal::{Goal, GoalMetric, GoalTrigger};
use crate::publish::compile_context::CompileContext;
use crate::publish::pattern::{self, EventPatternDocument};
use crate::text::path::DocumentPath;

/// Compiles a goal, and reports its errors.
pub(super) fn compile(goal: &GoalDocument, cx: &mut CompileContext<'_>) -> Option<Goal> {
    let path = DocumentPath::root().field("goal");
    if goal.ignore_machines == Some(false) {
        cx.reporter.refuse_machines(&path);
    }
    if goal.revenue {
        cx.reporter.add_reference(
            &path.field("revenue"),
            ReferenceTarget::Document(DocumentKind::Revenue, "default".to_owned()),
        );
        return revenue_goal(goal, &path, cx);
    }
    let trigger = match (&goal.event, goal.status) {
        (Some(event), None) if goal.message.is_none() => {
            let pattern =
                EventPatternDocument { event, filter: goal.filter.as_ref(), matching: goal.matching, path: &path };
            pattern::compile(&pattern, cx).map(Box::new).map(GoalTrigger::Event)
        }
        (None, Some(status)) if goal.filter.is_none() && goal.matching.is_none() => {
            check_status(status, goal.message.as_ref(), &path, cx);
            Some(GoalTrigger::Status { status, step: goal.message.clone() })
        }
        _ => {
            let message = "a goal needs either `event`, optionally with `where` and `match`, or `status`, \
                optionally with `message`";
            cx.error(&path, message);
            None
        }
    };
    if goal.outcome == GoalMetric::Value && goal.value.is_none() {
        cx.error(
            &path.field("outcome"),
            "`outcome: value` needs `value`: add an expression such as `event.properties.total`",
        );
    }
    let site = if goal.status.is_some() { RuleSite::STEP } else { RuleSite::WHERE };
    let value = cx.optional_expression(goal.value.as_deref(), site, &path.field("value"));
    Some(Goal { trigger: trigger?, within: goal.within, value: value.ok()?, revenue: None, outcome: goal.outcome })
}

fn revenue_goal(goal: &GoalDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<Goal> {
    if goal.event.is_some() || goal.value.is_some() || goal.status.is_some() || goal.message.is_some() {
        cx.error(path, "`revenue` defines the event and its value: remove `event`, `value`, `status` and `message`");
    }
    let Some(revenue) = cx.shared.revenue.cloned() else {
        cx.error(&path.field("revenue"), "this needs a valid document with `kind: Revenue` and `id: default`");
        return None;
    };
    let pattern = EventPatternDocument {
        event: &revenue.orders.name,
        filter: goal.filter.as_ref(),
        matching: goal.matching,
        path,
    };
    Some(Goal {
        trigger: GoalTrigger::Event(Box::new(pattern::compile(&pattern, cx)?)),
        within: goal.within,
        value: Some(revenue.value.clone()),
        revenue: Some(revenue),
        outcome: GoalMetric::Value,
    })
}

fn check_status(status: MessageStatus, step: Option<&StepId>, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    let journey = Some(cx.journey.id.clone());
    cx.reporter.add_reference(
        &path.field("status"),
        ReferenceTarget::Reports { journey, step: step.cloned(), statuses: vec![status] },
    );
    if !MessageStatus::REPORTED.contains(&status) {
        let known = MessageStatus::REPORTED.map(MessageStatus::name).join("`, `");
        cx.error(&path.field("status"), format!("`{}` cannot be a goal: expected one of `{known}`", status.name()));
    }
    let messages = cx.journey.steps.iter().filter(|known| known.message.is_some());
    if let Some(step) = step.filter(|step| messages.clone().all(|known| known.id != **step)) {
        cx.report_unknown(
            &path.field("message"),
            "message step",
            step.as_str(),
            messages.map(|known| known.id.as_str()),
        );
    }
}

/// The hold-out, whose share is 0 if the journey has none.
pub(super) fn holdout(journey: &JourneyDocument, cx: &mut CompileContext<'_>) -> Holdout {
    let HoldoutDocument { share, experiment, seed } = journey.holdout.clone();
    let path = DocumentPath::root().field("holdout");
    if !(0.0..=1.0).contains(&share) {
        cx.error(&path.field("share"), format!("invalid share `{share}`: expected a number from 0 to 1, such as 0.05"));
    }
    for (field, word) in [("experiment", &experiment), ("seed", &seed)] {
        if let Some(word) = word {
            cx.check_word(&path.field(field), word);
        }
    }
    let experiment = experiment.unwrap_or_else(|| holdout_seed(&journey.id));
    Holdout { share, seed: seed.unwrap_or_else(|| experiment.clone()), experiment }
}
