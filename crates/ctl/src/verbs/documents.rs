//! Reads the documents named on a command line, from files and recursively from directories.

use std::fs;
use std::path::{Path, PathBuf};

use baton_wire::pb::v1 as pb;

use super::working_copy::WorkingCopy;
use crate::CliError;

/// The extensions of document files, in any letter case.
pub(super) const EXTENSIONS: [&str; 3] = [".yaml", ".yml", ".json"];

/// The paths of a command whose only arguments are documents, so that `--file` is optional.
#[derive(Debug, clap::Args)]
pub(super) struct DocumentPaths {
    /// File or directory of documents; `-` reads standard input
    ///
    /// A directory is searched recursively for `.yaml`, `.yml` and `.json` files. Hidden files are skipped.
    #[arg(value_name = "PATH", required_unless_present = "files")]
    paths: Vec<PathBuf>,
    /// File or directory of documents, as an alternative to the argument
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
}

impl DocumentPaths {
    pub(super) fn read(&self) -> Result<Vec<pb::DocumentFile>, CliError> {
        self.sources().read()
    }

    /// Returns the paths as arguments, for a command that the user is advised to run.
    pub(super) fn arguments(&self) -> String {
        let quoted = |path: &PathBuf| match path.to_string_lossy() {
            text if text == "-" => "DIRECTORY".to_owned(),
            text if text.contains(' ') => format!("'{text}'"),
            text => text.into_owned(),
        };
        self.files.iter().chain(&self.paths).map(quoted).collect::<Vec<_>>().join(" ")
    }

    pub(super) fn sources(&self) -> DocumentSources {
        DocumentSources { files: self.files.iter().chain(&self.paths).cloned().collect() }
    }
}

/// The paths from which documents are read.
#[derive(Debug, Clone)]
pub struct DocumentSources {
    /// Files and directories; `-` is standard input.
    pub files: Vec<PathBuf>,
}

impl DocumentSources {
    /// Reads the documents, in the order of their names.
    pub fn read(&self) -> Result<Vec<pb::DocumentFile>, CliError> {
        let files = self.read_with(&EXTENSIONS)?;
        if files.is_empty() {
            let advice = "save the documents as .yaml, .yml or .json files, or pass the path of a file";
            return Err(CliError::usage("no documents found in the given paths", advice));
        }
        Ok(files)
    }

    /// Returns the request with which `baton apply` publishes the documents by default.
    pub fn apply_request(&self) -> Result<pb::ApplyRequest, CliError> {
        Ok(WorkingCopy::new(self, self.read()?, None)?.apply_request())
    }

    /// Reads the named files, and the files in the directories that have one of `extensions`.
    pub fn read_with(&self, extensions: &[&str]) -> Result<Vec<pb::DocumentFile>, CliError> {
        let mut files = Vec::new();
        for path in &self.files {
            if path.as_os_str() == "-" {
                files.push(pb::DocumentFile { name: "standard input".to_owned(), ..read_file(path)? });
            } else if path.is_dir() {
                read_directory(path, extensions, &mut files)?;
            } else {
                files.push(read_file(path)?);
            }
        }
        Ok(files)
    }
}

/// Returns a note for the user if none of the files contains a document.
pub(super) fn no_documents_note(files: &[pb::DocumentFile]) -> Option<String> {
    let is_said = |line: &str| {
        let words = line.trim();
        !words.is_empty() && !words.starts_with('#') && words != "---"
    };
    let is_empty = files.iter().all(|file| !file.text.lines().any(is_said));
    let names = || files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ");
    is_empty.then(|| format!("no documents found in {}: only blank lines and comments", names()))
}

