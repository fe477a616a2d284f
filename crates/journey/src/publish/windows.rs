//! How far rules look back: never further than events are kept, or they would forget without saying so.
//!
//! Rules stand in many places of many kinds, also in those that other crates read, so the trees are searched for the words
//! that open a window.

use baton_model::span::Span;

use crate::document::{Body, Document};
use crate::error::Faults;
use crate::publish::{reporter, scores};
use crate::text::node::Node;
use crate::text::path::Path;

/// The words of rules that count events, of which `within` is the window.
const WORDS: [&str; 3] = ["did", "aggregate", "sequence"];

/// Notes windows that are longer than events are kept.
pub(crate) fn check(document: &Document, history: Span, faults: &mut Faults) {
    search(&document.tree, &Path::root(), &WORDS, &mut |path, within| {
        if within.nominal_seconds() > history.nominal_seconds() {
            let (within, history) = (within.short(), history.short());
            let message =
                format!("the window `{within}` exceeds the event retention period: expected at most `{history}`");
            reporter(document, faults).add(path, message);
        }
    });
    if let Some(days) = days_needed(document).filter(|days| *days > in_days(history)) {
        let days = days.ceil();
        let message = format!(
            "learning needs {days} days of events, for this period and the longest window of a signal, but they are kept for \
             `{}`: shorten one of the two, or raise `cluster.history_days`",
            history.short()
        );
        reporter(document, faults).add(&Path::root().join("predicts.within"), message);
    }
}

/// The days of history that a score needs to learn its points. `None` for any other document.
pub(crate) fn days_needed(document: &Document) -> Option<f64> {
    let Body::Score(score) = &document.body else { return None };
    let mut windows = Vec::new();
    search(&document.tree, &Path::root(), &[&WORDS[..], &["message"]].concat(), &mut |_, within| windows.push(within));
    let of_history = score.signals.iter().filter(|it| it.history.is_some()).map(|_| scores::days(scores::HISTORY_DAYS));
    Some(
        windows.into_iter().chain(of_history).map(in_days).fold(0.0, f64::max)
            + in_days(score.predicts.as_ref()?.within),
    )
}

fn in_days(span: Span) -> f64 {
    span.nominal_seconds() / scores::days(1).nominal_seconds()
}

/// Calls `seen` for every window of these words below a node.
fn search(node: &Node, path: &Path, words: &[&str], seen: &mut impl FnMut(&Path, Span)) {
    for (index, item) in node.items().iter().enumerate() {
        search(item, &path.item(index), words, seen);
    }
    for field in node.fields() {
        let at = path.field(&field.name);
        let within = field.value.get("within").filter(|_| words.contains(&field.name.as_str()));
        if let Some(span) = within.and_then(Node::as_str).and_then(|text| text.parse().ok()) {
            seen(&at.field("within"), span);
        }
        search(&field.value, &at, words, seen);
    }
}
