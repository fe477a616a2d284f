//! Parses source text into documents, and reports the errors of all documents together.

use baton_governance::PolicyDocument;
use baton_model::diagnostic::DiagnosticCode;
use serde::de::DeserializeOwned;

use crate::digest::DocumentDigest;
use crate::document::journey::JourneyDocument;
use crate::document::step::{StepDocument, TYPE_KEYS};
use crate::document::{Document, DocumentBody, DocumentKind, PartOrigin};
use crate::error::{DocumentError, DocumentErrors, DocumentReporter};
use crate::short_forms::{self, DocumentPart};
use crate::text::deserializer::{DeserializeError, FieldMismatch, read_fields};
use crate::text::node::{YamlNode, YamlValue};
use crate::text::path::DocumentPath;
use crate::text::{SourcePosition, SourceText, edit, yaml};
use size::ExpandedSize;

mod size;

/// Document kinds that are reserved, but not supported by this release.
const RESERVED_KINDS: [&str; 1] = ["Proposal"];

/// Parses JSON, or YAML with any number of documents. If any document is malformed, returns the errors of all
/// documents, up to 100.
pub fn parse(source: &SourceText) -> Result<Vec<Document>, Vec<DocumentError>> {
    parse_within(std::slice::from_ref(source), None)
}

/// Parses a published document. The documents that its short forms stand for are left out, because they are stored
/// separately.
pub fn parse_published(source: &SourceText) -> Result<Vec<Document>, Vec<DocumentError>> {
    let mut documents = parse(source)?;
    documents.retain(|document| document.part_of.is_none());
    Ok(documents)
}

/// Parses the files of a request like [`parse`], but rejects them if compiling them would take too much memory.
pub fn parse_all(sources: &[SourceText]) -> Result<Vec<Document>, Vec<DocumentError>> {
    parse_within(sources, Some(ExpandedSize::default()))
}

fn parse_within(sources: &[SourceText], mut size: Option<ExpandedSize>) -> Result<Vec<Document>, Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    let mut documents = Vec::new();
    for source in sources {
        if source.text.len() > SourceText::BYTES_MAX {
            let message = format!(
                "the file has {} bytes, but the limit is {}: split it into several files",
                source.text.len(),
                SourceText::BYTES_MAX
            );
            errors.push(file_error(source, SourcePosition { line: 1, column: 1 }, message));
            continue;
        }
        for text in yaml::split_documents(source) {
            if errors.len() == DocumentErrors::MAX {
                return errors.finish(documents);
            }
            let tree = match yaml::parse(&text) {
                Ok(tree) => tree,
                Err(error) => {
                    errors.push(file_error(&text, error.at, error.message));
                    continue;
                }
            };
            if let Some(Err(message)) = size.as_mut().map(|size| size.add(&tree)) {
                errors.push(file_error(&text, tree.at, message));
                return errors.finish(documents);
            }
            documents.extend(parse_with_parts(&text, tree, &mut errors).into_iter().flatten());
        }
    }
    errors.finish(documents)
}

/// Creates a syntax error that belongs to no particular field.
fn file_error(source: &SourceText, at: SourcePosition, message: String) -> DocumentError {
    DocumentError { code: DiagnosticCode::Syntax, file: source.name.clone(), at, path: DocumentPath::root(), message }
}

/// Parses one document, followed by those that its short forms stand for. Returns `None` if it is malformed.
fn parse_with_parts(source: &SourceText, mut tree: YamlNode, errors: &mut DocumentErrors) -> Option<Vec<Document>> {
    let parts = short_forms::expand(&mut tree);
    let mut owner = parse_document(source, tree, errors)?;
    let mut documents: Vec<_> = parts.into_iter().filter_map(|part| parse_part(&owner, part, errors)).collect();
    owner.parts = documents.iter().map(Document::name).collect();
    documents.insert(0, owner);
    Some(documents)
}

