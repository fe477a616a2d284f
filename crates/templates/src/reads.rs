//! Finds the variables that a template may read, so that only those are stored with its messages.
//!
//! The result is conservative: it covers all parts, languages and branches, and a name that the template assigns itself
//! still counts as the variable of that name.

use std::collections::BTreeSet;

use baton_model::selection::FieldSelection;
use baton_model::text_id::TemplateId;

use crate::filters::date::prints_time;
use crate::syntax::expression::{FilteredExpression, LiquidExpression, LiquidPath, PathStep};
use crate::syntax::node::LiquidBody;
use crate::syntax::walk::{SyntaxItem, walk};

/// What one template reads by itself.
#[derive(Debug, Default)]
pub(crate) struct TemplateReads {
    variables: FieldSelection,
    /// The templates that it renders. They see the same variables.
    templates: BTreeSet<TemplateId>,
    /// Whether it may print the time of day of a value other than the current time.
    has_time_format: bool,
}

impl TemplateReads {
    pub(crate) fn from_bodies<'a>(bodies: impl Iterator<Item = &'a LiquidBody>) -> Self {
        let mut reads = Self::default();
        for body in bodies {
            walk(body, &mut |seen| match seen {
                SyntaxItem::Path(path) => reads.add(path),
                SyntaxItem::Filtered(value) => reads.add_dates(value),
                SyntaxItem::Render(render) => drop(reads.templates.insert(render.template.clone())),
                _ => {}
            });
        }
        reads
    }

    /// What a template reads together with all that it renders.
    pub(crate) fn with_rendered<'a>(
        id: &'a TemplateId,
        find: impl Fn(&TemplateId) -> Option<&'a Self>,
    ) -> FieldSelection {
        let mut variables = FieldSelection::default();
        let mut seen = BTreeSet::new();
        let mut next = vec![id];
        while let Some(id) = next.pop() {
            let Some(reads) = find(id) else { continue };
            variables.merge(&reads.variables);
            next.extend(reads.templates.iter().filter(|id| seen.insert(*id)));
        }
        variables
    }

    /// Whether the template, or one that it renders directly, may print the time of day of a value.
    pub(crate) fn prints_times<'a>(&self, find: impl Fn(&TemplateId) -> Option<&'a Self>) -> bool {
        self.has_time_format || self.templates.iter().filter_map(find).any(|reads| reads.has_time_format)
    }

    fn add_dates(&mut self, value: &FilteredExpression) {
        let is_now = match &value.value {
            LiquidExpression::Path(path) => matches!(path.names()[..], ["now"] | ["message", "time"]),
            LiquidExpression::Literal(_) | LiquidExpression::Range(_) => true,
        };
        for call in value.calls.iter().filter(|call| ["date", "local_date"].contains(&call.filter.name)) {
            self.variables.add(["message", "timezone"]);
            let may_print_time =
                |format: &LiquidExpression| format.literal().is_none_or(|it| prints_time(&it.to_text()));
            self.has_time_format |= !is_now && call.arguments.first().is_some_and(may_print_time);
        }
    }

    fn add(&mut self, path: &LiquidPath) {
        // A computed key and `size` depend on all the fields at their level.
        let names = std::iter::once(&path.root).chain(&path.steps).map_while(|step| match step {
            PathStep::Name(name) if &**name != "size" => Some(&**name),
            _ => None,
        });
        let names: Vec<&str> = names.take(DEPTH_MAX).collect();
        match (&path.root, names.as_slice()) {
            (PathStep::Name(_), []) => return,
            (_, ["customer", "traits", rest @ ..]) => self.variables.add(["customer"].iter().chain(rest).copied()),
            _ => {}
        }
        self.variables.add(names);
    }
}

/// Below this depth a value is selected whole, which bounds the recursion over a selection.
const DEPTH_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use baton_model::value::Value;

    use super::*;
    use crate::compiled_part::CompiledPart;
    use crate::part::MessagePart;

    fn map<const N: usize>(fields: [(&str, Value); N]) -> Value {
        Value::Map(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }

    #[test]
    fn only_what_a_template_may_read_is_selected() {
        let all =
            r#"{"context":{"cart":{"id":1,"items":[{"sku":"a"}]},"key":"name"},"customer":{"age":3,"name":"Ada"}}"#;
        let cart = map([("id", 1.into()), ("items", Value::List(vec![map([("sku", "a".into())])]))]);
        let customer = map([("age", 3.into()), ("name", "Ada".into())]);
        let variables = map([("context", map([("cart", cart), ("key", "name".into())])), ("customer", customer)]);
        let Value::Map(variables) = variables else { unreachable!() };
        let reads = |source: &str| {
            TemplateReads::from_bodies([&CompiledPart::new(MessagePart::Text, source).unwrap().body].into_iter())
        };
        let footer = reads("{{ customer.age }}{% render 'footer' %}");
        for (source, expected) in [
            ("Hello {{ size }}", "{}"),
            ("{{ customer.name | upcase }}", r#"{"customer":{"name":"Ada"}}"#),
            ("{{ customer.traits.name }}", r#"{"customer":{"name":"Ada"}}"#),
            ("{% if false %}{{ context.cart.id }}{% endif %}", r#"{"context":{"cart":{"id":1}}}"#),
            ("{{ context.cart.items.first.sku }}", r#"{"context":{"cart":{"items":[{"sku":"a"}]}}}"#),
            ("{{ context.cart.size }}", r#"{"context":{"cart":{"id":1,"items":[{"sku":"a"}]}}}"#),
            ("{% assign c = customer %}{{ c.name }}", r#"{"customer":{"age":3,"name":"Ada"}}"#),
            ("{{ customer[context.key] }}", r#"{"context":{"key":"name"},"customer":{"age":3,"name":"Ada"}}"#),
            ("{{ [context.key] }}", all),
            ("{% render 'footer' %}", r#"{"customer":{"age":3}}"#),
        ] {
            let own = reads(source);
            let id = "own".parse().unwrap();
            let selection = TemplateReads::with_rendered(&id, |other| Some(if *other == id { &own } else { &footer }));
            assert_eq!(Value::Map(selection.apply(&variables)).to_string(), expected, "{source}");
        }
    }
}
