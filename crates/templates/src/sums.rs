//! Finds the lists that a template adds up, with the `sum` filter or in a loop. The total of a digest's items is wrong
//! as soon as the digest has more items than it keeps.

use std::collections::BTreeMap;

use baton_journey::references::ReferenceTarget;
use baton_journey::step::digest::{DIGEST_FIELD, INCOMPLETE_SUM};
use baton_model::diagnostic::DiagnosticCode;

use crate::syntax::expression::{FilteredExpression, LiquidExpression};
use crate::syntax::node::LiquidBody;
use crate::syntax::walk::{SyntaxItem, walk};

/// Filters that turn a list into one of its items, or into something that is no list.
const REDUCING_FILTERS: [&str; 6] = ["find", "first", "join", "last", "size", "sum"];

/// Returns the position of each sum over the items of a digest, or over a variable that a step may fill with them.
pub(crate) fn find(body: &LiquidBody) -> Vec<(usize, ReferenceTarget)> {
    let mut lists = Lists::default();
    let mut found = Vec::new();
    walk(body, &mut |seen| match seen {
        SyntaxItem::Assignment(name, value) => {
            let is_whole = value.calls.iter().all(|call| !REDUCING_FILTERS.contains(&call.filter.name));
            let list = lists.source(&value.value).filter(|_| is_whole);
            lists.assigned.remove(name);
            lists.assigned.extend(list.map(|list| (name, list)));
        }
        SyntaxItem::Loop(each) => {
            let Some(list) = lists.source(&each.list) else { return };
            walk(&each.body, &mut |seen| {
                if let SyntaxItem::Assignment(name, value) = seen {
                    found.extend(running_total(name, value).map(|at| (at, list.clone())));
                }
            });
        }
        SyntaxItem::Filtered(value) => {
            let reducing = value.calls.iter().find(|call| REDUCING_FILTERS.contains(&call.filter.name));
            let sum = reducing.filter(|call| call.filter.name == "sum");
            found.extend(sum.map(|call| call.at).zip(lists.source(&value.value)));
        }
        _ => {}
    });
    found
}

/// The local variables that have one of the lists.
#[derive(Default)]
struct Lists<'a> {
    assigned: BTreeMap<&'a str, ReferenceTarget>,
}

impl Lists<'_> {
    /// Returns what adding up this value means, if it is one of the lists.
    fn source(&self, value: &LiquidExpression) -> Option<ReferenceTarget> {
        let LiquidExpression::Path(path) = value else { return None };
        let names = path.names();
        match names[..] {
            _ if names.len() <= path.steps.len() => None,
            ["context", DIGEST_FIELD, "items"] => {
                Some(ReferenceTarget::Refusal(DiagnosticCode::InvalidTemplate, INCOMPLETE_SUM.to_owned()))
            }
            ["vars", name] => Some(ReferenceTarget::SumOfVariable(name.to_owned())),
            [name] => self.assigned.get(name).cloned(),
            _ => None,
        }
    }
}

/// Returns the position of the addition in `assign total = total | plus: amount`. Adding a literal only counts the
/// items that are shown.
fn running_total(name: &str, value: &FilteredExpression) -> Option<usize> {
    let is_total = |value: &LiquidExpression| matches!(value, LiquidExpression::Path(path) if path.names() == [name]);
    let mut additions = value.calls.iter().filter(|call| ["plus", "minus"].contains(&call.filter.name));
    let addition = additions.find(|call| match call.arguments.first() {
        Some(amount) if is_total(amount) => value.value.literal().is_none(),
        Some(amount) => is_total(&value.value) && amount.literal().is_none(),
        None => false,
    });
    addition.map(|call| call.at)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compiled_part::CompiledPart;
    use crate::part::MessagePart;

    #[test]
    fn only_a_total_over_all_items_is_found() {
        let each = |body: &str| format!("{{% for item in ITEMS %}}{body}{{% endfor %}}");
        for (source, expected) in [
            ("{{ ITEMS | map: 'total' | sum }}", 1),
            ("{% assign paid = ITEMS | where: 'paid' %}{{ paid | sum: 'total' }}", 1),
            (&each("{% assign total = total | plus: item.total %}"), 1),
            (&each("{% assign total = item.price | times: item.count | plus: total %}"), 1),
            (&each("{% assign left = left | minus: item.total %}"), 1),
            (&each("{% assign row = row | plus: 1 %}{{ item.lines | sum: 'price' }}"), 0),
            (&each("{% assign gross = item.net | plus: item.tax %}"), 0),
            ("{{ ITEMS[0].lines | sum: 'price' }} {{ context.lines | sum: 'price' }}", 0),
        ] {
            let compiled =
                CompiledPart::new(MessagePart::Text, &source.replace("ITEMS", "context.digest.items")).unwrap();
            assert_eq!(find(&compiled.body).len(), expected, "{source}");
        }
    }
}
