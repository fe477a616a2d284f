//! Validates and compiles the `branch` step of a journey.

use baton_rules::RuleSite;

use crate::document::step::branch::{BranchDocument, CASES_MAX};
use crate::publish::compile_context::CompileContext;
use crate::step::branch::{BranchCase, BranchStep};
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &BranchDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<BranchStep> {
    let list = path.field("cases");
    cx.check_len(&list, document.cases.len(), "cases", CASES_MAX);
    let mut cases = Vec::new();
    for (index, case) in document.cases.iter().enumerate() {
        let at = list.item(index);
        let then = cx.target(&case.then, &at.field("then"));
        cases.push(cx.rule(&case.when, RuleSite::STEP, &at.field("when")).map(|when| BranchCase { when, then }));
    }
    let otherwise = cx.target(&document.otherwise, &path.field("else"));
    Some(BranchStep { cases: cases.into_iter().collect::<Option<_>>()?, otherwise })
}
