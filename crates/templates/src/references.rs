//! Collects the traits, event properties and other templates that templates refer to, and what a publish must refuse.

use baton_journey::document::DocumentKind;
use baton_journey::references::{DocumentReferences, ReferenceTarget};
use baton_model::text_id::TemplateId;

use crate::compiled_template::CompiledTemplate;
use crate::names::BUILT_IN_FIELDS;
use crate::set::TemplateSet;
use crate::syntax::expression::LiquidPath;
use crate::syntax::walk::{SyntaxItem, walk};
use crate::{leftovers, sums};

impl TemplateSet {
    /// Adds the first use of each name in each template.
    pub fn report_references(&self, references: &mut DocumentReferences) {
        let bodies = |id: &TemplateId| {
            let parts = self.templates.get(id).into_iter().flatten().flat_map(CompiledTemplate::all_parts);
            parts.map(|part| &part.compiled.body).collect()
        };
        for template in self.templates.values().flatten() {
            let mut known = Vec::new();
            for part in template.all_parts() {
                let mut found = sums::find(&part.compiled.body, &bodies);
                let refusal = |(byte, code, why)| (byte, ReferenceTarget::Refusal(code, why));
                found.extend(leftovers::refusals(part).into_iter().map(refusal));
                walk(&part.compiled.body, &mut |seen| match seen {
                    SyntaxItem::Path(path) => found.extend(referent(path).map(|referent| (path.at, referent))),
                    SyntaxItem::Render(render) => {
                        let template = render.template.to_string();
                        found.push((render.at, ReferenceTarget::Document(DocumentKind::Template, template)));
                    }
                    _ => {}
                });
                for (byte, referent) in found {
                    if !known.contains(&referent) {
                        known.push(referent.clone());
                        let name = (DocumentKind::Template, part.template.id.to_string());
                        references.add(name, part.location(byte), referent);
                    }
                }
            }
        }
    }
}

pub(crate) fn referent(path: &LiquidPath) -> Option<ReferenceTarget> {
    let names = path.names().into_iter().take_while(|name| !BUILT_IN_FIELDS.contains(name));
    match names.collect::<Vec<_>>()[..] {
        ["customer", "traits"] => None,
        ["customer", "traits", name, ..] | ["customer", name, ..] => Some(ReferenceTarget::Trait(name.to_owned())),
        ["event", "properties", name, ..] => Some(ReferenceTarget::Property(name.to_owned())),
        _ => None,
    }
}
