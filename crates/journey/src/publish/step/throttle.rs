//! `throttle`.

use baton_rules::RulePlace;

use crate::document::step::throttle::{LIMIT_MAX, OverDocument, ThrottleDocument};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::throttle::{Over, Throttle};
use crate::step::{StepIndex, Target};
use crate::text::path::Path;

/// A throttle without a fault. `next` is the step that follows.
pub(crate) fn compile(
    document: &ThrottleDocument,
    next: Target,
    path: &Path,
    cx: &mut CompileContext<'_>,
) -> Option<Throttle> {
    let ThrottleDocument { key, limit, window, over } = document;
    if !(1..=LIMIT_MAX).contains(limit) {
        cx.fault(&path.field("limit"), format!("invalid limit `{limit}`: expected 1 to {LIMIT_MAX}"));
    }
    check_positive(Some(*window), &path.field("window"), cx);
    let over = match over {
        OverDocument::Defer => Over::Defer,
        OverDocument::Exit => Over::Exit,
        OverDocument::Skip => Over::Skip(behind(next, &path.field("over"), cx)),
    };
    let key = cx.expression_if(key.as_deref(), RulePlace::STEP, &path.field("key")).ok()?;
    Some(Throttle { key, limit: *limit, window: *window, over })
}

/// Where an enrolment goes on that passes over `next`.
fn behind(next: Target, path: &Path, cx: &mut CompileContext<'_>) -> Target {
    let Target::Step(StepIndex(index)) = next else {
        cx.fault(path, "there is no next step to skip: set `over` to `exit` or `defer`");
        return Target::End;
    };
    let step = &cx.journey.steps[usize::from(index)];
    if step.branch.is_some() || step.split.is_some() || step.goto.is_some() || step.exit.is_some() {
        let message = format!(
            "step `{}` cannot be skipped because it has no single next step: set `over` to `exit` or `defer`, or \
             insert another step before it",
            step.id
        );
        cx.fault(path, message);
    }
    let is_last = usize::from(index) + 1 == cx.journey.steps.len();
    let following = if is_last { Target::End } else { Target::Step(StepIndex(index + 1)) };
    cx.target_or(step.next.as_ref(), following, path)
}
