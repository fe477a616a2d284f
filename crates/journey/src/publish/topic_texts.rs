//! How customers read topics, on the page where they choose what they get.

use std::collections::BTreeMap;

use baton_model::text_id::TopicId;

use crate::document::topic::{DESCRIPTION_MAX, NAME_MAX, TopicDocument};
use crate::document::{Body, Document};
use crate::error::Faults;
use crate::publish::reporter;
use crate::text::path::Path;

/// How customers read a topic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicTexts {
    /// Its name, if somebody wrote one.
    pub name: Option<String>,
    /// What it is.
    pub description: Option<String>,
}

/// The texts of all topics that have some.
pub(crate) fn compile(documents: &[Document], faults: &mut Faults) -> BTreeMap<TopicId, TopicTexts> {
    let mut texts = BTreeMap::new();
    for document in documents {
        let Body::Topic(TopicDocument { id, name, description, .. }) = &document.body else { continue };
        for (field, text, max) in [("name", name, NAME_MAX), ("description", description, DESCRIPTION_MAX)] {
            let Some(text) = text else { continue };
            let characters = text.chars().count();
            if text.trim().is_empty() || characters > max {
                let message = format!(
                    "the {field} is shown to customers, so it must not be blank or longer than {max} characters (it \
                     has {characters}): change it, or remove it"
                );
                reporter(document, faults).add(&Path::root().field(field), message);
            }
        }
        if name.is_some() || description.is_some() {
            texts.insert(id.clone(), TopicTexts { name: name.clone(), description: description.clone() });
        }
    }
    texts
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
            Some(TopicTexts { name: Some(name.to_owned()), description: description.map(str::to_owned) })
        };
        assert_eq!(check("{kind: Topic, id: a, default: subscribed}"), (None, None));
        let whole = "{kind: Topic, id: a, default: subscribed, name: Offers, description: Each Friday}";
        assert_eq!(check(whole), (texts("Offers", Some("Each Friday")), None));
        let (_, fault) = check("{kind: Topic, id: a, default: subscribed, name: ' '}");
        assert!(fault.unwrap().contains("must not be blank or longer than 100 characters"));
        let (_, fault) =
            check(&format!("{{kind: Topic, id: a, default: subscribed, description: {}}}", "x".repeat(501)));
        assert!(fault.unwrap().contains("longer than 500 characters (it has 501)"));
    }
}
