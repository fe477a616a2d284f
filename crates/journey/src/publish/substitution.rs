//! Compiles the `Values` and `EventAliases` documents, and applies them to the others before those are compiled.
//!
//! The compilers, and the digests that detect a change, therefore see only the inserted text and the stored name of
//! each event. A document that switches to the new name of an event counts as unchanged.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use baton_model::aliases::EventAliases;
use baton_model::format::DataFormat;
use baton_rules::ReferenceTarget;

use super::reporter;
use super::template::is_variable_name;
use crate::definitions::Definitions;
use crate::document::event_aliases::{ALIASES_MAX, EventAliasesDocument};
use crate::document::values::{VALUE_BYTES_MAX, VALUES_MAX, ValuesDocument};
use crate::document::{Document, DocumentBody, DocumentKind, ONLY_ID};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::parse::parse_document;
use crate::suggestions::closest_name;
use crate::text::SourceText;
use crate::text::node::{YamlNode, YamlValue};
use crate::text::path::DocumentPath;

/// What precedes the name of a value, inside its braces.
const PLACEHOLDER_PREFIX: &str = "values.";

/// The fields whose strings are names of events.
const EVENT_FIELDS: [&str; 5] = ["event", "events", "since", "not", "history"];

/// The fields that contain data of the author's own, in which no field is the name of an event.
const DATA_FIELDS: [&str; 3] = ["value", "default", "items"];

/// Adds the values and aliases among `documents` to the set, and returns the documents with the set's ones applied.
pub(super) fn apply<'d>(
    documents: &'d [Document],
    set: &mut Definitions,
    errors: &mut DocumentErrors,
) -> Cow<'d, [Document]> {
    for document in documents {
        match &document.body {
            DocumentBody::Values(body) => set.values = Some(Arc::new(values(body, &mut only_one(document, errors)))),
            DocumentBody::EventAliases(body) => set.taxonomy.aliases = aliases(body, &mut only_one(document, errors)),
            _ => {}
        }
    }
    let mut applied = Cow::Borrowed(documents);
    for (index, document) in documents.iter().enumerate() {
        let is_unaffected = set.taxonomy.aliases.0.is_empty() && !document.source.text.contains(PLACEHOLDER_PREFIX);
        if is_unaffected
            || matches!(document.kind, DocumentKind::Values | DocumentKind::EventAliases | DocumentKind::Fit)
        {
            continue;
        }
        let mut substitution = Substitution {
            set,
            kind: document.kind,
            reporter: reporter(document, errors),
            bytes_left: SourceText::BYTES_MAX,
        };
        let mut tree = document.tree.clone();
        substitution.visit(&mut tree, &DocumentPath::root(), Place::Other);
        if tree != document.tree
            && let Some(Document { tree, body, .. }) = parse_document(&document.source, tree, errors)
        {
            let document = &mut applied.to_mut()[index];
            (document.tree, document.body) = (tree, body);
        }
    }
    applied
}

/// Checks what both kinds have in common, and returns the document's reporter.
fn only_one<'a>(document: &'a Document, errors: &'a mut DocumentErrors) -> DocumentReporter<'a> {
    let mut reporter = reporter(document, errors);
    reporter.require_format(DataFormat::SHORT_FORMS, &DocumentPath::root(), &["kind"]);
    if document.id != ONLY_ID {
        let message = format!("a cluster has only one `{}` document: write `id: {ONLY_ID}`", document.kind);
        reporter.add(&DocumentPath::root().field("id"), message);
    }
    reporter
}

fn values(body: &ValuesDocument, reporter: &mut DocumentReporter<'_>) -> BTreeMap<String, String> {
    let path = DocumentPath::root().field("values");
    if body.values.len() > VALUES_MAX {
        reporter.add(&path, format!("there are {} values, but the limit is {VALUES_MAX}", body.values.len()));
    }
    for (name, value) in &body.values {
        let message = if !is_variable_name(name) {
            format!("invalid name `{name}`: expected a letter followed by letters, digits or `_`")
        } else if value.len() > VALUE_BYTES_MAX {
            format!("the value has {} bytes, but the limit is {VALUE_BYTES_MAX}", value.len())
        } else if value.contains("{{") || value.contains("{%") {
            "a value is plain text, and cannot contain Liquid or another value".to_owned()
        } else {
            continue;
        };
        reporter.add(&path.field(name), message);
    }
    body.values.clone()
}

