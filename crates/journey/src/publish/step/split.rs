//! Validates and compiles the `split` step of a journey.

mod adaptation;

use baton_rules::RuleSite;

use crate::document::step::split::{
    COVERAGE_DEFAULT, HASH_VERSION_DEFAULT, NamespaceDocument, SplitDocument, UnitDocument, VARIANTS_MAX, VARIANTS_MIN,
};
use crate::publish::compile_context::CompileContext;
use crate::step::split::{HashVersion, NamespaceRange, SplitStep, SplitUnit, SplitVariant};
use crate::text::path::DocumentPath;

/// How far the sum of the weights may differ from 1, so that thirds can be written as 0.3333.
const WEIGHT_SLACK: f64 = 0.000_5;

pub(crate) fn compile(document: &SplitDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<SplitStep> {
    check_weights(document, path, cx);
    let control = control(document, path, cx);
    let coverage = document.coverage.unwrap_or(COVERAGE_DEFAULT);
    if !(0.0..=1.0).contains(&coverage) {
        cx.error(&path.field("coverage"), format!("invalid coverage `{coverage}`: expected a number from 0 to 1"));
    }
    cx.check_word(&path.field("experiment"), &document.experiment);
    let hash_version = match document.hash_version.unwrap_or(HASH_VERSION_DEFAULT) {
        1 => HashVersion::V1,
        2 => HashVersion::V2,
        other => {
            cx.error(&path.field("hash_version"), format!("unknown hash version {other}: expected 1 or 2"));
            HashVersion::V2
        }
    };
    let namespace = document.namespace.as_ref().map(|part| namespace(part, &path.field("namespace"), cx));
    let list = path.field("variants");
    let mut variants = Vec::new();
    for (index, variant) in document.variants.iter().enumerate() {
        let then = cx.target(&variant.then, &list.item(index).field("then"));
        variants.push(SplitVariant { id: variant.id.clone(), weight: variant.weight, then });
    }
    let winner = roll_out(document, control, &mut variants, path, cx);
    let unit = match &document.unit {
        UnitDocument::Customer => SplitUnit::Customer,
        UnitDocument::Enrolment => SplitUnit::Enrolment,
        UnitDocument::Expression(source) => {
            SplitUnit::Expression(cx.expression(source, RuleSite::STEP, &path.field("unit"))?)
        }
    };
    let seed = document.seed.as_ref().unwrap_or(&document.experiment).clone();
    let experiment = document.experiment.clone();
    let adaptation = adaptation::compile(document, path, cx).map(Box::new);
    let split =
        SplitStep { experiment, variants, unit, namespace, coverage, control, winner, adaptation, seed, hash_version };
    if document.learn.is_some() && split.has_shared_units() {
        let message = "a split cannot learn from customers who share a unit: use `unit: customer` or `unit: enrolment`";
        cx.error(&path.field("unit"), message);
    }
    Some(split)
}

/// Checks that there are at least two variants, that their ids are unique, and that their weights add up to 1.
fn check_weights(document: &SplitDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) {
    let list = path.field("variants");
    if document.variants.len() < VARIANTS_MIN {
        cx.error(&list, "a split needs at least two variants");
    }
    cx.check_at_most(&list, document.variants.len(), "variants", VARIANTS_MAX);
    for (index, variant) in document.variants.iter().enumerate() {
        cx.check_word(&list.item(index).field("id"), &variant.id);
        if !(0.0..=1.0).contains(&variant.weight) {
            let message = format!("invalid weight `{}`: expected a number from 0 to 1", variant.weight);
            cx.error(&list.item(index).field("weight"), message);
        }
        if document.variants[..index].iter().any(|other| other.id == variant.id) {
            let message = format!("duplicate variant `{}`: choose a different id", variant.id);
            cx.error(&list.item(index).field("id"), message);
        }
    }
    let sum: f64 = document.variants.iter().map(|variant| variant.weight).sum();
    if (sum - 1.0).abs() > WEIGHT_SLACK && document.variants.len() >= VARIANTS_MIN {
        cx.error(&list, format!("the weights add up to {sum:.4}, but must add up to 1"));
    }
}

/// Returns the index of the control variant, which units outside the experiment also follow.
fn control(document: &SplitDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> usize {
    let Some(control) = &document.control else {
        return 0;
    };
    let position = document.variants.iter().position(|variant| variant.id == *control);
    if position.is_none() {
        let known = document.variants.iter().map(|variant| variant.id.as_str());
        cx.report_unknown(&path.field("control"), "variant", control, known);
    }
    position.unwrap_or(0)
}

/// The index of the `winner`, if there is one. Gives the variants the weights of its roll-out.
fn roll_out(
    document: &SplitDocument,
    control: usize,
    variants: &mut [SplitVariant],
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<usize> {
    let kept = document.keep_control.unwrap_or_default();
    let kept_at = path.field("keep_control");
    let Some(id) = &document.winner else {
        if document.keep_control.is_some() {
            cx.error(&kept_at, "`keep_control` can only be used with `winner`: add `winner`, or remove it");
        }
        return None;
    };
    let Some(winner) = variants.iter().position(|variant| variant.id == *id) else {
        cx.report_unknown(&path.field("winner"), "variant", id, variants.iter().map(|variant| variant.id.as_str()));
        return None;
    };
    if !(0.0..1.0).contains(&kept) {
        cx.error(&kept_at, format!("invalid share `{kept}`: expected a number from 0 to less than 1, such as 0.1"));
    } else if kept > 0.0 && winner == control {
        cx.error(&kept_at, format!("the winner `{id}` is the control, so there is nothing to compare: use 0"));
    }
    for (index, variant) in variants.iter_mut().enumerate() {
        variant.weight = match index {
            _ if index == winner => 1.0 - kept,
            _ if index == control => kept,
            _ => 0.0,
        };
    }
    Some(winner)
}

/// Compiles the `namespace` field.
fn namespace(document: &NamespaceDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> NamespaceRange {
    let NamespaceDocument { id, from, to } = document.clone();
    let share = 0.0..=1.0;
    if !share.contains(&from) || !share.contains(&to) || from >= to {
        cx.error(path, format!("invalid namespace range `{from}` to `{to}`: expected 0 ≤ `from` < `to` ≤ 1"));
    }
    NamespaceRange { id, from, to }
}
