//! Converts Dittofeed journeys and PostHog workflows to Baton documents, and reports what could not be converted.
//!
//! [`import`] takes [`VendorFile`]s and returns [`ConversionResult`]: the [`ImportedDocument`]s, and
//! [`ConversionNote`]s for the user to review. The crate does no I/O and depends on no other Baton crate, except in
//! its tests.
//!
//! ```text
//!                 ┌─ dittofeed ─┐          linked nodes          ┌─ documents ─▶ `baton validate`, `baton apply`
//! JSON or YAML ──▶┤             ├──▶ (graph) ──▶ steps in order ─┤
//!                 └─ posthog ───┘                                └─ notes
//! ```
//!
//! The importer never guesses, and never drops anything silently. Where Baton has no equivalent, it emits a
//! *placeholder*: a step without a type, or a condition that is not a valid expression. Publishing fails at that line
//! until the user replaces the placeholder.

mod dittofeed;
mod document;
mod graph;
mod posthog;
mod report;
mod rule;

use std::path::Path;

use serde_json::Value;

pub use document::ImportedDocument;
pub use report::ConversionNote;

use report::ConversionReport;

/// A file exported from Dittofeed or PostHog.
#[derive(Debug, Clone)]
pub struct VendorFile {
    /// Its path, for errors. The file stem names a journey that has no name of its own.
    pub name: String,
    /// JSON or YAML.
    pub text: String,
}

/// The result of converting the files.
#[derive(Debug, Clone, PartialEq, serde::Serialize)]
pub struct ConversionResult {
    /// The documents, with dependencies first.
    pub documents: Vec<ImportedDocument>,
    /// The points that the user must review.
    pub notes: Vec<ConversionNote>,
}

/// Why the files cannot be converted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JourneyImportError {
    /// Neither JSON nor YAML.
    #[error("{file}: not valid JSON or YAML: {reason}")]
    Unreadable {
        /// The file.
        file: String,
        /// The parser's error.
        reason: String,
    },
    /// An empty list.
    #[error("{file}: the file contains nothing to import")]
    Empty {
        /// The file.
        file: String,
    },
    /// The content is not a recognised export.
    #[error(
        "{file}: unrecognised format: expected a Dittofeed journey or segment (`entryNode`, `nodes`) or a PostHog \
         workflow (`actions`, `edges`)"
    )]
    Unknown {
        /// The file.
        file: String,
    },
}

/// Converts files to documents. Each may contain one journey, workflow or segment, or a list response of the vendor's
/// API. Segments are resolved by id, so they must be passed together with the journeys that use them.
pub fn import(files: &[VendorFile]) -> Result<ConversionResult, JourneyImportError> {
    let mut found = Vec::new();
    for file in files {
        let unreadable = |error: serde_saphyr::Error| {
            let reason = error.to_string().trim_start_matches("error: ").to_owned();
            JourneyImportError::Unreadable {
                file: file.name.clone(),
                reason: reason.lines().next().unwrap_or_default().to_owned(),
            }
        };
        let value: Value = serde_saphyr::from_str(&file.text).map_err(unreadable)?;
        let resources = resources(value);
        if resources.is_empty() {
            return Err(JourneyImportError::Empty { file: file.name.clone() });
        }
        found.extend(resources.into_iter().map(|resource| (file.name.as_str(), resource)));
    }
    let mut report = ConversionReport::default();
    let segments = dittofeed::SegmentIds::from_resources(found.iter().map(|(_, resource)| resource));
    for (file, resource) in &found {
        if posthog::is_workflow(resource) {
            posthog::workflow(resource, stem(file), &mut report);
        } else if dittofeed::is_segment(resource) {
            dittofeed::segment(resource, &segments, &mut report);
        } else if dittofeed::is_journey(resource) {
            dittofeed::journey(resource, stem(file), &segments, &mut report);
        } else if dittofeed::is_draft(resource) {
            report.note(&format!("journey {}", resource["name"]), "skipped because it is an unfinished draft");
        } else {
            return Err(JourneyImportError::Unknown { file: (*file).to_owned() });
        }
    }
    Ok(report.finish())
}

/// Returns a file's name without its directory and extension.
fn stem(path: &str) -> &str {
    Path::new(path).file_stem().and_then(|stem| stem.to_str()).unwrap_or(path)
}

/// Returns the resources in a file, which has one resource, a list, or a page of an API response.
fn resources(value: Value) -> Vec<Value> {
    match value {
        Value::Array(items) => items,
        Value::Object(mut fields) => {
            let page = ["journeys", "segments", "results"]
                .into_iter()
                .find(|name| fields.get(*name).is_some_and(Value::is_array));
            match page.and_then(|name| fields.remove(name)) {
                Some(Value::Array(items)) => items,
                _ => vec![Value::Object(fields)],
            }
        }
        other => vec![other],
    }
}

impl ConversionResult {
    /// The documents as one file, with the notes at its head.
    pub fn to_yaml(&self) -> String {
        let heading = (!self.notes.is_empty()).then(|| "# Review before publishing:\n".to_owned());
        let notes =
            self.notes.iter().map(|ConversionNote { place: location, text }| format!("# * {location}: {text}\n"));
        let documents = self.documents.iter().map(|document| serde_saphyr::to_string(document).unwrap_or_default());
        heading.into_iter().chain(notes).collect::<String>() + &documents.collect::<Vec<_>>().join("---\n")
    }
}

#[cfg(test)]
mod tests;
