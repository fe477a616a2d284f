//! Gives a marketing journey that names no purpose that of its topic.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use baton_model::format::DataFormat;
use baton_model::send::Category;
use baton_model::text_id::{PurposeId, TopicId};

use super::reporter;
use crate::definitions::Definitions;
use crate::document::journey::JourneyDocument;
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::text::path::DocumentPath;

/// Records the purposes that the topics among `documents` name.
pub(super) fn compile(documents: &[Document], set: &mut Definitions, errors: &mut DocumentErrors) {
    let root = DocumentPath::root();
    for document in documents {
        let DocumentBody::Topic(topic) = &document.body else { continue };
        let mut reporter = reporter(document, errors);
        reporter.require_format(DataFormat::SHORT_FORMS, &root, &["purpose"]);
        let Some(purpose) = &topic.purpose else { continue };
        let known = set.taxonomy.purposes.keys().map(PurposeId::as_str);
        reporter.check_document_reference(&root.field("purpose"), DocumentKind::Purpose, purpose.as_str(), known);
        set.topic_purposes.insert(topic.id.clone(), purpose.clone());
    }
}

/// Returns the journey with the purpose that the topics of all its messages name.
pub(super) fn with_purpose_of_topic<'j>(
    journey: &'j JourneyDocument,
    purposes: &BTreeMap<TopicId, PurposeId>,
    reporter: &mut DocumentReporter<'_>,
) -> Cow<'j, JourneyDocument> {
    if journey.purpose.is_some() || journey.category != Category::Marketing {
        return Cow::Borrowed(journey);
    }
    let messages = journey.steps.iter().filter_map(|step| step.message.as_ref());
    let topics = messages.filter_map(|message| message.topic.as_ref().or(journey.topic.as_ref()));
    let mut named: BTreeSet<_> = topics.map(|topic| purposes.get(topic)).collect();
    let Some(Some(purpose)) = named.pop_last() else { return Cow::Borrowed(journey) };
    if !named.is_empty() {
        let message = "the topics of the messages do not all name the same purpose: add `purpose` to the journey";
        reporter.add(&DocumentPath::root().field("topic"), message);
    }
    Cow::Owned(JourneyDocument { purpose: Some(purpose.clone()), ..journey.clone() })
}
