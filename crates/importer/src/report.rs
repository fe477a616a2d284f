//! What comes out: documents, each once, and notes.

use std::collections::BTreeMap;

use crate::Imported;
use crate::document::{Channel, Document, Purpose, Topic};

/// The purpose of marketing messages.
pub(crate) const PURPOSE: &str = "marketing";

/// Something that a person has to look at.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Note {
    /// The document, and the step in it.
    pub place: String,
    /// What was not carried over, and what to write instead.
    pub text: String,
}

/// What was found so far.
#[derive(Debug, Default)]
pub(crate) struct Report {
    documents: Vec<Document>,
    notes: Vec<Note>,
    topics: BTreeMap<String, Option<&'static str>>,
}

impl Report {
    /// Notes something, once.
    pub(crate) fn note(&mut self, place: &str, text: impl Into<String>) {
        let note = Note { place: place.to_owned(), text: text.into() };
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    pub(crate) fn add(&mut self, document: Document) {
        if !self.documents.contains(&document) {
            self.documents.push(document);
        }
    }

    /// A channel that a step sends on. Its id is that of its type.
    pub(crate) fn channel(&mut self, id: &str) {
        self.add(Document::Channel(Channel { id: id.to_owned(), address: id.to_owned() }));
    }

    /// A topic, and what holds for customers who never said, if that is known.
    pub(crate) fn topic(&mut self, id: &str, default: Option<&'static str>) {
        let known = self.topics.entry(id.to_owned()).or_default();
        *known = known.or(default);
    }

    /// The purpose of marketing messages.
    pub(crate) fn purpose(&mut self) {
        let text = "a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: \
                    marketing` and `status: granted`: send one for each existing consent";
        self.note("purpose marketing", text);
        self.add(Document::Purpose(Purpose { id: PURPOSE, legal_basis: "consent" }));
    }

    /// The documents in the order of their kinds.
    pub(crate) fn finish(mut self) -> Imported {
        for (id, default) in std::mem::take(&mut self.topics) {
            if default != Some("subscribed") {
                let text = "customers are unsubscribed until you send a `Subscription Changed` event: send one for \
                            each existing subscriber, or set `default: subscribed` for an opt-out topic";
                self.note(&format!("topic {id}"), text);
            }
            self.add(Document::Topic(Topic { id, default: default.unwrap_or("unsubscribed") }));
        }
        let rank = |document: &Document| match document {
            Document::Channel(_) => 0,
            Document::Topic(_) => 1,
            Document::Purpose(_) => 2,
            Document::Segment(_) => 3,
            Document::Template(_) => 4,
            Document::Journey(_) => 5,
        };
        self.documents.sort_by_key(rank);
        if self.documents.first().is_some_and(|first| rank(first) < 3) {
            self.note("channels, topics and purposes", "remove any that you have already published");
        }
        Imported { documents: self.documents, notes: self.notes }
    }
}
