//! Makes `date` print UTC where the text after it says so, as in `{{ start | date: "%H:%M" }} UTC`. Otherwise it would
//! print the recipient's time under that label.

use crate::filters::date::prints_time;
use crate::syntax::expression::{FilterCall, FilteredExpression, LiquidExpression};
use crate::syntax::node::LiquidNode;
use crate::value::LiquidValue;

/// The longest text between the day and the time of one value, such as `T` or ` at `.
const SEPARATOR_BYTES_MAX: usize = 6;

/// Passes `"UTC"` to each time with such a label, and to the day that is printed just before it.
pub(super) fn apply(nodes: &mut [LiquidNode]) {
    let mut is_labelled = false;
    let mut wants_day = false;
    for node in nodes.iter_mut().rev() {
        match node {
            LiquidNode::Text { text, .. } => {
                is_labelled = begins_with_label(text);
                wants_day &= text.len() <= SEPARATOR_BYTES_MAX;
            }
            LiquidNode::Output(value) | LiquidNode::Assign(_, value) => {
                let is_labelled = std::mem::take(&mut is_labelled) || appends_label(value);
                let call = value.calls.iter_mut().rfind(|call| call.filter.name == "date");
                let call =
                    call.filter(|call| has_time(call).is_some_and(|time| if time { is_labelled } else { wants_day }));
                wants_day = call.is_some();
                if let Some(call) = call {
                    call.arguments.push(LiquidExpression::Literal(LiquidValue::text("UTC")));
                }
            }
            _ => (is_labelled, wants_day) = (false, false),
        }
    }
}

/// Whether a call prints a time of day. Returns `None` if it names a zone, or computes its format.
fn has_time(call: &FilterCall) -> Option<bool> {
    let [format] = &call.arguments[..] else { return None };
    Some(prints_time(&format.literal()?.to_text()))
}

fn appends_label(value: &FilteredExpression) -> bool {
    let appended =
        value.calls.last().filter(|call| call.filter.name == "append").and_then(|call| call.arguments.first());
    appended.and_then(LiquidExpression::literal).is_some_and(|text| begins_with_label(&text.to_text()))
}

/// Whether a text begins with `Z`, `UTC` or `GMT` without an offset, apart from a closing HTML tag.
fn begins_with_label(text: &str) -> bool {
    let text = text.strip_prefix("</").and_then(|tag| tag.split_once('>')).map_or(text, |(_, rest)| rest);
    let spaced = text.trim_start_matches([' ', '(']);
    let rest = text.strip_prefix('Z').or_else(|| spaced.strip_prefix("UTC")).or_else(|| spaced.strip_prefix("GMT"));
    rest.is_some_and(|rest| {
        let has_offset =
            rest.strip_prefix(['+', '-', '−']).is_some_and(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        !rest.starts_with(char::is_alphabetic) && !has_offset
    })
}
