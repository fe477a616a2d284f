//! `baton event import`

mod preview;
mod sending;

use std::path::{Path, PathBuf};

use crate::progress_bar::Watch;
use crate::{Answer, Connection, Exit, Failure};
use baton_files::{Counts, Events, FileOptions, Import, Mapping, OpenError, Options, Progress, ProgressError};
use sending::{Batch, Tally};

/// The most bytes of a file that one batch takes: a quarter of what one request may carry, since encoding may add.
const BATCH_BYTES_MAX: usize = 1024 * 1024;

/// The most problems that are told one by one; the others are counted.
const PROBLEMS_TOLD_MAX: usize = 20;

/// Import events from a file.
#[derive(Debug, clap::Args)]
pub struct ImportEvents {
    /// JSON, CSV or .xlsx file, optionally compressed with gzip; `-` reads standard input
    file: PathBuf,
    /// Mapping of a column to an event field, such as `customer_id=id` or `properties.total=amount:number`; for JSON,
    /// the column is a path
    #[arg(long = "map", value_name = "FIELD=COLUMN")]
    columns: Vec<Mapping>,
    /// Field to set to the same value in every event, such as `name=Order Completed`
    #[arg(long = "set", value_name = "FIELD=VALUE")]
    constants: Vec<Mapping>,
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

impl ImportEvents {
    /// Whether a node is needed.
    pub(in crate::verbs) fn is_preview(&self) -> bool {
        self.preview
    }

    /// Says what an import would do.
    pub(in crate::verbs) fn preview(&self) -> Result<Answer, Failure> {
        preview::answer(&self.file, self.options())
    }

    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let source = self.file.display().to_string();
        let mut note = self.resume.as_deref().map(|path| Progress::open(path, &source)).transpose()?;
        let import = Import::open(&self.file, self.options()).map_err(|error| Failure::import(&self.file, error))?;
        let mut watch = Watch::new(&self.file);
        let (mut events, is_other) = self.begin(&import, note.as_mut(), &watch)?;
        let done = note.as_ref().map(Progress::place).unwrap_or_default();
        let counts = note.as_ref().map_or_else(Counts::default, Progress::counts);
        let mut tally = Tally::new(counts, done.line, is_other);
        // A note without rows knows only the line.
        let done = if done.rows == 0 { done.line } else { 0 };
        let mut batch = Batch::default();
        let mut warned = 0;
        loop {
            let event = events.next();
            let is_end = event.is_none();
            match event {
                Some(Ok(event)) if event.line <= done => {}
                Some(Ok(event)) => batch.push(event, events.place(), self.historical),
                Some(Err(error)) if error.line > done || error.ends_file => {
                    batch.skip(events.place());
                    tally.unreadable(&error);
                }
                Some(Err(_)) | None => {}
            }
            watch.tell(events.place().rows);
            if !is_end && batch.len() < self.batch.into() && batch.bytes < BATCH_BYTES_MAX {
                continue;
            }
            for warning in events.float_ids().skip(warned) {
                watch.warn(warning);
                warned += 1;
            }
            if !tally.send(connection, std::mem::take(&mut batch), note.as_mut()).await? || is_end {
                break;
            }
        }
        watch.end();
        tally.doubt(events.doubts());
        Ok(tally.answer(self.resume.is_some()))
    }

    /// The events after those that the note tells of, and whether it tells of others.
    fn begin<'a>(
        &self,
        import: &'a Import,
        note: Option<&mut Progress>,
        watch: &Watch,
    ) -> Result<(Events<'a>, bool), Failure> {
        let begin = || import.events(|bytes| watch.read(bytes)).map_err(|error| Failure::file(&self.file, &error));
        let mut events = begin()?;
        let Some((note, done)) = note
            .map(|note| {
                let done = note.place();
                (note, done)
            })
            .filter(|(_, done)| done.rows > 0)
        else {
            return Ok((events, false));
        };
        while events.place().rows < done.rows && events.next().is_some() {}
        if events.place().is_after_same_rows(&done) {
            return Ok((events, false));
        }
        if import.is_stream() {
            let message = "the progress file was written for different rows than this input contains";
            let advice = "pass a different file to --resume, or delete the progress file";
            return Err(Failure::new(Exit::Refused, message, advice));
        }
        note.begin_anew();
        watch.begin_anew();
        Ok((begin()?, true))
    }

    fn options(&self) -> Options {
        Options { columns: self.columns.clone(), constants: self.constants.clone(), file: self.file_options.clone() }
    }
}

impl Failure {
    /// A file of events cannot be imported.
    pub(in crate::verbs) fn import(path: &Path, error: OpenError) -> Self {
        let advice =
            "map columns to fields: --map customer_id=COLUMN --map timestamp=COLUMN --set name=\"Order Completed\"";
        match error {
            OpenError::File(error) => Self::file(path, &error),
            OpenError::NoCustomer => Self::new(Exit::Usage, error.to_string(), advice),
            OpenError::Refused(message) => {
                Self::new(Exit::Refused, message, "add --preview to see how the file is interpreted")
            }
        }
    }
}

impl From<ProgressError> for Failure {
    fn from(error: ProgressError) -> Self {
        Self::new(Exit::Failed, error.to_string(), "")
    }
}
