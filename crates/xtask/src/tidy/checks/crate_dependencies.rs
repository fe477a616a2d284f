//! Checks that each dependency between workspace crates (an "arrow") is in the table of crates, so that none is added
//! by accident.

use crate::tidy::finding::TidyFinding;
use crate::tidy::member::{CargoDependency, DependencySection, WorkspaceMember};
use crate::tidy::tables::crates::{self, CrateRule, TEST_SUPPORT};
use crate::tidy::tree::SourceTree;

const TABLE: &str = "crates/xtask/src/tidy/tables/crates.rs";

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for member in &tree.members {
        let Some((row_index, row)) = crates::find(&member.name) else {
            let what = format!("`{}` has no row in the table of crates", member.name);
            let line = member.manifest.line_of("package", "name");
            findings.push(TidyFinding::new(&member.manifest.path, line, what, format!("add its row to {TABLE}")));
            continue;
        };
        let dependencies = member.manifest.dependencies();
        findings
            .extend(dependencies.iter().filter_map(|dependency| check_dependency(member, row_index, row, dependency)));
    }
    findings
}

fn check_dependency(
    member: &WorkspaceMember,
    row_index: usize,
    row: &CrateRule,
    dependency: &CargoDependency<'_>,
) -> Option<TidyFinding> {
    let (target_height, _) = crates::find(dependency.name)?;
    let (allowed, instead) = match dependency.section {
        DependencySection::Dev => (
            target_height < row_index || dependency.name == TEST_SUPPORT,
            "test it from the crate above, or move the test there".to_owned(),
        ),
        DependencySection::Normal | DependencySection::Build => (
            row.dependencies.contains(&dependency.name),
            format!("pass what is needed as an argument or through a port, or allow the dependency in {TABLE}"),
        ),
    };
    let what = format!("`{}` may not depend on `{}`", member.name, dependency.name);
    (!allowed).then(|| TidyFinding::new(&member.manifest.path, dependency.line, what, instead))
}
