//! Checks that no tracked file names a machine-specific location, such as a home directory or a private registry.

use crate::tidy::finding::TidyFinding;
use crate::tidy::tree::SourceTree;

const PRIVATE_DIRECTORIES: &[&str] = &["/work/", "/root/", "/home/", "/Users/"];
const PUBLIC_REGISTRY: &str = "registry+https://github.com/rust-lang/crates.io-index";
const REGISTRY_SCHEMES: &[&str] = &["registry+", "sparse+"];
/// Tables of a Cargo.toml or a cargo configuration that point to another registry.
const REGISTRY_TABLES: &[&str] = &["source", "registries", "registry"];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for (path, text) in &tree.files {
        let is_configuration = path.ends_with(".toml");
        for (index, line) in text.lines().enumerate() {
            if let Some(directory) = PRIVATE_DIRECTORIES.iter().find(|directory| mentions_directory(line, directory)) {
                let what = format!("`{directory}` exists on one machine only");
                findings.push(TidyFinding::new(
                    path,
                    index + 1,
                    what,
                    "get the directory from a setting or from `tempfile`",
                ));
            }
            if names_registry(line) || (is_configuration && opens_registry_table(line)) {
                let instead = "use crates.io; configure a mirror outside the repository";
                findings.push(TidyFinding::new(path, index + 1, "this line refers to a custom registry", instead));
            }
        }
    }
    findings
}

/// Whether `line` has `directory` at the start of an absolute path, and not inside another path.
fn mentions_directory(line: &str, directory: &str) -> bool {
    line.match_indices(directory).any(|(start, _)| {
        let before = line[..start].chars().next_back();
        !before.is_some_and(|letter| letter.is_alphanumeric() || ".-_}~)>*".contains(letter))
    })
}

fn opens_registry_table(line: &str) -> bool {
    let name = line.strip_prefix('[').and_then(|line| line.split([']', '.']).next());
    name.is_some_and(|name| REGISTRY_TABLES.contains(&name))
}

fn names_registry(line: &str) -> bool {
    let rest = line.replace(PUBLIC_REGISTRY, "");
    REGISTRY_SCHEMES.iter().any(|scheme| rest.contains(&format!("{scheme}http")))
}
