//! Makes `date` print UTC where the text after it says so, as in `{{ start | date: "%H:%M" }} UTC`. Otherwise it would
//! print the recipient's time under that label.

use crate::syntax::expression::{FilterCall, FilteredExpression, LiquidExpression};
use crate::syntax::node::LiquidNode;
use crate::value::LiquidValue;

/// What ends the phrase to which a label applies.
const PHRASE_ENDS: [&str; 10] = ["\n", ". ", "(", ")", "<br", "</p>", "</div>", "</td>", "</li>", "</h"];

/// Passes `"UTC"` to each `date` without a zone in a phrase that has such a label. The phrase often has the day of that
/// time too, or the start of its period.
pub(super) fn apply(nodes: &mut [LiquidNode]) {
    let ends_phrase = |node: &LiquidNode| match node {
        LiquidNode::Text { text, .. } => PHRASE_ENDS.iter().any(|end| text.contains(end)),
        node => !matches!(node, LiquidNode::Output(_) | LiquidNode::Assign(..)),
    };
    for phrase in nodes.split_inclusive_mut(ends_phrase) {
        let is_labelled = phrase.iter().enumerate().any(|(index, node)| match (node, phrase.get(index + 1)) {
            (LiquidNode::Output(value), Some(LiquidNode::Text { text, .. })) if begins_with_label(text) => {
                has_date_without_zone(value)
            }
            (LiquidNode::Output(value) | LiquidNode::Assign(_, value), _) => {
                appends_label(value) && has_date_without_zone(value)
            }
            _ => false,
        });
        for node in phrase.iter_mut().filter(|_| is_labelled) {
            let (LiquidNode::Output(value) | LiquidNode::Assign(_, value)) = node else { continue };
            for call in value.calls.iter_mut().filter(|call| is_date_without_zone(call)) {
                call.arguments.push(LiquidExpression::Literal(LiquidValue::text("UTC")));
            }
        }
    }
}

fn is_date_without_zone(call: &FilterCall) -> bool {
    call.filter.name == "date" && call.arguments.len() == 1
}

fn has_date_without_zone(value: &FilteredExpression) -> bool {
    value.calls.iter().any(is_date_without_zone)
}

fn appends_label(value: &FilteredExpression) -> bool {
    let appended =
        value.calls.last().filter(|call| call.filter.name == "append").and_then(|call| call.arguments.first());
    appended.and_then(LiquidExpression::literal).is_some_and(|text| begins_with_label(&text.to_text()))
}

/// Whether a text begins with `Z`, `UTC` or `GMT` without an offset, apart from a closing HTML tag.
fn begins_with_label(text: &str) -> bool {
    let text = text.strip_prefix("</").and_then(|tag| tag.split_once('>')).map_or(text, |(_, rest)| rest);
    let spaced = text.trim_start_matches("&nbsp;").trim_start_matches([' ', '\u{a0}', '(']);
    let rest = text.strip_prefix('Z').or_else(|| spaced.strip_prefix("UTC")).or_else(|| spaced.strip_prefix("GMT"));
    rest.is_some_and(|rest| {
        let has_offset =
            rest.strip_prefix(['+', '-', '−']).is_some_and(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        !rest.starts_with(char::is_alphabetic) && !has_offset
    })
}