fn aliases(body: &EventAliasesDocument, reporter: &mut DocumentReporter<'_>) -> EventAliases {
    let path = DocumentPath::root().field("aliases");
    let mut aliases = EventAliases::default();
    if body.aliases.len() > ALIASES_MAX {
        reporter.add(&path, format!("there are {} aliases, but the limit is {ALIASES_MAX}", body.aliases.len()));
        return aliases;
    }
    for alias in body.aliases.keys() {
        // An event can be renamed several times.
        let names = std::iter::successors(Some(alias), |name| Some(&body.aliases.get(*name)?.was));
        match names.take(body.aliases.len() + 1).find(|name| !body.aliases.contains_key(*name)) {
            Some(first) => drop(aliases.0.insert(alias.clone(), first.clone())),
            None => reporter.add(
                &path.field(alias.as_str()),
                format!("the earlier names of `{alias}` form a cycle: the event's first name needs no alias"),
            ),
        }
    }
    aliases
}

/// What the strings of a field are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    EventName,
    Data,
    Other,
}

/// Rewrites the tree of one document.
struct Substitution<'a> {
    set: &'a Definitions,
    kind: DocumentKind,
    reporter: DocumentReporter<'a>,
    /// How much more text values may add.
    bytes_left: usize,
}

impl Substitution<'_> {
    fn visit(&mut self, node: &mut YamlNode, path: &DocumentPath, place: Place) {
        match &mut node.data {
            YamlValue::Text(text) => {
                self.insert_values(text, path);
                self.resolve_aliases(text, place);
            }
            YamlValue::List(items) => {
                let has_alias =
                    items.iter().filter_map(YamlNode::as_str).any(|it| self.set.taxonomy.aliases.0.contains_key(it));
                for (index, item) in items.iter_mut().enumerate() {
                    self.visit(item, &path.item(index), place);
                }
                // A list may have both names of an event.
                if place == Place::EventName && has_alias {
                    let mut seen = BTreeSet::new();
                    items.retain(|item| item.as_str().is_none_or(|name| seen.insert(name.to_owned())));
                }
            }
            YamlValue::Map(fields) => {
                for field in fields.iter_mut().filter(|field| field.name != "id" || !path.is_root()) {
                    let inner = match field.name.as_str() {
                        name if place == Place::Data || DATA_FIELDS.contains(&name) => Place::Data,
                        name if EVENT_FIELDS.contains(&name) => Place::EventName,
                        _ => Place::Other,
                    };
                    self.visit(&mut field.value, &path.field(&field.name), inner);
                }
            }
            _ => {}
        }
    }

    fn insert_values(&mut self, text: &mut String, path: &DocumentPath) {
        // Without the document, a template may have assigned `values` itself. If not, its own check fails.
        if placeholders(text).next().is_none() || (self.set.values.is_none() && self.kind == DocumentKind::Template) {
            return;
        }
        self.reporter.add_reference(path, ReferenceTarget::Document(DocumentKind::Values, ONLY_ID.to_owned()));
        let Some(values) = &self.set.values else { return };
        let mut inserted = String::new();
        let mut copied = 0;
        for (range, name) in placeholders(text) {
            let Some(value) = values.get(name) else {
                let known: Vec<_> = values.keys().map(String::as_str).collect();
                let advice = closest_name(name, &known)
                    .map_or_else(|| "add it to the `Values` document".to_owned(), |it| format!("did you mean `{it}`?"));
                return self.reporter.add(path, format!("unknown value `{name}`: {advice}"));
            };
            let Some(bytes_left) = self.bytes_left.checked_sub(value.len()) else {
                let limit = SourceText::BYTES_MAX;
                return self.reporter.add(path, format!("values add more than {limit} bytes to this document"));
            };
            self.bytes_left = bytes_left;
            inserted.extend([&text[copied..range.start], value]);
            copied = range.end;
        }
        *text = inserted + &text[copied..];
    }

    fn resolve_aliases(&self, text: &mut String, place: Place) {
        let aliases = &self.set.taxonomy.aliases;
        if place == Place::EventName
            && let Some(stored) = aliases.0.get(text.as_str())
        {
            *text = stored.to_string();
        } else if text.contains("event.name") {
            // An expression or a Liquid condition compares the name with a literal.
            for ((alias, stored), quote) in aliases.0.iter().flat_map(|pair| [(pair, '\''), (pair, '"')]) {
                let other = if stored.as_str().contains(quote) { if quote == '"' { '\'' } else { '"' } } else { quote };
                *text = text.replace(&format!("{quote}{alias}{quote}"), &format!("{other}{stored}{other}"));
            }
        }
    }
}

/// Returns the place and the name of each `{{ values.NAME }}`.
fn placeholders(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices("{{").filter_map(|(start, opening)| {
        let rest = text[start + opening.len()..].trim_start().strip_prefix(PLACEHOLDER_PREFIX)?;
        let (name, rest) = rest.split_at(rest.find(|sign: char| !sign.is_alphanumeric() && sign != '_')?);
        let rest = rest.trim_start().strip_prefix("}}")?;
        Some((start..text.len() - rest.len(), name))
    })
}
