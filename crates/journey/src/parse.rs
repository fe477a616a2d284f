//! Text to documents: every document that has the right form, or every error of every one.

use baton_governance::PolicyDocument;
use baton_model::diagnostic::DiagnosticCode;
use serde::de::DeserializeOwned;

use crate::document::journey::JourneyDocument;
use crate::document::step::{StepDocument, TYPE_KEYS};
use crate::document::{Body, Document, DocumentKind};
use crate::error::{DocumentError, Faults, Reporter};
use crate::text::deserializer::{ReadError, WrongField, read_fields};
use crate::text::node::{Data, Node};
use crate::text::path::Path;
use crate::text::{Position, Source, yaml};
use size::Size;

mod size;

/// The kinds of the language that this version does not have.
const KINDS_TO_COME: [&str; 1] = ["Proposal"];

/// Parses one text: YAML with any number of documents, or JSON. Either all of them have the right form, or every error of
/// every document is told, at most 100.
pub fn parse(source: &Source) -> Result<Vec<Document>, Vec<DocumentError>> {
    parse_within(std::slice::from_ref(source), None)
}

/// Parses the files of a request, as [`parse`] does one text, and refuses them if compiling them would take too much memory.
pub fn parse_all(sources: &[Source]) -> Result<Vec<Document>, Vec<DocumentError>> {
    parse_within(sources, Some(Size::default()))
}

fn parse_within(sources: &[Source], mut size: Option<Size>) -> Result<Vec<Document>, Vec<DocumentError>> {
    let mut faults = Faults::default();
    let mut documents = Vec::new();
    for source in sources {
        if source.text.len() > Source::BYTES_MAX {
            let message = format!(
                "the file has {} bytes, but the limit is {}: split it into several files",
                source.text.len(),
                Source::BYTES_MAX
            );
            faults.push(whole(source, Position { line: 1, column: 1 }, message));
            continue;
        }
        for text in yaml::cut(source) {
            if faults.len() == Faults::MAX {
                return faults.finish(documents);
            }
            let tree = match yaml::parse(&text) {
                Ok(tree) => tree,
                Err(error) => {
                    faults.push(whole(&text, error.at, error.message));
                    continue;
                }
            };
            if let Some(Err(message)) = size.as_mut().map(|size| size.add(&tree)) {
                faults.push(whole(&text, tree.at, message));
                return faults.finish(documents);
            }
            documents.extend(document(&text, tree, &mut faults));
        }
    }
    faults.finish(documents)
}

/// An error of a whole text.
fn whole(source: &Source, at: Position, message: String) -> DocumentError {
    DocumentError { code: DiagnosticCode::Syntax, file: source.name.clone(), at, path: Path::root(), message }
}

/// One document, if nothing is wrong with its form.
fn document(source: &Source, tree: Node, faults: &mut Faults) -> Option<Document> {
    let mut reporter = Reporter { file: &source.name, tree: &tree, faults };
    let kind = kind(&tree, &mut reporter)?;
    let body = body(kind, &tree.without(&["kind"]), &mut reporter)?;
    let id = tree.get("id").and_then(Node::as_str).unwrap_or_default().to_owned();
    Some(Document { source: source.clone(), kind, id, tree, body })
}

