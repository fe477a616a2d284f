//! Checks that a journey which migrates its active enrolments has a redirect for each step of its previous version.

use crate::definitions::Definitions;
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentError, DocumentErrors};
use crate::journey::RunningPolicy;
use crate::publish::reporter;
use crate::text::path::DocumentPath;

/// Checks `documents`, from which `next` was compiled, against the current version `before`. An unchanged journey
/// migrates no enrolments.
pub fn check_migrations(
    documents: &[Document],
    next: &Definitions,
    before: &Definitions,
) -> Result<(), Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    for document in documents {
        let DocumentBody::Journey(body) = &document.body else { continue };
        let Some(known) = before.journeys.get(&body.id) else { continue };
        let stays = next.journeys.get(&body.id).is_some_and(|journey| journey.digest == known.digest);
        if stays || body.running.policy != RunningPolicy::Migrate {
            continue;
        }
        let mut reporter = reporter(document, &mut errors);
        for step in known.steps.iter().filter(|step| !body.running.redirects.contains_key(&step.id)) {
            let message = format!(
                "step `{}` of version {} has no redirect, which `policy: migrate` requires: add `{}: <new step>`",
                step.id, before.version, step.id
            );
            reporter.add(&DocumentPath::root().field("running").field("redirects"), message);
        }
    }
    errors.finish(())
}
