//! Removes the findings that an exception covers, and reports unused exceptions.

use super::finding::TidyFinding;
use super::tables::exceptions::TidyException;

const TABLE_PATH: &str = "crates/xtask/src/tidy/tables/exceptions.rs";

pub fn apply(exceptions: &[TidyException], findings: Vec<TidyFinding>) -> Vec<TidyFinding> {
    let mut used = vec![false; exceptions.len()];
    let mut kept = Vec::new();
    for finding in findings {
        match exceptions.iter().position(|exception| covers(exception, &finding)) {
            Some(index) => used[index] = true,
            None => kept.push(finding),
        }
    }
    for (exception, _) in exceptions.iter().zip(used).filter(|(_, used)| !used) {
        let what = format!("the exception from {} for `{}` is unused", exception.check, exception.path);
        kept.push(TidyFinding::new(TABLE_PATH, 1, what, "delete its row"));
    }
    kept
}

fn covers(exception: &TidyException, finding: &TidyFinding) -> bool {
    exception.check == finding.check
        && finding.path.starts_with(exception.path)
        && finding.problem.contains(exception.mentions)
}
