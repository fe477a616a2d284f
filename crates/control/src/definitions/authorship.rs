//! Decides who owns each document after a publish, and refuses a deployment that would overwrite an unseen edit.
//!
//! A publish calls this while it holds the system group's writer, so no edit can come between the check and the write.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::references::DocumentKey;
use baton_journey::text::edit::merge::has_same_values;
use baton_model::authorship::{DocumentAuthorship, EditMark, EditMarks, STANDARD_INPUT};
use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::ids::ClusterId;
use baton_model::plural::counted;
use baton_ports::errors::{DefinitionsError, DocumentDiagnostic};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{PublishedDocument, ReadRowError, document_write, revision_at};
use jiff::Timestamp;

use super::document_source::{DocumentSource, owner};
use super::requests::{ApplyRequest, DocumentView};
use super::validation::ValidatedPublish;
use super::{DefinitionStore, unavailable};

/// What a publish records about its authors.
#[derive(Default)]
pub(super) struct PublishAuthorship {
    pub(super) published_at: Timestamp,
    /// The records of the new revisions, by `Kind/id`.
    pub(super) revisions: BTreeMap<String, DocumentAuthorship>,
    /// The rows of unchanged documents that get another owner.
    pub(super) transfers: Vec<RowWrite>,
    pub(super) warnings: Vec<DocumentDiagnostic>,
}

impl DefinitionStore {
    /// Returns the authorship of a validated publish, unless it would overwrite an edit that its files have not seen.
    pub(super) async fn authorship(
        &self,
        request: &ApplyRequest,
        validated: &ValidatedPublish,
    ) -> Result<PublishAuthorship, DefinitionsError> {
        let mut result = PublishAuthorship { published_at: self.clock.now(), ..PublishAuthorship::default() };
        let changed: BTreeSet<_> = validated.changed.iter().map(Document::name).collect();
        let is_relevant = |document: &&Document| request.source.is_some() || changed.contains(&document.name());
        let mut documents: BTreeMap<_, _> = validated.deleted.iter().map(|name| (name.clone(), None)).collect();
        documents.extend(validated.submitted.iter().filter(is_relevant).map(|it| (it.name(), Some(it))));
        let mut newest = self.newest_revisions(documents.keys().cloned().collect()).await?;
        // The text of a part is in its owner, whose check covers it.
        let library = self.newest();
        let owners = &library.current().owners;
        newest.retain(|name, _| !owners.contains_key(name));
        let Some(cluster) = self.recording_cluster() else {
            if request.source.is_some() && changed.iter().any(|name| newest.contains_key(name)) {
                let text = "edits that these files have not seen are overwritten until all nodes are upgraded";
                result.warnings.push(warning(text.to_owned()));
            }
            return Ok(result);
        };
        let mark = EditMark { version: validated.next, published_at: result.published_at };
        let publish = Publish { request, cluster, mark };
        let mut unseen = Vec::new();
        let mut unrecorded = Vec::new();
        for (key @ (kind, id), document) in &documents {
            let name = format!("{kind}/{id}");
            let before = newest.get(key);
            let claim = publish.claim(*document, before);
            match (&claim, before) {
                (Claim::Refused, _) => unseen.push(name.clone()),
                (Claim::SameValues { is_peer: true }, Some(before)) => unrecorded.push(before),
                _ => {}
            }
            let mut record = publish.record(&name, *document, before, &claim);
            if document.map_or_else(|| owners.contains_key(key), |document| document.part_of.is_some()) {
                record.edits = EditMarks::default();
            }
            if document.is_none() || changed.contains(key) {
                result.revisions.insert(name, record);
            } else if let (Claim::Owns(_), Some(before)) = (claim, before) {
                result.transfers.extend(publish.transfer(before, record));
            }
        }
        if let Some(first) = unseen.first() {
            let version = self.version();
            return Err(DefinitionsError::UnseenEdits { count: unseen.len(), first: first.clone(), version });
        }
        result.warnings.extend(request.source.iter().flat_map(|source| unrecorded_warnings(source, &unrecorded)));
        Ok(result)
    }

