//! Collects what a pull changes in the files, and writes it. The text around a changed document stays as it is.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use baton_journey::text::SourceText;
use baton_journey::text::edit::merge::without_marker;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;

use crate::CliError;
use crate::verbs::working_copy::lock_file;

/// The changes of one pull.
pub(super) struct FileChanges<'p> {
    /// The paths on the command line.
    paths: &'p [PathBuf],
    files: BTreeMap<PathBuf, FileChange>,
    /// The marks for the lock file of each directory.
    marks: BTreeMap<PathBuf, Vec<pb::EditMark>>,
}

#[derive(Default)]
struct FileChange {
    /// The old and the new text of documents, by their first line. The new text of a removed one is empty.
    replaced: BTreeMap<u32, (String, String)>,
    appended: Vec<String>,
}

impl<'p> FileChanges<'p> {
    pub(super) fn new(paths: &'p [PathBuf]) -> Result<Self, CliError> {
        if let Some(path) = paths.iter().find(|path| !path.is_dir() && !path.is_file()) {
            let problem = format!("`{}` is neither a directory nor a file", path.display());
            return Err(CliError::usage(problem, "pass the paths of your documents, or create an empty directory"));
        }
        Ok(Self { paths, files: BTreeMap::new(), marks: BTreeMap::new() })
    }

    /// Records that the document `Kind/id` gets `text`, or is absent for `None`. Returns the name of the file that has
    /// the change.
    pub(super) fn add(
        &mut self,
        name: &str,
        ours: Option<&SourceText>,
        text: Option<&str>,
        marks: Vec<pb::EditMark>,
    ) -> String {
        let path = ours.map_or_else(|| self.path_for(name), |ours| PathBuf::from(&*ours.name));
        let directory = path.parent().unwrap_or(&path);
        if !marks.is_empty() {
            self.marks.entry(directory.to_owned()).or_default().extend(marks);
        }
        match (ours, text) {
            (None, None) => return directory.join(lock_file::NAME).display().to_string(),
            (None, Some(text)) => self.files.entry(path.clone()).or_default().appended.push(text.to_owned()),
            (Some(ours), Some(text)) if *ours.text == *text => {}
            (Some(ours), text) => {
                let texts = (ours.text.to_string(), text.unwrap_or_default().to_owned());
                self.files.entry(path.clone()).or_default().replaced.insert(ours.first_line, texts);
            }
        }
        path.display().to_string()
    }

    /// Writes the lock files last, so that an interrupted pull never records an edit that the documents lack.
    pub(super) fn write(self, read: &[pb::DocumentFile]) -> Result<(), CliError> {
        for (path, change) in &self.files {
            let before = read.iter().find(|file| Path::new(&file.name) == path).map_or("", |file| &file.text);
            let text = change.applied_to(before);
            // A file that is named on the command line stays, because the same command line must apply it.
            let is_removed = text.trim().is_empty() && !self.paths.contains(path);
            let written = if is_removed { fs::remove_file(path) } else { replace_file(path, &text) };
            written.map_err(|error| CliError::file(path, &error))?;
        }
        for (directory, marks) in self.marks {
            let path = directory.join(lock_file::NAME);
            let text = lock_file::with_marks(&directory, marks)?;
            replace_file(&path, &text).map_err(|error| CliError::file(&path, &error))?;
        }
        Ok(())
    }

    /// A new document gets a file in the first directory, or else joins the first file that is not JSON.
    fn path_for(&self, name: &str) -> PathBuf {
        let is_json = |path: &&PathBuf| path.extension().is_some_and(|it| it.eq_ignore_ascii_case("json"));
        let in_directory = self.paths.iter().find(|path| path.is_dir()).map(|directory| directory.join(new_file(name)));
        let file = || self.paths.iter().find(|path| !is_json(path)).cloned();
        let beside = || Some(self.paths.first()?.with_file_name(new_file(name)));
        in_directory.or_else(file).or_else(beside).unwrap_or_default()
    }
}

impl FileChange {
    fn applied_to(&self, before: &str) -> String {
        let mut text = before.to_owned();
        for (line, (old, new)) in self.replaced.iter().rev() {
            let start: usize = before.split_inclusive('\n').take(*line as usize - 1).map(str::len).sum();
            // The comments at the top of a file are about all of its documents.
            let is_header = start == 0 && new.is_empty() && !text[old.len()..].trim().is_empty();
            let header = old.split_inclusive('\n').take_while(|line| is_header && line.starts_with('#'));
            text.replace_range(start..start + old.len(), &header.chain([new.as_str()]).collect::<String>());
        }
        for document in &self.appended {
            if !text.is_empty() {
                text.push_str(if text.ends_with('\n') { "---\n" } else { "\n---\n" });
            }
            text.push_str(without_marker(document));
        }
        text
    }
}

/// Replaces a file in one step, so that a full disk cannot destroy what is not committed yet.
fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    let Ok(path) = path.canonicalize() else { return fs::write(path, text) };
    let mut file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(&path))?;
    file.write_all(text.as_bytes())?;
    file.as_file().set_permissions(path.metadata()?.permissions())?;
    file.persist(path).map(drop).map_err(|error| error.error)
}
