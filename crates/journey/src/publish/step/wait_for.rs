//! Validates and compiles the `wait_for` step of a journey.

use std::collections::BTreeMap;

use baton_model::text_id::StepId;
use baton_rules::{Expression, ReferenceTarget, RuleSite};

use crate::document::step::StepDocument;
use crate::document::step::wait_for::{BRANCHES_MAX, CAPTURE_MAX, SegmentChange, WaitBranchDocument, WaitForDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::pattern::{self, EventPatternDocument};
use crate::publish::step::inside_or_beside;
use crate::step::StepTarget;
use crate::step::wait_for::{OnRepeat, WaitBranch, WaitCondition, WaitForStep};
use crate::text::path::DocumentPath;

/// Compiles the step. `path` is that of the whole step, because the timeout may be set outside `wait_for`.
pub(crate) fn compile(
    document: &WaitForDocument,
    step: &StepDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<WaitForStep> {
    let inside = path.field("wait_for");
    let timeout = inside_or_beside(document.timeout.as_ref(), step.timeout.as_ref(), "timeout", path, cx).copied();
    let grace = inside_or_beside(document.grace.as_ref(), step.grace.as_ref(), "grace", path, cx).copied();
    let on_timeout = inside_or_beside(document.on_timeout.as_ref(), step.on_timeout.as_ref(), "on_timeout", path, cx);
    if on_timeout.is_some() && timeout.is_none() {
        cx.error(path, "`on_timeout` needs a `timeout`: add one, or remove `on_timeout`");
    }
    let parent_path = if step.on_timeout.is_some() { path } else { &inside };
    let on_timeout = cx.target_or(on_timeout, next, &parent_path.field("on_timeout"));
    let branches = branches(document, next, &inside, cx)?;
    let resets = branches.iter().any(|branch| branch.on_repeat == OnRepeat::Reset);
    if resets && timeout.is_none() {
        cx.error(&inside, "`on_repeat: reset` restarts the timeout, but there is none: add a `timeout`");
    }
    Some(WaitForStep { branches, timeout, on_timeout, grace })
}

/// Compiles the single inline condition, or the conditions in `branches`.
fn branches(
    document: &WaitForDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<Vec<WaitBranch>> {
    let own = WaitBranchDocument {
        event: document.event.clone(),
        filter: document.filter.clone(),
        matching: document.matching,
        when: document.when.clone(),
        message: document.message.clone(),
        status: document.status.clone(),
        segment: document.segment.clone(),
        then: document.then.clone(),
        capture: document.capture.clone(),
        on_repeat: document.on_repeat,
        edge: document.edge,
    };
    let Some(list) = &document.branches else {
        return branch(&own, next, path, cx).map(|branch| vec![branch]);
    };
    if own.has_any_field() {
        cx.error(
            path,
            "`wait_for` cannot have both its own condition and `branches`: move the condition into `branches`",
        );
    }
    let at = path.field("branches");
    cx.check_len(&at, list.len(), "branches", BRANCHES_MAX);
    let compiled: Vec<_> = list.iter().enumerate().map(|(index, one)| branch(one, next, &at.item(index), cx)).collect();
    compiled.into_iter().collect()
}

/// Compiles one condition with its target.
fn branch(
    document: &WaitBranchDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<WaitBranch> {
    let then = cx.target_or(document.then.as_ref(), next, &path.field("then"));
    let capture = capture(document.capture.as_ref(), path, cx);
    check_event_fields(document, path, cx);
    let condition = condition(document, path, cx)?;
    let on_repeat = document.on_repeat.unwrap_or_default();
    let edge = document.edge.unwrap_or_default();
    Some(WaitBranch { condition, then, capture: capture?, on_repeat, edge })
}

/// Compiles a condition, which must have exactly one of `event`, `when`, `message` and `segment`.
fn condition(document: &WaitBranchDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<WaitCondition> {
    let WaitBranchDocument { event, when, message, segment, .. } = document;
    match (event, when, message, segment) {
        (Some(event), None, None, None) => {
            let filter = document.filter.as_ref();
            let matching = document.matching;
            pattern::compile(&EventPatternDocument { event, filter, matching, path }, cx).map(WaitCondition::Event)
        }
        (None, Some(when), None, None) => cx.rule(when, RuleSite::WAIT, &path.field("when")).map(WaitCondition::When),
        (None, None, Some(step), None) => message_condition(document, step, path, cx),
        (None, None, None, Some(change)) => segment_condition(change, path, cx),
        _ => {
            cx.error(path, "a wait needs exactly one condition: `event`, `when`, `message` or `segment`");
            None
        }
    }
}

/// Compiles `message` together with `status`.
fn message_condition(
    document: &WaitBranchDocument,
    step: &StepId,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<WaitCondition> {
    let at = path.field("message");
    let StepTarget::Step(index) = cx.target(step, &at) else {
        return None;
    };
    if cx.journey.steps[usize::from(index.0)].message.is_none() {
        cx.error(&at, format!("step `{step}` does not send a message: expected the id of a `message` step"));
    }
    let statuses = document.status.as_ref().map_or_default(|status| status.0.clone());
    if statuses.is_empty() {
        cx.error(path, "waiting for a message needs a `status`, such as `status: [opened, clicked]`");
    }
    let journey = Some(cx.journey.id.clone());
    cx.reporter
        .add_reference(&at, ReferenceTarget::Reports { journey, step: Some(step.clone()), statuses: statuses.clone() });
    Some(WaitCondition::Message { step: index, statuses })
}

/// Compiles the `segment` field.
fn segment_condition(
    change: &SegmentChange,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<WaitCondition> {
    let (SegmentChange::Enters(id) | SegmentChange::Exits(id)) = change;
    if !cx.check_segment(id, &path.field("segment")) {
        return None;
    }
    Some(match change {
        SegmentChange::Enters(id) => WaitCondition::SegmentEnters(id.clone()),
        SegmentChange::Exits(id) => WaitCondition::SegmentExits(id.clone()),
    })
}

/// Reports fields that are set without the field that they require.
fn check_event_fields(document: &WaitBranchDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    let of_event = [
        ("where", document.filter.is_some()),
        ("match", document.matching.is_some()),
        ("capture", document.capture.is_some()),
        ("on_repeat", document.on_repeat.is_some()),
    ];
    if document.event.is_none() {
        for (field, _) in of_event.into_iter().filter(|(_, present)| *present) {
            cx.error(&path.field(field), format!("`{field}` can only be used with `event`: remove it"));
        }
    }
    if document.status.is_some() && document.message.is_none() {
        cx.error(&path.field("status"), "`status` can only be used with `message`: remove it");
    }
    if document.edge.is_some() && document.when.is_none() && document.message.is_none() {
        cx.error(&path.field("edge"), "`edge` can only be used with `when` or `message`: remove it");
    }
    if document.on_repeat == Some(OnRepeat::Reset) && document.then.is_some() {
        cx.error(
            &path.field("then"),
            "`then` has no effect because `on_repeat: reset` keeps the enrolment at this step: remove `then`, or use \
             `on_timeout`",
        );
    }
}

/// Compiles the `capture` field.
fn capture(
    document: Option<&BTreeMap<String, String>>,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<BTreeMap<String, Expression>> {
    let Some(document) = document else {
        return Some(BTreeMap::new());
    };
    let at = path.field("capture");
    cx.check_len(&at, document.len(), "values", CAPTURE_MAX);
    let compiled: Vec<_> = document
        .iter()
        .map(|(name, source)| {
            let expression = cx.expression(source, RuleSite::WHERE, &at.field(name));
            expression.map(|expression| (name.clone(), expression))
        })
        .collect();
    compiled.into_iter().collect()
}
