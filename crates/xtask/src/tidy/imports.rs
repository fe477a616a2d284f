//! Resolves the paths in a Rust file to full paths, using its `use` items.
//!
//! There is one map per file, including its inner modules, so two imports of the same name are not distinguished.

use std::collections::BTreeMap;

use syn::visit::{self, Visit};

use super::source::RustFile;
use super::tokens::{RustToken, RustTokenKind};

/// A path as written somewhere in a file.
pub struct PathMention<'a> {
    /// The path's segments, with the first one expanded to its imported path.
    pub segments: Vec<String>,
    pub line: usize,
    /// The token before the path.
    pub before: &'a str,
    /// The token after the path.
    pub after: &'a str,
}

/// All paths of a file, single words included, in the order of the file.
pub fn mentions(source: &RustFile) -> Vec<PathMention<'_>> {
    let mut finder = UseFinder::default();
    finder.visit_file(&source.syntax);
    let tokens = &source.tokens;
    let mut mentions = Vec::new();
    let mut index = 0;
    while index < tokens.len() {
        let length = path_length(&tokens[index..]);
        if length > 0 {
            let before = index.checked_sub(1).map_or("", |previous| tokens[previous].text.as_str());
            let after = tokens.get(index + length).map_or("", |next| next.text.as_str());
            let mut segments: Vec<String> = tokens[index..index + length].iter().step_by(2).map(word).collect();
            // Imports apply neither after `.` (a method or field) nor after `::` (the rest of a generic path).
            if let Some(full) = finder.names.get(&segments[0]).filter(|_| before != "." && before != "::") {
                segments.splice(0..1, full.iter().cloned());
            }
            mentions.push(PathMention { segments, line: tokens[index].line, before, after });
        }
        index += length.max(1);
    }
    mentions
}

/// Returns how many of the leading tokens form a path, which may be 0.
fn path_length(tokens: &[RustToken]) -> usize {
    let is_word = |index: usize| tokens.get(index).is_some_and(|token| token.kind == RustTokenKind::Word);
    if !is_word(0) {
        return 0;
    }
    let mut length = 1;
    while tokens.get(length).is_some_and(|token| token.text == "::") && is_word(length + 1) {
        length += 2;
    }
    length
}

fn word(token: &RustToken) -> String {
    token.text.clone()
}

#[derive(Default)]
struct UseFinder {
    names: BTreeMap<String, Vec<String>>,
}

impl UseFinder {
    fn collect_names(&mut self, tree: &syn::UseTree, prefix: &[String]) {
        let join = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        match tree {
            syn::UseTree::Path(path) => self.collect_names(&path.tree, &join(&path.ident)),
            syn::UseTree::Group(group) => group.items.iter().for_each(|item| self.collect_names(item, prefix)),
            syn::UseTree::Name(name) if name.ident == "self" => {
                if let Some(last) = prefix.last() {
                    self.names.insert(last.clone(), prefix.to_vec());
                }
            }
            syn::UseTree::Name(name) => {
                self.names.insert(name.ident.to_string(), join(&name.ident));
            }
            syn::UseTree::Rename(rename) => {
                self.names.insert(rename.rename.to_string(), join(&rename.ident));
            }
            syn::UseTree::Glob(_) => {}
        }
    }
}

impl<'ast> Visit<'ast> for UseFinder {
    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        self.collect_names(&item.tree, &[]);
        visit::visit_item_use(self, item);
    }
}
