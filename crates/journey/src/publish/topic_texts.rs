//! How customers read topics, on the page where they choose what they get.

use std::collections::BTreeMap;

use baton_model::brand::TopicTranslation;
use baton_model::language::Language;
use baton_model::text_id::TopicId;

use crate::document::topic::{DESCRIPTION_MAX, NAME_MAX, TopicDocument};
use crate::document::{Body, Document};
use crate::error::{Faults, Reporter};
use crate::publish::reporter;
use crate::text::path::Path;

/// How customers read a topic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicTexts {
    /// Its name, if somebody wrote one.
    pub name: Option<String>,
    /// What it is.
    pub description: Option<String>,
    /// Both in other languages.
    pub languages: BTreeMap<Language, TopicTranslation>,
    /// The page does not list it.
    pub hidden: bool,
}

/// The texts of the topics.
pub(crate) fn compile(documents: &[Document], faults: &mut Faults) -> BTreeMap<TopicId, TopicTexts> {
    let mut texts = BTreeMap::new();
    for document in documents {
        let Body::Topic(topic) = &document.body else { continue };
        let TopicDocument { id, name, description, hidden, .. } = topic.clone();
        let reporter = &mut reporter(document, faults);
        check_topic(name.as_ref(), description.as_ref(), &Path::root(), reporter);
        let translated = topic.languages.iter().filter_map(|(tag, translation)| {
            let path = Path::root().field("languages").field(tag);
            check_topic(Some(&translation.name), translation.description.as_ref(), &path, reporter);
            Some((language(tag, &path, reporter)?, translation.clone()))
        });
        texts.insert(id, TopicTexts { name, description, languages: translated.collect(), hidden });
    }
    texts
}

/// Checks the length of a field that customers see.
pub(super) fn check_shown(
    text: Option<&String>,
    (path, field): (&Path, &str),
    max: usize,
    reporter: &mut Reporter<'_>,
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

pub(super) fn language(tag: &str, path: &Path, reporter: &mut Reporter<'_>) -> Option<Language> {
    let language = Language::new(tag);
    if language.is_none() {
        reporter.add(path, format!("`{tag}` is not a valid language: expected a code such as `de` or `fr-CA`"));
    }
    language
}

fn check_topic(name: Option<&String>, description: Option<&String>, path: &Path, reporter: &mut Reporter<'_>) {
    check_shown(name, (path, "name"), NAME_MAX, reporter);
    check_shown(description, (path, "description"), DESCRIPTION_MAX, reporter);
}

#[cfg(test)]
mod tests {
    //! Topics with and without texts.

    use super::*;
    use crate::error::DocumentError;
    use crate::parse::parse;
    use crate::text::Source;

    #[test]
    fn texts_are_for_customers_to_read() {
        let check = |text: &str| {
            let documents = parse(&Source::new("t.yaml", text)).unwrap();
            let mut faults = Faults::default();
            let texts = compile(&documents, &mut faults);
            let said = |errors: Vec<DocumentError>| errors.first().map_or_else(String::new, ToString::to_string);
            (texts.into_values().next(), faults.finish(()).err().map(said))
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
        let (_, fault) = check("{kind: Topic, id: a, default: subscribed, name: ' '}");
        assert!(fault.unwrap().contains("must not be blank or longer than 100 characters"));
        let (_, fault) =
            check(&format!("{{kind: Topic, id: a, default: subscribed, description: {}}}", "x".repeat(501)));
        assert!(fault.unwrap().contains("longer than 500 characters (it has 501)"));
    }
}
