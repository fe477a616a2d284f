//! Tests of publishing: the example documents compile, and each kind of mistake is reported with its position.

mod edges;
mod examples;
mod mistakes;
mod mutations;
mod refusals;
mod set;
mod substitution;
mod syncs;
mod warnings;

use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;

use crate::definitions::Definitions;
use crate::error::DocumentError;
use crate::parse::parse_all;
use crate::publish::{check_dates, publish};
use crate::text::SourceText;

/// How long the tests keep events.
fn history() -> CalendarSpan {
    "400d".parse().unwrap()
}

/// Parses `(file name, content)` pairs, and publishes them as version 1.
fn publish_files(texts: &[(&str, &str)]) -> Result<Definitions, Vec<DocumentError>> {
    let sources: Vec<_> = texts.iter().map(|(name, text)| SourceText::new(name, text)).collect();
    let documents = parse_all(&sources)?;
    let definitions = publish(&documents, DefinitionsVersion(1), history())?;
    check_dates(&documents, &definitions).map(|()| definitions)
}
