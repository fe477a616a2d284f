//! Finds the changes that a source has not seen, and for each document the last revision that it has seen.

use std::collections::BTreeSet;

use baton_journey::document::DocumentKind;
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_ports::errors::DefinitionsError;
use baton_storage::records::{PublishedDocument, ReadRowError, document_names, revisions};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use super::document_source::{DocumentSource, is_edit, owner};
use super::requests::document_to_pb;
use super::{DefinitionStore, unavailable, view};

/// How many revisions of a document are searched for one that a source has seen. Beyond that it has seen none, and
/// every difference from its files is a conflict.
const REVISIONS_MAX: usize = 1_000;

impl DefinitionStore {
    /// Returns at most `limit` documents that follow `after` (`Kind/id`), and whose revision in `version` the source
    /// has not seen. Unless `names` is empty, it omits the documents of other sources that are not among them.
    pub async fn unseen_edits(
        &self,
        source: DocumentSource,
        names: BTreeSet<String>,
        version: DefinitionsVersion,
        after: Option<String>,
        limit: usize,
    ) -> Result<Vec<pb::UnseenEdit>, DefinitionsError> {
        let Some(cluster) = self.recording_cluster() else { return Ok(Vec::new()) };
        let library = self.newest();
        let edits = self.system.read(move |records| {
            let after = after.as_deref().and_then(|after| after.split_once('/'));
            let mut edits = Vec::new();
            for (kind, id) in document_names(records)? {
                if edits.len() == limit {
                    break;
                }
                let is_written = DocumentKind::from_name(&kind).is_some_and(|kind| {
                    kind != DocumentKind::Fit && !library.current().owners.contains_key(&(kind, id.clone()))
                });
                if !is_written || Some((kind.as_str(), id.as_str())) <= after {
                    continue;
                }
                let mut history = revisions(records, &kind, &id, DefinitionsVersion(0)..=version).take(REVISIONS_MAX);
                let Some(newest) = history.next().transpose()? else { continue };
                let is_open = !newest.is_deletion() && (names.is_empty() || owner(&newest).is_empty());
                let is_wanted = is_open || source.owns(&newest) || names.contains(&format!("{kind}/{id}"));
                if is_wanted && !source.has_seen(&newest, cluster) {
                    edits.push(unseen_edit(&source, cluster, &newest, history)?);
                }
            }
            Ok::<_, ReadRowError>(edits)
        });
        edits.await.map_err(|error| unavailable(&error))
    }
}

/// Describes an unseen revision. `earlier` are the revisions before it, newest first.
fn unseen_edit(
    source: &DocumentSource,
    cluster: ClusterId,
    newest: &PublishedDocument,
    earlier: impl Iterator<Item = Result<PublishedDocument, ReadRowError>>,
) -> Result<pb::UnseenEdit, ReadRowError> {
    let text_version = |revision: &PublishedDocument| if revision.is_deletion() { 0 } else { revision.version.0 };
    let mut edit = newest.clone();
    let mut base_version = 0;
    for revision in earlier {
        let revision = revision?;
        if source.has_seen(&revision, cluster) {
            base_version = text_version(&revision);
            break;
        }
        // The owner's later deployments only carry an edit on, so the edit itself says more about who made the change.
        if source.owns(newest) && !is_edit(&edit) && is_edit(&revision) {
            edit = revision;
        }
    }
    let marks = source.required(newest, cluster).by_cluster.into_iter().map(|(cluster, mark)| pb::EditMark {
        name: format!("{}/{}", newest.kind, newest.id),
        cluster: cluster.to_string(),
        version: mark.version.0,
        publish_time: Some(instant::to_pb(mark.published_at)),
    });
    Ok(pb::UnseenEdit {
        edit: Some(pb::Definition { text: String::new(), ..document_to_pb(view(edit)) }),
        current_version: text_version(newest),
        base_version,
        owned: source.owns(newest),
        marks: marks.collect(),
    })
}
