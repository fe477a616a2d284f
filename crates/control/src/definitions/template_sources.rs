//! The templates of a set as those who render them take them.

use std::collections::BTreeSet;

use baton_journey::binding::Binding;
use baton_journey::definitions::Definitions;
use baton_journey::step::StepKind;
use baton_journey::template::Template;
use baton_model::text_id::TemplateId;
use baton_model::value::Value;
use baton_templates::TemplateSource;

/// What a set of documents says of its templates.
pub(super) fn template_sources(definitions: &Definitions) -> impl Iterator<Item = TemplateSource> {
    definitions.templates.keys().filter_map(|id| template_source(definitions, id))
}

/// What a set of documents says of one template.
pub fn template_source(definitions: &Definitions, id: &TemplateId) -> Option<TemplateSource> {
    definitions.templates.get(id).map(|template| TemplateSource {
        id: template.id.clone(),
        texts: (*template.texts).clone(),
        languages: (*template.languages).clone(),
        variables: template.variables.keys().cloned().collect(),
        written: written(definitions, template),
    })
}

/// Every text that the set gives the template's variables as it is: their defaults, and the values of message steps.
fn written(definitions: &Definitions, template: &Template) -> BTreeSet<String> {
    let mut texts = BTreeSet::new();
    for default in template.variables.values().filter_map(|variable| variable.default.as_ref()) {
        gather(default, &mut texts);
    }
    for step in definitions.journeys.values().flat_map(|journey| &journey.steps) {
        let StepKind::Message(message) = &step.kind else { continue };
        for binding in message.vars.values().filter(|_| message.template == template.id) {
            if let Binding::Literal(value) = binding {
                gather(value, &mut texts);
            }
        }
    }
    texts
}

fn gather(value: &Value, texts: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => {
            texts.insert(text.clone());
        }
        Value::List(items) => items.iter().for_each(|item| gather(item, texts)),
        Value::Map(fields) => fields.values().for_each(|field| gather(field, texts)),
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Double(_) => {}
    }
}

#[cfg(test)]
mod tests {
    //! A small set, from its text.

    use baton_journey::parse::parse_all;
    use baton_journey::publish;
    use baton_journey::text::Source;
    use baton_model::ids::DefinitionsVersion;

    use super::*;
    use crate::settings::days;

    const SET: &str = r#"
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
    fn a_template_knows_the_texts_that_documents_give_it() {
        let documents = parse_all(&[Source::new("set.yaml", SET)]).unwrap();
        let definitions = publish(&documents, DefinitionsVersion(1), days(400)).unwrap();
        let written: Vec<(String, Vec<String>)> = template_sources(&definitions)
            .map(|source| (source.id.to_string(), source.written.into_iter().collect()))
            .collect();
        let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        let expected = [("offer", texts(&["<b>tea</b>", "<i>friend</i>", "R&D"])), ("plain", texts(&["elsewhere"]))];
        assert_eq!(written, expected.map(|(id, texts)| (id.to_owned(), texts)));
    }
}
