//! Changes of published documents as a unified diff that `git apply` accepts for the files that they came from.

use std::collections::BTreeMap;
use std::fmt::Write;

use baton_control::definitions::requests::DocumentView;
use similar::Algorithm;
use similar::udiff::unified_diff;

/// The diff from each published document to its new text.
///
/// Each hunk has its whole document as context. Its line numbers may be out of date, and `git apply` must not take a
/// similar document for it.
///
/// Baton stores documents, not files, so it does not know what follows a document. `git apply` takes a hunk that ends
/// with a changed line for the end of the file, so such a change to a document in the middle of a file needs
/// `--unidiff-zero`.
pub(crate) fn patch(changes: &[(&DocumentView, &str)]) -> String {
    let mut files = BTreeMap::<&str, Vec<_>>::new();
    for change in changes.iter().filter(|(published, text)| published.text != *text) {
        files.entry(change.0.file.trim_start_matches("./").trim_start_matches('/')).or_default().push(*change);
    }
    let mut patch = String::new();
    for (file, mut changes) in files {
        changes.sort_by_key(|(published, _)| published.first_line);
        let _ = writeln!(
            patch,
            "--- {}\n+++ b/{file}",
            if changes[0].0.text.is_empty() { "/dev/null".to_owned() } else { format!("a/{file}") }
        );
        let mut added = 0;
        for (published, text) in changes {
            // Unlike `TextDiff`, this function is not generic, so the algorithms are not compiled again here.
            let hunk = unified_diff(Algorithm::default(), &published.text, text, published.text.len(), None);
            let body = hunk.split_once('\n').map_or("", |(_header, body)| body);
            let before = (published.first_line as usize).saturating_sub(1);
            let old_lines = published.text.lines().count();
            let new_lines = text.lines().count();
            let old = range(before, old_lines);
            let new = range(before.saturating_add_signed(added), new_lines);
            let _ = write!(patch, "@@ -{old} +{new} @@\n{body}");
            added += new_lines.cast_signed() - old_lines.cast_signed();
        }
    }
    patch
}

/// Formats the range in a hunk header, for `lines` lines after the first `before` lines.
fn range(before: usize, lines: usize) -> String {
    format!("{},{lines}", before + usize::from(lines > 0))
}
