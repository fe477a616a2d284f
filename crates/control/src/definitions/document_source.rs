//! The *source* of a deployment: where its files are kept, which documents it owns, and which revisions it has seen.
//!
//! The caller describes its source in each request, so neither it nor the cluster keeps state about earlier runs.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::authorship::{EditMark, EditMarks};
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_rpc::request::{RequestError, invalid_field};
use baton_storage::records::PublishedDocument;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

/// The longest location, because one is stored with each revision. A request with a longer one is refused.
const LOCATION_BYTES_MAX: usize = 1_024;

/// A validated `baton.v1.DocumentSource`.
#[derive(Debug, Clone, Default)]
pub struct DocumentSource {
    /// The location of each file, by its name.
    files: BTreeMap<String, String>,
    /// The directories of those locations.
    parents: BTreeSet<String>,
    /// The directories that were read with their subdirectories.
    directories: BTreeSet<String>,
    /// By `Kind/id`.
    seen: BTreeMap<String, EditMarks>,
}

impl DocumentSource {
    /// Validates the source of a request with these files.
    pub fn parse(source: pb::DocumentSource, submitted: &[pb::DocumentFile]) -> Result<Self, RequestError> {
        let pb::DocumentSource { files, directories, seen: marks } = source;
        if let Some(file) = submitted.iter().find(|file| !files.contains_key(&file.name)) {
            return Err(invalid_field("source.files", format!("lacks `{}`: give each file a location", file.name)));
        }
        if files.values().any(|location| location.len() > LOCATION_BYTES_MAX || !location.contains('/')) {
            let expected = format!("expected paths of at most {LOCATION_BYTES_MAX} bytes, such as `shop/cart.yaml`");
            return Err(invalid_field("source.files", format!("has an invalid location: {expected}")));
        }
        let mut seen = BTreeMap::<_, EditMarks>::new();
        for pb::EditMark { name, cluster, version, publish_time } in marks {
            let published_at = publish_time.and_then(|time| instant::from_pb(time).ok());
            let (Ok(cluster), Some(published_at)) = (cluster.parse(), published_at) else {
                let problem = format!("has an invalid mark of `{name}`: remove it, and run `baton pull`");
                return Err(invalid_field("source.seen", problem));
            };
            seen.entry(name).or_default().add(cluster, EditMark { version: DefinitionsVersion(version), published_at });
        }
        let parents = files.values().filter_map(|file| Some(file.rsplit_once('/')?.0.to_owned())).collect();
        let directories = directories.iter().map(|directory| directory.trim_end_matches('/').to_owned()).collect();
        Ok(Self { files: files.into_iter().collect(), parents, directories, seen })
    }

    /// Returns the location of a submitted file.
    pub(super) fn location(&self, file: &str) -> Option<&str> {
        self.files.get(file).map(String::as_str)
    }

    /// Returns the edits of a document, named `Kind/id`, that the files have seen.
    pub(super) fn seen(&self, name: &str) -> EditMarks {
        self.seen.get(name).cloned().unwrap_or_default()
    }

    /// Whether a location belongs to this source.
    pub(super) fn contains(&self, location: &str) -> bool {
        location.rsplit_once('/').is_some_and(|(parent, _)| self.parents.contains(parent))
            || location.match_indices('/').any(|(end, _)| self.directories.contains(&location[..end]))
    }

    pub(super) fn owns(&self, revision: &PublishedDocument) -> bool {
        self.contains(owner(revision))
    }

    /// Returns what the files must have seen to replace a revision. Only its owner need not have seen the revision
    /// itself, because the owner's version control orders its own changes.
    pub(super) fn required(&self, revision: &PublishedDocument, cluster: ClusterId) -> EditMarks {
        let mut marks = revision.authorship.as_ref().map_or_default(|authorship| authorship.edits.clone());
        if !self.owns(revision) {
            marks.add(cluster, mark(revision));
        }
        marks
    }

    pub(super) fn has_seen(&self, revision: &PublishedDocument, cluster: ClusterId) -> bool {
        let is_own_edit = is_edit(revision)
            && !self.owns(revision)
            && revision.authorship.as_ref().is_some_and(|authorship| self.contains(&authorship.source));
        is_own_edit
            || self.seen(&format!("{}/{}", revision.kind, revision.id)).includes(&self.required(revision, cluster))
    }
}

/// Returns the location of the file that owns a document; empty if there is none.
pub(super) fn owner(revision: &PublishedDocument) -> &str {
    revision.authorship.as_ref().map_or("", |authorship| &authorship.owner)
}

/// Whether a revision may have come from elsewhere than the owner of the document.
pub(super) fn is_edit(revision: &PublishedDocument) -> bool {
    let is_marked = |marks: &EditMarks| marks.by_cluster.values().any(|known| *known == mark(revision));
    revision.authorship.as_ref().is_none_or(|authorship| is_marked(&authorship.edits))
}

fn mark(revision: &PublishedDocument) -> EditMark {
    EditMark { version: revision.version, published_at: revision.published_at }
}
