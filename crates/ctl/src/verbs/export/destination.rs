//! The files of an export, and how a part is committed.
//!
//! A part's files are staged in `_state` under names that are unique to the attempt. Creating the part's checkpoint
//! commits them, and succeeds for only one writer. They are then renamed into their datasets, by the next run if this
//! one is killed. A visible file therefore never changes, and no row is in two files.
//!
//! A staged file is read back before the commit. The checkpoint lists the files with their sizes, which are checked
//! after the renaming.

use std::collections::BTreeMap;

use super::checkpoint::{ExportCheckpoint, ExportGaps, gzip};
use crate::{CliError, CliExit};
use baton_backup::{StoreAddress, StoreDirectory};

/// The datasets of an export, each in its own directory.
pub(super) const DATASETS: [&str; 9] = [
    "events",
    "merged_events",
    "decisions",
    "outcomes",
    "changes",
    "profiles",
    "permissions",
    "messages",
    "contributions",
];

/// The directory of checkpoints and staged files. Each name begins with the number of its part and a dot.
const STATE_DIR: &str = "_state";

/// Each dataset has this empty file, because a pattern that matches no file is an error in `DuckDB`.
const EMPTY_FILE: &str = "0000000000.jsonl.gz";

const VIEWS_FILE: &str = "duckdb.sql";

/// The views that an existing file may lack, each with the words by which it is recognised.
const LATER_VIEWS: [(&str, &str); 2] = [
    ("VIEW permissions", include_str!("duckdb_state.sql")),
    ("VIEW contributions", include_str!("duckdb_contributions.sql")),
];

const START_AGAIN: &str = "export to a new, empty location";

pub(super) struct ExportDestination {
    root: StoreDirectory,
    state: StoreDirectory,
}

impl ExportDestination {
    pub(super) fn new(root: StoreDirectory) -> Self {
        Self { state: root.subdirectory(STATE_DIR), root }
    }

    /// Returns the newest checkpoint, after publishing its part in case that was interrupted.
    pub(super) async fn resume(&self) -> Result<ExportCheckpoint, CliError> {
        // Listed before the state, because a competing run writes its checkpoint before its data.
        let mut with_data = None;
        for dataset in DATASETS {
            if with_data.is_none()
                && self.root.subdirectory(dataset).files().await?.iter().any(|it| !it.starts_with(EMPTY_FILE))
            {
                with_data = Some(dataset);
            }
        }
        let files = self.state.files().await?;
        let mut checkpoint = ExportCheckpoint::new();
        if let Some(part) = newest_part(&files) {
            checkpoint = self.checkpoint(part).await?;
            // An interrupted run has not checked its files or reported its gaps. After a complete run, the user may
            // have deleted the files.
            if self.publish(&checkpoint).await? || checkpoint.is_in_pass() {
                for dataset in self.unpublished(&checkpoint).await? {
                    checkpoint.gaps.lost_files.push(published_name(checkpoint.part, &dataset));
                }
            } else {
                checkpoint.gaps = ExportGaps::default();
            }
        } else if let Some(dataset) = with_data {
            let message = format!("{} has `{dataset}`, but no progress in `{STATE_DIR}`", self.root.address());
            return Err(CliError::new(CliExit::Refused, message, START_AGAIN));
        }
        for dataset in DATASETS {
            self.root
                .subdirectory(dataset)
                .create(EMPTY_FILE, gzip().finish().expect("writing to memory cannot fail"))
                .await?;
        }
        self.write_views().await?;
        Ok(checkpoint)
    }

    /// The newest checkpoint of an export that is only read.
    pub(super) async fn newest(&self) -> Result<ExportCheckpoint, CliError> {
        let part = newest_part(&self.state.files().await?).ok_or_else(|| {
            CliError::new(
                CliExit::NotFound,
                format!("{} has no export", self.root.address()),
                "name the location that was used before the restore",
            )
        })?;
        self.checkpoint(part).await
    }

    /// Records the origin of a shard's first page, and refuses a later page that has another.
    pub(super) fn check_origin(
        &self,
        checkpoint: &mut ExportCheckpoint,
        shard: u32,
        origin: &str,
    ) -> Result<(), CliError> {
        if checkpoint.origins.entry(shard).or_insert_with(|| origin.to_owned()) == origin {
            return Ok(());
        }
        Err(self.other_cluster())
    }

    pub(super) fn other_cluster(&self) -> CliError {
        let address = self.root.address();
        let message = format!("{address} is an export of another cluster, or from before a restore");
        CliError::new(
            CliExit::Refused,
            message,
            format!("check `--endpoint`; after a restore, {START_AGAIN}, with `--previous {address}`"),
        )
    }

    pub(super) async fn checkpoint(&self, part: u64) -> Result<ExportCheckpoint, CliError> {
        let name = checkpoint_name(part);
        let read = match self.state.get(&name).await? {
            Some(bytes) => ExportCheckpoint::decode(&bytes),
            None => Err("it is missing".to_owned()),
        };
        read.map_err(|why| {
            let message = format!("cannot read {}/{name}: {why}", self.state.address());
            CliError::new(CliExit::Refused, message, format!("run the command again; if that fails too, {START_AGAIN}"))
        })
    }

