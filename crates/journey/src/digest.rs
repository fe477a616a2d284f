//! A content hash of documents. It is equal for sets that differ only in order, layout, comments or file names.

use std::fmt;

use xxhash_rust::xxh3::Xxh3;

use crate::document::Document;
use crate::text::node::{YamlNode, YamlValue};

/// A 128-bit hash that detects unchanged documents. It is not cryptographic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct DocumentDigest(pub u128);

impl DocumentDigest {
    /// The digest of a set.
    pub fn from_documents(documents: &[Document]) -> Self {
        let mut sorted: Vec<_> = documents.iter().collect();
        sorted.sort_by_key(|document| (document.kind, &document.id));
        let mut hasher = Xxh3::new();
        hash_string(&mut hasher, "baton/definitions/1");
        for document in sorted {
            hash_node(&mut hasher, &document.tree);
        }
        Self(hasher.digest128())
    }

    /// The digest of some parts of a document.
    pub(crate) fn from_nodes<'n>(nodes: impl IntoIterator<Item = &'n YamlNode>) -> Self {
        let mut hasher = Xxh3::new();
        for node in nodes {
            hash_node(&mut hasher, node);
        }
        Self(hasher.digest128())
    }

    /// Returns the upper 64 bits.
    pub fn upper_half(self) -> u64 {
        (self.0 >> 64) as u64
    }

    /// Combines two digests. The order matters.
    pub(crate) fn with(self, other: Self) -> Self {
        Self(xxhash_rust::xxh3::xxh3_128(&[self.0.to_be_bytes(), other.0.to_be_bytes()].concat()))
    }
}

/// Hashes a value. Its type and length precede its content, so different values have different encodings. The order of
/// map fields is ignored, while the order of list items matters.
fn hash_node(hasher: &mut Xxh3, node: &YamlNode) {
    match &node.data {
        YamlValue::Null => hasher.update(b"n"),
        YamlValue::Bool(value) => hasher.update(if *value { b"t" } else { b"f" }),
        YamlValue::Int(number) => {
            hasher.update(b"i");
            hasher.update(&number.to_be_bytes());
        }
        YamlValue::Float(number) => {
            hasher.update(b"d");
            hasher.update(&number.to_bits().to_be_bytes());
        }
        YamlValue::Text(text) | YamlValue::Digits(text) => {
            hasher.update(b"s");
            hash_string(hasher, text);
        }
        YamlValue::List(items) => {
            hasher.update(b"l");
            hasher.update(&(items.len() as u64).to_be_bytes());
            for item in items {
                hash_node(hasher, item);
            }
        }
        YamlValue::Map(fields) => {
            hasher.update(b"m");
            hasher.update(&(fields.len() as u64).to_be_bytes());
            let mut sorted: Vec<_> = fields.iter().collect();
            sorted.sort_by_key(|field| &field.name);
            for field in sorted {
                hash_string(hasher, &field.name);
                hash_node(hasher, &field.value);
            }
        }
    }
}

/// Hashes a string with a length prefix.
fn hash_string(hasher: &mut Xxh3, text: &str) {
    hasher.update(&(text.len() as u64).to_be_bytes());
    hasher.update(text.as_bytes());
}

impl fmt::Display for DocumentDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for DocumentDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DocumentDigest({self})")
    }
}