/// Parses a part, and gives it the text under which it is stored.
fn parse_part(owner: &Document, part: DocumentPart, errors: &mut DocumentErrors) -> Option<Document> {
    let DocumentPart { path, tree } = part;
    let text = edit::new_document(&tree).into();
    let source = SourceText { name: owner.source.name.clone(), first_line: tree.at.line, text };
    let document = parse_document(&source, tree, errors)?;
    // A node that cannot read a stored document does not start.
    let stored = yaml::parse(&source).ok();
    let stored = stored.and_then(|tree| parse_document(&source, tree, &mut DocumentErrors::default()));
    let digest = |document: &Document| DocumentDigest::from_nodes([&document.tree]);
    let obstacle = if document.tree.get("send").is_some() {
        "a template inside a step cannot have `send`: move it to a `Template` document"
    } else if stored.is_none_or(|stored| digest(&stored) != digest(&document)) {
        "this cannot be written as a short form: move it to a document of its own"
    } else {
        let origin = PartOrigin { owner: owner.name(), source: owner.source.clone() };
        return Some(Document { part_of: Some(Box::new(origin)), ..document });
    };
    errors.push(owner.diagnostic(DiagnosticCode::InvalidField, &path, obstacle));
    None
}

/// Parses one document without short forms. Returns `None` if it is malformed.
pub(crate) fn parse_document(source: &SourceText, tree: YamlNode, errors: &mut DocumentErrors) -> Option<Document> {
    let mut reporter = DocumentReporter { file: &source.name, tree: &tree, errors };
    let kind = parse_kind(&tree, &mut reporter)?;
    let body = parse_body(kind, &tree.without(&["kind"]), &mut reporter)?;
    let id = tree.get("id").and_then(YamlNode::as_str).unwrap_or_default().to_owned();
    Some(Document { source: source.clone(), kind, id, part_of: None, parts: Vec::new(), tree, body })
}

/// Parses the `kind` field.
fn parse_kind(tree: &YamlNode, reporter: &mut DocumentReporter<'_>) -> Option<DocumentKind> {
    let known = DocumentKind::ALL.map(DocumentKind::name);
    let all = format!("expected one of {}", known.join(", "));
    let path = DocumentPath::root().field("kind");
    let YamlValue::Map(_) = tree.data else {
        reporter.add_coded(
            DiagnosticCode::InvalidField,
            &DocumentPath::root(),
            "expected a document: a map with `kind`, `id` and the fields of that kind",
        );
        return None;
    };
    let Some(name) = tree.get("kind").and_then(YamlNode::as_str) else {
        let error = if tree.get("kind").is_some() { "`kind` must be a string" } else { "the document has no `kind`" };
        reporter.add_coded(DiagnosticCode::InvalidField, &path, format!("{error}: {all}"));
        return None;
    };
    let found = DocumentKind::from_name(name);
    if found.is_none() && RESERVED_KINDS.contains(&name) {
        reporter.add_coded(
            DiagnosticCode::InvalidField,
            &path,
            format!("kind `{name}` is not supported in this release: {all}"),
        );
    } else if found.is_none() {
        reporter.add_coded(DiagnosticCode::InvalidField, &path, format!("unknown kind `{name}`: {all}"));
    }
    found
}

/// Parses all fields except `kind`.
fn parse_body(kind: DocumentKind, tree: &YamlNode, reporter: &mut DocumentReporter<'_>) -> Option<DocumentBody> {
    let root = DocumentPath::root();
    match kind {
        DocumentKind::Journey => parse_journey(tree, reporter).map(Box::new).map(DocumentBody::Journey),
        DocumentKind::Segment => deserialize_map(tree, &root, reporter).map(DocumentBody::Segment),
        DocumentKind::Policy => {
            deserialize_map::<PolicyDocument>(tree, &root, reporter).map(Box::new).map(DocumentBody::Policy)
        }
        DocumentKind::Template => deserialize_map(tree, &root, reporter).map(DocumentBody::Template),
        DocumentKind::Topic => deserialize_map(tree, &root, reporter).map(DocumentBody::Topic),
        DocumentKind::Purpose => deserialize_map(tree, &root, reporter).map(DocumentBody::Purpose),
        DocumentKind::Channel => deserialize_map(tree, &root, reporter).map(DocumentBody::Channel),
        DocumentKind::Source => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Source),
        DocumentKind::Catalog => deserialize_map(tree, &root, reporter).map(DocumentBody::Catalog),
        DocumentKind::Measure => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Measure),
        DocumentKind::Score => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Score),
        DocumentKind::Classifier => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Classifier),
        DocumentKind::Recommender => {
            deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Recommender)
        }
        DocumentKind::Brand => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Brand),
        DocumentKind::Revenue => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Revenue),
        DocumentKind::Sync => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Sync),
        DocumentKind::EventAliases => deserialize_map(tree, &root, reporter).map(DocumentBody::EventAliases),
        DocumentKind::Values => deserialize_map(tree, &root, reporter).map(DocumentBody::Values),
        DocumentKind::Fit => deserialize_map(tree, &root, reporter).map(Box::new).map(DocumentBody::Fit),
    }
}

