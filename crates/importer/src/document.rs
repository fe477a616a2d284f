//! The documents that the importer writes, with their fields in reading order.

use serde::Serialize;
use serde_json::{Map, Value};

/// One document.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "kind")]
#[expect(missing_docs, reason = "the kinds of documents")]
pub enum ImportedDocument {
    Channel(ImportedChannel),
    Topic(ImportedTopic),
    Purpose(ImportedPurpose),
    Segment(ImportedSegment),
    Template(ImportedTemplate),
    Journey(Box<ImportedJourney>),
}

/// A channel, such as email or SMS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ImportedChannel {
    pub(crate) id: String,
    #[serde(rename = "type")]
    pub(crate) address: String,
}

/// What customers subscribe to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ImportedTopic {
    pub(crate) id: String,
    pub(crate) default: &'static str,
}

/// What customers consent to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ImportedPurpose {
    pub(crate) id: &'static str,
    pub(crate) legal_basis: &'static str,
}

/// Customers for whom a rule holds.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ImportedSegment {
    pub(crate) id: String,
    pub(crate) rule: Value,
}

/// The texts of a message.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ImportedTemplate {
    pub(crate) id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) subject: Option<String>,
    pub(crate) text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) html: Option<String>,
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub(crate) vars: Map<String, Value>,
}

/// A journey.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ImportedJourney {
    pub(crate) id: String,
    pub(crate) category: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) topic: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) purpose: Option<&'static str>,
    pub(crate) entry: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) audience: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reentry: Option<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) exit: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) goal: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) timezone: Option<String>,
    pub(crate) steps: Vec<ImportedStep>,
}

/// A step.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ImportedStep {
    pub(crate) id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// The step's type with its fields; empty for a placeholder that the user must fill in.
    #[serde(flatten)]
    pub(crate) action: Map<String, Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<String>,
}
