//! Bans direct use of the clock, randomness, environment variables and unbounded queues. Code must use their
//! replacements, which tests can control.

use crate::tidy::finding::TidyFinding;
use crate::tidy::imports::{PathMention, mentions};
use crate::tidy::tables::bans::{BANS, BannedCall};
use crate::tidy::tree::SourceTree;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for source in &tree.sources {
        for mention in mentions(source) {
            if source.is_test_at(mention.line) {
                continue;
            }
            let ban = BANS.iter().find(|ban| matches_ban(ban, &mention) && !is_allowed_in(ban, &source.path));
            findings.extend(ban.map(|ban| {
                let what = format!("`{}` is banned here", ban.path.join("::"));
                TidyFinding::new(&source.path, mention.line, what, ban.instead)
            }));
        }
    }
    findings
}

fn matches_ban(ban: &BannedCall, mention: &PathMention<'_>) -> bool {
    let segments: Vec<&str> = mention.segments.iter().map(String::as_str).collect();
    let is_excused = !ban.unless.is_empty() && segments.starts_with(ban.unless);
    // A single identifier may also be a field or a definition, so it counts only when it is called.
    let is_called = mention.before != "fn" && matches!(mention.after, "(" | "::");
    segments.ends_with(ban.path) && !is_excused && (ban.path.len() > 1 || is_called)
}

fn is_allowed_in(ban: &BannedCall, path: &str) -> bool {
    ban.home.iter().any(|home| path.starts_with(home))
}
