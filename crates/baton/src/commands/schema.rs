//! `baton schema`

use std::io::{self, Write};

use baton_ctl::{Exit, Failure};
use baton_journey::document::Kind;
use baton_journey::schema::json_schema;

/// Print the JSON Schema of the documents.
#[derive(Debug, clap::Args)]
pub(crate) struct Schema {
    /// Kind of document to describe [default: all kinds]
    #[arg(ignore_case = true, value_parser = Kind::ALL.map(Kind::name))]
    kind: Option<String>,
}

impl Schema {
    pub(crate) fn run(self) -> Result<Exit, Failure> {
        let is_wanted = |kind: &Kind| self.kind.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(kind.name()));
        let kinds: Vec<Kind> = Kind::ALL.into_iter().filter(is_wanted).collect();
        match io::stdout().lock().write_all(json_schema(&kinds).as_bytes()) {
            // A reader that has gone away, such as `head`, has seen enough.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                Err(Failure::new(Exit::Failed, format!("cannot print the schema: {error}"), ""))
            }
            _ => Ok(Exit::Done),
        }
    }
}
