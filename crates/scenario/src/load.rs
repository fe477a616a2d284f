//! A scenario file, read: documents above, script below.

use std::path::{Path, PathBuf};

use baton_customer::DeliveryPermit;
use baton_journey::document::Document;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::text_id::CustomerId;

use super::line::Line;

/// A scenario, ready to be played.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// The file.
    pub path: PathBuf,
    /// The documents that are written in it.
    pub(crate) documents: Option<SourceText>,
    /// The script.
    pub(crate) lines: Vec<Line>,
    /// What it tests, unless it brings all its documents itself.
    pub project: Option<Project>,
}

/// The documents under test.
#[derive(Debug, Clone)]
pub struct Project {
    /// A scenario's own documents replace those of the same kind and id.
    pub documents: Vec<Document>,
    /// Validates a set of documents as a node would, templates included.
    pub check: fn(&[Document]) -> Result<(), Vec<String>>,
    /// Reads a further file of documents, in any encoding that `baton apply` accepts.
    pub read: fn(&Path) -> Result<String, String>,
    /// Renders their messages.
    pub render: Render,
}

/// Renders a message, or returns why it cannot.
pub(crate) type Render = fn(&CustomerId, DeliveryPermit, &DefinitionsLibrary) -> Result<Content, String>;

/// A rendered message.
#[derive(Debug, Clone, Default)]
pub struct Content {
    /// The subject or title.
    pub subject: String,
    /// Its text, followed by its HTML.
    pub body: String,
}

/// A scenario that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {cause}")]
pub struct LoadError {
    /// The file.
    pub path: PathBuf,
    /// Why.
    #[source]
    pub cause: std::io::Error,
}

impl Scenario {
    /// Reads a file.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        let text = std::fs::read_to_string(path).map_err(|cause| LoadError { path: path.to_owned(), cause })?;
        Ok(Self::parse(path, &text))
    }

    /// Reads a text; `path` is where files that it names are looked for.
    pub fn parse(path: &Path, text: &str) -> Self {
        let text = text.trim_start_matches('\u{feff}');
        let divider = text.lines().position(|line| line.starts_with("===="));
        let script_from = divider.map_or(0, |divider| divider + 1);
        let documents = divider.map(|divider| {
            let text: String = text.lines().take(divider).flat_map(|line| [line, "\n"]).collect();
            SourceText::new(&path.display().to_string(), &text)
        });
        let numbered = text.lines().enumerate().skip(script_from);
        let lines = numbered.filter_map(|(index, line)| Line::cut(index + 1, line)).collect();
        Self { path: path.to_owned(), documents, lines, project: None }
    }
}
