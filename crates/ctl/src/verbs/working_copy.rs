//! The files that a command deploys or pulls into, and how it describes them to the cluster as a *source*.
//!
//! The description follows from the files and their repository alone, so every checkout of one commit is the same
//! source and has seen the same edits.

pub(super) mod lock_file;
mod repository;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use baton_journey::text::node::YamlNode;
use baton_journey::text::{SourceText, yaml};
use baton_model::authorship::STANDARD_INPUT;
use baton_wire::pb::v1 as pb;

use super::documents::{DocumentPaths, DocumentSources};
use crate::{CliError, CliExit};
use repository::locate;

/// The arguments that select a working copy.
#[derive(Debug, clap::Args)]
pub(super) struct WorkingCopyArgs {
    #[command(flatten)]
    pub(super) paths: DocumentPaths,
    /// Name of the repository that holds the files [default: the address of its git remote]
    #[arg(long, value_name = "NAME", env = "BATON_SOURCE", hide_env_values = true, value_parser = repository::name)]
    pub(super) source: Option<String>,
}

impl WorkingCopyArgs {
    pub(super) fn read(&self) -> Result<WorkingCopy, CliError> {
        WorkingCopy::new(&self.paths.sources(), self.paths.read()?, self.source.as_deref())
    }

    /// Returns the arguments with which another command selects the same working copy.
    pub(super) fn arguments(&self) -> String {
        self.paths.arguments() + &self.source.as_ref().map_or_default(|name| format!(" --source {name}"))
    }
}

/// The files of a command.
pub(super) struct WorkingCopy {
    pub(super) files: Vec<pb::DocumentFile>,
    pub(super) source: pb::DocumentSource,
    /// The directories of the files that were named one by one, by their location.
    partly_read: BTreeMap<String, PathBuf>,
}

impl WorkingCopy {
    /// Describes the `files` that were read from `paths`. `repository` replaces the name that git gives.
    pub(super) fn new(
        paths: &DocumentSources,
        files: Vec<pb::DocumentFile>,
        repository: Option<&str>,
    ) -> Result<Self, CliError> {
        let mut source = pb::DocumentSource::default();
        let mut partly_read = BTreeMap::new();
        for path in paths.files.iter().filter(|path| path.as_os_str() != "-") {
            let is_directory = path.is_dir();
            if !is_directory && (!path.is_file() || path.starts_with("/dev")) {
                continue;
            }
            let directory = if is_directory { path } else { path.parent().unwrap_or(path) };
            let location = locate(directory, repository)?;
            for file in files.iter().filter(|file| Path::new(&file.name).starts_with(path)) {
                let within = Path::new(&file.name).strip_prefix(directory).unwrap_or(path);
                source.files.insert(file.name.clone(), format!("{location}/{}", within.display()));
            }
            if is_directory {
                source.seen.extend(lock_file::read_all(directory)?);
                source.directories.push(location);
            } else if partly_read.insert(location, directory.to_owned()).is_none() {
                source.seen.extend(lock_file::read(directory)?);
            }
        }
        let piped = repository.map_or_else(|| STANDARD_INPUT.to_owned(), |name| format!("{name}/-"));
        for file in &files {
            source.files.entry(file.name.clone()).or_insert_with(|| piped.clone());
        }
        Ok(Self { files, source, partly_read })
    }

    pub(super) fn apply_request(&self) -> pb::ApplyRequest {
        pb::ApplyRequest { files: self.files.clone(), source: Some(self.source.clone()), ..Default::default() }
    }

    /// Returns the text of each document, by `Kind/id`. Fails if one is not valid YAML, because it may be any document.
    pub(super) fn documents(&self) -> Result<BTreeMap<String, SourceText>, CliError> {
        let mut documents = BTreeMap::new();
        for text in self.files.iter().flat_map(|file| yaml::split_documents(&SourceText::new(&file.name, &file.text))) {
            let refusal = |problem| CliError::new(CliExit::Refused, problem, "fix it and run the command again");
            let tree = yaml::parse(&text)
                .map_err(|error| refusal(format!("{}:{}: {}", text.name, error.at, error.message)))?;
            let [kind, id] = ["kind", "id"].map(|field| tree.get(field).and_then(YamlNode::as_str).unwrap_or_default());
            if let Some(first) = documents.insert(format!("{kind}/{id}"), text.clone()) {
                let places = [first, text].map(|text| format!("{}:{}", text.name, text.first_line)).join(" and ");
                return Err(refusal(format!("{kind}/{id} is defined twice, at {places}")));
            }
        }
        Ok(documents)
    }

    /// Whether the command has left out a file that is still at `location`, so that its documents may still be in it.
    pub(super) fn has_left_out(&self, location: &str) -> bool {
        let exists =
            |(parent, name)| self.partly_read.get(parent).is_some_and(|path| path.join::<&str>(name).is_file());
        let is_read = self.source.files.values().any(|read| read == location);
        !is_read && location.rsplit_once('/').is_some_and(exists)
    }
}
