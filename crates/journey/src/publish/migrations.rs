//! What a set means for live enrolments: a journey that migrates them says where from each step.

use crate::definitions::Definitions;
use crate::document::{Body, Document};
use crate::error::{DocumentError, Faults};
use crate::journey::RunningPolicy;
use crate::publish::reporter;
use crate::text::path::Path;

/// Checks documents, of which `next` was made, against the version that is current while they are published. A journey that stays as
/// it is moves nobody.
pub fn check_migrations(
    documents: &[Document],
    next: &Definitions,
    before: &Definitions,
) -> Result<(), Vec<DocumentError>> {
    let mut faults = Faults::default();
    for document in documents {
        let Body::Journey(body) = &document.body else { continue };
        let Some(known) = before.journeys.get(&body.id) else { continue };
        let stays = next.journeys.get(&body.id).is_some_and(|journey| journey.digest == known.digest);
        if stays || body.running.policy != RunningPolicy::Migrate {
            continue;
        }
        let mut reporter = reporter(document, &mut faults);
        for step in known.steps.iter().filter(|step| !body.running.redirects.contains_key(&step.id)) {
            let message = format!(
                "step `{}` of version {} has no redirect, which `policy: migrate` requires: add `{}: <new step>`",
                step.id, before.version, step.id
            );
            reporter.add(&Path::root().field("running").field("redirects"), message);
        }
    }
    faults.finish(())
}
