//! `baton schema`

use std::io::{self, Write};

use baton_ctl::{CliError, CliExit};
use baton_journey::document::DocumentKind;
use baton_journey::schema::json_schema;

/// Print the JSON Schema of the documents.
#[derive(Debug, clap::Args)]
pub(crate) struct SchemaArgs {
    /// Kind of document to describe [default: all kinds]
    #[arg(ignore_case = true, value_parser = DocumentKind::ALL.map(DocumentKind::name))]
    kind: Option<String>,
}

impl SchemaArgs {
    pub(crate) fn run(self) -> Result<CliExit, CliError> {
        let is_wanted =
            |kind: &DocumentKind| self.kind.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(kind.name()));
        let kinds: Vec<DocumentKind> = DocumentKind::ALL.into_iter().filter(is_wanted).collect();
        let schema = json_schema(&kinds);
        let reordered = if let [kind] = kinds.as_slice() { with_first(&schema, kind.name()) } else { None };
        match io::stdout().lock().write_all(reordered.unwrap_or(schema).as_bytes()) {
            // A broken pipe, as after `| head`, is not an error.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(CliError::new(CliExit::Failed, format!("cannot print the schema: {error}"), ""))
            }
            _ => Ok(CliExit::Success),
        }
    }
}

/// Moves the definition of `name` before the others, which are in alphabetical order.
///
/// It works on the formatted text, because a parsed JSON object would sort its keys again.
fn with_first(schema: &str, name: &str) -> Option<String> {
    const START: &str = "\n  \"definitions\": {\n";
    const SEPARATOR: &str = "\n    },\n";
    const END: &str = "\n    }\n  }";
    let (before, rest) = schema.split_once(START)?;
    let (definitions, after) = rest.split_once(END)?;
    let mut definitions: Vec<&str> = definitions.split(SEPARATOR).collect();
    let key = format!("    \"{name}\":");
    definitions.sort_by_key(|definition| !definition.starts_with(&key));
    Some(format!("{before}{START}{}{END}{after}", definitions.join(SEPARATOR)))
}
