//! The revisions of published documents (journeys, segments, templates and so on), in the system group (the Raft group
//! for cluster-wide state).
//!
//! Key: kind 0x40, the document's kind, 0x00, its id, 0x00, and the version that published the revision, big endian.
//! Every change has its own row. Value: layout version 1, or layout version 2, which adds the authorship. Only the
//! authorship of a row is ever rewritten.
//!
//! A row with empty text records a deletion. If the customers of a deleted journey exit, there is also a row of the
//! kind [`JOURNEY_EXIT`].

use std::collections::BTreeMap;
use std::ops::{Bound, RangeInclusive};

use baton_model::authorship::{DocumentAuthorship, EditMark, EditMarks};
use baton_model::document_kind::DocumentKind;
use baton_model::ids::DefinitionsVersion;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::layout::{Layout, layout_struct};
use super::{ReadRowError, key, layout};

/// The layout version of a row without authorship.
pub(crate) const VERSION: u8 = 1;

/// The layout version of a row with authorship.
const VERSION_WITH_AUTHORSHIP: u8 = 2;

/// The kind of the rows that end a journey's enrolments of all earlier versions. They have the journey's id and no
/// text.
pub const JOURNEY_EXIT: &str = "JourneyExit";

/// The document kind for the state of a broadcast. The text is `cancelled` or `resumed`, a space, and the digest of the
/// broadcast's start in hexadecimal. Empty text clears the state.
pub const BROADCAST_STATE: &str = "BroadcastState";

/// The document kind for the state of a segment that waits for a model to be fitted. The text is `frozen` or `unbuilt`.
/// Empty text clears the state.
pub const SEGMENT_STATE: &str = "SegmentState";

/// The document kind for the numbers of a source's entries, separated by spaces. With empty text, entries are numbered
/// by position.
pub const SOURCE_STATE: &str = "SourceState";

/// The document kind for the buckets of a measure, once they have been changed. The text is the number of the
/// version that last changed them.
pub const MEASURE_STATE: &str = "MeasureState";

/// One revision of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedDocument {
    /// The document's kind, such as `Journey`.
    pub kind: String,
    /// The document's id.
    pub id: String,
    /// The version that published this revision.
    pub version: DefinitionsVersion,
    /// When that version was published.
    pub published_at: Timestamp,
    /// The schema version of `text`.
    pub schema: u32,
    /// The file it came from, for errors.
    pub file: String,
    /// The line of that file on which the text starts, from 1.
    pub first_line: u32,
    /// The source text; empty if this version deleted the document.
    pub text: String,
    /// `None` for a state row, and for a revision from before data format 11.
    pub authorship: Option<DocumentAuthorship>,
}

impl PublishedDocument {
    /// Returns whether this row deletes the document.
    pub fn is_deletion(&self) -> bool {
        self.text.is_empty()
    }

    /// Returns whether this row is a real document, and not a deletion or a state row.
    pub fn is_document(&self) -> bool {
        !self.is_deletion()
            && ![BROADCAST_STATE, SEGMENT_STATE, SOURCE_STATE, MEASURE_STATE].contains(&self.kind.as_str())
    }
}

layout_struct!(PublishedDocument { kind, id, version, published_at, schema, file, first_line, text } without {
    authorship
});
layout_struct!(DocumentAuthorship { by, source, owner, edits });
layout_struct!(EditMarks { by_cluster });
layout_struct!(EditMark { version, published_at });

/// Returns the write that stores a revision.
pub fn document_write(document: &PublishedDocument) -> RowWrite {
    let key = key::document(&document.kind, &document.id, document.version);
    let value = match &document.authorship {
        None => layout::encode_row(VERSION, document),
        Some(authorship) => layout::encode_row_with(VERSION_WITH_AUTHORSHIP, |out| {
            document.put(out);
            authorship.put(out);
        }),
    };
    RowWrite { key, value: Some(value) }
}

/// Returns the kind and id of every document ever published, in order. Reads only one revision of each.
pub fn document_names(records: &dyn Records) -> Result<Vec<(String, String)>, ReadRowError> {
    let mut names = Vec::new();
    let mut rest = KeyRange::prefix(key::prefix(key::RowKind::Document));
    while let Some(row) = records.range(rest.clone()).next() {
        let PublishedDocument { kind, id, .. } = read(&row?)?;
        rest = rest.after(key::document(&kind, &id, DefinitionsVersion(u64::MAX)));
        names.push((kind, id));
    }
    Ok(names)
}

/// Reads the revisions of a document within `versions`, newest first.
pub fn revisions(
    records: &dyn Records,
    kind: &str,
    id: &str,
    versions: RangeInclusive<DefinitionsVersion>,
) -> impl Iterator<Item = Result<PublishedDocument, ReadRowError>> + use<> {
    let bound = |version: &DefinitionsVersion| Bound::Included(key::document(kind, id, *version));
    records.range(KeyRange { start: bound(versions.start()), end: bound(versions.end()) }).rev().map(|row| read(&row?))
}

/// Reads the newest revision of a document as of `version`, which may be its deletion.
pub fn revision_at(
    records: &dyn Records,
    kind: &str,
    id: &str,
    version: DefinitionsVersion,
) -> Result<Option<PublishedDocument>, ReadRowError> {
    revisions(records, kind, id, DefinitionsVersion(0)..=version).next().transpose()
}

/// Reads the documents that exist at `version`, ordered by kind and id.
pub fn documents_at(
    records: &dyn Records,
    version: DefinitionsVersion,
) -> Result<Vec<PublishedDocument>, ReadRowError> {
    let mut documents = Vec::new();
    for (kind, id) in document_names(records)? {
        documents.extend(revision_at(records, &kind, &id, version)?.filter(PublishedDocument::is_document));
    }
    Ok(documents)
}

/// Reads those of the named documents that exist at `version`.
pub fn named_documents_at<'n>(
    records: &dyn Records,
    names: impl IntoIterator<Item = &'n (DocumentKind, String)>,
    version: DefinitionsVersion,
) -> Result<BTreeMap<(DocumentKind, String), PublishedDocument>, ReadRowError> {
    let mut documents = BTreeMap::new();
    for name @ (kind, id) in names {
        let row = revision_at(records, kind.name(), id, version)?.filter(PublishedDocument::is_document);
        documents.extend(row.map(|row| (name.clone(), row)));
    }
    Ok(documents)
}

fn read(row: &Row) -> Result<PublishedDocument, ReadRowError> {
    let document = if row.value.first() == Some(&VERSION) {
        layout::decode_row(VERSION, &row.value)
    } else {
        layout::decode_row(VERSION_WITH_AUTHORSHIP, &row.value)
            .map(|(document, authorship)| PublishedDocument { authorship: Some(authorship), ..document })
    };
    document.map_err(|cause| ReadRowError::row("document", &row.key, cause))
}
