//! Checks that the pure crates depend only on their arguments, so that every replica makes the same decisions.

use crate::tidy::finding::TidyFinding;
use crate::tidy::imports::mentions;
use crate::tidy::member::{DependencySection, WorkspaceMember};
use crate::tidy::source::RustFile;
use crate::tidy::tables::bans::IMPURE;
use crate::tidy::tables::crates::{self, PURE_MAY_USE};
use crate::tidy::tree::SourceTree;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let is_pure = |member: &&WorkspaceMember| crates::is_pure(&member.name);
    let mut findings: Vec<TidyFinding> = tree.members.iter().filter(is_pure).flat_map(foreign_crates).collect();
    for source in &tree.sources {
        if tree.member_of(&source.path).as_ref().is_some_and(is_pure) {
            findings.extend(impure_words(source));
        }
    }
    findings
}

fn foreign_crates(member: &WorkspaceMember) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for dependency in member.manifest.dependencies() {
        let is_ours = crates::find(dependency.name).is_some();
        if dependency.section != DependencySection::Dev && !is_ours && !PURE_MAY_USE.contains(&dependency.name) {
            let what = format!("the pure crate `{}` may not use `{}`", member.name, dependency.name);
            let instead = "use it in a shell crate, or allow the dependency in crates/xtask/src/tidy/tables/crates.rs";
            findings.push(TidyFinding::new(&member.manifest.path, dependency.line, what, instead));
        }
    }
    findings
}

fn impure_words(source: &RustFile) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for mention in mentions(source) {
        if source.is_test_at(mention.line) {
            continue;
        }
        for (path, instead) in IMPURE {
            let begins =
                mention.segments.len() >= path.len() && mention.segments.iter().zip(*path).all(|(a, b)| a == b);
            let is_word = path.len() == 1 && mention.segments.iter().any(|segment| segment == path[0]);
            if begins || is_word {
                let what = format!("`{}` in a pure crate", path.join("::"));
                findings.push(TidyFinding::new(&source.path, mention.line, what, *instead));
            }
        }
    }
    findings
}