fn read_directory(directory: &Path, extensions: &[&str], files: &mut Vec<pb::DocumentFile>) -> Result<(), CliError> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let entries = entries.map_err(|error| CliError::file(directory, &error))?;
    let mut paths: Vec<PathBuf> =
        entries.iter().map(fs::DirEntry::path).filter(|path| !is_hidden_or_lock_file(path)).collect();
    paths.sort();
    for path in paths {
        let name = path.to_string_lossy().to_lowercase();
        if path.is_dir() {
            read_directory(&path, extensions, files)?;
        } else if extensions.iter().any(|ending| name.ends_with(ending)) && !path.ends_with("baton.schema.json") {
            files.push(read_file(&path)?);
        }
    }
    Ok(())
}

/// Whether the path is an artefact of a system or editor: hidden (`._a.yaml`, or the `..data` of a Kubernetes volume,
/// which duplicates each document) or a lock file (`~$a.yaml`).
fn is_hidden_or_lock_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with('.') || name.starts_with("~$")
}

/// Reads one file; `-` is standard input.
pub fn read_file(path: &Path) -> Result<pb::DocumentFile, CliError> {
    let text = baton_text::open(path).and_then(baton_text::read).map_err(|error| CliError::file(path, &error))?;
    // Where lines end in a carriage return alone, the first comment would have no end.
    let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
    Ok(pb::DocumentFile { name: path.display().to_string(), text })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(paths: &[&Path]) -> Result<Vec<String>, CliError> {
        let sources = DocumentSources { files: paths.iter().map(|path| path.to_path_buf()).collect() };
        Ok(sources.read()?.into_iter().map(|file| file.name.rsplit('/').next().unwrap().to_owned()).collect())
    }

    #[test]
    fn lines_may_end_in_a_carriage_return() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "# Offers\rkind: Topic\r").unwrap();
        assert_eq!(read_file(file.path()).unwrap().text, "# Offers\nkind: Topic\n");
    }

    #[test]
    fn directory_yields_only_documents_in_order() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("b")).unwrap();
        for name in ["c.yml", "a.yaml", "README.md", "b/d.json"] {
            fs::write(directory.path().join(name), "kind: Topic").unwrap();
        }
        assert_eq!(names(&[directory.path()]).unwrap(), ["a.yaml", "d.json", "c.yml"]);
        assert_eq!(names(&[&directory.path().join("README.md")]).unwrap(), ["README.md"], "what is named is read");
    }

    #[test]
    fn hidden_files_are_skipped_and_extensions_ignore_case() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("..2026_01_31")).unwrap();
        let left = [
            "._a.yaml",
            ".DS_Store",
            ".a.yaml.swp",
            "Thumbs.db",
            "~$a.yaml",
            "a.yaml~",
            "a.yaml.bak",
            "..2026_01_31/a.yaml",
        ];
        for name in left {
            fs::write(directory.path().join(name), [0, 0xff]).unwrap();
        }
        for name in ["a.yaml", "B.YAML", "c.Yml", "d.JSON"] {
            fs::write(directory.path().join(name), "kind: Topic").unwrap();
        }
        assert_eq!(names(&[directory.path()]).unwrap(), ["B.YAML", "a.yaml", "c.Yml", "d.JSON"]);
        let named = names(&[&directory.path().join("._a.yaml")]).unwrap_err();
        assert!(named.message.contains("._a.yaml: line 1 is neither UTF-8 nor UTF-16"), "{}", named.message);
    }

    #[test]
    fn files_without_documents_get_a_note() {
        let file = |text: &str| pb::DocumentFile { name: "a.yaml".to_owned(), text: text.to_owned() };
        let expected = "no documents found in a.yaml, a.yaml: only blank lines and comments";
        assert_eq!(no_documents_note(&[file(""), file("# later\n\n---\n  # more\n")]).unwrap(), expected);
        assert_eq!(no_documents_note(&[file(""), file("# a topic\nkind: Topic\n")]), None);
    }

    #[test]
    fn empty_directory_and_missing_file_are_errors() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(names(&[directory.path()]).unwrap_err().message, "no documents found in the given paths");
        let missing = names(&[&directory.path().join("x.yaml")]).unwrap_err();
        assert!(missing.message.contains("x.yaml: "), "{}", missing.message);
    }
}
