//! A document as a tree of values, each with its position in the source.

use crate::text::SourcePosition;
use crate::text::path::{DocumentPath, PathSegment};

/// A value with its position.
#[derive(Debug, Clone, PartialEq)]
pub struct YamlNode {
    /// Where it starts.
    pub at: SourcePosition,
    /// The value.
    pub data: YamlValue,
}

/// The value of a node.
#[derive(Debug, Clone, PartialEq)]
pub enum YamlValue {
    /// Null, or an omitted value.
    Null,
    /// True or false.
    Bool(bool),
    /// A whole number.
    Int(i64),
    /// A number with a fraction, or one beyond 64 bits.
    Float(f64),
    /// A [numeric identifier](super::digits) such as `01067`. It is a string, except where only a number is valid.
    Digits(String),
    /// A string.
    Text(String),
    /// A list.
    List(Vec<YamlNode>),
    /// A map, with its fields in source order. Their names are unique.
    Map(Vec<YamlField>),
}

/// One field of a map.
#[derive(Debug, Clone, PartialEq)]
pub struct YamlField {
    /// Where its name starts.
    pub at: SourcePosition,
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: YamlNode,
}

impl YamlNode {
    /// Returns the named field, if this node is a map that has it.
    pub fn field(&self, name: &str) -> Option<&YamlField> {
        self.fields().iter().find(|field| field.name == name)
    }

    /// The value of a field of this map, if it has it.
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.field(name).map(|field| &field.value)
    }

    /// Like [`Self::get`], to change the value.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut Self> {
        let YamlValue::Map(fields) = &mut self.data else { return None };
        fields.iter_mut().find(|field| field.name == name).map(|field| &mut field.value)
    }

    /// Returns the fields of a map, or an empty slice for any other value.
    pub fn fields(&self) -> &[YamlField] {
        match &self.data {
            YamlValue::Map(fields) => fields,
            _ => &[],
        }
    }

    /// Returns the items of a list, or an empty slice for any other value.
    pub fn items(&self) -> &[Self] {
        match &self.data {
            YamlValue::List(items) => items,
            _ => &[],
        }
    }

    /// Returns the string, if this node is one.
    pub fn as_str(&self) -> Option<&str> {
        match &self.data {
            YamlValue::Text(text) => Some(text),
            _ => None,
        }
    }

    /// This map without some of its fields.
    #[must_use]
    pub fn without(&self, names: &[&str]) -> Self {
        let fields = self.fields().iter().filter(|field| !names.contains(&field.name.as_str()));
        Self { at: self.at, data: YamlValue::Map(fields.cloned().collect()) }
    }

    /// The value at a path.
    pub fn find(&self, path: &DocumentPath) -> Option<&Self> {
        path.parts().try_fold(self, |node, part| match part {
            PathSegment::Field(name) => node.get(name),
            PathSegment::Item(index) => node.items().get(index),
        })
    }

    /// Returns the position of the value at `path`, or of its deepest existing ancestor.
    pub fn locate(&self, path: &DocumentPath) -> SourcePosition {
        let mut node = self;
        for part in path.parts() {
            let next = match part {
                PathSegment::Field(name) => node.get(name),
                PathSegment::Item(index) => node.items().get(index),
            };
            match next {
                Some(next) => node = next,
                None => break,
            }
        }
        node.at
    }
}
