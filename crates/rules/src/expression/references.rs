//! The names in a compiled expression.

use baton_model::document_kind::DocumentKind;
use baton_model::event::CLASSIFIERS;
use baton_model::format::DataFormat;
use baton_model::value::Value;

use super::Expression;
use super::node::Node;
use super::operator::Operator;
use super::path::{Path, Root};
use crate::reference::{Reference, Referent, Referrer};

impl Referrer for Expression {
    fn references(&self) -> Vec<Reference> {
        let mut referents = Vec::new();
        self.node.walk(&mut |node| match node {
            Node::Path(path) | Node::Has(path) => referents.extend(self.referent(path)),
            Node::Binary { operator: Operator::In, left, right } => match root(right) {
                Some(Root::Segments) => referents.extend(documents(DocumentKind::Segment, left)),
                Some(Root::Consents) => referents.extend(documents(DocumentKind::Purpose, left)),
                _ => {}
            },
            Node::Each(each) => each.body.walk(&mut |inner| {
                let Node::Binary { left, right, .. } = inner else { return };
                for (item, other) in [(left, right), (right, left)] {
                    match (root(&each.range), root(item), root(other)) {
                        // `customer.segments.exists(id, id == 'minors')`
                        (Some(Root::Segments), Some(Root::Item(_)), _) => {
                            referents.extend(documents(DocumentKind::Segment, other));
                        }
                        // `['minors', 'staff'].exists(id, id in customer.segments)`
                        (_, Some(Root::Item(_)), Some(Root::Segments)) => {
                            referents.extend(documents(DocumentKind::Segment, &each.range));
                        }
                        _ => {}
                    }
                }
            }),
            _ => {}
        });
        referents.extend(self.reads.vars.then_some(Referent::Format(DataFormat::MESSAGE_OPTIONS)));
        referents.into_iter().map(|referent| Reference { path: String::new(), referent }).collect()
    }
}

impl Expression {
    fn referent(&self, path: &Path) -> Option<Referent> {
        let name = path.fields.first()?.clone();
        match path.root {
            Root::Traits => Some(Referent::Trait(name)),
            Root::Consents => Some(Referent::Document(DocumentKind::Purpose, name)),
            Root::EventProperties => Some(Referent::Property(name)),
            Root::EventContext if name == CLASSIFIERS => {
                Some(Referent::Document(DocumentKind::Classifier, path.fields.get(1)?.clone()))
            }
            // An undeclared variable is an error, but published guards may have one in brackets.
            Root::Vars if self.source.contains(&format!("vars.{name}")) => Some(Referent::Variable(name)),
            _ => None,
        }
    }
}

/// The variable that a node is as a whole.
fn root(node: &Node) -> Option<Root> {
    match node {
        Node::Path(path) if path.fields.is_empty() => Some(path.root),
        _ => None,
    }
}

/// The documents that a constant string, or a list of those, names.
fn documents(kind: DocumentKind, node: &Node) -> Vec<Referent> {
    match node {
        Node::Literal(Value::String(id)) => vec![Referent::Document(kind, id.clone())],
        Node::List(items) => items.iter().flat_map(|item| documents(kind, item)).collect(),
        _ => Vec::new(),
    }
}
