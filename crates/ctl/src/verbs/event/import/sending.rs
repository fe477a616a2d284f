//! The events of a file in batches, and what becomes of them.

use baton_client::Answer as Outcome;
use baton_files::{Counts, Imported, Place, Progress, RowError};
use baton_model::event::{EventWarning, IMPORTED};
use baton_model::plural::{agreeing, counted};
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::PROBLEMS_TOLD_MAX;
use crate::{Answer, Connection, Exit, Failure};

/// Events of one call.
#[derive(Default)]
pub(super) struct Batch {
    events: Vec<(u64, pb::Event)>,
    pub(super) bytes: usize,
    /// Events that are historical because their rows have no time.
    timeless: u64,
    /// How far the file was read for it.
    place: Option<Place>,
}

impl Batch {
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    pub(super) fn push(&mut self, event: Imported, place: Place, historical: bool) {
        let Imported { line, bytes, mut event } = event;
        if !historical && !event.historical {
            mark_imported(&mut event);
        }
        self.bytes += bytes;
        self.place = Some(place);
        self.timeless += u64::from(event.historical && event.timestamp.is_empty());
        self.events.push((line, pb::Event { historical: event.historical || historical, ..event }));
    }

    /// A row that is no event needs no answer.
    pub(super) fn skip(&mut self, place: Place) {
        self.place = Some(place);
    }
}

/// What has become of the events so far.
pub(super) struct Tally {
    /// Those that are answered for good, with those of earlier runs that the note tells of.
    counts: Counts,
    /// The line after which this run began.
    done: u64,
    /// The note was of other rows.
    is_other: bool,
    unanswered: u64,
    problems: Vec<String>,
    /// Opt-ins of this run that did not reverse an opt-out.
    conflicts: u64,
    /// Events of this run that were taken with a warning.
    warned: u64,
    /// Those of rows without a time.
    timeless: u64,
    warnings: Vec<String>,
}

impl Tally {
    /// Goes on from what a note tells.
    pub(super) fn new(counts: Counts, done: u64, is_other: bool) -> Self {
        Self {
            counts,
            done,
            is_other,
            unanswered: 0,
            problems: Vec::new(),
            warned: 0,
            timeless: 0,
            warnings: Vec::new(),
            conflicts: 0,
        }
    }

    /// Counts a row that is no event.
    pub(super) fn unreadable(&mut self, error: &RowError) {
        self.counts.unreadable += 1;
        self.problem(error.to_string());
    }

    /// Warns of what looks damaged in the file.
    pub(super) fn doubt(&mut self, doubts: impl Iterator<Item = String>) {
        self.warnings.extend(doubts.map(|doubt| format!("warning: {doubt}")));
    }

    /// Sends a batch. `false` if some of it stayed unanswered: then the rest of the file is not tried.
    pub(super) async fn send(
        &mut self,
        connection: &Connection,
        batch: Batch,
        note: Option<&mut Progress>,
    ) -> Result<bool, Failure> {
        let (lines, events): (Vec<u64>, Vec<pb::Event>) = batch.events.into_iter().unzip();
        let Some(place) = batch.place else { return Ok(true) };
        self.timeless += batch.timeless;
        let outcomes = connection.client().ingest(events).await;
        let unanswered = self.unanswered;
        for (line, outcome) in lines.iter().zip(outcomes) {
            self.count(*line, outcome)?;
        }
        let all_answered = self.unanswered == unanswered;
        if let (Some(note), true) = (note, all_answered) {
            note.advance(place, self.counts)?;
        }
        Ok(all_answered)
    }

    fn count(&mut self, line: u64, outcome: Outcome) -> Result<(), Failure> {
        match outcome {
            Outcome::Accepted(accepted) => {
                self.counts.accepted += 1;
                self.warned += u64::from(!accepted.warnings.is_empty());
                for warning in accepted.warnings {
                    self.conflicts += u64::from(warning.reason == EventWarning::OPT_OUT_KEPT);
                    self.warn(line, &warning);
                }
            }
            Outcome::Duplicate => self.counts.duplicates += 1,
            Outcome::Rejected(pb::Rejected { reason, field, message }) => {
                self.counts.rejected += 1;
                self.problem(format!("line {line}: rejected ({reason}): {field}: {message}"));
            }
            Outcome::Unanswered(reason) => {
                self.unanswered += 1;
                self.problem(format!("line {line}: unanswered ({reason})"));
            }
            Outcome::Refused(status) => return Err(Failure::from(*status)),
        }
        Ok(())
    }

    /// Keeps the first line of each warning: a whole file often has the same one.
    fn warn(&mut self, line: u64, warning: &pb::EventWarning) {
        let told = format!("{}: {}", warning.field, warning.message);
        if self.warnings.len() < PROBLEMS_TOLD_MAX && !self.warnings.iter().any(|known| known.ends_with(&told)) {
            self.warnings.push(format!("line {line}: warning: {told}"));
        }
    }

    fn problem(&mut self, problem: String) {
        if self.problems.len() < PROBLEMS_TOLD_MAX {
            self.problems.push(problem);
        }
    }

    pub(super) fn answer(self, can_resume: bool) -> Answer {
        let Counts { accepted, duplicates, rejected, unreadable } = self.counts;
        let unanswered = self.unanswered;
        let exit = match (unanswered, rejected + unreadable) {
            (0, 0) => Exit::Done,
            (0, _) => Exit::Incomplete,
            _ => Exit::Unavailable,
        };
        let value = json!({
            "accepted": accepted, "duplicates": duplicates, "rejected": rejected, "unreadable": unreadable,
            "unanswered": unanswered, "resumed_after": self.done, "note_of_other_rows": self.is_other,
            "problems": self.problems, "without_time": self.timeless, "warned": self.warned, "warnings": self.warnings,
            "conflicts": self.conflicts,
        });
        Answer { exit, ..Answer::new(value, self.text(can_resume)) }
    }

    fn text(&self, can_resume: bool) -> String {
        let Counts { accepted, duplicates, rejected, unreadable } = self.counts;
        let Self { done, unanswered, problems, warned, warnings, .. } = self;
        let mut lines = Vec::new();
        if self.is_other {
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
        if self.timeless > 0 {
            let events = counted(self.timeless, "event");
            let are = agreeing(self.timeless, "is", "are");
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

/// An event without a date, or a statement with one in the future, would otherwise count as the recipient's act of this moment.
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
