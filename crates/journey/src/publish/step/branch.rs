//! `branch`.

use baton_rules::RulePlace;

use crate::document::step::branch::{BranchDocument, CASES_MAX};
use crate::publish::compile_context::CompileContext;
use crate::step::branch::{Branch, Case};
use crate::text::path::Path;

/// A branch without a fault.
pub(crate) fn compile(document: &BranchDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Branch> {
    let list = path.field("cases");
    cx.check_len(&list, document.cases.len(), "cases", CASES_MAX);
    let mut cases = Vec::new();
    for (index, case) in document.cases.iter().enumerate() {
        let at = list.item(index);
        let then = cx.target(&case.then, &at.field("then"));
        cases.push(cx.rule(&case.when, RulePlace::STEP, &at.field("when")).map(|when| Case { when, then }));
    }
    let otherwise = cx.target(&document.otherwise, &path.field("else"));
    Some(Branch { cases: cases.into_iter().collect::<Option<_>>()?, otherwise })
}
