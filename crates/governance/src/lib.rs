//! Governance: decides whether a message is sent now, later, on another channel or never, and tracks its state
//! afterwards. A *send* is one message to one customer on one channel.
//!
//! A single actor makes all decisions about a customer, so frequency caps and conflicts between messages are exact.
//! Each [`SendIntent`] passes through twelve stages in a fixed order:
//!
//! ```text
//! intent ─▶ 1 pauses ─▶ 2 ended ─▶ 3 reachability ─▶ 4 permission ─▶ 5 suppression ─▶ 6 spacing ─▶ 7 send time
//!        ─▶ 8 quiet hours ─▶ 9 caps ⇄ 10 arbitration ─▶ 11 release ─▶ (outbox) ─▶ 12 permit ─▶ settle
//! ```
//!
//! The outbox is the delivery queue. A permit allows one delivery attempt, and settling records its outcome.
//!
//! * The crate is pure and total. A refusal is a [`SendDecision`] with a reason and the checks that led to it. Nothing
//!   here fails, blocks or reads a clock.
//! * [`decide`] runs the stages for new intents and for every deferred send, highest priority first. Call it after
//!   every input. A second call at the same instant changes no send.
//! * [`permit`], [`settle`], [`report`], [`resend`] and [`cancel`] change the state of one send. [`decide`] works out
//!   the consequences for the others.
//! * Reservations under a frequency cap are not stored separately. A send that is released or being attempted *is* the
//!   reservation, so reservations cannot leak.
//! * The [`SendLedger`] of a customer's sends is copied on write. If nothing changes, its `Arc` keeps the same
//!   allocation.
//!
//! Of Baton's crates, it may depend only on `baton-model`, `baton-rules` and `baton-learning`.

mod context;
mod country;
pub mod destination;
mod devices;
mod enrolment_data;
mod intent;
pub mod interactions;
mod ledger;
mod lifecycle;
mod message;
mod pipeline;
mod policy;
mod provenance;
mod reserve;
mod send_decision;
#[cfg(test)]
mod testing;
mod visit;

pub use context::{PolicyContext, SendPauses};
pub use country::from_profile as country_of;
pub use devices::target_device;
pub use enrolment_data::EnrolmentData;
pub use intent::{SendIntent, UpcomingMessage};
pub use ledger::{Cooldown, DetachedSend, SendContents, SendLedger};
pub use lifecycle::{
    AttemptId, AttemptOutcome, PermitDecision, PermitVerdict, ProviderReply, ReportEffect, RoundResult, StepValues,
    cancel, cancel_visit, cancel_where, decide, detach_transactional, drop_dead, evict_surplus_sends, expire_old_sends,
    expires_at, next_wake, permit, permit_deadline, report, resend, resolve_overdue, retry_dead, retry_failed,
    send_detached, settle, was_attempted,
};
pub use message::{ChannelStrategy, Devices, MessageLookup, MessageSpec, RefusalAction};
pub use pipeline::caps::cap_uses;
pub use pipeline::reachability::reachable_channels;
pub use policy::{
    AppliesTo, AwaitedSegment, Charter, CheckDocument, Policies, Policy, PolicyDocument, PolicyTrial, entry_refusal,
};
pub use provenance::{EventTrust, Provenance};
pub use reserve::has_place;
pub use send_decision::{OutboxChange, SendDecision};
pub use visit::{VisitStatus, visit_status};
