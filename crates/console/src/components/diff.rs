//! A side-by-side diff: the lines that differ, with a few lines of context.

use std::time::Duration;

use maud::{Html, html};
use similar::{DiffTag, TextDiff};

/// Lines that are shown before and after a change.
const CONTEXT: usize = 3;

/// After this time the diff is still correct, but may not be minimal.
const DIFF_TIMEOUT: Duration = Duration::from_millis(50);

/// Renders the differences between two texts in two columns.
pub(crate) fn side_by_side(old_heading: &str, old: &str, new_heading: &str, new: &str) -> Html {
    let [old_lines, new_lines] = [old, new].map(|text| text.lines().collect::<Vec<_>>());
    let groups = TextDiff::configure().timeout(DIFF_TIMEOUT).diff_slices(&old_lines, &new_lines).grouped_ops(CONTEXT);
    html! {
        @if groups.is_empty() { p.soft { "No line differs." } } @else {
            table.diff {
                thead { tr { th scope="col" { (old_heading) } th scope="col" { (new_heading) } } }
                @for group in groups { tbody { @for (tag, olds, news) in group.iter().map(similar::DiffOp::as_tag_tuple) {
                    @for line in 0..olds.len().max(news.len()) {
                        @let before = olds.clone().nth(line);
                        @let after = news.clone().nth(line);
                        @let is_same = tag == DiffTag::Equal;
                        tr {
                            td {
                                @if let Some(at) = before {
                                    span.line { (at + 1) }
                                    @if is_same { code { (old_lines[at]) } } @else { del { code { (old_lines[at]) } } }
                                }
                            }
                            td {
                                @if let Some(at) = after {
                                    span.line { (at + 1) }
                                    @if is_same { code { (new_lines[at]) } } @else { ins { code { (new_lines[at]) } } }
                                }
                            }
                        }
                    }
                } } }
            }
        }
    }
}
