//! Compiles the names and descriptions of topics, which customers see on the preferences page.

use std::collections::BTreeMap;

use baton_model::brand::TopicTranslation;
use baton_model::language::Language;
use baton_model::text_id::TopicId;

use crate::document::topic::{DESCRIPTION_MAX, NAME_MAX, TopicDocument};
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::publish::reporter;
use crate::text::path::DocumentPath;

/// How the preferences page presents a topic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicTexts {
    /// The display name.
    pub name: Option<String>,
    /// The description below the name.
    pub description: Option<String>,
    /// Translations of the name and the description.
    pub languages: BTreeMap<Language, TopicTranslation>,
    /// Whether the page omits the topic.
    pub hidden: bool,
}

/// Compiles the names and descriptions of the topics among `documents`.
pub(crate) fn compile(documents: &[Document], errors: &mut DocumentErrors) -> BTreeMap<TopicId, TopicTexts> {
    let mut texts = BTreeMap::new();
    for document in documents {
        let DocumentBody::Topic(topic) = &document.body else { continue };
        let TopicDocument { id, name, description, hidden, .. } = topic.clone();
        let reporter = &mut reporter(document, errors);
        check_topic(name.as_ref(), description.as_ref(), &DocumentPath::root(), reporter);
        let translated = topic.languages.iter().filter_map(|(tag, translation)| {
            let path = DocumentPath::root().field("languages").field(tag);
            check_topic(Some(&translation.name), translation.description.as_ref(), &path, reporter);
            Some((language(tag, &path, reporter)?, translation.clone()))
        });
        texts.insert(id, TopicTexts { name, description, languages: translated.collect(), hidden });
    }
    texts
}

/// Checks the length of a field that customers see.
pub(super) fn check_display_length(
    text: Option<&String>,
    path: &DocumentPath,
    field: &str,
    max: usize,
    reporter: &mut DocumentReporter<'_>,
) {
    let Some(text) = text else { return };
    let characters = text.chars().count();
    if text.trim().is_empty() || characters > max {
        let message = format!(
            "the {field} is shown to customers, so it must not be blank or longer than {max} characters (it has \
             {characters}): change it, or remove it"
        );
        reporter.add(&path.field(field), message);
    }
}

pub(super) fn language(tag: &str, path: &DocumentPath, reporter: &mut DocumentReporter<'_>) -> Option<Language> {
    let language = Language::new(tag);
    if language.is_none() {
        reporter.add(path, format!("`{tag}` is not a valid language: expected a code such as `de` or `fr-CA`"));
    }
    language
}

fn check_topic(
    name: Option<&String>,
    description: Option<&String>,
    path: &DocumentPath,
    reporter: &mut DocumentReporter<'_>,
) {
    check_display_length(name, path, "name", NAME_MAX, reporter);
    check_display_length(description, path, "description", DESCRIPTION_MAX, reporter);
}

#[cfg(test)]
mod tests {
    //! Tests topics with and without names and descriptions.

    use super::*;
    use crate::error::DocumentError;
    use crate::parse::parse;
    use crate::text::SourceText;

    #[test]
    fn topic_names_and_descriptions_are_validated() {
        let check = |text: &str| {
            let documents = parse(&SourceText::new("t.yaml", text)).unwrap();
            let mut faults = DocumentErrors::default();
            let texts = compile(&documents, &mut faults);
            let first_message =
                |errors: Vec<DocumentError>| errors.first().map_or_else(String::new, ToString::to_string);
            (texts.into_values().next(), faults.finish(()).err().map(first_message))
        };
        let texts = |name: &str, description: Option<&str>| {
            Some(TopicTexts {
                name: Some(name.to_owned()),
                description: description.map(str::to_owned),
                ..TopicTexts::default()
            })
        };
        assert_eq!(check("{kind: Topic, id: a, default: subscribed}"), (Some(TopicTexts::default()), None));
        let whole = "{kind: Topic, id: a, default: subscribed, name: Offers, description: Each Friday}";
        assert_eq!(check(whole), (texts("Offers", Some("Each Friday")), None));
        let (_, error) = check("{kind: Topic, id: a, default: subscribed, name: ' '}");
        assert!(error.unwrap().contains("must not be blank or longer than 100 characters"));
        let (_, error) =
            check(&format!("{{kind: Topic, id: a, default: subscribed, description: {}}}", "x".repeat(501)));
        assert!(error.unwrap().contains("longer than 500 characters (it has 501)"));
    }
}
