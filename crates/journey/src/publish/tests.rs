//! The examples are published; each kind of mistake in them is told with its place.

mod examples;
mod mistakes;
mod mutations;
mod set;
mod syncs;
mod warnings;
mod ways;

use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;

use crate::definitions::Definitions;
use crate::error::DocumentError;
use crate::parse::parse_all;
use crate::publish::{check_dates, publish};
use crate::text::Source;

/// How long the tests keep events.
fn history() -> CalendarSpan {
    "400d".parse().unwrap()
}

/// Parses and publishes as version 1.
fn publish_texts(texts: &[(&str, &str)]) -> Result<Definitions, Vec<DocumentError>> {
    let sources: Vec<_> = texts.iter().map(|(name, text)| Source::new(name, text)).collect();
    let documents = parse_all(&sources)?;
    let definitions = publish(&documents, DefinitionsVersion(1), history())?;
    check_dates(&documents, &definitions).map(|()| definitions)
}
