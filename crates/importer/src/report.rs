//! Collects the documents and notes of a conversion, without duplicates.

use std::collections::BTreeMap;

use crate::ConversionResult;
use crate::document::{ImportedChannel, ImportedDocument, ImportedPurpose, ImportedTopic};

/// The purpose of marketing messages.
pub(crate) const PURPOSE: &str = "marketing";

/// A point that the user must review.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ConversionNote {
    /// The document, and the step in it.
    pub place: String,
    /// What was not carried over, and what to write instead.
    pub text: String,
}

/// The documents and notes so far.
#[derive(Debug, Default)]
pub(crate) struct ConversionReport {
    documents: Vec<ImportedDocument>,
    notes: Vec<ConversionNote>,
    topics: BTreeMap<String, Option<&'static str>>,
}

impl ConversionReport {
    /// Adds a note, unless it is already there.
    pub(crate) fn note(&mut self, location: &str, text: impl Into<String>) {
        let note = ConversionNote { place: location.to_owned(), text: text.into() };
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    pub(crate) fn add(&mut self, document: ImportedDocument) {
        if !self.documents.contains(&document) {
            self.documents.push(document);
        }
    }

    /// Adds a channel whose id is also its type.
    pub(crate) fn channel(&mut self, id: &str) {
        self.add(ImportedDocument::Channel(ImportedChannel { id: id.to_owned(), address: id.to_owned() }));
    }

    /// Adds a topic, with its default subscription if that is known.
    pub(crate) fn topic(&mut self, id: &str, default: Option<&'static str>) {
        let known = self.topics.entry(id.to_owned()).or_default();
        *known = known.or(default);
    }

    /// Adds the purpose of marketing messages.
    pub(crate) fn purpose(&mut self) {
        let text = "a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: \
                    marketing` and `status: granted`: send one for each existing consent";
        self.note("purpose marketing", text);
        self.add(ImportedDocument::Purpose(ImportedPurpose { id: PURPOSE, legal_basis: "consent" }));
    }

    /// The documents in the order of their kinds.
    pub(crate) fn finish(mut self) -> ConversionResult {
        for (id, default) in std::mem::take(&mut self.topics) {
            if default != Some("subscribed") {
                let text = "customers are unsubscribed until you send a `Subscription Changed` event: send one for \
                            each existing subscriber, or set `default: subscribed` for an opt-out topic";
                self.note(&format!("topic {id}"), text);
            }
            self.add(ImportedDocument::Topic(ImportedTopic { id, default: default.unwrap_or("unsubscribed") }));
        }
        let rank = |document: &ImportedDocument| match document {
            ImportedDocument::Channel(_) => 0,
            ImportedDocument::Topic(_) => 1,
            ImportedDocument::Purpose(_) => 2,
            ImportedDocument::Segment(_) => 3,
            ImportedDocument::Template(_) => 4,
            ImportedDocument::Journey(_) => 5,
        };
        self.documents.sort_by_key(rank);
        if self.documents.first().is_some_and(|first| rank(first) < 3) {
            self.note("channels, topics and purposes", "remove any that you have already published");
        }
        ConversionResult { documents: self.documents, notes: self.notes }
    }
}
