//! The life of a send: one file per transition.
//!
//! [`decide`] is the only one that looks at other sends. The others move one send to its next state; a send that they put
//! back to *deferred* is taken up by the next [`decide`], which runs the whole pipeline for it.

mod alternate;
mod attempt;
pub(crate) mod attempts;
mod cancel;
mod dead;
mod decide;
mod end;
mod expiry;
mod overdue;
mod permit;
mod report;
mod resend;
mod settle;
mod surplus;
mod transition;
mod wake;

pub use attempt::{Asked, Attempt, AttemptOutcome};
pub use cancel::{cancel, cancel_visit, cancel_where, detach_transactional};
pub use dead::{drop_dead, retry_dead};
pub use decide::{Decisions, decide};
pub(crate) use expiry::deadline as expires;
pub use expiry::{expires_at, permit_deadline};
pub use overdue::overdue;
pub use permit::{Permit, PermitAnswer, StepValues, permit};
pub use report::{Reported, report, was_attempted};
pub use resend::{resend, retry_failed, send_detached};
pub use settle::settle;
pub use surplus::{forget_old, forget_surplus};
pub use wake::next_wake;

#[cfg(test)]
mod tests;
