//! Checks that relative Markdown links point to existing files, directories and headings.

use crate::tidy::finding::TidyFinding;
use crate::tidy::markdown::MarkdownFile;
use crate::tidy::tree::SourceTree;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for document in &tree.documents {
        for link in document.links.iter().filter(|link| !is_external(&link.text)) {
            if let Err(what) = check_link(tree, document, &link.text) {
                findings.push(TidyFinding::new(&document.path, link.line, what, "link to an existing file or heading"));
            }
        }
    }
    findings
}

/// Whether a link has a scheme or a host.
fn is_external(link: &str) -> bool {
    let first = link.split(['/', '#', '?']).next().unwrap_or_default();
    first.contains(':') || link.starts_with("//")
}

fn check_link(tree: &SourceTree, document: &MarkdownFile, link: &str) -> Result<(), String> {
    let (destination, anchor) = link.split_once('#').unwrap_or((link, ""));
    let path = match destination {
        "" => Some(document.path.clone()),
        _ => resolve(&document.path, destination),
    };
    let path = path
        .filter(|path| exists(tree, path))
        .ok_or_else(|| format!("the link target `{destination}` is not in the repository"))?;
    if anchor.is_empty() {
        return Ok(());
    }
    // GitHub shows a directory's README below its files. In files other than Markdown, anchors are line numbers.
    let readme = format!("{path}/README.md");
    let shown = tree.documents.iter().find(|shown| shown.path == path || shown.path == readme.trim_start_matches('/'));
    match shown {
        Some(shown) if !shown.anchors.contains(anchor) => Err(format!("`{}` has no heading `#{anchor}`", shown.path)),
        _ => Ok(()),
    }
}

/// Resolves a link in the document `from` to a path from the root of the checkout. Returns `None` if it leaves the
/// checkout.
fn resolve(from: &str, destination: &str) -> Option<String> {
    let (directory, _) = from.rsplit_once('/').unwrap_or_default();
    let start = if destination.starts_with('/') { "" } else { directory };
    let mut parts: Vec<&str> = Vec::new();
    for part in start.split('/').chain(destination.split('/')) {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Whether a file or directory has this path. The root is the empty path.
fn exists(tree: &SourceTree, path: &str) -> bool {
    let holds = |known: &String| known.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    path.is_empty() || tree.paths().any(holds)
}
