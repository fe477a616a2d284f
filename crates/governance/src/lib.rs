//! Governance: decides whether a message is sent now, later, on another channel or never, and tracks its state
//! afterwards.
//!
//! A single actor makes all decisions about a customer, so frequency caps and conflicts between messages are exact.
//! Each [`Intent`] to send a message passes through twelve stages in a fixed order:
//!
//! ```text
//! Intent ─▶ 1 holds ─▶ 2 ended ─▶ 3 reachability ─▶ 4 permission ─▶ 5 suppression ─▶ 6 spacing ─▶ 7 send time
//!        ─▶ 8 quiet hours ─▶ 9 caps ⇄ 10 arbitration ─▶ 11 release ─▶ (outbox) ─▶ 12 permit ─▶ settle
//! ```
//!
//! * The crate is pure and total. A refusal is a [`Decided`] with a reason and the checks that led to it. Nothing here
//!   fails, blocks or reads a clock.
//! * [`decide`] runs the stages for new intents and for every deferred send, highest priority first. Call it after
//!   every input. A second call at the same instant changes no send.
//! * [`permit`], [`settle`], [`report`], [`resend`] and [`cancel`] change the state of one send. [`decide`] works out
//!   the consequences for the others.
//! * Reservations under a frequency cap are not stored separately. A send that is released or being attempted *is*
//!   the reservation, so reservations cannot leak.
//! * The [`Ledger`] of a customer's sends is copied on write. If nothing changes, its `Arc` keeps the same allocation.
//!
//! Of Baton's crates, it may depend only on `baton-model`, `baton-rules` and `baton-learning`.

mod carried;
mod country;
mod decided;
pub mod destination;
mod devices;
mod intent;
pub mod interactions;
mod ledger;
mod life;
mod message;
mod pipeline;
mod policy;
mod provenance;
#[cfg(test)]
mod testing;
mod visit;
mod world;

pub use carried::Carried;
pub use country::of as country_of;
pub use decided::{Decided, OutboxChange};
pub use devices::device_of;
pub use intent::Intent;
pub use ledger::{Contents, Cooldown, Ledger, Resend};
pub use life::{
    Asked, Attempt, AttemptOutcome, Decisions, Permit, PermitAnswer, Reported, StepValues, cancel, cancel_visit,
    cancel_where, decide, detach_transactional, drop_dead, expires_at, forget_old, forget_surplus, next_wake, overdue,
    permit, permit_deadline, report, resend, retry_dead, retry_failed, send_detached, settle, was_attempted,
};
pub use message::{Devices, Message, Messages, OnRefusal, Strategy};
pub use pipeline::caps::cap_uses;
pub use pipeline::reachability::reachable_channels;
pub use policy::{
    AppliesTo, AwaitedSegment, Charter, CheckDocument, Policies, Policy, PolicyDocument, PolicyTrial, entry_refusal,
};
pub use provenance::{Provenance, Trust};
pub use visit::{VisitStatus, visit_status};
pub use world::{Holds, World};
