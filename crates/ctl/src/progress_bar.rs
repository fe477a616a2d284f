//! Shows the progress of an import: a bar on a terminal, and otherwise a periodic line for logs.

use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

use baton_model::plural::counted;
use indicatif::{ProgressBar, ProgressStyle};

/// The time between two lines, and before the first, so that a short import prints none.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// Shows on standard error how far a file is read.
pub(crate) struct ImportProgressBar {
    bar: ProgressBar,
    next_line: Duration,
}

impl ImportProgressBar {
    pub(crate) fn new(path: &Path) -> Self {
        let length = path.metadata().ok().filter(std::fs::Metadata::is_file).map(|file| file.len());
        let style = ProgressStyle::with_template("{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}");
        let bar = length.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
        Self { bar: bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())), next_line: LINE_EVERY }
    }

    /// Creates a bar for an import whose number of rows is known.
    pub(crate) fn for_rows(rows: u64) -> Self {
        let style = ProgressStyle::with_template("{bar:30} {human_pos}/{human_len} rows {eta}");
        Self {
            bar: ProgressBar::new(rows).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())),
            next_line: LINE_EVERY,
        }
    }

    /// Counts one row.
    pub(crate) fn advance(&mut self) {
        self.bar.inc(1);
        self.log_progress(self.bar.position());
    }

    /// Wraps a reader so that reading advances the bar.
    pub(crate) fn wrap_reader(&self, bytes: Box<dyn Read>) -> Box<dyn Read> {
        Box::new(self.bar.wrap_read(bytes))
    }

    /// Resets the bar when the file is read again from the start.
    pub(crate) fn reset(&self) {
        self.bar.set_position(0);
    }

    /// Prints the number of rows so far, if the bar is hidden and a line is due.
    pub(crate) fn log_progress(&mut self, rows: u64) {
        if !self.bar.is_hidden() || self.bar.elapsed() < self.next_line {
            return;
        }
        self.next_line = self.bar.elapsed() + LINE_EVERY;
        let part = self.bar.length().filter(|length| *length > 0).map(|length| self.bar.position() * 100 / length);
        let part = part.map_or_default(|percent| format!(", {percent} % of the file"));
        // A failed write loses nothing, because the final output has the counts.
        let _ = writeln!(std::io::stderr(), "{}{part}", counted(rows, "row"));
    }

    pub(crate) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