/// What `kind` says.
fn kind(tree: &Node, reporter: &mut Reporter<'_>) -> Option<DocumentKind> {
    let known = DocumentKind::ALL.map(DocumentKind::name);
    let all = format!("expected one of {}", known.join(", "));
    let path = Path::root().field("kind");
    let Data::Map(_) = tree.data else {
        reporter.add_coded(
            DiagnosticCode::InvalidField,
            &Path::root(),
            "expected a document: a map with `kind`, `id` and the fields of that kind",
        );
        return None;
    };
    let Some(name) = tree.get("kind").and_then(Node::as_str) else {
        let fault = if tree.get("kind").is_some() { "`kind` must be a string" } else { "the document has no `kind`" };
        reporter.add_coded(DiagnosticCode::InvalidField, &path, format!("{fault}: {all}"));
        return None;
    };
    let found = DocumentKind::from_name(name);
    if found.is_none() && KINDS_TO_COME.contains(&name) {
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

/// What the document says, apart from its kind.
fn body(kind: DocumentKind, tree: &Node, reporter: &mut Reporter<'_>) -> Option<Body> {
    let root = Path::root();
    match kind {
        DocumentKind::Journey => journey(tree, reporter).map(Box::new).map(Body::Journey),
        DocumentKind::Segment => typed(tree, &root, reporter).map(Body::Segment),
        DocumentKind::Policy => typed::<PolicyDocument>(tree, &root, reporter).map(Box::new).map(Body::Policy),
        DocumentKind::Template => typed(tree, &root, reporter).map(Body::Template),
        DocumentKind::Topic => typed(tree, &root, reporter).map(Body::Topic),
        DocumentKind::Purpose => typed(tree, &root, reporter).map(Body::Purpose),
        DocumentKind::Channel => typed(tree, &root, reporter).map(Body::Channel),
        DocumentKind::Source => typed(tree, &root, reporter).map(Box::new).map(Body::Source),
        DocumentKind::Catalog => typed(tree, &root, reporter).map(Body::Catalog),
        DocumentKind::Measure => typed(tree, &root, reporter).map(Box::new).map(Body::Measure),
        DocumentKind::Score => typed(tree, &root, reporter).map(Box::new).map(Body::Score),
        DocumentKind::Classifier => typed(tree, &root, reporter).map(Box::new).map(Body::Classifier),
        DocumentKind::Recommender => typed(tree, &root, reporter).map(Box::new).map(Body::Recommender),
        DocumentKind::Brand => typed(tree, &root, reporter).map(Box::new).map(Body::Brand),
        DocumentKind::Revenue => typed(tree, &root, reporter).map(Box::new).map(Body::Revenue),
        DocumentKind::Sync => typed(tree, &root, reporter).map(Box::new).map(Body::Sync),
        DocumentKind::Fit => typed(tree, &root, reporter).map(Box::new).map(Body::Fit),
    }
}

/// A journey: its head and each of its steps are read on their own, so that every step tells its error.
fn journey(tree: &Node, reporter: &mut Reporter<'_>) -> Option<JourneyDocument> {
    let head = typed::<JourneyDocument>(&tree.without(&["steps"]), &Path::root(), reporter);
    let path = Path::root().field("steps");
    match tree.get("steps").map(|steps| &steps.data) {
        None => reporter.add_coded(
            DiagnosticCode::InvalidField,
            &path,
            "missing field `steps`: a journey needs a list of at least one step",
        ),
        Some(Data::List(items)) if items.is_empty() => {
            reporter.add_coded(
                DiagnosticCode::InvalidField,
                &path,
                "the list is empty: a journey needs at least one step",
            );
        }
        Some(Data::List(_)) => (),
        Some(_) => reporter.add_coded(
            DiagnosticCode::InvalidField,
            &path,
            "expected a list of steps, each written as `- {id: ..., ...}`",
        ),
    }
    let items = tree.get("steps").map(Node::items).unwrap_or_default();
    let steps: Vec<_> =
        items.iter().enumerate().filter_map(|(index, item)| step(item, &path.item(index), reporter)).collect();
    let complete = !items.is_empty() && steps.len() == items.len();
    head.filter(|_| complete).map(|head| JourneyDocument { steps, ..head })
}

/// One step, with exactly one key that says what it does.
fn step(item: &Node, path: &Path, reporter: &mut Reporter<'_>) -> Option<StepDocument> {
    let step = typed::<StepDocument>(item, path, reporter)?;
    let keys: Vec<_> = TYPE_KEYS.into_iter().filter(|key| item.field(key).is_some()).collect();
    match keys.as_slice() {
        [key] if item.get(key).is_some_and(|value| value.data == Data::Null) => {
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

/// A map of a type that knows its fields.
fn typed<T: DeserializeOwned>(map: &Node, path: &Path, reporter: &mut Reporter<'_>) -> Option<T> {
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

/// Notes an error of the reader. Its own place is nearer than what its path leads to: it may be of a key.
fn report(error: ReadError, below: &Path, reporter: &mut Reporter<'_>) {
    let path = below.join(&error.path.to_string());
    let at = error.at.unwrap_or_else(|| reporter.tree.locate(&path));
    let path = match &error.field {
        Some(WrongField::Unknown(name)) => path.field(name),
        Some(WrongField::Missing(name)) => path.field(name),
        None => path,
    };
    let file = reporter.file.clone();
    reporter.faults.push(DocumentError { code: DiagnosticCode::InvalidField, file, at, path, message: error.message });
}
