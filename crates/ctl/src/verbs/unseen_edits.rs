//! Fetches and shows the edits that a working copy has not seen.

use std::collections::BTreeMap;

use baton_journey::text::SourceText;
use baton_journey::text::edit::merge::{has_same_values, without_marker};
use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;

use super::diff::unified_texts;
use super::get::get;
use super::paging::{PAGE_SIZE, Pages};
use super::working_copy::WorkingCopy;
use crate::display::format_time;
use crate::output::sanitise_for_terminal;
use crate::{CliError, CliExit, ClusterConnection};

/// The most edits whose text a refusal shows, because each takes two calls. It names the others.
const SHOWN_MAX: usize = 20;

/// The edits, by `Kind/id`.
#[derive(Default)]
pub(super) struct UnseenEdits {
    pub(super) by_name: BTreeMap<String, pb::UnseenEdit>,
    /// The newest version of the cluster's documents.
    version: u64,
}

impl UnseenEdits {
    /// Lists them. Of other sources' documents, it lists only those in `names`, unless that is empty.
    pub(super) async fn list(
        connection: &ClusterConnection,
        copy: &WorkingCopy,
        names: Vec<String>,
    ) -> Result<Self, CliError> {
        let source = Some(copy.source.clone());
        let request = pb::ListEditsRequest { source, names, page_size: PAGE_SIZE, ..Default::default() };
        let mut pages = Pages::new(connection, request);
        let mut edits = Self::default();
        while let Some(page) = pages.try_next().await? {
            // The first page has the oldest version, so no edit up to that version is missing.
            edits.version = if edits.version == 0 { page.version } else { edits.version };
            let named = |unseen: pb::UnseenEdit| Some((name(unseen.edit.as_ref()?), unseen));
            edits.by_name.extend(page.edits.into_iter().filter_map(named));
        }
        Ok(edits)
    }

    /// Lists those that applying the files would overwrite.
    pub(super) async fn in_the_way(
        connection: &ClusterConnection,
        copy: &WorkingCopy,
        prune: bool,
    ) -> Result<Self, CliError> {
        let documents = copy.documents()?;
        let all = Self::list(connection, copy, documents.keys().cloned().collect()).await?;
        let mut by_name = BTreeMap::new();
        for (name, unseen) in all.by_name {
            let is_overwritten = match documents.get(&name) {
                Some(SourceText { text: ours, .. }) => {
                    text(connection, &name, unseen.current_version).await?.is_none_or(|it| !has_same_values(ours, &it))
                }
                None => prune && unseen.owned && unseen.current_version > 0,
            };
            by_name.extend(is_overwritten.then_some((name, unseen)));
        }
        Ok(Self { by_name, ..all })
    }

    /// Returns the error of an `apply` that these edits have stopped.
    pub(super) async fn refusal(&self, connection: &ClusterConnection, paths: &str) -> Result<CliError, CliError> {
        let mut details = Vec::new();
        for (index, (name, unseen)) in self.by_name.iter().enumerate() {
            details.push(describe(unseen));
            if index < SHOWN_MAX && unseen.current_version > 0 {
                details.extend(difference(connection, name, unseen).await?.lines().map(sanitise_for_terminal));
            }
        }
        let edits = counted(self.by_name.len(), "edit");
        let message = format!("nothing was published, because it would overwrite {edits} that the files have not seen");
        let first = self.by_name.keys().next().map_or("", String::as_str);
        let advice = format!(
            "to keep the edits, run `baton pull {paths}` and commit the result. To discard one, add \
             `--discard {first}` to that command. To overwrite them all, run this command again with `--edited {}`",
            self.version
        );
        Ok(CliError { details, ..CliError::new(CliExit::Refused, message, advice) })
    }
}

/// Says who made an edit, when and from where.
pub(super) fn describe(unseen: &pb::UnseenEdit) -> String {
    let edit = unseen.edit.clone().unwrap_or_default();
    let verb = if unseen.current_version == 0 { "deleted" } else { "changed" };
    let author = if edit.by.is_empty() {
        "before the cluster recorded sources".to_owned()
    } else {
        format!("by {} from {}", edit.by, edit.source)
    };
    let time = format_time(edit.publish_time);
    sanitise_for_terminal(&format!("{} was {verb} in version {} at {time}, {author}", name(&edit), edit.version))
}

/// Returns the text that `version` gave to the document `Kind/id`. Version 0 stands for no document.
pub(super) async fn text(connection: &ClusterConnection, name: &str, version: u64) -> Result<Option<String>, CliError> {
    let Some((kind, id)) = name.split_once('/').filter(|_| version > 0) else { return Ok(None) };
    let request = pb::GetDefinitionRequest { workspace: 0, kind: kind.to_owned(), id: id.to_owned(), version };
    let document = get(connection, &request).await?;
    if document.version != version {
        let problem = format!("the node does not have version {version} of the documents yet");
        return Err(CliError::new(CliExit::Unavailable, problem, "run the command again in a moment"));
    }
    Ok(Some(document.text))
}

pub(super) fn name(document: &pb::Definition) -> String {
    format!("{}/{}", document.kind, document.id)
}

/// Shows what has changed since the text that the files have seen.
async fn difference(connection: &ClusterConnection, name: &str, unseen: &pb::UnseenEdit) -> Result<String, CliError> {
    let base = text(connection, name, unseen.base_version).await?.unwrap_or_default();
    let current = text(connection, name, unseen.current_version).await?.unwrap_or_default();
    let title = |version| if version == 0 { "/dev/null".to_owned() } else { format!("{name} (version {version})") };
    let titles = [unseen.base_version, unseen.current_version].map(title);
    Ok(unified_texts((&titles[0], without_marker(&base)), (&titles[1], without_marker(&current))))
}
