//! Sends the events of a file in batches, and counts their outcomes.

use baton_client::Answer as Outcome;
use baton_files::{FilePosition, ImportCounts, ImportRowError, ImportedEvent, ProgressFile};
use baton_model::event::{EventWarning, IMPORTED};
use baton_model::plural::{agreeing, counted};
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::PROBLEMS_LISTED_MAX;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// The events of one call, each with its line number.
#[derive(Default)]
pub(super) struct EventBatch {
    events: Vec<(u64, pb::Event)>,
    pub(super) bytes: usize,
    /// Events that are historical because their rows have no time.
    undated: u64,
    /// The position in the file after the batch's last row.
    position: Option<FilePosition>,
}

impl EventBatch {
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    pub(super) fn push(&mut self, event: ImportedEvent, position: FilePosition, historical: bool) {
        let ImportedEvent { line, bytes, mut event } = event;
        if !historical && !event.historical {
            mark_imported(&mut event);
        }
        self.bytes += bytes;
        self.position = Some(position);
        self.undated += u64::from(event.historical && event.timestamp.is_empty());
        self.events.push((line, pb::Event { historical: event.historical || historical, ..event }));
    }

    /// Advances past an unreadable row, for which nothing is sent.
    pub(super) fn skip(&mut self, position: FilePosition) {
        self.position = Some(position);
    }
}

/// The outcomes of an import so far.
pub(super) struct EventImportTally {
    /// The final outcomes, including those of earlier runs from the progress file.
    counts: ImportCounts,
    /// The line after which this run began.
    resumed_after_line: u64,
    /// The progress file was about other rows, so the import started from the beginning.
    is_restarted: bool,
    unanswered: u64,
    problems: Vec<String>,
    /// Opt-ins of this run that did not reverse an opt-out.
    conflicts: u64,
    /// Events of this run that got a warning.
    warned: u64,
    /// Events whose rows have no time.
    undated: u64,
    warnings: Vec<String>,
}

impl EventImportTally {
    /// Continues from the counts in a progress file.
    pub(super) fn new(counts: ImportCounts, resumed_after_line: u64, is_restarted: bool) -> Self {
        Self {
            counts,
            resumed_after_line,
            is_restarted,
            unanswered: 0,
            problems: Vec::new(),
            warned: 0,
            undated: 0,
            warnings: Vec::new(),
            conflicts: 0,
        }
    }

    /// Counts a row that could not be converted to an event.
    pub(super) fn count_unreadable(&mut self, error: &ImportRowError) {
        self.counts.unreadable += 1;
        self.add_problem(error.to_string());
    }

    /// Adds warnings about values that look damaged.
    pub(super) fn add_warnings(&mut self, warnings: impl Iterator<Item = String>) {
        self.warnings.extend(warnings.map(|warning| format!("warning: {warning}")));
    }

    /// Sends a batch. Returns `false` if an event got no final result, in which case the import stops.
    pub(super) async fn send(
        &mut self,
        connection: &ClusterConnection,
        batch: EventBatch,
        progress: Option<&mut ProgressFile>,
    ) -> Result<bool, CliError> {
        let (lines, events): (Vec<u64>, Vec<pb::Event>) = batch.events.into_iter().unzip();
        let Some(position) = batch.position else { return Ok(true) };
        self.undated += batch.undated;
        let outcomes = connection.client().ingest_with_warnings(events).await;
        let unanswered = self.unanswered;
        for (line, outcome) in lines.iter().zip(outcomes) {
            self.count(*line, outcome)?;
        }
        let all_answered = self.unanswered == unanswered;
        if let (Some(progress), true) = (progress, all_answered) {
            progress.advance(position, self.counts)?;
        }
        Ok(all_answered)
    }

    fn count(&mut self, line: u64, (outcome, warnings): (Outcome, Vec<pb::EventWarning>)) -> Result<(), CliError> {
        self.warned += u64::from(!warnings.is_empty());
        for warning in warnings {
            self.conflicts += u64::from(warning.reason == EventWarning::OPT_OUT_KEPT);
            self.warn(line, &warning);
        }
        match outcome {
            Outcome::Accepted(_) => self.counts.accepted += 1,
            Outcome::Duplicate => self.counts.duplicates += 1,
            Outcome::Rejected(pb::Rejected { reason, field, message }) => {
                self.counts.rejected += 1;
                self.add_problem(format!("line {line}: rejected ({reason}): {field}: {message}"));
            }
            Outcome::Unanswered(reason) => {
                self.unanswered += 1;
                self.add_problem(format!("line {line}: unanswered ({reason})"));
            }
            Outcome::Refused(status) => return Err(CliError::from(*status)),
        }
        Ok(())
    }

