//! Scores, with the points that their authors wrote or that their fits have learned.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_learning::Fit;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, FitId, ScoreId};
use baton_rules::{
    CountBounds, DidDocument, HasReferences, ReferenceTarget, Rule, RuleDocument, RuleNames, RuleReads, RuleSite,
    ScoreScale, ScoreSignal,
};

use crate::digest::DocumentDigest;
use crate::document::score::{PredictsDocument, ScoreDocument, SignalDocument};
use crate::document::{Document, DocumentBody, WORD_BYTES_MAX};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::publish::{models, reporter};
use crate::score::{Score, ScorePrediction};
use crate::text::node::YamlNode;
use crate::text::path::DocumentPath;

/// The longest window of `history`.
const HISTORY_DAYS: i32 = 270;

/// The rules that a `history` signal expands to, as (minimum number of events, window in days). Stored fits depend on
/// their order.
#[rustfmt::skip]
const HISTORY: [(u32, i32); 17] = [
    (1, 7), (1, 14), (1, 30), (1, 60), (1, 90), (1, 180), (1, HISTORY_DAYS),
    (2, HISTORY_DAYS), (3, HISTORY_DAYS), (5, HISTORY_DAYS), (10, HISTORY_DAYS), (20, HISTORY_DAYS),
    (2, 90), (4, 90), (8, 90), (2, 30), (4, 30),
];

/// Compiles the scores among `documents`. Invalid parts are reported and omitted.
pub(super) fn compile(
    documents: &[Document],
    names: &RuleNames<'_>,
    fits: &BTreeMap<FitId, Arc<Fit>>,
    errors: &mut DocumentErrors,
) -> BTreeMap<ScoreId, Score> {
    let mut scores = BTreeMap::new();
    for document in documents {
        let DocumentBody::Score(body) = &document.body else { continue };
        let mut reporter = reporter(document, errors);
        let mut signals = signals(body, names, &mut reporter);
        let prediction =
            body.predicts.as_ref().and_then(|predicts| prediction(document, body, predicts, &signals, &mut reporter));
        if body.predicts.is_none() && body.learn.is_some() {
            reporter.add(
                &DocumentPath::root().field("learn"),
                "there is nothing to learn: add `predicts`, or remove `learn`",
            );
        }
        let mut digest = DocumentDigest::from_documents(std::slice::from_ref(document));
        let mut scale = if body.predicts.is_some() { ScoreScale::Unfitted } else { ScoreScale::Points };
        let fit = fits.get(body.id.as_str()).map(Arc::as_ref);
        if let Some((fit, learned)) = fit.zip(prediction.as_ref().and_then(|prediction| prediction.points(fit))) {
            signals.iter_mut().zip(&learned.signals).for_each(|(signal, learned)| signal.points = learned.points);
            scale = ScoreScale::Chance { fit: fit.number, base: learned.base };
            digest = digest.with(DocumentDigest(u128::from(fit.based_on) + 1));
        }
        let rule = Arc::new(baton_rules::ScoreModel { id: body.id.clone(), signals, scale });
        scores.insert(body.id.clone(), Score { rule, prediction, digest });
    }
    scores
}

pub(super) fn in_days(span: CalendarSpan) -> f64 {
    span.nominal_seconds() / days(1).nominal_seconds()
}

pub(super) fn days(count: i32) -> CalendarSpan {
    jiff::Span::new().days(count).into()
}

fn prediction(
    document: &Document,
    body: &ScoreDocument,
    PredictsDocument { event, not, within }: &PredictsDocument,
    signals: &[ScoreSignal],
    reporter: &mut DocumentReporter<'_>,
) -> Option<ScorePrediction> {
    let root = DocumentPath::root();
    let (every, is_automatic) = models::schedule(body.learn.as_ref(), reporter);
    if !within.is_positive() {
        reporter.add(&root.join("predicts.within"), "expected a positive duration, such as `90d`");
    }
    if event.is_some() == not.is_some() {
        reporter.add(&root.field("predicts"), "expected either `event` or `not`, with the name of an event");
    }
    let name = event.clone().or(not.clone())?;
    reporter.add_event_reference(&root.field("predicts").field(if event.is_some() { "event" } else { "not" }), &name);
    let windows =
        signals.iter().flat_map(|signal| signal.rule.references()).filter_map(|reference| match reference.referent {
            ReferenceTarget::EventWindow(span) | ReferenceTarget::MessageWindow(span) => Some(in_days(span)),
            _ => None,
        });
    let signals = document.tree.get("signals").map_or_default(YamlNode::items).iter();
    let rules = signals.filter_map(|signal| signal.get("when").or(signal.get("history")));
    Some(ScorePrediction {
        event: name,
        occurs: event.is_some(),
        within: *within,
        days_needed: (windows.fold(0.0, f64::max) + in_days(*within)).ceil(),
        every,
        is_automatic,
        digest: DocumentDigest::from_nodes(document.tree.get("predicts").into_iter().chain(rules)).to_string(),
    })
}

