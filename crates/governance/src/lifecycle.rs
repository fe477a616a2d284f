//! The state transitions of a send (one message to one customer on one channel), one file for each.
//!
//! A send starts as *deferred*. [`decide`] *releases* it to the outbox (the delivery queue) once it passes the pipeline
//! of policy checks. [`permit`] allows each delivery attempt, and [`settle`] records the attempt's outcome.
//!
//! Only [`decide`] weighs sends against each other. The other functions move one send to its next state. If they defer
//! it, the next [`decide`] runs the whole pipeline for it again.

pub(crate) mod alternate;
mod attempt;
pub(crate) mod attempts;
mod cancel;
mod dead_letter;
mod decide;
mod end;
pub(crate) mod expiry;
mod overdue;
mod permit;
mod report;
mod resend;
mod retention;
mod settle;
mod transition;
mod wake;

pub use attempt::{AttemptId, AttemptOutcome, ProviderReply};
pub use cancel::{cancel, cancel_visit, cancel_where, detach_transactional};
pub use dead_letter::{drop_dead, retry_dead};
pub use decide::{RoundResult, decide};
pub use expiry::{expires_at, permit_deadline};
pub use overdue::resolve_overdue;
pub use permit::{PermitDecision, PermitVerdict, StepValues, permit};
pub use report::{ReportEffect, report, was_attempted};
pub use resend::{resend, retry_failed, send_detached};
pub use retention::{evict_surplus_sends, expire_old_sends};
pub use settle::settle;
pub use wake::next_wake;

#[cfg(test)]
mod tests;