    /// Keeps the first line of each warning: a whole file often has the same one.
    fn warn(&mut self, line: u64, warning: &pb::EventWarning) {
        let text = format!("{}: {}", warning.field, warning.message);
        if self.warnings.len() < PROBLEMS_LISTED_MAX && !self.warnings.iter().any(|known| known.ends_with(&text)) {
            self.warnings.push(format!("line {line}: warning: {text}"));
        }
    }

    fn add_problem(&mut self, problem: String) {
        if self.problems.len() < PROBLEMS_LISTED_MAX {
            self.problems.push(problem);
        }
    }

    pub(super) fn into_output(self, can_resume: bool) -> CommandOutput {
        let ImportCounts { accepted, duplicates, rejected, unreadable } = self.counts;
        let unanswered = self.unanswered;
        let exit = match (unanswered, rejected + unreadable) {
            (0, 0) => CliExit::Success,
            (0, _) => CliExit::Incomplete,
            _ => CliExit::Unavailable,
        };
        let value = json!({
            "accepted": accepted, "duplicates": duplicates, "rejected": rejected, "unreadable": unreadable,
            "unanswered": unanswered, "resumed_after": self.resumed_after_line, "note_of_other_rows": self.is_restarted,
            "problems": self.problems, "without_time": self.undated, "warned": self.warned, "warnings": self.warnings,
            "conflicts": self.conflicts,
        });
        CommandOutput { exit, ..CommandOutput::new(value, self.text(can_resume)) }
    }

    fn text(&self, can_resume: bool) -> String {
        let ImportCounts { accepted, duplicates, rejected, unreadable } = self.counts;
        let Self { resumed_after_line: done, unanswered, problems, warned, warnings, .. } = self;
        let mut lines = Vec::new();
        if self.is_restarted {
            lines.push("the progress file is for different rows, so the import restarted at the first row".to_owned());
        } else if *done > 0 {
            lines.push(format!("resumed after line {done}; the totals cover the whole file"));
        }
        lines.extend(problems.iter().cloned());
        let untold = rejected + unreadable + unanswered - u64::try_from(problems.len()).unwrap_or(0);
        if untold > 0 {
            lines.push(format!("and {untold} more"));
        }
        lines.extend(warnings.iter().cloned());
        if *warned > 0 {
            let were = agreeing(warned, "was", "were");
            lines.push(format!("{} {were} accepted with a warning", counted(warned, "event")));
        }
        if self.conflicts > 0 {
            lines.push(format!("{} with an opt-out, which stays in force", counted(self.conflicts, "conflict")));
        }
        if self.undated > 0 {
            let events = counted(self.undated, "event");
            let are = agreeing(self.undated, "is", "are");
            lines.push(format!("{events} without a timestamp {are} treated as historical and will trigger nothing"));
        }
        let duplicates = counted(duplicates, "duplicate");
        lines.push(format!(
            "{accepted} accepted, {duplicates}, {rejected} rejected, {unreadable} unreadable, {unanswered} unanswered"
        ));
        if *unanswered > 0 {
            let how = if can_resume { "it resumes where it stopped" } else { "no event is processed twice" };
            lines.push(format!("the import stopped: run it again; {how}"));
        }
        lines.join("\n")
    }
}

/// Marks undated events and changes of consent or subscription as imported. Without a date, or with a future one, they
/// would otherwise count as something that the recipient did just now.
fn mark_imported(event: &mut pb::Event) {
    if !event.timestamp.is_empty() && !["Consent Changed", "Subscription Changed"].contains(&event.name.trim()) {
        return;
    }
    if event.context_json.is_empty() {
        event.context.get_or_insert_default().fields.insert(IMPORTED.to_owned(), true.into());
    } else if let Ok(serde_json::Value::Object(mut context)) = serde_json::from_str(&event.context_json) {
        context.insert(IMPORTED.to_owned(), true.into());
        event.context_json = serde_json::Value::Object(context).to_string();
    }
}
