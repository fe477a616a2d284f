//! Finds the lists that a template adds up, with the `sum` filter or in a loop. The total of a digest's items is wrong
//! as soon as the digest has more items than it keeps.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::references::ReferenceTarget;
use baton_journey::step::digest::{DIGEST_FIELD, INCOMPLETE_SUM};
use baton_model::diagnostic::DiagnosticCode;
use baton_model::text_id::TemplateId;

use crate::names::BUILT_IN_FIELDS;
use crate::syntax::expression::{FilterCall, FilteredExpression, LiquidExpression, LiquidPath};
use crate::syntax::node::{IsEach, LiquidBody, LiquidNode, RenderTag};
use crate::syntax::walk::{SyntaxItem, walk};

/// Filters that turn a list into one of its items, or into something that is no list.
const REDUCING_FILTERS: [&str; 6] = ["find", "first", "join", "last", "size", "sum"];

/// How many `render` tags are followed from one part. Templates can render each other.
const RENDERS_MAX: usize = 64;

/// Returns the parts of a template.
type Bodies<'f, 'a> = &'f dyn Fn(&TemplateId) -> Vec<&'a LiquidBody>;

/// Returns the position of each sum over the items of a digest, or over a variable that a step may fill with them, and
/// of each use of a sum that the digest keeps.
pub(crate) fn find<'a>(body: &'a LiquidBody, bodies: Bodies<'_, 'a>) -> Vec<(usize, ReferenceTarget)> {
    let mut renders_left = RENDERS_MAX;
    Locals::default().sums(body, bodies, &mut renders_left)
}

/// Maps the local variables to the parts of `context` and `vars` that they have.
#[derive(Default, Clone)]
struct Locals<'a>(BTreeMap<&'a str, Vec<&'a str>>);

impl<'a> Locals<'a> {
    fn sums(
        mut self,
        body: &'a LiquidBody,
        bodies: Bodies<'_, 'a>,
        renders_left: &mut usize,
    ) -> Vec<(usize, ReferenceTarget)> {
        let mut found = Vec::new();
        walk(body, &mut |seen| match seen {
            SyntaxItem::Assignment(name, value) => {
                let is_whole = value.calls.iter().all(|call| !REDUCING_FILTERS.contains(&call.filter.name));
                let path = self.resolve(&value.value).filter(|_| is_whole);
                self.0.remove(name);
                self.0.extend(path.map(|path| (name, path)));
            }
            SyntaxItem::Loop(each) => {
                found.extend(self.list(&each.list).and_then(|list| Some((running_total(&each.body)?, list))));
            }
            SyntaxItem::Filtered(value) => {
                let reducing = value.calls.iter().find(|call| REDUCING_FILTERS.contains(&call.filter.name));
                let sum = reducing.filter(|call| call.filter.name == "sum");
                found.extend(sum.map(|call| call.at).zip(self.list(&value.value)));
            }
            SyntaxItem::Path(path) => {
                if let Some(["context", DIGEST_FIELD, "sums", name]) = self.resolve_path(path).as_deref()
                    && !BUILT_IN_FIELDS.contains(name)
                {
                    found.push((path.at, ReferenceTarget::DigestSum((*name).to_owned())));
                }
            }
            SyntaxItem::Render(render) => {
                let arguments = self.arguments(render);
                if !arguments.0.is_empty() && *renders_left > 0 {
                    *renders_left -= 1;
                    for body in bodies(&render.template) {
                        let sums = arguments.clone().sums(body, bodies, renders_left);
                        found.extend(sums.into_iter().map(|(_, list)| (render.at, list)));
                    }
                }
            }
            _ => {}
        });
        found
    }

    /// Returns the local variables of a rendered template.
    fn arguments(&self, render: &'a RenderTag) -> Self {
        let with = render.item.iter().filter(|(.., is_each)| *is_each == IsEach(false));
        let all =
            with.map(|(name, value, _)| (name, value)).chain(render.arguments.iter().map(|(name, it)| (name, it)));
        Self(all.filter_map(|(name, value)| Some((&**name, self.resolve(value)?))).collect())
    }

