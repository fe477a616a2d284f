//! The traits, properties and other templates that the texts of templates name.

use std::collections::BTreeSet;

use baton_journey::document::DocumentKind;
use baton_journey::references::{Location, References, Referent};
use baton_model::text_id::TemplateId;

use crate::links::is_link;
use crate::names::OF_ALL;
use crate::part::Part;
use crate::parts::PartOf;
use crate::set::TemplateSet;
use crate::syntax::expression::{Expression, Path, Step};
use crate::syntax::walk::{Seen, walk};

impl TemplateSet {
    /// Adds the first use of each name in each template.
    pub fn report_references(&self, references: &mut References) {
        for template in self.templates.values().flatten() {
            let mut known = Vec::new();
            for part in template.all() {
                walk(&part.compiled.body, &mut |seen| {
                    let found = match seen {
                        Seen::Path(path) => referent(path).map(|referent| (path.at, referent)),
                        Seen::Render(render) => {
                            Some((render.at, Referent::Document(DocumentKind::Template, render.template.to_string())))
                        }
                        _ => None,
                    };
                    if let Some((byte, referent)) = found.filter(|(_, referent)| !known.contains(referent)) {
                        known.push(referent.clone());
                        references.add((DocumentKind::Template, part.of.id.to_string()), part.location(byte), referent);
                    }
                });
            }
        }
    }

    /// The bodies of an email that recipients see, and that never use `unsubscribe_url`: one for each such language.
    pub fn bodies_without_link(&self, id: &TemplateId) -> Vec<Location> {
        let Some(Ok(template)) = self.templates.get(id) else { return Vec::new() };
        let languages = [None].into_iter().chain(template.source.languages.keys().map(Some));
        let visible =
            |language| [Part::Mjml, Part::Html, Part::Text].into_iter().find_map(|part| template.part(language, part));
        languages.filter_map(visible).filter(|part| !self.uses_link(*part)).map(|part| part.location(0)).collect()
    }

    fn uses_link(&self, PartOf { language, compiled, .. }: PartOf<'_>) -> bool {
        let mut rendered = BTreeSet::new();
        let mut open = vec![&compiled.body];
        let mut is_used = false;
        while let Some(body) = open.pop() {
            walk(body, &mut |seen| match seen {
                // A condition on the link does not show it.
                Seen::Filtered(output) => is_used |= is_the_link(&output.value),
                Seen::Render(render) => {
                    is_used |= render.arguments.iter().any(|(_, value)| is_the_link(value));
                    if rendered.insert(&render.template) {
                        open.extend(self.shared(&render.template, language, compiled.part));
                    }
                }
                _ => {}
            });
        }
        is_used
    }
}

fn is_the_link(value: &Expression) -> bool {
    matches!(value, Expression::Path(path) if is_link(&path.root))
}

fn referent(path: &Path) -> Option<Referent> {
    let names = std::iter::once(&path.root).chain(&path.steps).map_while(|step| match step {
        Step::Name(name) if !OF_ALL.contains(&&**name) => Some(&**name),
        _ => None,
    });
    match names.collect::<Vec<_>>()[..] {
        ["customer", "traits"] => None,
        ["customer", "traits", name, ..] | ["customer", name, ..] => Some(Referent::Trait(name.to_owned())),
        ["event", "properties", name, ..] => Some(Referent::Property(name.to_owned())),
        _ => None,
    }
}
