//! Writes decision records, which explain on the customer's timeline what was decided and why.

use baton_model::decision::{CheckRecord, DecisionOutcome, DecisionRecord, EnrolmentRef};
use baton_model::ids::EnrolmentId;
use baton_model::reason::Reason;
use jiff::Timestamp;

use super::Turn;
use crate::Enrolment;

impl Enrolment {
    /// Returns the reference by which records identify this enrolment.
    pub(crate) fn enrolled(&self) -> EnrolmentRef {
        EnrolmentRef { enrolment: self.id, journey: self.journey.clone(), version: self.version }
    }
}

impl Turn<'_> {
    /// Writes a record.
    pub fn record(&mut self, verdict: DecisionOutcome, checks: Vec<CheckRecord>, next: Option<Timestamp>) {
        let number = self.state.head.next_record;
        self.state.head.next_record += 1;
        self.output.records.push(DecisionRecord {
            number,
            at: self.at,
            input: self.input,
            cause: self.cause.clone(),
            definitions_version: self.current.version,
            tzdb_version: baton_model::time::tzdb_version().to_owned(),
            verdict,
            checks,
            next,
        });
    }

    /// Records that a limit or an internal failure prevented something.
    pub fn record_limit_reached(&mut self, reason: Reason) {
        self.record(DecisionOutcome::BoundReached { reason }, Vec::new(), None);
    }

    /// Adds the step's deadline to the record of the enrolment's latest arrival in this decision.
    pub fn record_deadline(&mut self, enrolment: EnrolmentId, next: Option<Timestamp>) {
        let newest = self.output.records.iter_mut().rev().find(|record| match &record.verdict {
            DecisionOutcome::Entered(enrolled) | DecisionOutcome::StepLeft { enrolled, .. } => {
                enrolled.enrolment == enrolment
            }
            _ => false,
        });
        if let Some(record) = newest {
            record.next = next;
        }
    }
}

/// A check without a rule behind it.
pub(crate) fn check(name: impl Into<String>, passed: bool, detail: impl Into<String>) -> CheckRecord {
    CheckRecord { name: name.into(), passed, detail: detail.into(), explain: None }
}
