//! Sources of events; their crate knows what they mean.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::text_id::SourceId;
use baton_source::Source;

use crate::document::{Body, Document};
use crate::error::Faults;
use crate::publish::reporter;
use crate::text::path::Path;

/// The sources without a fault.
pub(crate) fn compile(documents: &[Document], faults: &mut Faults) -> BTreeMap<SourceId, Arc<Source>> {
    let mut sources = BTreeMap::new();
    for document in documents {
        let Body::Source(source) = &document.body else { continue };
        match source.compile() {
            Ok(compiled) => drop(sources.insert(compiled.id.clone(), Arc::new(compiled))),
            Err(errors) => {
                let mut reporter = reporter(document, faults);
                for error in errors {
                    reporter.add(&Path::root().join(&error.path), error.message);
                }
            }
        }
    }
    sources
}
