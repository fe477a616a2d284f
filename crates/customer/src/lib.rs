//! The state of one customer, and the state machine that applies inputs to it and runs the customer's journeys.
//!
//! [`Customer::apply`] takes a [`CustomerCommand`] and returns a [`Decision`]. It is pure (no clock, randomness or
//! I/O), total (a refusal is part of the decision) and atomic (a failed decision leaves the customer unchanged).
//!
//! ```text
//! CustomerCommand ─▶ due timers ─▶ duplicates ─▶ profile, history, segments ─▶ enrolments ─▶ entries
//!                 ─▶ steps ⇄ governance (consent and policy checks) ─▶ Decision
//! ```
//!
//! Due timers and the command are separate inputs, decided in that order at the same instant. The state is divided into
//! [`CustomerSections`], so that a decision writes only the sections that it changed. Inputs ([`HistoryRow`]) and
//! decision records are append-only rows. The oldest are deleted when their retention ends.
//!
//! The crate must not depend on storage, networking or an async runtime. It returns effects as data, and
//! `baton-actors` performs them.

mod calendar;
pub mod catch_up;
mod command;
mod commands;
mod contribution;
mod conversation;
mod customer;
mod decision;
mod digest;
mod environment;
mod event_log;
mod failures;
mod history_row;
mod invariants;
mod merge;
mod phases;
mod profile;
mod provenance;
mod render_inputs;
pub mod replay;
mod response;
mod state;
mod step_messages;
mod steps;
mod stimulus;
mod timer_key;
mod turn;
mod unsigned;
mod warnings;

pub use baton_governance::{AttemptId, AttemptOutcome, EnrolmentData, OutboxChange, ProviderReply, was_attempted};
pub use baton_rules::{EventFields, EventTrack, ExpiredMatches, StoredRuleState, TrackedEvent};
pub use baton_stats::{AttributionModel, ExperimentCohort};
pub use command::{CustomerCommand, FullQueuePolicy, ModelChoice};
pub use contribution::{ConversionShare, Standing};
pub use customer::Customer;
pub use customer::empty_sections::EmptySections;
pub use customer::erasure::{opt_outs, opt_outs_in};
pub use customer::facts::StatsBaseline;
pub use customer::feed::{FeedBaseline, FeedItem, MessageState, PermissionState};
pub use customer::forecast::CustomerForecast;
pub use customer::prediction::PredictedOutcome;
pub use customer::sample::{SampleOptions, TemplateSample};
pub use customer::segment_query::SegmentQuery;
pub use decision::{
    AddressChange, ApprovalChange, ConversationRowChange, Decision, SectionSet, SetChange, TimerChange, WakeViolation,
};
pub use environment::{DecisionEnvironment, DecisionSettings};
pub use event_log::dedup::DedupEntry;
pub use event_log::entry::{EventContent, EventEntry, EventRow, MissingEventError};
pub use event_log::on_disk::EventsOnDisk;
pub use event_log::rule_state::CHECKPOINT_INPUTS;
pub use failures::{DecisionFailure, DecisionFailures, ParkedState};
pub use history_row::{EventArrival, HistoryInput, HistoryRow, MessageReport};
pub use merge::subscribers::{identity_from_history, is_verified, needs_history};
pub use merge::{CrossCustomerRequest, CrossCustomerTask, MergeBatch, MergeStep, explain_merge_refusal};
pub use phases::goals::goal_value;
pub use phases::measures::histogram_bounds;
pub use profile::device::{DEVICE_REMOVED, registered_device, token_in};
pub use profile::imported::{ImportedConsent, UNDONE_IMPORT};
pub use profile::is_statement;
pub use profile::opt_out_event::opt_out_event;
pub use profile::parts::was_tag_removed_after;
pub use profile::spelling::correct_spelling;
pub use profile::statement_of;
pub use render_inputs::RenderInputs;
pub use response::{
    CommandResponse, DeliveryPermit, DeliveryPlan, EventRejection, HttpCall, IngestVerdict, PermitResponse,
};
pub use state::analytics::{AnalyticsState, CountedOrder, MeasureKey, MeasureTimeline, MeasuredEvent, Stopwatch};
pub use state::conversions::{
    Conversion, ConversionLog, ConversionValue, EventStamp, GoalRole, Observation, Order, ReachedGoal, Refund, Refunded,
};
pub use state::enrolment::{Enrolment, StepDeparture, StepPosition};
pub use state::enrolments::{Enrolments, ExposureKey, LastRun, OpenGoal, RunKey};
pub use state::experiments::{
    ConversionWatch, EnrolmentVariant, ExperimentState, HoldoutSide, TrialArm, TrialStratum, UnitTrial,
};
pub use state::head::CustomerHead;
pub use state::identity::{AliasSeal, CustomerIdentity, MergeCause, MergeClaim, MergeHandover, RefusedMerge};
pub use state::marks::{RetentionMark, RetentionMarks};
pub use state::participant::{Participant, ParticipantKind, ParticipantOwner};
pub use state::run_counts::RunCounts;
pub use state::segments::{SegmentMemberChange, SegmentMemberships};
pub use state::timers::ArmedTimers;
pub use state::waiting::WaitState;
pub use state::{CustomerSections, StateRows, StoredCustomer, StoredSections};
pub use timer_key::TimerKey;
pub use unsigned::{is_special_event, restrict_unsigned};
pub use warnings::warnings;
