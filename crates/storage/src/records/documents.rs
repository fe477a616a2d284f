//! Published documents, in the system group.
//!
//! Key: kind 0x40, the document's kind, 0x00, its id, 0x00, and the version that brought it in this form, big endian. One for
//! each change ever published. Value, layout version 1.
//!
//! A row without text records a deletion. If the customers of a deleted journey exit, there is also a row of the kind [`JOURNEY_EXIT`].

use std::ops::{Bound, RangeInclusive};

use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::layout::layout_struct;
use super::{ReadError, key, layout};

/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

/// The kind of the rows that end a journey's enrolments of all earlier versions. They have the journey's id and no text.
pub const JOURNEY_EXIT: &str = "JourneyExit";

/// The kind of the rows that say `cancelled` or `resumed`, a space, and the digest of a broadcast's start in hexadecimal.
/// A row without text ends that state.
pub const BROADCAST_STATE: &str = "BroadcastState";

/// The kind of the rows that say `frozen` or `unbuilt` of a segment that waits for a fit. A row without text ends that.
pub const SEGMENT_STATE: &str = "SegmentState";

/// The kind of the rows with the numbers of a source's entries, separated by spaces. Without text, they are the positions.
pub const SOURCE_STATE: &str = "SourceState";

/// One published form of one document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedDocument {
    /// Such as `Journey`.
    pub kind: String,
    /// Its id.
    pub id: String,
    /// The version that brought it.
    pub version: DefinitionsVersion,
    /// When that was published.
    pub published_at: Timestamp,
    /// The schema its text follows.
    pub schema: u32,
    /// The file it came from, for errors.
    pub file: String,
    /// The line of that file on which the text starts, from 1.
    pub first_line: u32,
    /// As its author wrote it; empty if this version deleted the document.
    pub text: String,
}

impl PublishedDocument {
    /// Whether this row deletes the document.
    pub fn is_deletion(&self) -> bool {
        self.text.is_empty()
    }

    /// Whether this row has the text of a document.
    pub fn is_document(&self) -> bool {
        !self.is_deletion() && ![BROADCAST_STATE, SEGMENT_STATE, SOURCE_STATE].contains(&self.kind.as_str())
    }
}

layout_struct!(PublishedDocument { kind, id, version, published_at, schema, file, first_line, text });

/// The row of a published document.
pub fn document_write(document: &PublishedDocument) -> RowWrite {
    let key = key::document(&document.kind, &document.id, document.version);
    RowWrite { key, value: Some(layout::row(VERSION, document)) }
}

/// The kind and id of every document that was ever published, in order. Reads one row of each, however often it has changed.
pub fn document_names(records: &dyn Records) -> Result<Vec<(String, String)>, ReadError> {
    let mut names = Vec::new();
    let mut rest = KeyRange::prefix(key::prefix(key::Kind::Document));
    while let Some(row) = records.range(rest.clone()).next() {
        let PublishedDocument { kind, id, .. } = read(&row?)?;
        rest = rest.after(key::document(&kind, &id, DefinitionsVersion(u64::MAX)));
        names.push((kind, id));
    }
    Ok(names)
}

/// What `versions` published under a kind and id, newest first.
pub fn revisions(
    records: &dyn Records,
    kind: &str,
    id: &str,
    versions: RangeInclusive<DefinitionsVersion>,
) -> impl Iterator<Item = Result<PublishedDocument, ReadError>> + use<> {
    let bound = |version: &DefinitionsVersion| Bound::Included(key::document(kind, id, *version));
    records.range(KeyRange { start: bound(versions.start()), end: bound(versions.end()) }).rev().map(|row| read(&row?))
}

/// The newest row of a document as of `version`, which may be its deletion.
pub fn revision_at(
    records: &dyn Records,
    kind: &str,
    id: &str,
    version: DefinitionsVersion,
) -> Result<Option<PublishedDocument>, ReadError> {
    revisions(records, kind, id, DefinitionsVersion(0)..=version).next().transpose()
}

/// The documents that exist at `version`, by kind and id.
pub fn documents_at(records: &dyn Records, version: DefinitionsVersion) -> Result<Vec<PublishedDocument>, ReadError> {
    let mut documents = Vec::new();
    for (kind, id) in document_names(records)? {
        documents.extend(revision_at(records, &kind, &id, version)?.filter(PublishedDocument::is_document));
    }
    Ok(documents)
}

fn read(row: &Row) -> Result<PublishedDocument, ReadError> {
    layout::read_row(VERSION, &row.value).map_err(|cause| ReadError::row("document", &row.key, cause))
}
