//! `baton catalog upload`

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::PathBuf;

use baton_files::{ColumnMapping, FileImport, FileOptions, ImportOpenError, ImportOptions, ImportedItem};
use baton_model::plural::counted;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use serde_json::{Value, json};

use super::{item_pages, remove, send};

use crate::verbs::columns;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// The most bytes of the file per call. It is an eighth of the request limit, because a request repeats the column
/// names for each item.
const BATCH_BYTES_MAX: usize = 512 * 1024;

/// The most problems that are listed; the others are counted.
const PROBLEMS_LISTED_MAX: usize = 20;

/// Add or update items from a file.
#[derive(Debug, clap::Args)]
pub struct CatalogUploadArgs {
    /// ID of the catalog
    catalog: String,
    /// JSON, CSV or .xlsx file, optionally compressed with gzip; `-` reads standard input
    file: PathBuf,
    /// Column that contains the item IDs
    #[arg(long, value_name = "COLUMN", default_value = "id")]
    id: String,
    /// Mapping of a column to a field, such as `price=Unit Price:number`; other columns become fields named after their
    /// headers
    #[arg(long = "map", value_name = "FIELD=COLUMN", value_parser = ColumnMapping::for_item)]
    columns: Vec<ColumnMapping>,
    /// Treat the file as the whole catalog, and remove items and fields that are not in it
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    file_options: FileOptions,
}

/// The results of an upload so far.
#[derive(Default)]
struct UploadTally {
    accepted: BTreeSet<String>,
    /// The line number and message of each problem.
    problems: Vec<(u64, String)>,
    /// A warning about the first id that is repeated.
    repetition: Option<String>,
    /// The open questions about columns.
    questions: Vec<String>,
    removed: usize,
    /// The number of items in the catalog.
    count: u32,
}

impl CatalogUploadArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let options =
            ImportOptions { columns: self.columns.clone(), constants: Vec::new(), file: self.file_options.clone() };
        let import = FileImport::for_items(&self.file, &self.id, options).map_err(|error| match error {
            ImportOpenError::File(error) => CliError::file(&self.file, &error),
            error @ ImportOpenError::Ambiguous(_) => error.into(),
            error => {
                let advice = "use --id to name the column with the item IDs, and --map for other columns";
                CliError::new(CliExit::Refused, error.to_string(), advice)
            }
        })?;
        let mut tally = UploadTally::default();
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut ids = BTreeSet::new();
        let mut repeated = Vec::new();
        for item in import.items().map_err(|error| CliError::file(&self.file, &error))? {
            match item {
                Ok(mut item) => {
                    bytes += item.bytes + item.fields.keys().map(String::len).sum::<usize>();
                    if ids.insert(item.id.clone()) {
                        batch.push(item);
                    } else {
                        // Shops repeat an id in rows that only add an image.
                        item.fields.retain(|_, value| !value.is_null());
                        tally.repetition.get_or_insert_with(|| {
                            format!(
                                "line {}: warning: the ID `{}` is repeated, so its rows are combined, \
                                 and later values win",
                                item.line, item.id
                            )
                        });
                        repeated.push(item);
                    }
                }
                Err(error) => tally.problems.push((error.line, error.message)),
            }
            if batch.len() + repeated.len() == PAGE_SIZE_MAX || bytes > BATCH_BYTES_MAX {
                self.send(connection, std::mem::take(&mut batch), self.replace, &mut tally).await?;
                self.send(connection, std::mem::take(&mut repeated), false, &mut tally).await?;
                bytes = 0;
            }
        }
        self.send(connection, batch, self.replace, &mut tally).await?;
        self.send(connection, repeated, false, &mut tally).await?;
        // An empty or partly invalid file is no evidence that the other items are gone.
        let is_whole = tally.problems.is_empty() && !tally.accepted.is_empty();
        if self.replace && is_whole {
            self.remove_others(connection, &mut tally).await?;
        }
        tally.questions = columns::questions(import.columns());
        let output = tally.into_output(&self.catalog, self.replace && !is_whole);
        Ok(CommandOutput { text: format!("{}\n\n{}", columns::table(import.columns()), output.text), ..output })
    }

    async fn send(
        &self,
        connection: &ClusterConnection,
        batch: Vec<ImportedItem>,
        replace_fields: bool,
        tally: &mut UploadTally,
    ) -> Result<(), CliError> {
        let to_pb = |item: &ImportedItem| pb::Item {
            id: item.id.clone(),
            fields: None,
            fields_json: Value::from(item.fields.clone()).to_string(),
        };
        let catalog = self.catalog.clone();
        let items = batch.iter().map(to_pb).collect();
        let request = pb::UploadItemsRequest { catalog, items, replace_fields, ..Default::default() };
        let pb::UploadItemsResponse { item_count, rejected } = send(connection, request).await?;
        for (index, item) in (0..).zip(batch) {
            match rejected.iter().find(|rejected| rejected.index == index) {
                Some(rejected) => tally.problems.push((item.line, rejected.message.clone())),
                None => drop(tally.accepted.insert(item.id)),
            }
        }
        tally.count = item_count;
        Ok(())
    }

    async fn remove_others(&self, connection: &ClusterConnection, tally: &mut UploadTally) -> Result<(), CliError> {
        let mut others = Vec::new();
        let mut pages = item_pages(connection, &self.catalog);
        while let Some(page) = pages.try_next().await? {
            others.extend(page.items.into_iter().map(|item| item.id).filter(|id| !tally.accepted.contains(id)));
        }
        if !others.is_empty() {
            tally.removed = others.len();
            tally.count = remove(connection, &self.catalog, &others).await?;
        }
        Ok(())
    }
}

impl UploadTally {
    fn into_output(mut self, catalog: &str, keeps_others: bool) -> CommandOutput {
        self.problems.sort();
        let taken = self.accepted.len();
        let rejected = self.problems.len();
        let removed = self.removed;
        let count = self.count;
        self.problems.truncate(PROBLEMS_LISTED_MAX);
        let items = counted(count, "item");
        let mut text =
            format!("{taken} accepted, {rejected} rejected, {removed} removed; catalog {catalog} has {items}");
        for (line, message) in &self.problems {
            // Writing to a string cannot fail.
            let _ = write!(text, "\nline {line}: {message}");
        }
        let questions = self.questions.iter().map(|question| format!("warning: {question}"));
        let warnings: Vec<_> = self.repetition.into_iter().chain(questions).collect();
        text.extend(warnings.iter().map(|warning| format!("\n{warning}")));
        if keeps_others {
            text.push_str("\nno items were removed: --replace needs a non-empty file in which every item is accepted");
        }
        let problems: Vec<_> =
            self.problems.iter().map(|(line, message)| json!({"line": line, "message": message})).collect();
        let value = json!({
            "taken": taken, "rejected": rejected, "removed": removed, "item_count": count, "problems": problems,
            "warnings": warnings,
        });
        CommandOutput {
            exit: if rejected > 0 || keeps_others { CliExit::Refused } else { CliExit::Success },
            ..CommandOutput::new(value, text)
        }
    }
}
