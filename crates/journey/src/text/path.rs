//! The path of a value within a document, such as `steps[2].message.template`.

use std::fmt;

/// A path of fields and list items from the root of a document; empty is the document itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct DocumentPath(String);

/// One part of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathSegment<'a> {
    /// A field of a map.
    Field(&'a str),
    /// An item of a list, from 0.
    Item(usize),
}

impl DocumentPath {
    /// Returns the path of the document itself.
    pub fn root() -> Self {
        Self::default()
    }

    /// Returns this path with a field name appended.
    #[must_use]
    pub fn field(&self, name: &str) -> Self {
        let dot = if self.0.is_empty() { "" } else { "." };
        Self(format!("{}{dot}{name}", self.0))
    }

    /// Returns this path with a 0-based list index appended.
    #[must_use]
    pub fn item(&self, index: usize) -> Self {
        Self(format!("{}[{index}]", self.0))
    }

    /// Returns this path with the relative path `rest` appended.
    #[must_use]
    pub fn join(&self, rest: &str) -> Self {
        match rest {
            "" => self.clone(),
            item if item.starts_with('[') => Self(format!("{}{item}", self.0)),
            field => self.field(field),
        }
    }

    /// Its parts, from the root.
    pub fn parts(&self) -> impl Iterator<Item = PathSegment<'_>> {
        self.0.split(['.', '[']).filter(|text| !text.is_empty()).map(|text| {
            let index = text.strip_suffix(']').and_then(|digits| digits.parse().ok());
            index.map_or(PathSegment::Field(text), PathSegment::Item)
        })
    }

    /// Whether it is `outer`, or below it.
    pub fn is_within(&self, outer: &Self) -> bool {
        outer.is_root()
            || self.0.strip_prefix(&outer.0).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }

    /// The map that has this field.
    #[must_use]
    pub fn parent(&self) -> Self {
        Self(self.0.rsplit_once('.').map_or("", |(parent, _)| parent).to_owned())
    }

    /// Whether it is the document itself.
    pub fn is_root(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for DocumentPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