/// Parses a journey. The top-level fields and each step are parsed separately, so that every step reports its errors.
fn parse_journey(tree: &YamlNode, reporter: &mut DocumentReporter<'_>) -> Option<JourneyDocument> {
    let head = deserialize_map::<JourneyDocument>(&tree.without(&["steps"]), &DocumentPath::root(), reporter);
    let path = DocumentPath::root().field("steps");
    match tree.get("steps").map(|steps| &steps.data) {
        None => reporter.add_coded(
            DiagnosticCode::InvalidField,
            &path,
            "missing field `steps`: a journey needs a list of at least one step",
        ),
        Some(YamlValue::List(items)) if items.is_empty() => {
            reporter.add_coded(
                DiagnosticCode::InvalidField,
                &path,
                "the list is empty: a journey needs at least one step",
            );
        }
        Some(YamlValue::List(_)) => (),
        Some(_) => reporter.add_coded(
            DiagnosticCode::InvalidField,
            &path,
            "expected a list of steps, each written as `- {id: ..., ...}`",
        ),
    }
    let items = tree.get("steps").map_or_default(YamlNode::items);
    let steps: Vec<_> =
        items.iter().enumerate().filter_map(|(index, item)| parse_step(item, &path.item(index), reporter)).collect();
    let complete = !items.is_empty() && steps.len() == items.len();
    head.filter(|_| complete).map(|head| JourneyDocument { steps, ..head })
}

/// Parses a step, which must have exactly one key that determines its type.
fn parse_step(item: &YamlNode, path: &DocumentPath, reporter: &mut DocumentReporter<'_>) -> Option<StepDocument> {
    let step = deserialize_map::<StepDocument>(item, path, reporter)?;
    let keys: Vec<_> = TYPE_KEYS.into_iter().filter(|key| item.field(key).is_some()).collect();
    match keys.as_slice() {
        [key] if item.get(key).is_some_and(|value| value.data == YamlValue::Null) => {
            reporter.add_coded(
                DiagnosticCode::InvalidField,
                &path.field(key),
                format!("`{key}` has no value: add the settings of the step"),
            );
            None
        }
        [_] => Some(step),
        [] => {
            reporter.add_coded(
                DiagnosticCode::InvalidField,
                path,
                format!("the step has no type: expected one of the fields {}", TYPE_KEYS.join(", ")),
            );
            None
        }
        [first, second, ..] => {
            let message = format!("a step can have only one type: move `{first}` and `{second}` into separate steps");
            reporter.add_coded(DiagnosticCode::InvalidField, path, message);
            None
        }
    }
}

/// Deserialises a map into `T`, and reports the error of each field.
fn deserialize_map<T: DeserializeOwned>(
    map: &YamlNode,
    path: &DocumentPath,
    reporter: &mut DocumentReporter<'_>,
) -> Option<T> {
    match read_fields(map) {
        Ok(document) => Some(document),
        Err(errors) => {
            for error in errors {
                report(error, path, reporter);
            }
            None
        }
    }
}

/// Records a deserialisation error. Prefers the error's own position to that of its path, because it may point at a
/// key.
fn report(error: DeserializeError, below: &DocumentPath, reporter: &mut DocumentReporter<'_>) {
    let path = below.join(&error.path.to_string());
    let at = error.at.unwrap_or_else(|| reporter.tree.locate(&path));
    let path = match &error.field {
        Some(FieldMismatch::Unknown(name)) => path.field(name),
        Some(FieldMismatch::Missing(name)) => path.field(name),
        None => path,
    };
    let file = reporter.file.clone();
    reporter.errors.push(DocumentError { code: DiagnosticCode::InvalidField, file, at, path, message: error.message });
}