    /// Returns the journeys that have left the files of a request, and that still admit customers after it.
    pub(super) async fn absent_journeys(
        &self,
        request: &ApplyRequest,
        validated: &ValidatedPublish,
    ) -> Result<Vec<DocumentView>, DefinitionsError> {
        let next = &validated.compiled.definitions;
        let now = self.clock.now();
        let is_running = |(kind, id): &DocumentKey| {
            *kind == DocumentKind::Journey && next.journeys.get(id.as_str()).is_some_and(|it| !next.has_ended(it, now))
        };
        let absent = self.absent_documents(request, &validated.submitted, next, is_running).await?;
        Ok(absent.into_values().collect())
    }

    /// Returns those `selected` documents of `set` that the request's source owns, but has not submitted.
    pub(super) async fn absent_documents(
        &self,
        request: &ApplyRequest,
        submitted: &[Document],
        set: &Definitions,
        selected: impl Fn(&DocumentKey) -> bool,
    ) -> Result<BTreeMap<DocumentKey, DocumentView>, DefinitionsError> {
        let Some(source) = &request.source else { return Ok(BTreeMap::new()) };
        let submitted = submitted.iter().map(Document::name).collect();
        // A part leaves the files with its owner.
        let names =
            set.documents.difference(&submitted).filter(|name| selected(name) && !set.owners.contains_key(name));
        let names = names.cloned().collect();
        let mut absent = self.named_views(names, self.version()).await?;
        absent.retain(|_, document| source.contains(&document.authorship.owner));
        Ok(absent)
    }

    /// Returns the cluster's id, or `None` if its data format cannot record authorship.
    pub(super) fn recording_cluster(&self) -> Option<ClusterId> {
        let topology = self.system.topology();
        let record = topology.cluster.as_ref()?;
        (DataFormat(record.format) >= DataFormat::AUTHORSHIP).then_some(record.cluster)
    }

    /// Reads the newest revision of each document that has one, which may be its deletion.
    async fn newest_revisions(
        &self,
        names: Vec<DocumentKey>,
    ) -> Result<BTreeMap<DocumentKey, PublishedDocument>, DefinitionsError> {
        let version = self.version();
        let rows = self.system.read(move |records| {
            let mut rows = BTreeMap::new();
            for name in &names {
                rows.extend(revision_at(records, name.0.name(), &name.1, version)?.map(|row| (name.clone(), row)));
            }
            Ok::<_, ReadRowError>(rows)
        });
        rows.await.map_err(|error| unavailable(&error))
    }
}

/// What a request may do with one document.
enum Claim<'a> {
    /// The file at this location owns the document from this publish on.
    Owns(&'a str),
    /// The request makes an edit, which the owner must see.
    Edits,
    /// The files have not seen the last change but have its values, so nothing is lost. `is_peer` says that they could
    /// own the document.
    SameValues { is_peer: bool },
    /// The files would overwrite a change that they have not seen.
    Refused,
}

/// How permanent a location is. A document never passes to a less permanent owner, so that a quick fix from a copy does
/// not take it away from its repository.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Permanence {
    Nowhere,
    Pipe,
    LocalFile,
    Repository,
}

impl Permanence {
    fn of(location: &str) -> Self {
        match location {
            "" => Self::Nowhere,
            STANDARD_INPUT => Self::Pipe,
            _ if location.starts_with('/') => Self::LocalFile,
            _ => Self::Repository,
        }
    }
}

/// A request, and the mark of the version that it would publish.
struct Publish<'a> {
    request: &'a ApplyRequest,
    cluster: ClusterId,
    mark: EditMark,
}

