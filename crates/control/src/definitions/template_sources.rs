//! Extracts the input of the template compiler from compiled documents.

use std::collections::BTreeSet;

use baton_journey::binding::ValueBinding;
use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::step::StepKind;
use baton_journey::template::Template;
use baton_model::text_id::TemplateId;
use baton_model::value::Value;
use baton_templates::TemplateSource;

/// Returns the sources of all templates.
pub(super) fn template_sources(definitions: &Definitions) -> impl Iterator<Item = TemplateSource> {
    definitions.templates.keys().filter_map(|id| template_source(definitions, id))
}

/// Returns the sources of the templates among `documents`.
pub(super) fn template_sources_of(definitions: &Definitions, documents: &[Document]) -> Vec<TemplateSource> {
    let templates = documents.iter().filter(|document| document.kind == DocumentKind::Template);
    templates.filter_map(|document| template_source(definitions, &document.id.parse().ok()?)).collect()
}

/// Returns the source of one template, or `None` if it does not exist.
pub fn template_source(definitions: &Definitions, id: &TemplateId) -> Option<TemplateSource> {
    definitions.templates.get(id).map(|template| TemplateSource {
        id: template.id.clone(),
        content: (*template.content).clone(),
        languages: (*template.languages).clone(),
        variables: template.variables.keys().cloned().collect(),
        trusted_literals: literal_strings(definitions, template),
    })
}

/// Returns every literal string that documents assign to the template's variables, as a default or in a message step.
fn literal_strings(definitions: &Definitions, template: &Template) -> BTreeSet<String> {
    let mut strings = BTreeSet::new();
    if template.variables.is_empty() {
        return strings;
    }
    for default in template.variables.values().filter_map(|variable| variable.default.as_ref()) {
        collect_strings(default, &mut strings);
    }
    for step in definitions.journeys.values().flat_map(|journey| &journey.steps) {
        let StepKind::Message(message) = &step.kind else { continue };
        for binding in message.vars.values().filter(|_| message.template == template.id) {
            if let ValueBinding::Literal(value) = binding {
                collect_strings(value, &mut strings);
            }
        }
    }
    strings
}

fn collect_strings(value: &Value, strings: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => {
            strings.insert(text.clone());
        }
        Value::List(items) => items.iter().for_each(|item| collect_strings(item, strings)),
        Value::Map(fields) => fields.values().for_each(|field| collect_strings(field, strings)),
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Double(_) => {}
    }
}

#[cfg(test)]
mod tests {
    //! Tests with one journey that passes variables to two templates.

    use baton_journey::parse::parse_all;
    use baton_journey::publish;
    use baton_journey::text::SourceText;
    use baton_model::ids::DefinitionsVersion;

    use super::*;
    use crate::settings::days;

    const DOCUMENTS: &str = r#"
kind: Channel
id: email
type: email
---
kind: Journey
id: offers
category: transactional
entry: {event: Asked}
steps:
  - id: offer
    message:
      channel: email
      template: offer
      vars: {name: customer.traits.name, rows: {value: [{title: "<b>tea</b>"}, 3]}, place: {value: R&D}}
  - {id: other, message: {channel: email, template: plain, vars: {name: {value: elsewhere}}}}
---
kind: Template
id: offer
subject: An offer
text: An offer
html: "{{ vars.name }}"
vars: {name: {default: "<i>friend</i>"}, rows: {}, place: {}}
---
kind: Template
id: plain
subject: Hello
text: "{{ vars.name }}"
vars: {name: {}}
"#;

    #[test]
    fn template_source_includes_the_literal_values_of_its_variables() {
        let documents = parse_all(&[SourceText::new("set.yaml", DOCUMENTS)]).unwrap();
        let definitions = publish(&documents, DefinitionsVersion(1), days(400)).unwrap();
        let written: Vec<(String, Vec<String>)> = template_sources(&definitions)
            .map(|source| (source.id.to_string(), source.trusted_literals.into_iter().collect()))
            .collect();
        let strings = |strings: &[&str]| strings.iter().map(|text| (*text).to_owned()).collect();
        let expected =
            [("offer", strings(&["<b>tea</b>", "<i>friend</i>", "R&D"])), ("plain", strings(&["elsewhere"]))];
        assert_eq!(written, expected.map(|(id, strings)| (id.to_owned(), strings)));
    }
}
