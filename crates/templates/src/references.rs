//! Collects the traits, event properties and other templates that templates refer to.

use baton_journey::document::DocumentKind;
use baton_journey::references::{DocumentReferences, ReferenceTarget};

use crate::names::BUILT_IN_FIELDS;
use crate::set::TemplateSet;
use crate::syntax::expression::{LiquidPath, PathStep};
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
