//! The checkout as the checks see it: every text file that is tracked or about to be, Rust files parsed, members
//! listed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use super::finding::TidyFinding;
use super::markdown::MarkdownFile;
use super::member::{CargoManifest, WorkspaceMember};
use super::source::RustFile;

#[derive(Default)]
pub struct SourceTree {
    /// Text by path from the root of the checkout, with `/`.
    pub files: BTreeMap<String, String>,
    /// The paths of the files that are not UTF-8.
    pub binaries: BTreeSet<String>,
    pub sources: Vec<RustFile>,
    pub documents: Vec<MarkdownFile>,
    /// The root manifest, if the tree has one.
    pub workspace: Option<CargoManifest>,
    pub members: Vec<WorkspaceMember>,
    /// Files that cannot be parsed and so are not checked.
    pub unreadable: Vec<TidyFinding>,
}

impl SourceTree {
    /// Reads the files of the checkout at `root` that match `pathspec`: what git tracks and what it would add.
    pub fn read(root: &Path, pathspec: &str) -> anyhow::Result<Self> {
        let listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", pathspec];
        let output = Command::new("git").args(listing).current_dir(root).output();
        let output = output.context("cannot run git, which tidy needs to list the project's files")?;
        ensure!(output.status.success(), "git ls-files failed: {}", String::from_utf8_lossy(&output.stderr));
        let mut files = BTreeMap::new();
        let mut binaries = BTreeSet::new();
        for path in String::from_utf8(output.stdout)?.split_terminator('\0') {
            // A file may be deleted but still tracked, or a link.
            let Ok(bytes) = std::fs::read(root.join(path)) else { continue };
            match String::from_utf8(bytes) {
                Ok(text) => {
                    files.insert(path.to_owned(), text);
                }
                Err(_) => {
                    binaries.insert(path.to_owned());
                }
            }
        }
        Ok(Self { binaries, ..Self::new(files) })
    }

    pub fn new(files: BTreeMap<String, String>) -> Self {
        let mut tree = Self::default();
        for (path, text) in &files {
            if path.ends_with(".rs") {
                tree.add_source(path, text);
            } else if path == "Cargo.toml" || path.ends_with("/Cargo.toml") {
                tree.add_manifest(path, text);
            } else if path.ends_with(".md") {
                tree.documents.push(MarkdownFile::parse(path, text));
            }
        }
        tree.leave_out_other_workspaces(&files);
        tree.files = files;
        tree.mark_test_modules();
        tree
    }

    /// Returns the member whose directory contains `path`, or the innermost one if they nest.
    pub fn member_of(&self, path: &str) -> Option<&WorkspaceMember> {
        let holds =
            |member: &&WorkspaceMember| path.strip_prefix(&member.directory).is_some_and(|rest| rest.starts_with('/'));
        self.members.iter().filter(holds).max_by_key(|member| member.directory.len())
    }

    /// The paths of all files, text or not.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.files.keys().chain(&self.binaries)
    }

    fn add_source(&mut self, path: &str, text: &str) {
        match RustFile::parse(path, text) {
            Ok(source) => self.sources.push(source),
            Err(error) => {
                let line = error.span().start().line.max(1);
                self.unreadable.push(TidyFinding::new(
                    path,
                    line,
                    format!("not Rust: {error}"),
                    "fix the syntax error first",
                ));
            }
        }
    }

    fn add_manifest(&mut self, path: &str, text: &str) {
        let table = match text.parse() {
            Ok(table) => table,
            Err(error) => {
                let what = format!("not TOML: {error}").lines().next().unwrap_or_default().to_owned();
                self.unreadable.push(TidyFinding::new(path, 1, what, "fix the syntax error first"));
                return;
            }
        };
        let manifest = CargoManifest { path: path.to_owned(), text: text.to_owned(), table };
        if path == "Cargo.toml" {
            self.workspace = Some(manifest);
        } else {
            self.members.extend(WorkspaceMember::new(manifest));
        }
    }

    /// Removes the members of nested workspaces, which choose their own dependencies. Their sources are still checked.
    fn leave_out_other_workspaces(&mut self, files: &BTreeMap<String, String>) {
        let manifests = files.iter().filter(|(_, text)| text.lines().any(|line| line == "[workspace]"));
        for directory in manifests.filter_map(|(path, _)| path.strip_suffix("/Cargo.toml")) {
            self.members.retain(|member| !Path::new(&member.directory).starts_with(directory));
        }
    }

    /// Marks the modules that are declared under `#[cfg(test)]`, and all their submodules, as test code.
    fn mark_test_modules(&mut self) {
        let modules: Vec<String> = self.sources.iter().flat_map(|source| source.test_modules.clone()).collect();
        for source in &mut self.sources {
            source.is_test |= modules.iter().any(|module| {
                source.path.strip_prefix(module.as_str()).is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
            });
        }
    }
}
