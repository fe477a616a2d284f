//! Checks that workspace members inherit versions, edition, licence and lints from the root Cargo.toml.

use crate::tidy::finding::TidyFinding;
use crate::tidy::member::WorkspaceMember;
use crate::tidy::tree::SourceTree;

const INHERITED: &[&str] = &["version", "edition", "rust-version", "license", "publish"];

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    tree.members.iter().flat_map(|member| [package(member), lints(member), dependencies(member)].concat()).collect()
}

fn package(member: &WorkspaceMember) -> Vec<TidyFinding> {
    let manifest = &member.manifest;
    let mut findings = Vec::new();
    for key in INHERITED {
        let value = manifest.table.get("package").and_then(|package| package.get(key));
        if !value.is_some_and(is_inherited) {
            let line = manifest.line_of("package", key);
            let what = format!("`{key}` is not inherited from the workspace");
            findings.push(TidyFinding::new(&manifest.path, line, what, format!("write `{key}.workspace = true`")));
        }
    }
    findings
}

fn lints(member: &WorkspaceMember) -> Vec<TidyFinding> {
    if member.manifest.table.get("lints").is_some_and(is_inherited) {
        return Vec::new();
    }
    let line = lints_line(member);
    let instead = "write `[lints]` with `workspace = true`";
    vec![TidyFinding::new(&member.manifest.path, line, "the lints are not inherited from the workspace", instead)]
}

/// Returns the line of the first `[lints` heading, or 1.
fn lints_line(member: &WorkspaceMember) -> usize {
    let position = member.manifest.text.lines().position(|line| line.starts_with("[lints"));
    position.map_or(1, |index| index + 1)
}

fn dependencies(member: &WorkspaceMember) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for dependency in member.manifest.dependencies() {
        if !dependency.is_inherited {
            let what = format!("`{}` has its own version or source", dependency.name);
            let instead =
                format!("add it to [workspace.dependencies] and write `{}.workspace = true`", dependency.name);
            findings.push(TidyFinding::new(&member.manifest.path, dependency.line, what, instead));
        }
    }
    findings
}

fn is_inherited(value: &toml::Value) -> bool {
    value.get("workspace").and_then(toml::Value::as_bool) == Some(true)
}