    pub(super) async fn commit(
        &self,
        checkpoint: &mut ExportCheckpoint,
        files: BTreeMap<&str, Vec<u8>>,
    ) -> Result<(), CliError> {
        checkpoint.files = files.iter().map(|(dataset, bytes)| ((*dataset).to_owned(), bytes.len() as u64)).collect();
        let created = async {
            for (dataset, bytes) in &files {
                write_verified(&self.state, &staged_name(checkpoint, dataset), bytes).await?;
            }
            let bytes = checkpoint.encode().expect("writing to memory cannot fail");
            Ok(self.state.create(&checkpoint_name(checkpoint.part), bytes).await?)
        };
        let created = created.await;
        let newest = newest_part(&self.state.files().await?).unwrap_or_default();
        let has_won = match created {
            // The name is also free if other runs have got so far ahead that they deleted that checkpoint.
            Ok(_) if newest != checkpoint.part => false,
            // If the request was retried, the checkpoint that exists is this one.
            Ok(is_created) => {
                is_created || self.checkpoint(newest).await.is_ok_and(|it| it.attempt == checkpoint.attempt)
            }
            // The winner deletes the files that others are still writing.
            Err(_) if newest >= checkpoint.part => false,
            Err(failure) => return Err(failure),
        };
        if !has_won {
            let message = format!("another export is writing to {}", self.root.address());
            return Err(CliError::new(CliExit::Unavailable, message, "let it finish; no row is lost or written twice"));
        }
        self.publish(checkpoint).await?;
        for dataset in self.unpublished(checkpoint).await? {
            let name = file_name(checkpoint.part);
            let directory = self.root.subdirectory(&dataset);
            directory.remove(&name).await?;
            write_verified(&directory, &name, &files[dataset.as_str()]).await?;
        }
        Ok(())
    }

    /// The datasets whose file of this part is missing, or has another size.
    async fn unpublished(&self, checkpoint: &ExportCheckpoint) -> Result<Vec<String>, CliError> {
        let mut datasets = Vec::new();
        for (dataset, size) in &checkpoint.files {
            if self.root.size(&published_name(checkpoint.part, dataset)).await? != Some(*size) {
                datasets.push(dataset.clone());
            }
        }
        Ok(datasets)
    }

    /// Moves the files of a committed part into their datasets, and deletes the state that it makes obsolete. Returns
    /// whether any of that was left to do.
    async fn publish(&self, checkpoint: &ExportCheckpoint) -> Result<bool, CliError> {
        // Listed again, because a listing that overlaps a commit may show the checkpoint without its staged files.
        let files = self.state.files().await?;
        for dataset in DATASETS {
            let name = staged_name(checkpoint, dataset);
            if files.contains(&name) {
                self.root.rename(&format!("{STATE_DIR}/{name}"), &published_name(checkpoint.part, dataset)).await?;
            }
        }
        let mut was_left = false;
        for (part, name) in numbered(&files) {
            if !checkpoint.needs(part) || (part <= checkpoint.part && *name != checkpoint_name(part)) {
                self.state.remove(name).await?;
                was_left = true;
            }
        }
        Ok(was_left)
    }

    /// Writes SQL that defines a typed view of each dataset. An existing file keeps its text, which a user may have
    /// edited, and gets the views of the state datasets if it lacks them.
    async fn write_views(&self) -> Result<(), CliError> {
        let location = match self.root.address() {
            StoreAddress::Directory(path) => {
                path.canonicalize().map_err(|it| CliError::file(path, &it))?.display().to_string()
            }
            bucket @ StoreAddress::Bucket { .. } => bucket.to_string(),
        };
        let located = |sql: &str| sql.replace("LOCATION", &location.replace('\'', "''"));
        let known = self.root.get(VIEWS_FILE).await?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let is_missing = |(view, _): &(&str, &str)| known.as_ref().is_none_or(|sql| !sql.contains(view));
        let missing: Vec<_> = LATER_VIEWS.into_iter().filter(is_missing).map(|(_, sql)| located(sql)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        if known.is_some() {
            self.root.remove(VIEWS_FILE).await?;
        }
        let sql = known.unwrap_or_else(|| located(include_str!("duckdb.sql"))) + "\n" + &missing.join("\n");
        Ok(self.root.create(VIEWS_FILE, sql.into()).await.map(drop)?)
    }
}

async fn write_verified(location: &StoreDirectory, name: &str, bytes: &[u8]) -> Result<(), CliError> {
    // If it exists, this very request was retried.
    location.create(name, bytes.to_vec()).await?;
    if location.get(name).await?.is_some_and(|stored| stored == bytes) {
        return Ok(());
    }
    Err(CliError::new(
        CliExit::Failed,
        format!("{}/{name} was not stored as it was written", location.address()),
        "check the storage, and run the command again",
    ))
}

fn file_name(part: u64) -> String {
    format!("{part:010}.jsonl.gz")
}

fn published_name(part: u64, dataset: &str) -> String {
    format!("{dataset}/{}", file_name(part))
}

fn checkpoint_name(part: u64) -> String {
    format!("{part:010}.checkpoint")
}

fn staged_name(checkpoint: &ExportCheckpoint, dataset: &str) -> String {
    format!("{:010}.{}.{dataset}", checkpoint.part, checkpoint.attempt)
}

fn numbered(files: &[String]) -> impl Iterator<Item = (u64, &String)> {
    files.iter().filter_map(|name| Some((name.split_once('.')?.0.parse().ok()?, name)))
}

fn newest_part(files: &[String]) -> Option<u64> {
    numbered(files).filter(|(part, name)| **name == checkpoint_name(*part)).map(|(part, _)| part).max()
}
