//! Loads a scenario file, which has documents followed by a script.

use std::path::{Path, PathBuf};

use baton_customer::DeliveryPermit;
use baton_journey::document::Document;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::text_id::CustomerId;

use super::line::ScenarioLine;

/// A scenario, ready to be played.
#[derive(Debug, Clone)]
pub struct Scenario {
    /// The file.
    pub path: PathBuf,
    /// The documents that are written in it.
    pub(crate) documents: Option<SourceText>,
    /// The script.
    pub(crate) lines: Vec<ScenarioLine>,
    /// The project under test. `None` if the scenario contains all its documents.
    pub project: Option<ScenarioProject>,
}

/// The documents under test.
#[derive(Debug, Clone)]
pub struct ScenarioProject {
    /// A scenario's own documents replace those of the same kind and id.
    pub documents: Vec<Document>,
    /// Validates a set of documents as a node would, templates included.
    pub check: fn(&[Document]) -> Result<(), Vec<String>>,
    /// Reads a further file of documents, in any encoding that `baton apply` accepts.
    pub read: fn(&Path) -> anyhow::Result<String>,
    /// Renders the project's messages.
    pub render: RenderFn,
}

/// Renders a message, or returns why it cannot.
pub(crate) type RenderFn = fn(&CustomerId, DeliveryPermit, &DefinitionsLibrary) -> Result<ScenarioMessage, String>;

/// A rendered message.
#[derive(Debug, Clone, Default)]
pub struct ScenarioMessage {
    /// The subject or title.
    pub subject: String,
    /// Its text, followed by its HTML.
    pub body: String,
}

/// A scenario that cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {cause}")]
pub struct ScenarioLoadError {
    /// The file.
    pub path: PathBuf,
    /// The underlying error.
    #[source]
    pub cause: std::io::Error,
}

impl Scenario {
    /// Reads a file.
    pub fn load(path: &Path) -> Result<Self, ScenarioLoadError> {
        let text = baton_text::read_file(path).map_err(|cause| ScenarioLoadError { path: path.to_owned(), cause })?;
        Ok(Self::parse(path, &text))
    }

    /// Parses a scenario. The files that it names are resolved relative to `path`.
    pub fn parse(path: &Path, text: &str) -> Self {
        let divider = text.lines().position(|line| line.starts_with("===="));
        let script_from = divider.map_or(0, |divider| divider + 1);
        let documents = divider.map(|divider| {
            let text: String = text.lines().take(divider).flat_map(|line| [line, "\n"]).collect();
            SourceText::new(&path.display().to_string(), &text)
        });
        let numbered = text.lines().enumerate().skip(script_from);
        let lines = numbered.filter_map(|(index, line)| ScenarioLine::parse(index + 1, line)).collect();
        Self { path: path.to_owned(), documents, lines, project: None }
    }
}
