//! Documents as their authors write them: one file per kind, each with exactly the fields that this version
//! understands.

use baton_governance::PolicyDocument;
use baton_learning::Fit;
use baton_model::diagnostic::DiagnosticCode;
use baton_source::SourceDocument;

use crate::error::DocumentError;
use crate::references::DocumentKey;
use crate::text::SourceText;
use crate::text::node::YamlNode;
use crate::text::path::DocumentPath;

pub mod binding;
pub mod block;
pub mod brand;
pub mod catalog;
pub mod channel;
pub mod classifier;
pub mod clock_time;
pub mod event_aliases;
pub mod goal;
pub mod journey;
pub mod local_date_time;
pub mod measure;
pub mod purpose;
pub mod recent;
pub mod recommender;
pub mod revenue;
pub mod score;
pub mod segment;
pub mod step;
mod string_position;
pub mod sync;
pub mod template;
pub mod topic;
pub mod values;

use brand::BrandDocument;
use catalog::CatalogDocument;
use channel::ChannelDocument;
use classifier::ClassifierDocument;
use event_aliases::EventAliasesDocument;
use journey::JourneyDocument;
use measure::MeasureDocument;
use purpose::PurposeDocument;
use recommender::RecommenderDocument;
use revenue::RevenueDocument;
use score::ScoreDocument;
use segment::SegmentDocument;
use sync::SyncDocument;
use template::TemplateDocument;
use topic::TopicDocument;
use values::ValuesDocument;

pub use baton_model::document_kind::DocumentKind;

/// The id of each kind of document that a cluster has only once.
pub(crate) const ONLY_ID: &str = "default";

/// The maximum size of names, reasons and roles, which are copied into stored records.
pub(crate) const WORD_BYTES_MAX: usize = 256;

/// The schema that documents of this release follow. It is kept with their text, and every later release reads it.
pub const SCHEMA_VERSION: u32 = 1;

/// A parsed, well-formed document. Its references to other documents are checked when its set is published.
#[derive(Debug, Clone)]
pub struct Document {
    /// Its own text, and where it came from.
    pub source: SourceText,
    /// The kind.
    pub kind: DocumentKind,
    /// The id, unique among its kind.
    pub id: String,
    /// Set if it comes from a [short form](crate::short_forms) of another document in the same request.
    pub part_of: Option<Box<PartOrigin>>,
    /// The documents that its short forms stand for.
    pub(crate) parts: Vec<DocumentKey>,
    pub(crate) tree: YamlNode,
    pub(crate) body: DocumentBody,
}

/// The document whose short form stands for another one.
#[derive(Debug, Clone)]
pub struct PartOrigin {
    /// Its kind and id.
    pub owner: DocumentKey,
    /// Its text, to which the positions of the part refer.
    pub(crate) source: SourceText,
}

impl Document {
    /// A warning about the value at `path`.
    pub fn diagnostic(&self, code: DiagnosticCode, path: &DocumentPath, message: impl Into<String>) -> DocumentError {
        DocumentError {
            code,
            file: self.source.name.clone(),
            at: self.tree.locate(path),
            path: path.clone(),
            message: message.into(),
        }
    }

    /// Its kind and id.
    pub fn name(&self) -> DocumentKey {
        (self.kind, self.id.clone())
    }

    /// Whether it is a broadcast that begins when it is published.
    pub fn is_immediate(&self) -> bool {
        matches!(&self.body, DocumentBody::Journey(journey) if journey.entry.is_immediate())
    }

    /// Returns the learned parameters, if the document is a fit.
    pub fn fit(&self) -> Option<&Fit> {
        if let DocumentBody::Fit(fit) = &self.body { Some(fit) } else { None }
    }
}

/// The typed content of a document.
#[derive(Debug, Clone)]
pub(crate) enum DocumentBody {
    Journey(Box<JourneyDocument>),
    Segment(SegmentDocument),
    Policy(Box<PolicyDocument>),
    Template(Box<TemplateDocument>),
    Topic(TopicDocument),
    Purpose(PurposeDocument),
    Channel(ChannelDocument),
    Source(Box<SourceDocument>),
    Catalog(CatalogDocument),
    Measure(Box<MeasureDocument>),
    Score(Box<ScoreDocument>),
    Classifier(Box<ClassifierDocument>),
    Recommender(Box<RecommenderDocument>),
    Brand(Box<BrandDocument>),
    Sync(Box<SyncDocument>),
    Revenue(Box<RevenueDocument>),
    EventAliases(EventAliasesDocument),
    Values(ValuesDocument),
    Fit(Box<Fit>),
}

/// Applies `changes` to `base`: each changed document replaces the one with the same kind and id. Duplicates within
/// `changes` are kept, so that publishing reports them.
pub fn overlay(base: Vec<Document>, changes: Vec<Document>) -> Vec<Document> {
    let replaced =
        |document: &Document| changes.iter().any(|change| change.kind == document.kind && change.id == document.id);
    let mut documents: Vec<_> = base.into_iter().filter(|document| !replaced(document)).collect();
    documents.extend(changes);
    documents
}
