//! What a verb answers, and the forms in which it is printed.

use std::io::{self, IsTerminal, Write};

use serde_json::Value;

use crate::exit::Exit;

/// How an answer is printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum Format {
    /// Human-readable text and tables.
    #[default]
    Table,
    /// A single JSON value.
    Json,
    /// A single YAML document.
    Yaml,
}

/// The answer of a verb.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// For programs.
    pub value: Value,
    /// For people.
    pub text: String,
    /// How the command ended.
    pub exit: Exit,
    /// The text is the content of a file, such as a patch. Unless it goes to a terminal, it is printed exactly as it is.
    pub is_verbatim: bool,
}

impl Answer {
    /// An answer to something that is done.
    pub fn new(value: Value, text: impl Into<String>) -> Self {
        Self { value, text: text.into(), exit: Exit::Done, is_verbatim: false }
    }

    /// The answer as it is printed, with a line end.
    pub fn render(&self, format: Format) -> String {
        let text = match format {
            Format::Table => plain(&self.text),
            Format::Json => serde_json::to_string_pretty(&self.value).unwrap_or_else(|error| error.to_string()),
            Format::Yaml => serde_saphyr::to_string(&self.value).unwrap_or_else(|error| error.to_string()),
        };
        format!("{}\n", text.trim_end())
    }

    /// Prints the answer. A reader that has gone away, such as `head`, has seen enough.
    pub fn print(&self, format: Format) -> io::Result<()> {
        // A verb that streams its output has nothing left to print.
        if self.value.is_null() && self.text.is_empty() {
            return Ok(());
        }
        let is_exact = self.is_verbatim && format == Format::Table && !io::stdout().is_terminal();
        let text = if is_exact { self.text.clone() } else { self.render(format) };
        match io::stdout().lock().write_all(text.as_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            written => written,
        }
    }
}

/// The text without what a terminal obeys: a name may have it in it.
fn plain(text: &str) -> String {
    text.replace('\r', "").replace(|sign: char| sign.is_control() && !matches!(sign, '\n' | '\t'), "�")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_terminal_is_told_nothing() {
        let answer = Answer::new(json!({}), "name \u{1b}[31mred\u{9b}2J\nnext");
        assert_eq!(answer.render(Format::Table), "name �[31mred�2J\nnext\n");
    }

    #[test]
    fn every_format_prints_the_same_answer() {
        let answer = Answer::new(json!({"version": 3, "changed": ["Journey/welcome"]}), "version 3");
        let check = |format, expected: &str| assert_eq!(answer.render(format), expected);
        check(Format::Table, "version 3\n");
        check(Format::Json, "{\n  \"changed\": [\n    \"Journey/welcome\"\n  ],\n  \"version\": 3\n}\n");
        check(Format::Yaml, "changed:\n- Journey/welcome\nversion: 3\n");
    }
}
