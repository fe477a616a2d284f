//! Validates and compiles the `recommend` step of a journey.

use crate::document::step::recommend::{CANDIDATES_MAX, RecommendDocument, SHOWN_MAX};
use crate::publish::compile_context::CompileContext;
use crate::publish::journey::check_positive;
use crate::step::recommend::{RecommendStep, thousandths};
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &RecommendDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<RecommendStep> {
    let RecommendDocument { model, candidates, show, output, confidence_min, fallback, requires_approval, timeout } =
        document;
    cx.check_word(&path.field("model"), model);
    cx.check_word(&path.field("output"), output);
    cx.check_len(&path.field("candidates"), candidates.len(), "candidates", CANDIDATES_MAX);
    cx.check_at_most(&path.field("show"), show.len(), "values", SHOWN_MAX);
    check_positive(Some(*timeout), &path.field("timeout"), cx);
    if !candidates.contains(fallback) {
        cx.report_unknown(&path.field("fallback"), "candidate", fallback, candidates.iter().map(String::as_str));
    }
    if !(0.0..=1.0).contains(confidence_min) {
        cx.error(
            &path.field("confidence_min"),
            format!("invalid confidence `{confidence_min}`: expected a number from 0 to 1, such as 0.6"),
        );
    }
    if let Some(who) = requires_approval {
        let path = path.field("requires_approval");
        cx.check_word(&path, who);
        if who == model {
            cx.error(
                &path,
                format!("the model `{who}` cannot approve its own recommendation: name a person or a team"),
            );
        }
    }
    Some(RecommendStep {
        model: model.clone(),
        candidates: candidates.clone(),
        show: cx.bindings(show, &path.field("show"))?,
        output: output.clone(),
        confidence_min: thousandths(*confidence_min),
        fallback: fallback.clone(),
        requires_approval: requires_approval.clone(),
        timeout: *timeout,
    })
}
