//! `baton event import`

mod preview;
mod sending;

use std::path::{Path, PathBuf};

use crate::progress_bar::ImportProgressBar;
use crate::verbs::columns;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};
use baton_files::{
    ColumnMapping, EventReader, FileImport, FileOptions, ImportCounts, ImportOpenError, ImportOptions, ProgressFile,
    ProgressFileError,
};
use sending::{EventBatch, EventImportTally};

/// The most bytes of the file per batch: a quarter of the request limit, because encoding can add to the size.
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// The most problems that are listed; the others are counted.
const PROBLEMS_LISTED_MAX: usize = 20;

/// Import events from a file.
#[derive(Debug, clap::Args)]
pub struct ImportEventsArgs {
    /// JSON, CSV or .xlsx file, optionally compressed with gzip; `-` reads standard input
    file: PathBuf,
    /// Mapping of a column to an event field, such as `customer_id=id` or `properties.total=amount:number`; for JSON,
    /// the column is a path
    #[arg(long = "map", value_name = "FIELD=COLUMN")]
    columns: Vec<ColumnMapping>,
    /// Field to set to the same value in every event, such as `name=Order Completed`
    #[arg(long = "set", value_name = "FIELD=VALUE")]
    constants: Vec<ColumnMapping>,
    /// Show how the file would be interpreted, without sending anything
    #[arg(long)]
    preview: bool,
    #[command(flatten)]
    file_options: FileOptions,
    /// File in which to record progress, so that an interrupted import resumes where it stopped
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Number of events per request
    #[arg(long, value_name = "COUNT", default_value_t = 500, value_parser = clap::value_parser!(u16).range(1..=1000))]
    batch: u16,
    /// Update customer data without triggering journeys or messages
    #[arg(long)]
    historical: bool,
}

impl ImportEventsArgs {
    /// Whether this is only a preview, which needs no node.
    pub(in crate::verbs) fn is_preview(&self) -> bool {
        self.preview
    }

    /// Shows what an import would do.
    pub(in crate::verbs) fn preview(&self) -> Result<CommandOutput, CliError> {
        preview::build_output(&self.file, self.options())
    }

    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let source = self.file.display().to_string();
        let mut progress = self.resume.as_deref().map(|path| ProgressFile::open(path, &source)).transpose()?;
        let import =
            FileImport::open(&self.file, self.options()).map_err(|error| CliError::import(&self.file, error))?;
        let mut bar = ImportProgressBar::new(&self.file);
        let (mut events, is_restarted) = self.resume_events(&import, progress.as_mut(), &bar)?;
        let done = progress.as_ref().map_or_default(ProgressFile::position);
        let counts = progress.as_ref().map_or_else(ImportCounts::default, ProgressFile::counts);
        let mut tally = EventImportTally::new(counts, done.line, is_restarted);
        // A progress file without a row count is resumed by its line number.
        let done = if done.rows == 0 { done.line } else { 0 };
        let mut batch = EventBatch::default();
        loop {
            let event = events.next();
            let is_end = event.is_none();
            match event {
                Some(Ok(event)) if event.line <= done => {}
                Some(Ok(event)) => batch.push(event, events.position(), self.historical),
                Some(Err(error)) if error.line > done || error.ends_file => {
                    batch.skip(events.position());
                    tally.count_unreadable(&error);
                }
                Some(Err(_)) | None => {}
            }
            bar.log_progress(events.position().rows);
            if !is_end && batch.len() < self.batch.into() && batch.bytes < BATCH_BYTES_MAX {
                continue;
            }
            if !tally.send(connection, std::mem::take(&mut batch), progress.as_mut()).await? || is_end {
                break;
            }
        }
        bar.finish();
        tally.add_warnings(events.warnings().chain(columns::questions(import.columns())));
        let mut output = tally.into_output(self.resume.is_some());
        if !import.columns().is_empty() {
            output.text = format!("{}\n\n{}", columns::table(import.columns()), output.text);
        }
        Ok(output)
    }

    /// Returns the events after those that the progress file records. The flag is `true` if that file is about other
    /// rows, so the import restarts.
    fn resume_events<'a>(
        &self,
        import: &'a FileImport,
        progress: Option<&mut ProgressFile>,
        bar: &ImportProgressBar,
    ) -> Result<(EventReader<'a>, bool), CliError> {
        let begin =
            || import.events(|bytes| bar.wrap_reader(bytes)).map_err(|error| CliError::file(&self.file, &error));
        let mut events = begin()?;
        let Some((progress, done)) = progress
            .map(|progress| {
                let done = progress.position();
                (progress, done)
            })
            .filter(|(_, done)| done.rows > 0)
        else {
            return Ok((events, false));
        };
        while events.position().rows < done.rows && events.next().is_some() {}
        if events.position().is_after_same_rows(&done) {
            return Ok((events, false));
        }
        if import.is_stream() {
            let message = "the progress file was written for different rows than this input contains";
            let advice = "pass a different file to --resume, or delete the progress file";
            return Err(CliError::new(CliExit::Refused, message, advice));
        }
        progress.reset();
        bar.reset();
        Ok((begin()?, true))
    }

    fn options(&self) -> ImportOptions {
        ImportOptions {
            columns: self.columns.clone(),
            constants: self.constants.clone(),
            file: self.file_options.clone(),
        }
    }
}

impl CliError {
    /// Creates the error for a file that cannot be imported.
    pub(in crate::verbs) fn import(path: &Path, error: ImportOpenError) -> Self {
        let advice =
            "map columns to fields: --map customer_id=COLUMN --map timestamp=COLUMN --set name=\"Order Completed\"";
        match error {
            ImportOpenError::File(error) => Self::file(path, &error),
            ImportOpenError::NoCustomer => Self::new(CliExit::Usage, error.to_string(), advice),
            ImportOpenError::Ambiguous(_) => error.into(),
            ImportOpenError::Refused(message) => {
                Self::new(CliExit::Refused, message, "add --preview to see how the file is interpreted")
            }
        }
    }
}

impl From<ProgressFileError> for CliError {
    fn from(error: ProgressFileError) -> Self {
        Self::new(CliExit::Failed, error.to_string(), "")
    }
}
