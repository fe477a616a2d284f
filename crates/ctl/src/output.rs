//! The output of a command, and the formats in which it is printed.

use std::io::{self, IsTerminal, Write};

use serde_json::Value;

use crate::exit::CliExit;

/// How an answer is printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text and tables.
    #[default]
    Table,
    /// A single JSON value.
    Json,
    /// A single YAML document.
    Yaml,
}

/// The result of a command, as data and as text.
#[derive(Debug, Clone, PartialEq)]
pub struct CommandOutput {
    /// Printed for the JSON and YAML formats.
    pub value: Value,
    /// Printed for the table format.
    pub text: String,
    /// How the command ended.
    pub exit: CliExit,
    /// The text is the content of a file, such as a patch. Unless it goes to a terminal, it is printed exactly as it
    /// is.
    pub is_verbatim: bool,
}

impl CommandOutput {
    /// Creates the output of a successful command.
    pub fn new(value: Value, text: impl Into<String>) -> Self {
        Self { value, text: text.into(), exit: CliExit::Success, is_verbatim: false }
    }

    /// Renders the output, with a trailing newline.
    pub fn render(&self, format: OutputFormat) -> String {
        let text = match format {
            OutputFormat::Table => sanitise_for_terminal(&self.text),
            OutputFormat::Json => serde_json::to_string_pretty(&self.value).unwrap_or_else(|error| error.to_string()),
            OutputFormat::Yaml => serde_saphyr::to_string(&self.value).unwrap_or_else(|error| error.to_string()),
        };
        format!("{}\n", text.trim_end())
    }

    /// Prints the output. A broken pipe, as after `| head`, is not an error.
    pub fn print(&self, format: OutputFormat) -> io::Result<()> {
        // A command that streams its output has nothing left to print.
        if self.value.is_null() && self.text.is_empty() {
            return Ok(());
        }
        let is_exact = self.is_verbatim && format == OutputFormat::Table && !io::stdout().is_terminal();
        let text = if is_exact { self.text.clone() } else { self.render(format) };
        match io::stdout().lock().write_all(text.as_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            written => written,
        }
    }
}

/// Neutralises control characters, because user-supplied names may contain terminal escape sequences.
pub(crate) fn sanitise_for_terminal(text: &str) -> String {
    text.replace('\r', "").replace(|sign: char| sign.is_control() && !matches!(sign, '\n' | '\t'), "�")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn control_characters_are_replaced() {
        let output = CommandOutput::new(json!({}), "name \u{1b}[31mred\u{9b}2J\nnext");
        assert_eq!(output.render(OutputFormat::Table), "name �[31mred�2J\nnext\n");
    }

    #[test]
    fn every_format_prints_the_same_result() {
        let output = CommandOutput::new(json!({"version": 3, "changed": ["Journey/welcome"]}), "version 3");
        let check = |format, expected: &str| assert_eq!(output.render(format), expected);
        check(OutputFormat::Table, "version 3\n");
        check(OutputFormat::Json, "{\n  \"changed\": [\n    \"Journey/welcome\"\n  ],\n  \"version\": 3\n}\n");
        check(OutputFormat::Yaml, "changed:\n- Journey/welcome\nversion: 3\n");
    }
}
