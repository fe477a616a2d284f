//! Validates and compiles the steps of a journey, and resolves their targets.

use baton_model::text_id::{PurposeId, TopicId};

use crate::document::DocumentKind;
use crate::document::journey::ExitMeaning;
use crate::document::step::start_journey::StartJourneyWaitDocument;
use crate::document::step::{
    FACTOR_DEFAULT, MAX_BACKOFF_DEFAULT, OnErrorDocument, RETRIES_MAX, RetryDocument, StepDocument,
};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::exit::ExitStep;
use crate::step::{JourneyStep, OnStepError, StepIndex, StepKind, StepRetry, StepTarget};
use crate::text::path::DocumentPath;

mod add_or_remove;
mod approval;
mod branch;
pub(super) mod call;
mod delay;
mod digest;
mod emit;
mod message;
mod recommend;
mod split;
mod start_journey;
mod throttle;
mod time_window;
mod update_profile;
mod wait_for;

/// Compiles all steps. Returns `None` if any is invalid.
pub(crate) fn compile_all(documents: &[StepDocument], cx: &mut CompileContext<'_>) -> Option<Vec<JourneyStep>> {
    check_ids(documents, cx);
    let compiled: Vec<_> =
        (0..=u16::MAX).zip(documents).map(|(index, document)| compile(index, document, cx)).collect();
    let mut steps: Vec<JourneyStep> = compiled.into_iter().collect::<Option<_>>()?;
    for (index, document) in documents.iter().enumerate() {
        if let Some(body) =
            document.start_journey.as_ref().filter(|body| body.wait == StartJourneyWaitDocument::UntilExit)
        {
            start_journey::add_wait_steps(&mut steps, index, body, cx)?;
        }
    }
    Some(steps)
}

/// Reports duplicate step ids.
fn check_ids(documents: &[StepDocument], cx: &mut CompileContext<'_>) {
    for (index, document) in documents.iter().enumerate() {
        if let Some(first) = documents[..index].iter().position(|other| other.id == document.id) {
            let path = DocumentPath::root().field("steps").item(index).field("id");
            cx.error(
                &path,
                format!("step id `{}` is already used by steps[{first}]: choose a different id", document.id),
            );
        }
    }
}

/// Compiles one step.
fn compile(index: u16, document: &StepDocument, cx: &mut CompileContext<'_>) -> Option<JourneyStep> {
    let path = DocumentPath::root().field("steps").item(usize::from(index));
    let following = if usize::from(index) + 1 < cx.journey.steps.len() {
        StepTarget::Step(StepIndex(index + 1))
    } else {
        StepTarget::End
    };
    let next = cx.target_or(document.next.as_ref(), following, &path.field("next"));
    if let Some(name) = &document.name {
        cx.check_word(&path.field("name"), name);
    }
    let kind = compile_kind(document, next, &path, cx);
    let on_error = on_error(document, &path, cx);
    let kind = kind?;
    check_common(document, &kind, &path, cx);
    Some(JourneyStep { id: document.id.clone(), name: document.name.clone(), next, on_error: on_error?, kind })
}

