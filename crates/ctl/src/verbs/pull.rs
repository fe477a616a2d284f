//! `baton pull`

mod file_changes;

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::short_forms;
use baton_journey::text::SourceText;
use baton_journey::text::edit::merge::{MergeError, has_same_values, merge};
use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::documents::EXTENSIONS;
use super::kind::kind;
use super::paging::{PAGE_SIZE, Pages};
use super::unseen_edits::{self, UnseenEdits, describe};
use super::working_copy::{WorkingCopy, WorkingCopyArgs};
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};
use file_changes::FileChanges;

/// Stands for every document with a conflict.
const CONFLICTS: &str = "conflicts";

/// Write the cluster's edits into the files.
#[derive(Debug, clap::Args)]
pub struct PullArgs {
    #[command(flatten)]
    copy: WorkingCopyArgs,
    /// Keep this document as your files have it, so that the next `apply` discards the cluster's edit
    ///
    /// Name it as in `Template/offer`, or write `conflicts` for every document that cannot be merged.
    #[arg(long, value_name = "KIND/ID", value_parser = document_name)]
    discard: Vec<String>,
    /// Take this document as the cluster has it, and drop the changes in your files
    ///
    /// Name it as in `Template/offer`, or write `conflicts` for every document that cannot be merged.
    #[arg(long, value_name = "KIND/ID", value_parser = document_name)]
    take: Vec<String>,
}

/// The texts of one document. `None` means that it does not exist there.
struct Texts<'t> {
    ours: Option<&'t str>,
    /// The last text in the cluster that the files have seen.
    base: Option<String>,
    theirs: Option<String>,
}

impl PullArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        if let Some(name) = self.take.iter().find(|name| self.discard.contains(name)) {
            return Err(CliError::usage(format!("{name} is in both --take and --discard"), "pass only one of them"));
        }
        let paths = self.copy.paths.sources();
        let mut changes = FileChanges::new(&paths.files)?;
        let copy = WorkingCopy::new(&paths, paths.read_with(&EXTENSIONS)?, self.copy.source.as_deref())?;
        let ours = copy.documents()?;
        let published = published_versions(connection).await?;
        let parts: BTreeSet<_> =
            ours.values().flat_map(|it| short_forms::parts(&it.text)).map(|(name, _)| name).collect();
        let edits = self.edits(connection, &copy, &ours, &parts, &published).await?;
        let mut conflicts = Vec::new();
        let mut pulled = Vec::new();
        for (name, unseen) in &edits {
            let document = ours.get(name);
            // An edit has made a document of what is only a part of a short form in the files.
            let base_version = if document.is_none() && parts.contains(name) { 0 } else { unseen.base_version };
            let texts = Texts {
                ours: document.map(|document| &*document.text),
                base: unseen_edits::text(connection, name, base_version).await?,
                theirs: unseen_edits::text(connection, name, unseen.current_version).await?,
            };
            match self.resolve(name, &texts) {
                Ok(text) => {
                    let file = changes.add(name, document, text.as_deref(), unseen.marks.clone());
                    pulled.push((name.as_str(), texts.outcome(text.as_deref()), file));
                }
                Err(reason) => conflicts.push((name, format!("{}, but {reason}", describe(unseen)))),
            }
        }
        if let Some((first, _)) = conflicts.first() {
            let message = format!("nothing was written, because of {}", counted(conflicts.len(), "conflict"));
            let advice = format!(
                "compare the texts with `baton diff`. Then add `--take {first}` to use the cluster's text, or \
                 `--discard {first}` to keep yours, into which you can first copy what you need"
            );
            let details = conflicts.into_iter().map(|(_, line)| line).collect();
            return Err(CliError { details, ..CliError::new(CliExit::Refused, message, advice) });
        }
        changes.write(&copy.files)?;
        let omitted = published.keys().filter(|name| !ours.contains_key(*name) && !edits.contains_key(*name));
        Ok(output(&pulled, &omitted.collect::<Vec<_>>()))
    }

    /// Returns the documents to write: those with unseen edits, and those that are taken as they are.
    async fn edits(
        &self,
        connection: &ClusterConnection,
        copy: &WorkingCopy,
        ours: &BTreeMap<String, SourceText>,
        parts: &BTreeSet<String>,
        published: &BTreeMap<String, u64>,
    ) -> Result<BTreeMap<String, pb::UnseenEdit>, CliError> {
        let named = self.take.iter().filter(|name| *name != CONFLICTS);
        let named = named.chain(parts.iter().filter(|name| published.contains_key(*name)));
        let taken: Vec<_> = if ours.is_empty() { published.keys().collect() } else { named.collect() };
        let names = ours.keys().chain(taken.iter().copied()).cloned().collect();
        let mut edits = UnseenEdits::list(connection, copy, names).await?.by_name;
        for name in taken {
            if let Some(&current_version) = published.get(name) {
                edits.entry(name.clone()).or_insert(pb::UnseenEdit { current_version, ..Default::default() });
            }
        }
        let is_known =
            |name: &&String| *name == CONFLICTS || edits.contains_key(*name) || published.contains_key(*name);
        if let Some(name) = self.take.iter().chain(&self.discard).find(|name| !is_known(name)) {
            let advice = "check the spelling; `baton list` shows what exists";
            return Err(CliError::new(CliExit::NotFound, format!("the cluster has no document {name}"), advice));
        }
        Ok(edits)
    }

    /// Returns the text that the files get, or the reason for a conflict.
    fn resolve(&self, name: &str, texts: &Texts<'_>) -> Result<Option<String>, Conflict> {
        let chosen = |name: &str| {
            let has = |names: &[String]| names.iter().any(|it| it == name);
            has(&self.discard)
                .then(|| Ok(texts.ours.map(str::to_owned)))
                .or_else(|| has(&self.take).then(|| texts.merge(texts.ours)))
        };
        chosen(name).unwrap_or_else(|| {
            texts.merge(texts.base.as_deref()).or_else(|conflict| chosen(CONFLICTS).unwrap_or(Err(conflict)))
        })
    }
}

