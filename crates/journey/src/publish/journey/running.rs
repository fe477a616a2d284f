//! Compiles a journey's `running` field: what happens to the active enrolments of earlier versions.

use crate::document::journey::{JourneyDocument, RunningDocument};
use crate::journey::{RunningEnrolments, RunningPolicy};
use crate::publish::compile_context::CompileContext;
use crate::text::path::DocumentPath;

/// Compiles the field and checks it against this version's steps. `publish::migrations` checks the steps of earlier
/// versions.
pub(super) fn compile(body: &JourneyDocument, cx: &mut CompileContext<'_>) -> RunningEnrolments {
    let RunningDocument { policy, redirects, drain_by } = &body.running;
    let path = DocumentPath::root().field("running");
    for (step, to) in redirects {
        cx.target(to, &path.field("redirects").field(step.as_str()));
    }
    if *policy == RunningPolicy::Pin && !redirects.is_empty() {
        let message = "`redirects` has no effect on enrolments that are pinned to their version: set \
            `policy: follow`, or remove `redirects`";
        cx.error(&path.field("redirects"), message);
    }
    if *policy != RunningPolicy::Pin && drain_by.is_some() {
        let message =
            "`drain_by` only ends enrolments that are pinned to their version: set `policy: pin`, or remove `drain_by`";
        cx.error(&path.field("drain_by"), message);
    }
    RunningEnrolments { policy: *policy, redirects: redirects.clone(), drain_by: *drain_by }
}