/// Compiles the type-specific part of a step.
fn compile_kind(
    document: &StepDocument,
    next: StepTarget,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<StepKind> {
    if let Some(body) = &document.message {
        return message::compile(body, &path.field("message"), cx).map(Box::new).map(StepKind::Message);
    }
    if let Some(body) = &document.delay {
        return delay::compile(body, &path.field("delay"), cx).map(StepKind::Delay);
    }
    if let Some(body) = &document.time_window {
        return Some(StepKind::TimeWindow(time_window::compile(body, &path.field("time_window"), cx)));
    }
    if let Some(body) = &document.wait_for {
        return wait_for::compile(body, document, next, path, cx).map(StepKind::WaitFor);
    }
    if let Some(body) = &document.branch {
        return branch::compile(body, &path.field("branch"), cx).map(StepKind::Branch);
    }
    if let Some(body) = &document.split {
        return split::compile(body, &path.field("split"), cx).map(StepKind::Split);
    }
    if let Some(body) = &document.digest {
        return digest::compile(body, &path.field("digest"), cx).map(StepKind::Digest);
    }
    if let Some(body) = &document.throttle {
        return throttle::compile(body, next, &path.field("throttle"), cx).map(StepKind::Throttle);
    }
    if let Some(body) = &document.approval {
        return approval::compile(body, next, &path.field("approval"), cx).map(StepKind::Approval);
    }
    if let Some(body) = &document.escalate {
        return approval::compile_escalation(body, next, &path.field("escalate"), cx).map(StepKind::Approval);
    }
    if let Some(body) = &document.recommend {
        return recommend::compile(body, &path.field("recommend"), cx).map(StepKind::Recommend);
    }
    if let Some(body) = &document.call {
        return call::compile(body, next, &path.field("call"), cx).map(Box::new).map(StepKind::Call);
    }
    compile_immediate(document, path, cx)
}

/// Compiles the types of step that never wait.
fn compile_immediate(document: &StepDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<StepKind> {
    if let Some(body) = &document.update_profile {
        return update_profile::compile(body, &path.field("update_profile"), cx).map(StepKind::UpdateProfile);
    }
    let taxonomy = cx.shared.names.taxonomy;
    if let Some(body) = &document.consent {
        let known: Vec<&str> = taxonomy.purposes.keys().map(PurposeId::as_str).collect();
        let compiled = add_or_remove::compile(body, DocumentKind::Purpose, &known, &path.field("consent"), cx);
        return compiled.map(StepKind::Consent);
    }
    if let Some(body) = &document.subscription {
        let known: Vec<&str> = taxonomy.topics.keys().map(TopicId::as_str).collect();
        let compiled = add_or_remove::compile(body, DocumentKind::Topic, &known, &path.field("subscription"), cx);
        return compiled.map(StepKind::Subscription);
    }
    if let Some(body) = &document.list {
        return add_or_remove::compile_list(body, &path.field("list"), cx).map(StepKind::List);
    }
    if let Some(body) = &document.emit {
        return emit::compile(body, &path.field("emit"), cx).map(StepKind::Emit);
    }
    if let Some(body) = &document.start_journey {
        return start_journey::compile(body, &path.field("start_journey"), cx).map(StepKind::Emit);
    }
    if let Some(body) = &document.goto {
        return Some(StepKind::Goto(cx.target(&body.to, &path.field("goto"))));
    }
    let body = document.exit.as_ref()?;
    cx.check_word(&path.field("exit"), &body.reason);
    Some(StepKind::Exit(ExitStep { reason: body.reason.clone(), goal: body.meaning == Some(ExitMeaning::Goal) }))
}

/// Reports common fields that do not apply to the step's type.
fn check_common(document: &StepDocument, kind: &StepKind, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    let leaves_by = match kind {
        StepKind::Branch(_) => Some("continues at the target of a case or of `else`"),
        StepKind::Split(_) => Some("continues at the target of a variant"),
        StepKind::Goto(_) => Some("continues at the target of `goto`"),
        StepKind::Exit(_) => Some("ends the enrolment"),
        _ => None,
    };
    if let Some(explanation) = leaves_by.filter(|_| document.next.is_some()) {
        cx.error(&path.field("next"), format!("`next` has no effect because this step {explanation}: remove `next`"));
    }
    if !matches!(kind, StepKind::WaitFor(_)) {
        let beside = [
            ("timeout", document.timeout.is_some()),
            ("on_timeout", document.on_timeout.is_some()),
            ("grace", document.grace.is_some()),
        ];
        for (field, _) in beside.into_iter().filter(|(_, present)| *present) {
            cx.error(&path.field(field), format!("a step-level `{field}` can only be used with `wait_for`: remove it"));
        }
    }
    let fails = matches!(
        kind,
        StepKind::Delay(_)
            | StepKind::WaitFor(_)
            | StepKind::Split(_)
            | StepKind::UpdateProfile(_)
            | StepKind::List(_)
            | StepKind::Emit(_)
            | StepKind::Digest(_)
            | StepKind::Throttle(_)
            | StepKind::Approval(_)
            | StepKind::Recommend(_)
    );
    if document.on_error.is_some() && !fails {
        let instead = match kind {
            StepKind::Message(_) => "use `on_failed` instead",
            StepKind::Call(_) => "use `on_4xx` and `on_timeout` instead",
            _ => "remove it",
        };
        let message = format!("`on_error` does not apply to `{}` steps: {instead}", kind.name());
        cx.error(&path.field("on_error"), message);
    }
}

/// Compiles `on_error` together with `retry`.
fn on_error(document: &StepDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<OnStepError> {
    let retries = matches!(document.on_error, Some(OnErrorDocument::Retry));
    match &document.retry {
        Some(_) if !retries => {
            cx.error(
                &path.field("retry"),
                "`retry` can only be used with `on_error: retry`: add that, or remove `retry`",
            );
        }
        None if retries => {
            let message = "`on_error: retry` needs retry settings: add a field such as `retry: {max: 3, backoff: 1h}` \
                           to the step";
            cx.error(&path.field("on_error"), message);
        }
        None | Some(_) => (),
    }
    Some(match document.on_error.clone().unwrap_or_default() {
        OnErrorDocument::Exit => OnStepError::Exit,
        OnErrorDocument::Continue => OnStepError::Continue,
        OnErrorDocument::Goto(id) => OnStepError::Goto(cx.target(&id, &path.field("on_error"))),
        OnErrorDocument::Retry => OnStepError::Retry(retry(document.retry.as_ref()?, &path.field("retry"), cx)?),
    })
}

/// Compiles `retry`.
fn retry(document: &RetryDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<StepRetry> {
    let factor = document.factor.unwrap_or(FACTOR_DEFAULT);
    if !(1..=RETRIES_MAX).contains(&document.max) {
        cx.error(
            &path.field("max"),
            format!("invalid number of retries `{}`: expected 1 to {RETRIES_MAX}", document.max),
        );
    }
    if factor < 1.0 {
        cx.error(
            &path.field("factor"),
            format!("a factor of `{factor}` would shorten the wait between retries: expected 1 or more"),
        );
    }
    check_positive(Some(document.backoff), &path.field("backoff"), cx);
    check_positive(document.max_backoff, &path.field("max_backoff"), cx);
    let max_backoff = document.max_backoff.or_else(|| MAX_BACKOFF_DEFAULT.parse().ok())?;
    Some(StepRetry { max: document.max, backoff: document.backoff, factor, max_backoff })
}

/// Returns a field that may be set either inside a step's type key or beside it. Setting both is an error.
pub(crate) fn inside_or_beside<'a, T>(
    inside: Option<&'a T>,
    beside: Option<&'a T>,
    field: &str,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<&'a T> {
    if inside.is_some() && beside.is_some() {
        cx.error(
            &path.field(field),
            format!("`{field}` is set both on the step and inside `wait_for`: keep only the one on the step"),
        );
    }
    beside.or(inside)
}