/// Why an edit cannot be brought into the files.
#[derive(Debug, thiserror::Error)]
enum Conflict {
    #[error("the files have a different text of it")]
    DeletedInCluster,
    #[error("it was removed from the files")]
    RemovedFromFiles,
    #[error(transparent)]
    Merge(#[from] MergeError),
}

impl Texts<'_> {
    fn merge(&self, base: Option<&str>) -> Result<Option<String>, Conflict> {
        let is_unchanged = |text| base.is_some_and(|base| has_same_values(base, text));
        match (self.ours, self.theirs.as_deref()) {
            (Some(ours), Some(theirs)) => Ok(Some(merge(ours, base, theirs)?)),
            (Some(ours), None) if !is_unchanged(ours) => Err(Conflict::DeletedInCluster),
            (None, Some(theirs)) if base.is_none() => Ok(Some(theirs.to_owned())),
            (None, Some(theirs)) if !is_unchanged(theirs) => Err(Conflict::RemovedFromFiles),
            _ => Ok(None),
        }
    }

    fn outcome(&self, result: Option<&str>) -> &'static str {
        match (self.ours, result) {
            (ours, result) if ours == result => "kept",
            (None, _) => "added",
            (_, None) => "removed",
            _ => "updated",
        }
    }
}

/// Returns the version of each document that people write, by `Kind/id`.
async fn published_versions(connection: &ClusterConnection) -> Result<BTreeMap<String, u64>, CliError> {
    let mut pages = Pages::new(connection, pb::ListDefinitionsRequest { page_size: PAGE_SIZE, ..Default::default() });
    let mut versions = BTreeMap::new();
    while let Some(page) = pages.try_next().await? {
        let written = page.definitions.iter().filter(|document| document.kind != "Fit" && document.part_of.is_empty());
        versions.extend(written.map(|document| (unseen_edits::name(document), document.version)));
    }
    Ok(versions)
}

/// `pulled` has the name, the outcome and the file of each document.
fn output(pulled: &[(&str, &str, String)], omitted: &[&String]) -> CommandOutput {
    let mut lines: Vec<_> = pulled.iter().map(|(name, outcome, file)| format!("{name} {outcome}: {file}")).collect();
    lines.push(if pulled.is_empty() {
        "the files have seen every edit".to_owned()
    } else {
        format!("{} pulled: commit the changed files together with baton.lock", counted(pulled.len(), "document"))
    });
    lines.extend(omitted.first().map(|first| {
        format!(
            "left out: {} that other files own, or that your files have dropped; add one as in `--take {first}`",
            counted(omitted.len(), "document")
        )
    }));
    let documents = pulled.iter().map(|(name, outcome, file)| json!({"name": name, "outcome": outcome, "file": file}));
    CommandOutput::new(json!({"documents": documents.collect::<Vec<_>>(), "left_out": omitted}), lines.join("\n"))
}

#[derive(Debug, thiserror::Error)]
#[error("expected a kind and an id, such as `Template/offer`, or the word `conflicts`")]
struct InvalidDocumentName;

fn document_name(text: &str) -> Result<String, InvalidDocumentName> {
    match text.split_once('/') {
        Some((typed, id)) => Ok(format!("{}/{id}", kind(typed).unwrap_or_default())),
        None if text == CONFLICTS => Ok(text.to_owned()),
        None => Err(InvalidDocumentName),
    }
}
