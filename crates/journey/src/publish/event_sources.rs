//! Compiles `Source` documents with `baton-source`.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::text_id::SourceId;
use baton_source::Source;

use crate::document::{Document, DocumentBody};
use crate::error::DocumentErrors;
use crate::publish::reporter;
use crate::text::path::DocumentPath;

/// Compiles the sources among `documents`, omitting invalid ones.
pub(crate) fn compile(documents: &[Document], faults: &mut DocumentErrors) -> BTreeMap<SourceId, Arc<Source>> {
    let mut sources = BTreeMap::new();
    for document in documents {
        let DocumentBody::Source(source) = &document.body else { continue };
        match source.compile() {
            Ok(compiled) => drop(sources.insert(compiled.id.clone(), Arc::new(compiled))),
            Err(errors) => {
                let mut reporter = reporter(document, faults);
                for error in errors {
                    reporter.add(&DocumentPath::root().join(&error.path), error.message);
                }
            }
        }
    }
    sources
}
