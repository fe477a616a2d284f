//! Extracts sections and code blocks from pages of the manual.

use std::path::Path;

const REPOSITORY_ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Reads a page by its path in the sources, such as `docs/reference/events.md`.
pub fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(REPOSITORY_ROOT).join(path)).unwrap()
}

/// Returns the text before the first section.
pub fn beginning(page: &str) -> &str {
    page.split("\n## ").next().unwrap()
}

/// The section under that heading.
pub fn section<'p>(page: &'p str, heading: &str) -> &'p str {
    let mut sections = page.split("\n## ").skip(1);
    let section = sections.find(|section| section.lines().next() == Some(heading));
    section.unwrap_or_else(|| panic!("there is no section `{heading}`"))
}

/// The code blocks in their order, each with its language.
pub fn blocks(text: &str) -> Vec<(&str, &str)> {
    // Every other part is between two fences.
    let fenced = text.split("\n```").skip(1).step_by(2);
    fenced.map(|block| block.split_once('\n').unwrap()).collect()
}