impl<'a> Publish<'a> {
    /// `document` is `None` for a deletion.
    fn claim(&self, document: Option<&Document>, before: Option<&'a PublishedDocument>) -> Claim<'a> {
        let Some(source) = &self.request.source else { return Claim::Edits };
        let Some(location) = self.location(document, before) else { return Claim::Edits };
        let Some(before) = before else { return Claim::Owns(location) };
        let ours = Permanence::of(location);
        let theirs = Permanence::of(owner(before));
        let is_forced = self.is_forced(before);
        let has_seen = is_forced || source.has_seen(before, self.cluster);
        let is_same = document.is_some_and(|document| has_same_values(&document.source.text, &before.text));
        // Two repositories may have copies of a document. One takes it from the other only by changing it, or by force.
        let is_shared = is_same && !is_forced && theirs == Permanence::Repository && !source.owns(before);
        if is_same && ours > theirs || has_seen && ours >= theirs && !is_shared {
            Claim::Owns(location)
        } else if is_same {
            Claim::SameValues { is_peer: ours == theirs }
        } else if has_seen {
            Claim::Edits
        } else {
            Claim::Refused
        }
    }

    /// Returns the authorship of a new revision.
    fn record(
        &self,
        name: &str,
        document: Option<&Document>,
        before: Option<&'a PublishedDocument>,
        claim: &Claim<'_>,
    ) -> DocumentAuthorship {
        let mut record = before.and_then(|before| before.authorship.clone()).unwrap_or_default();
        record.by = self.request.by.to_string();
        let source = match (self.location(document, before), self.request.tool.as_str()) {
            (Some(location), _) => location,
            (None, "") if self.request.is_fit => "Baton",
            (None, "") => "the API",
            (None, tool) => tool,
        };
        source.clone_into(&mut record.source);
        match claim {
            Claim::Owns(location) => {
                (*location).clone_into(&mut record.owner);
                record.edits = self.request.source.as_ref().map_or_default(|source| source.seen(name));
            }
            Claim::Edits => record.edits.add(self.cluster, self.mark),
            Claim::SameValues { .. } | Claim::Refused => {}
        }
        DocumentAuthorship { edits: record.edits.bounded(self.cluster), ..record }
    }

    /// Returns the write that gives an unchanged document its new owner, unless it has that owner already.
    fn transfer(&self, before: &PublishedDocument, record: DocumentAuthorship) -> Option<RowWrite> {
        let known = before.authorship.clone().unwrap_or_default();
        let is_needed = known.owner != record.owner || self.is_forced(before) && known.edits != record.edits;
        let authorship = Some(DocumentAuthorship { owner: record.owner, edits: record.edits, ..known });
        is_needed.then(|| document_write(&PublishedDocument { authorship, ..before.clone() }))
    }

    /// Returns the file that a change comes from. A pruned document is deleted by the file that it has left.
    fn location(&self, document: Option<&Document>, before: Option<&'a PublishedDocument>) -> Option<&'a str> {
        let source = self.request.source.as_ref()?;
        document.map_or(before.map(owner), |document| source.location(&document.source.name))
    }

    /// Whether the caller has declared that their files are based on this revision.
    fn is_forced(&self, before: &PublishedDocument) -> bool {
        self.request.base_version.is_some_and(|base| before.version <= base)
    }
}

/// Warns about documents that have the values of the files, but whose next change from the files would be refused.
fn unrecorded_warnings(source: &DocumentSource, revisions: &[&PublishedDocument]) -> Vec<DocumentDiagnostic> {
    let (edited, foreign): (Vec<&PublishedDocument>, Vec<_>) = revisions.iter().partition(|row| source.owns(row));
    let edited = edited.first().map(|first| {
        format!(
            "`baton.lock` lacks the last edit of {}, such as {}/{}: pull it with `--discard` before you change it",
            counted(edited.len(), "document"),
            first.kind,
            first.id
        )
    });
    let newest = foreign.iter().map(|row| row.version).max();
    let foreign = foreign.first().zip(newest).map(|(first, newest)| {
        format!(
            "another source owns {}, such as {}/{} in {}: if the files have moved, apply them once with \
             `--edited {newest}`",
            counted(foreign.len(), "document"),
            first.kind,
            first.id,
            owner(first)
        )
    });
    edited.into_iter().chain(foreign).map(warning).collect()
}

fn warning(text: String) -> DocumentDiagnostic {
    DocumentDiagnostic::without_location(DiagnosticCode::OtherSource, text)
}
