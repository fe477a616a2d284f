//! Validates and compiles the `learn` and `guardrails` fields of a `split` step.

use baton_learning::guardrail::Guardrail;
use baton_learning::to_f64;
use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::FitId;

use crate::document::step::split::{
    FLOOR_DEFAULT, FitApproval, GROUPS_MAX, GuardrailsDocument, LearnDocument, SplitDocument,
};
use crate::publish::compile_context::CompileContext;
use crate::step::split::{SplitAdaptation, SplitLearning};
use crate::text::path::DocumentPath;

/// The minimum of `floor` and of a guardrail's limit. A fit cannot store finer weights.
const SHARE_MIN: f64 = 0.000_1;

/// Returns `None` if the split has neither `learn` nor `guardrails`, or is invalid.
pub(super) fn compile(
    split: &SplitDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<SplitAdaptation> {
    let learn = split.learn.as_ref().map(|document| learn(document, split, path, cx));
    let guardrails = split.guardrails.as_ref().map(|document| guardrails(document, &path.field("guardrails"), cx));
    if learn.is_none() && guardrails.is_none() {
        return None;
    }
    let name = &split.experiment;
    let at = path.field("experiment");
    let steps = cx.journey.steps.iter().filter(|step| step.split.as_ref().is_some_and(|it| it.experiment == *name));
    if steps.count() > 1 {
        cx.error(
            &at,
            format!("with `learn` or `guardrails`, only one step can have the experiment `{name}`: rename one"),
        );
    }
    let id = FitId::new(&format!("{}/{name}", cx.journey.id)).map_err(|error| cx.error(&at, error.to_string())).ok()?;
    Some(SplitAdaptation {
        id,
        learn: learn.filter(|_| split.winner.is_none()),
        guardrails: guardrails.unwrap_or_default(),
    })
}

fn learn(
    document: &LearnDocument,
    split: &SplitDocument,
    step: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> SplitLearning {
    let path = step.field("learn");
    let variants = to_f64(split.variants.len().max(1) as u64);
    if cx.journey.goal.as_ref().is_none_or(|goal| goal.within.or(cx.journey.limits.max_age).is_none()) {
        cx.error(&path, "a split learns from the journey's goal: add a `goal` with `within`, such as `within: 14d`");
    }
    let day = CalendarSpan::from(jiff::Span::new().days(1));
    let every = document.every.unwrap_or(day);
    if every.nominal_seconds() < day.nominal_seconds() {
        cx.error(&path.field("every"), "observation windows end by the day: expected at least `1d`");
    }
    let floor = document.floor.unwrap_or(FLOOR_DEFAULT.min(0.5 / variants));
    if !(SHARE_MIN..1.0 / variants).contains(&floor) {
        let message =
            format!("invalid floor `{floor}`: expected at least {SHARE_MIN}, and less than 1/{variants}, such as 0.02");
        cx.error(&path.field("floor"), message);
    }
    for (index, _) in split.variants.iter().enumerate().filter(|(_, variant)| variant.weight <= 0.0) {
        let message = "nothing can be learned about a variant that nobody gets: give it a weight above 0, or remove it";
        cx.error(&step.field("variants").item(index).field("weight"), message);
    }
    cx.check_at_most(&path.field("by"), document.by.len(), "segments", GROUPS_MAX);
    for (index, segment) in document.by.iter().enumerate() {
        let at = path.field("by").item(index);
        if cx.check_segment(segment, &at) && document.by[..index].contains(segment) {
            cx.error(&at, format!("segment `{segment}` is listed twice: remove the duplicate"));
        }
    }
    SplitLearning { every, floor, by: document.by.clone(), is_automatic: document.approve == FitApproval::Automatic }
}

fn guardrails(document: &GuardrailsDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Vec<Guardrail> {
    let limits = [
        (MessageStatus::Unsubscribed, document.unsubscribed),
        (MessageStatus::Complained, document.complained),
        (MessageStatus::Bounced, document.bounced),
    ];
    let all: Vec<_> =
        limits.into_iter().filter_map(|(status, limit)| Some(Guardrail { status, limit: limit? })).collect();
    if all.is_empty() {
        cx.error(path, "no guardrail is specified: add one, such as `unsubscribed: 0.005`");
    }
    for Guardrail { status, limit } in all.iter().filter(|guardrail| !(SHARE_MIN..1.0).contains(&guardrail.limit)) {
        let message =
            format!("invalid rate `{limit}`: expected at least {SHARE_MIN} and less than 1, such as 0.005 for 0.5%");
        cx.error(&path.field(status.name()), message);
    }
    all
}
