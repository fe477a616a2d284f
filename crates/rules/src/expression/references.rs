//! Collects the documents, traits, properties and variables that a compiled expression refers to.

use baton_model::document_kind::DocumentKind;
use baton_model::event::CLASSIFIERS;
use baton_model::value::Value;

use super::Expression;
use super::node::ExpressionNode;
use super::operator::BinaryOperator;
use super::path::{PathRoot, VariablePath};
use crate::reference::{HasReferences, ReferenceTarget, RuleReference};

impl HasReferences for Expression {
    fn references(&self) -> Vec<RuleReference> {
        let mut referents = Vec::new();
        self.node.walk(&mut |node| match node {
            ExpressionNode::Path(path) | ExpressionNode::Has(path) => referents.extend(self.referent(path)),
            ExpressionNode::Binary { operator: BinaryOperator::In, left, right } => match root(right) {
                Some(PathRoot::Segments) => referents.extend(documents(DocumentKind::Segment, left)),
                Some(PathRoot::Consents) => referents.extend(documents(DocumentKind::Purpose, left)),
                _ => {}
            },
            ExpressionNode::Loop(each) => each.body.walk(&mut |inner| {
                let ExpressionNode::Binary { left, right, .. } = inner else { return };
                for (item, other) in [(left, right), (right, left)] {
                    match (root(&each.range), root(item), root(other)) {
                        // `customer.segments.exists(id, id == 'minors')`
                        (Some(PathRoot::Segments), Some(PathRoot::Item(_)), _) => {
                            referents.extend(documents(DocumentKind::Segment, other));
                        }
                        // `['minors', 'staff'].exists(id, id in customer.segments)`
                        (_, Some(PathRoot::Item(_)), Some(PathRoot::Segments)) => {
                            referents.extend(documents(DocumentKind::Segment, &each.range));
                        }
                        _ => {}
                    }
                }
            }),
            _ => {}
        });
        referents.into_iter().map(|referent| RuleReference { path: String::new(), referent }).collect()
    }
}

impl Expression {
    fn referent(&self, path: &VariablePath) -> Option<ReferenceTarget> {
        let name = path.fields.first()?.clone();
        match path.root {
            PathRoot::Traits => Some(ReferenceTarget::Trait(name)),
            PathRoot::Consents => Some(ReferenceTarget::Document(DocumentKind::Purpose, name)),
            PathRoot::EventProperties => Some(ReferenceTarget::Property(name)),
            PathRoot::EventContext if name == CLASSIFIERS => {
                Some(ReferenceTarget::Document(DocumentKind::Classifier, path.fields.get(1)?.clone()))
            }
            // An undeclared variable is an error, but published guards may have one in brackets.
            PathRoot::Vars if self.source.contains(&format!("vars.{name}")) => Some(ReferenceTarget::Variable(name)),
            _ => None,
        }
    }
}

/// Returns the root variable, if the node is a path without further fields.
fn root(node: &ExpressionNode) -> Option<PathRoot> {
    match node {
        ExpressionNode::Path(path) if path.fields.is_empty() => Some(path.root),
        _ => None,
    }
}

/// The documents that a constant string, or a list of those, names.
fn documents(kind: DocumentKind, node: &ExpressionNode) -> Vec<ReferenceTarget> {
    match node {
        ExpressionNode::Literal(Value::String(id)) => vec![ReferenceTarget::Document(kind, id.clone())],
        ExpressionNode::List(items) => items.iter().flat_map(|item| documents(kind, item)).collect(),
        _ => Vec::new(),
    }
}
