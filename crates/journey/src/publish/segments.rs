//! Compiles segments and sorts them into evaluation order: each comes after the segments that its rule reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::text_id::{ScoreId, SegmentId};
use baton_rules::{Rule, RuleNames, RuleSite};

use crate::digest::DocumentDigest;
use crate::document::segment::SegmentDocument;
use crate::document::{Document, DocumentBody};
use crate::error::DocumentErrors;
use crate::publish::reporter;
use crate::score::Score;
use crate::segment::Segment;
use crate::text::path::DocumentPath;

/// Returns the `compiled` segments and the valid ones among `documents`, in evaluation order.
pub(crate) fn compile(
    compiled: &[Arc<Segment>],
    documents: &[Document],
    names: &RuleNames<'_>,
    scores: &BTreeMap<ScoreId, Score>,
    errors: &mut DocumentErrors,
) -> Vec<Arc<Segment>> {
    let readable = scores.iter().map(|(id, score)| (id.clone(), Arc::clone(&score.rule))).collect();
    let names = RuleNames { scores: Some(&readable), ..*names };

    let mut compiled: BTreeMap<_, _> = compiled.iter().map(|known| (known.id.clone(), Arc::clone(known))).collect();
    for document in documents {
        if let DocumentBody::Segment(body) = &document.body
            && let Some(rule) = compile_rule(document, body, &names, errors)
        {
            // The digest includes the scores, so that new points make every customer re-evaluate the segment.
            let read = rule.scores().into_iter().map(|id| scores[&id].digest);
            let digest =
                read.fold(DocumentDigest::from_documents(std::slice::from_ref(document)), DocumentDigest::with);
            compiled.insert(body.id.clone(), Arc::new(Segment { id: body.id.clone(), rule, digest }));
        }
    }
    let (order, cycle) =
        sort(compiled.iter().map(|(id, segment)| (id.clone(), segment.rule.reads().segments.clone())).collect());
    report_cycle(documents, &cycle, errors);
    order.into_iter().filter_map(|id| compiled.remove(&id)).collect()
}

/// Compiles the rule of one segment.
fn compile_rule(
    document: &Document,
    body: &SegmentDocument,
    names: &RuleNames<'_>,
    errors: &mut DocumentErrors,
) -> Option<Rule> {
    let mut reporter = reporter(document, errors);
    let path = DocumentPath::root().field("rule");
    let rule = reporter.record_result(&path, Rule::compile(&body.rule, RuleSite::SEGMENT, names))?;
    if rule.reads().all_segments {
        let message = "a segment's rule cannot read `customer.segments`: use `segment: <id>` for each segment that it \
                 depends on";
        reporter.add(&path, message);
        return None;
    }
    Some(rule)
}

/// Sorts segments topologically. Returns the sorted ids, and the dependencies of the segments that a cycle kept from
/// being sorted.
fn sort(
    mut needs: BTreeMap<SegmentId, BTreeSet<SegmentId>>,
) -> (Vec<SegmentId>, BTreeMap<SegmentId, BTreeSet<SegmentId>>) {
    let mut order = Vec::new();
    loop {
        let waits = |need: &SegmentId| needs.contains_key(need);
        let ready: Vec<_> =
            needs.iter().filter(|(_, named)| !named.iter().any(waits)).map(|(id, _)| id.clone()).collect();
        if ready.is_empty() {
            return (order, needs);
        }
        needs.retain(|id, _| !ready.contains(id));
        order.extend(ready);
    }
}

/// Reports one dependency cycle, and lists the segments along it.
fn report_cycle(documents: &[Document], cycle: &BTreeMap<SegmentId, BTreeSet<SegmentId>>, errors: &mut DocumentErrors) {
    let Some(mut id) = cycle.keys().next() else {
        return;
    };
    let mut chain: Vec<&SegmentId> = Vec::new();
    while !chain.contains(&id) {
        chain.push(id);
        let next = cycle[id].iter().find(|need| cycle.contains_key(*need));
        id = next.expect("every unsorted segment depends on another unsorted one");
    }
    chain.drain(..chain.iter().position(|step| *step == id).unwrap_or(0));
    let names: Vec<_> = chain.iter().chain([&id]).map(|id| format!("`{id}`")).collect();
    let message =
        format!("the segments {} depend on each other in a cycle: remove one of the references", names.join(" → "));
    let is_first = |document: &&Document| matches!(&document.body, DocumentBody::Segment(body) if body.id == *id);
    if let Some(document) = documents.iter().find(is_first) {
        reporter(document, errors).add(&DocumentPath::root().field("rule"), message);
    }
}
