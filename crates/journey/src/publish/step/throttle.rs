//! Validates and compiles the `throttle` step of a journey.

use baton_rules::RuleSite;

use crate::document::step::throttle::{LIMIT_MAX, OverLimitDocument, ThrottleDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::throttle::{OverLimit, ThrottleStep};
use crate::step::{StepIndex, StepTarget};
use crate::text::path::DocumentPath;

/// Compiles the step. `next` is the step that follows.
pub(crate) fn compile(
    document: &ThrottleDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<ThrottleStep> {
    let ThrottleDocument { key, limit, window, over } = document;
    if !(1..=LIMIT_MAX).contains(limit) {
        cx.error(&path.field("limit"), format!("invalid limit `{limit}`: expected 1 to {LIMIT_MAX}"));
    }
    check_positive(Some(*window), &path.field("window"), cx);
    let over = match over {
        OverLimitDocument::Defer => OverLimit::Defer,
        OverLimitDocument::Exit => OverLimit::Exit,
        OverLimitDocument::Skip => OverLimit::Skip(target_after(next, &path.field("over"), cx)),
    };
    let key = cx.optional_expression(key.as_deref(), RuleSite::STEP, &path.field("key")).ok()?;
    Some(ThrottleStep { key, limit: *limit, window: *window, over })
}

/// Returns where an enrolment continues if it skips `next`.
fn target_after(next: StepTarget, path: &DocumentPath, cx: &mut CompileContext<'_>) -> StepTarget {
    let StepTarget::Step(StepIndex(index)) = next else {
        cx.error(path, "there is no next step to skip: set `over` to `exit` or `defer`");
        return StepTarget::End;
    };
    let step = &cx.journey.steps[usize::from(index)];
    if step.branch.is_some() || step.split.is_some() || step.goto.is_some() || step.exit.is_some() {
        let message = format!(
            "step `{}` cannot be skipped because it has no single next step: set `over` to `exit` or `defer`, or \
             insert another step before it",
            step.id
        );
        cx.error(path, message);
    }
    let is_last = usize::from(index) + 1 == cx.journey.steps.len();
    let following = if is_last { StepTarget::End } else { StepTarget::Step(StepIndex(index + 1)) };
    cx.target_or(step.next.as_ref(), following, path)
}
