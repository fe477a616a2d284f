//! Checks that only a framework's owner crates depend on it, so that replacing it affects no other crate.

use crate::tidy::finding::TidyFinding;
use crate::tidy::member::DependencySection;
use crate::tidy::tables::frameworks::FRAMEWORKS;
use crate::tidy::tree::SourceTree;

pub fn check(tree: &SourceTree) -> Vec<TidyFinding> {
    let mut findings = Vec::new();
    for member in &tree.members {
        let dependencies = member.manifest.dependencies();
        for dependency in dependencies.iter().filter(|dependency| dependency.section != DependencySection::Dev) {
            let Some(row) = FRAMEWORKS.iter().find(|row| row.crates.contains(&dependency.name)) else { continue };
            if !row.owners.contains(&member.name.as_str()) {
                let what = format!("`{}` may not use `{}`", member.name, dependency.name);
                findings.push(TidyFinding::new(&member.manifest.path, dependency.line, what, home(row.owners)));
            }
        }
    }
    findings
}

fn home(owners: &[&str]) -> String {
    match owners {
        [] => "put it under [dev-dependencies]".to_owned(),
        owners => format!("use the API of {}", owners.join(" or ")),
    }
}
