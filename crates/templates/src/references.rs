//! Collects the traits, event properties and other templates that templates refer to.

use std::collections::BTreeSet;

use baton_journey::document::DocumentKind;
use baton_journey::references::{DocumentLocation, DocumentReferences, ReferenceTarget};
use baton_model::text_id::TemplateId;

use crate::compiled_template::TemplatePart;
use crate::links::is_link;
use crate::names::BUILT_IN_FIELDS;
use crate::part::MessagePart;
use crate::set::TemplateSet;
use crate::syntax::expression::{LiquidExpression, LiquidPath, PathStep};
use crate::syntax::walk::{SyntaxItem, walk};

impl TemplateSet {
    /// Adds the first use of each name in each template.
    pub fn report_references(&self, references: &mut DocumentReferences) {
        for template in self.templates.values().flatten() {
            let mut known = Vec::new();
            for part in template.all_parts() {
                walk(&part.compiled.body, &mut |seen| {
                    let found = match seen {
                        SyntaxItem::Path(path) => referent(path).map(|referent| (path.at, referent)),
                        SyntaxItem::Render(render) => Some((
                            render.at,
                            ReferenceTarget::Document(DocumentKind::Template, render.template.to_string()),
                        )),
                        _ => None,
                    };
                    if let Some((byte, referent)) = found.filter(|(_, referent)| !known.contains(referent)) {
                        known.push(referent.clone());
                        references.add(
                            (DocumentKind::Template, part.template.id.to_string()),
                            part.location(byte),
                            referent,
                        );
                    }
                });
            }
        }
    }

    /// The bodies of an email that recipients see, and that never use `unsubscribe_url`: one for each such language.
    pub fn bodies_without_link(&self, id: &TemplateId) -> Vec<DocumentLocation> {
        let Some(Ok(template)) = self.templates.get(id) else { return Vec::new() };
        let languages = [None].into_iter().chain(template.source.languages.keys().map(Some));
        let visible = |language| {
            [MessagePart::Mjml, MessagePart::Html, MessagePart::Text]
                .into_iter()
                .find_map(|part| template.part(language, part))
        };
        languages.filter_map(visible).filter(|part| !self.uses_link(*part)).map(|part| part.location(0)).collect()
    }

    fn uses_link(&self, TemplatePart { language, compiled, .. }: TemplatePart<'_>) -> bool {
        let mut rendered = BTreeSet::new();
        let mut open = vec![&compiled.body];
        let mut is_used = false;
        while let Some(body) = open.pop() {
            walk(body, &mut |seen| match seen {
                // Only printing the link counts, not testing it in a condition.
                SyntaxItem::Filtered(output) => is_used |= is_the_link(&output.value),
                SyntaxItem::Render(render) => {
                    is_used |= render.arguments.iter().any(|(_, value)| is_the_link(value));
                    if rendered.insert(&render.template) {
                        open.extend(self.included_body(&render.template, language, compiled.part));
                    }
                }
                _ => {}
            });
        }
        is_used
    }
}

fn is_the_link(value: &LiquidExpression) -> bool {
    matches!(value, LiquidExpression::Path(path) if is_link(&path.root))
}

pub(crate) fn referent(path: &LiquidPath) -> Option<ReferenceTarget> {
    let names = std::iter::once(&path.root).chain(&path.steps).map_while(|step| match step {
        PathStep::Name(name) if !BUILT_IN_FIELDS.contains(&&**name) => Some(&**name),
        _ => None,
    });
    match names.collect::<Vec<_>>()[..] {
        ["customer", "traits"] => None,
        ["customer", "traits", name, ..] | ["customer", name, ..] => Some(ReferenceTarget::Trait(name.to_owned())),
        ["event", "properties", name, ..] => Some(ReferenceTarget::Property(name.to_owned())),
        _ => None,
    }
}
