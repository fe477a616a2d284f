//! What a version means for enrolments of the versions before.

use crate::document::journey::{JourneyDocument, RunningDocument};
use crate::journey::{Running, RunningPolicy};
use crate::publish::compile_context::CompileContext;
use crate::text::path::Path;

/// Checked against the steps of this version; those of earlier ones are looked at by `publish::migrations`.
pub(super) fn compile(body: &JourneyDocument, cx: &mut CompileContext<'_>) -> Running {
    let RunningDocument { policy, redirects, drain_by } = &body.running;
    let path = Path::root().field("running");
    for (step, to) in redirects {
        cx.target(to, &path.field("redirects").field(step.as_str()));
    }
    if *policy == RunningPolicy::Pin && !redirects.is_empty() {
        let message = "`redirects` has no effect on enrolments that are pinned to their version: set `policy: follow`, or remove \
             `redirects`";
        cx.fault(&path.field("redirects"), message);
    }
    if *policy != RunningPolicy::Pin && drain_by.is_some() {
        let message =
            "`drain_by` only ends enrolments that are pinned to their version: set `policy: pin`, or remove `drain_by`";
        cx.fault(&path.field("drain_by"), message);
    }
    Running { policy: *policy, redirects: redirects.clone(), drain_by: *drain_by }
}