fn signals(body: &ScoreDocument, names: &RuleNames<'_>, reporter: &mut DocumentReporter<'_>) -> Vec<ScoreSignal> {
    let list = DocumentPath::root().field("signals");
    let is_learned = body.predicts.is_some();
    let mut all = Vec::<ScoreSignal>::new();
    let count: usize = body.signals.iter().map(|it| if it.history.is_some() { HISTORY.len() } else { 1 }).sum();
    if !(1..=baton_rules::ScoreModel::SIGNALS_MAX).contains(&count) {
        let most = baton_rules::ScoreModel::SIGNALS_MAX;
        let each = HISTORY.len();
        reporter.add(&list, format!("expected 1 to {most} rules, found {count} (each `history` counts as {each})"));
        return all;
    }
    for (index, written) in body.signals.iter().enumerate() {
        let path = list.item(index);
        if let Some(event) = &written.history {
            reporter.add_event_reference(&path.field("history"), event);
        }
        for (name, rule) in
            rules(written, is_learned).map_err(|message| reporter.add(&path, message)).unwrap_or_default()
        {
            let compiled = Rule::compile(&rule, RuleSite::SEGMENT, names);
            let compiled = if written.history.is_some() {
                compiled.ok()
            } else {
                reporter.record_result(&path.field("when"), compiled)
            };
            let Some(rule) = compiled else { continue };
            if is_learned && !reads_only_the_past(rule.reads()) {
                let message = "with `predicts`, a signal can only read events and messages, because Baton does not \
                    keep earlier traits, segments or consents: move this condition to the segment that reads the \
                    score";
                reporter.add(&path.field("when"), message);
            }
            let name = name.unwrap_or_else(|| rule.name().chars().take(WORD_BYTES_MAX / 4).collect());
            if all.iter().any(|known| known.name == name) {
                reporter.add(&path, format!("two signals are called `{name}`: remove one, or give it a `name`"));
                break;
            }
            all.push(ScoreSignal { name, rule, points: written.points.unwrap_or(0) });
        }
    }
    all
}

/// The rules of a signal, each with its name if it has one.
fn rules(signal: &SignalDocument, is_learned: bool) -> Result<Vec<(Option<String>, RuleDocument)>, &'static str> {
    match signal {
        SignalDocument { points: Some(_), .. } if is_learned => {
            Err("with `predicts`, Baton learns the points: remove `points`")
        }
        SignalDocument { history: Some(_), .. } if !is_learned => {
            Err("`history` needs learned points: add `predicts` to the score, or write `when` and `points`")
        }
        SignalDocument { points: None, .. } if !is_learned => {
            Err("the signal has no `points`: add them, or add `predicts` to the score to have them learned")
        }
        SignalDocument { name: Some(name), .. } if name.is_empty() || name.len() > WORD_BYTES_MAX => {
            Err("`name` is empty or too long: expected a few words")
        }
        SignalDocument { when: Some(rule), history: None, name, .. } => Ok(vec![(name.clone(), rule.clone())]),
        SignalDocument { when: None, history: Some(event), name: None, .. } => {
            Ok(HISTORY.into_iter().map(|(times, within)| history(event, times, within)).collect())
        }
        _ => Err("expected either `when`, with an optional `name`, or `history`"),
    }
}

fn history(event: &EventName, at_least: u32, within: i32) -> (Option<String>, RuleDocument) {
    let often = if at_least > 1 { format!(" at least {at_least} times") } else { String::new() };
    let times = Some(CountBounds { at_least: Some(at_least), ..CountBounds::default() });
    let did = DidDocument {
        event: event.clone(),
        filter: None,
        times,
        within: Some(days(within)),
        since: None,
        between: None,
        unsigned: None,
        name: None,
    };
    (Some(format!("{event}{often} within {within}d")), RuleDocument::Did(did))
}

/// Whether a rule can be evaluated as of an earlier time.
fn reads_only_the_past(reads: &RuleReads) -> bool {
    let RuleReads { events, all_events, sends, zone, now, .. } = reads.clone();
    *reads == RuleReads { events, all_events, sends, zone, now, ..RuleReads::default() }
}
