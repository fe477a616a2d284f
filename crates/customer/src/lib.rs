//! The state of one customer, and the state machine that applies inputs to it and runs the customer's journeys.
//!
//! [`Customer::apply`] takes a [`Command`] and returns a [`Decision`]. It is pure (no clock, randomness or I/O), total
//! (a refusal is part of the decision) and atomic (a failed decision leaves the customer unchanged).
//!
//! ```text
//!  Command ──▶ timers due ─▶ repeats ─▶ profile, history, segments ─▶ enrolments ─▶ entries ─▶ steps ⇄ governance ──▶ Decision
//!                 └───────────── separate inputs, in this order, all at the same instant ───────────┘
//! ```
//!
//! The state is divided into [`Sections`], so that a decision writes only the sections that it changed. Inputs
//! ([`HistoryRow`]) and decision records are append-only rows. The oldest are deleted when their retention ends.
//!
//! The crate must not depend on storage, networking or an async runtime. It returns effects as data, and
//! `baton-actors` performs them.

mod answer;
mod calendar;
pub mod catch_up;
mod command;
mod commands;
mod conversation;
mod customer;
mod decision;
mod environment;
mod event_log;
mod failures;
mod history_row;
mod merge;
mod phases;
mod profile;
mod provenance;
mod render_inputs;
pub mod replay;
mod state;
mod step_messages;
mod steps;
mod stimulus;
mod timer_key;
mod turn;
mod unsigned;
mod warnings;

pub use answer::{Answer, HttpCall, IngestAnswer, PermitAnswer, Permitted, Plan, Rejection};
pub use baton_governance::{Asked, Attempt, AttemptOutcome, Carried, OutboxChange, was_attempted};
pub use baton_rules::{EventFields, Match, StoredRules, Track};
pub use command::{Choice, Command};
pub use customer::Customer;
pub use customer::empty_sections::EmptySections;
pub use customer::erasure::opt_outs_in;
pub use customer::facts::Before;
pub use customer::feed::{FeedBaseline, FeedItem, MessageState, PermissionState};
pub use customer::forecast::Forecast;
pub use customer::prospect::Prospect;
pub use customer::sample::{Sample, SampleOf};
pub use customer::segment_query::SegmentQuery;
pub use decision::{AddressChange, ApprovalChange, Decision, QueueChange, SectionSet, TimerChange, WakeViolation};
pub use environment::{Environment, Settings};
pub use event_log::at_rest::{EventAtRest, EventRow, EventSource, MissingEvent};
pub use event_log::on_disk::EventsOnDisk;
pub use event_log::seen::Seen;
pub use event_log::tracked::CHECKPOINT_INPUTS;
pub use failures::{Failure, Failures, Parked};
pub use history_row::{HistoryRow, Input, MessageReport};
pub use merge::{MergeStep, Piece, Request, Task, why_not_merged};
pub use phases::goals::worth as goal_value;
pub use profile::device::{REMOVED as DEVICE_REMOVED, registered_device, token_in};
pub use profile::imported::ImportedConsent;
pub use profile::statement as statement_of;
pub use render_inputs::RenderInputs;
pub use state::analytics::{Analytics, Stopwatch};
pub use state::enrolment::{Departure, Enrolment, Position};
pub use state::enrolments::{Enrolments, Exposure, OpenGoal, RunKey, Runs};
pub use state::experiments::{Arm, Assignment, Experiments, Side, Stratum, Trial, Watch};
pub use state::head::Head;
pub use state::identity::{Claim, Handover, Identity, MergeCause, Refused, Seal};
pub use state::marks::{Mark, Marks};
pub use state::participant::{Participant, ParticipantKind};
pub use state::run_counts::RunCounts;
pub use state::segments::{Membership, Segments};
pub use state::timers::Timers;
pub use state::waiting::Waiting;
pub use state::{Sections, StateRows, Stored, StoredSections};
pub use timer_key::TimerKey;
pub use unsigned::restrict_unsigned;
pub use unsigned::was_unsigned;
pub use warnings::warnings;
