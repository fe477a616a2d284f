//! `baton model upload`

use std::path::PathBuf;

use baton_files::{FileImport, FileOptions, ImportOpenError};
use baton_wire::limits::REQUEST_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use crate::{CliError, CliExit};

/// The most bytes that an example takes in a request beside its text and labels.
const OVERHEAD_BYTES: usize = 10;

/// The arguments of an upload.
#[derive(Debug, clap::Args)]
pub struct ModelUploadArgs {
    /// ID of the classifier
    id: String,
    /// JSON, CSV or .xlsx file, optionally compressed with gzip; `-` reads standard input
    file: PathBuf,
    /// Column that contains the texts
    #[arg(long, value_name = "COLUMN", default_value = "text")]
    text: String,
    /// Column that contains the labels, separated by spaces, `,`, `;` or `|`; it is empty for a text without any
    #[arg(long, value_name = "COLUMN", default_value = "label")]
    label: String,
    #[command(flatten)]
    file_options: FileOptions,
}

impl ModelUploadArgs {
    /// The request with all examples of the file.
    pub(super) fn request(self) -> Result<pb::TrainRequest, CliError> {
        let advice = "use --text and --label to name the columns";
        let refused = |message: String| CliError::new(CliExit::Refused, message, advice);
        let import =
            FileImport::for_examples(&self.file, [&self.text, &self.label], self.file_options).map_err(|error| {
                match error {
                    ImportOpenError::File(error) => CliError::file(&self.file, &error),
                    error => refused(error.to_string()),
                }
            })?;
        let mut examples = Vec::new();
        let mut bytes = self.id.len() + OVERHEAD_BYTES;
        for row in import.values().map_err(|error| CliError::file(&self.file, &error))? {
            let (line, cells) =
                row.map_err(|error| CliError::new(CliExit::Refused, error.to_string(), "correct that line"))?;
            let text = cells.first().and_then(Value::as_str).unwrap_or_default().to_owned();
            let labels = cells.get(1).map_or_default(labels);
            bytes += OVERHEAD_BYTES + text.len() + labels.iter().map(|label| label.len() + 2).sum::<usize>();
            if bytes > REQUEST_BYTES_MAX {
                let message = format!("line {line}: the examples exceed {} MiB", REQUEST_BYTES_MAX >> 20);
                return Err(CliError::new(CliExit::Refused, message, "upload a random sample of them"));
            }
            examples.push(pb::Example { text, labels, line: line.try_into().unwrap_or(u32::MAX) });
        }
        Ok(pb::TrainRequest { workspace: 0, id: self.id, examples })
    }
}

fn labels(cell: &Value) -> Vec<String> {
    match cell {
        Value::Null => Vec::new(),
        Value::Array(all) => all.iter().flat_map(labels).collect(),
        Value::String(text) => {
            let labels = text.split(|one: char| one.is_whitespace() || ",;|".contains(one));
            labels.filter(|label| !label.is_empty()).map(str::to_owned).collect()
        }
        other => vec![other.to_string()],
    }
}
