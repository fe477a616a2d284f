//! Validates and compiles `approval` and `escalate` steps.

use baton_model::text_id::StepId;

use crate::document::step::approval::{ApprovalDocument, SHOWN_MAX};
use crate::document::step::escalate::{EscalateDocument, EscalateUntilDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::StepTarget;
use crate::step::approval::ApprovalStep;
use crate::text::path::DocumentPath;

/// Compiles an `escalate` step. The enrolment continues at `next` whatever the person responds.
pub(crate) fn compile_escalation(
    document: &EscalateDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ApprovalStep> {
    let EscalateDocument { to, payload, pause, pause_customer, until } = document;
    if pause.is_some() && *pause_customer {
        cx.error(&path.field("pause_customer"), "this also holds transactional messages: remove either it or `pause`");
    }
    cx.check_word(&path.field("to"), to);
    let timeout = match until {
        EscalateUntilDocument::Resolved => None,
        EscalateUntilDocument::For(span) => Some(*span),
    };
    check_positive(timeout, &path.field("until"), cx);
    cx.check_at_most(&path.field("payload"), payload.len(), "values", SHOWN_MAX);
    let show = cx.bindings(payload, &path.field("payload"))?;
    let on_reject = Some(next);
    let on_timeout = Some(next);
    let who = to.clone();
    let pauses_customer = *pause_customer;
    Some(ApprovalStep {
        assignee: who,
        show,
        timeout,
        on_approve: next,
        on_reject,
        on_timeout,
        pauses_customer,
        is_escalation: true,
        pauses_messages: pause.is_some(),
    })
}

/// Compiles an `approval` step. `next` is the step that follows.
pub(crate) fn compile(
    document: &ApprovalDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ApprovalStep> {
    let ApprovalDocument { who, show, timeout, on_approve, on_reject, on_timeout } = document;
    cx.check_word(&path.field("who"), who);
    check_positive(*timeout, &path.field("timeout"), cx);
    if on_timeout.is_some() && timeout.is_none() {
        cx.error(&path.field("on_timeout"), "`on_timeout` needs a `timeout`: add one, or remove `on_timeout`");
    }
    cx.check_at_most(&path.field("show"), show.len(), "values", SHOWN_MAX);
    let on_approve = cx.target_or(on_approve.as_ref(), next, &path.field("on_approve"));
    let mut target =
        |id: &Option<StepId>, field| -> Option<StepTarget> { id.as_ref().map(|id| cx.target(id, &path.field(field))) };
    let on_reject = target(on_reject, "on_reject");
    let on_timeout = target(on_timeout, "on_timeout");
    let show = cx.bindings(show, &path.field("show"))?;
    Some(ApprovalStep {
        assignee: who.clone(),
        show,
        timeout: *timeout,
        on_approve,
        on_reject,
        on_timeout,
        pauses_customer: false,
        is_escalation: false,
        pauses_messages: false,
    })
}