    /// Returns the path of a value within `context` or `vars`.
    fn resolve(&self, value: &'a LiquidExpression) -> Option<Vec<&'a str>> {
        if let LiquidExpression::Path(path) = value { self.resolve_path(path) } else { None }
    }

    fn resolve_path(&self, path: &'a LiquidPath) -> Option<Vec<&'a str>> {
        let names = path.names();
        let (root, rest) = names.split_first().filter(|_| names.len() > path.steps.len())?;
        match self.0.get(root) {
            Some(assigned) => Some([assigned, rest].concat()),
            None => ["context", "vars"].contains(root).then(|| names.clone()),
        }
    }

    /// Returns what adding up this value means, if it is one of the lists.
    fn list(&self, value: &'a LiquidExpression) -> Option<ReferenceTarget> {
        match self.resolve(value)?[..] {
            ["context", DIGEST_FIELD, "items"] => {
                Some(ReferenceTarget::Refusal(DiagnosticCode::InvalidTemplate, INCOMPLETE_SUM.to_owned()))
            }
            ["vars", name] | ["vars", name, "items"] => Some(ReferenceTarget::SumOfVariable(name.to_owned())),
            _ => None,
        }
    }
}

/// Returns the position of an addition whose result one round of a loop passes to the same addition in the next. Adding
/// a literal only counts the items that are shown.
fn running_total(body: &LiquidBody) -> Option<usize> {
    let mut assignments = Vec::new();
    let mut assigning = None;
    walk(body, &mut |seen| match seen {
        SyntaxItem::Assigned(name) => assigning = Some(&**name),
        SyntaxItem::Filtered(value) => assignments.extend(assigning.take().map(|name| (name, value))),
        _ => {}
    });
    // The variables that the value of a variable may come from, including itself.
    let sources = |name| {
        let mut sources = BTreeSet::from([name]);
        while let Some(read) = assignments
            .iter()
            .filter(|(name, _)| sources.contains(name))
            .flat_map(|(_, value)| locals(value))
            .find(|read| !sources.contains(read))
        {
            sources.insert(read);
        }
        sources
    };
    assignments.iter().filter(|(name, _)| !is_reset(body, name, &sources)).find_map(|(name, value)| {
        let is_fed_back = |term| local(term).is_some_and(|term| sources(term).contains(name));
        let mut additions = value.calls.iter().filter_map(|call| Some((call.at, terms(value, call)?)));
        additions.find(|(_, terms)| terms.iter().copied().any(is_fed_back)).map(|(at, _)| at)
    })
}

/// Whether every round of a loop gives a variable a value that does not depend on its last one.
fn is_reset<'a>(body: &'a LiquidBody, name: &'a str, sources: &impl Fn(&'a str) -> BTreeSet<&'a str>) -> bool {
    body.nodes.iter().any(|node| {
        matches!(node, LiquidNode::Assign(assigned, value)
            if **assigned == *name && locals(value).all(|read| !sources(read).contains(name)))
    })
}

/// Returns the two terms of an addition or a subtraction, unless one of them is a literal.
fn terms<'a>(value: &'a FilteredExpression, call: &'a FilterCall) -> Option<[&'a LiquidExpression; 2]> {
    let terms = [&value.value, call.arguments.first()?];
    (["plus", "minus"].contains(&call.filter.name) && terms.iter().all(|term| term.literal().is_none()))
        .then_some(terms)
}

/// Returns the local variables that a value reads whole.
fn locals(value: &FilteredExpression) -> impl Iterator<Item = &str> {
    value.calls.iter().flat_map(|call| &call.arguments).chain([&value.value]).filter_map(local)
}

fn local(value: &LiquidExpression) -> Option<&str> {
    let LiquidExpression::Path(path) = value else { return None };
    path.names().first().copied().filter(|_| path.steps.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compiled_part::CompiledPart;
    use crate::part::MessagePart;

    #[test]
    fn only_a_total_over_all_items_is_found() {
        let each = |body: &str| format!("{{% for item in ITEMS %}}{body}{{% endfor %}}");
        let rendered = CompiledPart::new(MessagePart::Text, "{{ rows | sum: 'total' }}").unwrap();
        for (source, expected) in [
            ("{{ ITEMS | map: 'total' | sum }}", 1),
            ("{% assign paid = ITEMS | where: 'paid' %}{{ paid | sum: 'total' }}", 1),
            (&each("{% assign total = total | plus: item.total %}"), 1),
            (&each("{% assign total = item.price | times: item.count | plus: total %}"), 1),
            (&each("{% assign left = left | minus: item.total %}"), 1),
            (&each("{% capture total %}{{ total | plus: item.total }}{% endcapture %}"), 1),
            (&each("{% assign next = total | plus: item.total %}{% assign total = next %}"), 1),
            ("{% assign all = context.digest %}{{ all.items | sum: 'total' }}", 1),
            (
                &each(
                    "{% if a %}{% assign t = item.total %}{% else %}{% assign t = t | plus: item.total %}{% endif %}",
                ),
                1,
            ),
            (&each("{% assign t = t | default: 0 %}{% assign t = t | plus: item.total %}"), 1),
            (&each("{% assign last = t %}{% assign t = last | plus: item.total %}"), 1),
            (&each("{% assign rise = item.total | minus: last %}{% assign last = item.total %}"), 0),
            ("{% assign all = context.digest %}{{ all.sums.net }}", 1),
            ("{% render 'total', rows: ITEMS %}", 1),
            ("{% render 'total', rows: context.lines %}", 0),
            (&each("{% assign net = item.net %}{% assign net = net | plus: item.tax %}{{ net | plus: fee }}"), 0),
            (&each("{% assign row = row | plus: 1 %}{{ item.lines | sum: 'price' }}"), 0),
            (&each("{% assign gross = item.net | plus: item.tax %}"), 0),
            ("{{ ITEMS[0].lines | sum: 'price' }} {{ context.lines | sum: 'price' }}", 0),
        ] {
            let compiled =
                CompiledPart::new(MessagePart::Text, &source.replace("ITEMS", "context.digest.items")).unwrap();
            assert_eq!(find(&compiled.body, &|_| vec![&rendered.body]).len(), expected, "{source}");
        }
    }
}
