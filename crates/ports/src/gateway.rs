//! What the outside may ask of a node, in Baton's own words: the API without its transport.
//!
//! `rpc` speaks gRPC and calls these traits; `node` implements them over the shards. Every answer about a customer is
//! committed: it was applied on a quorum before it was given.

mod access;
mod approvals;
mod backups;
mod catalogs;
mod cluster;
mod customers;
mod definitions;
mod events;
mod figures;
mod inboxes;
mod incarnation;
mod journeys;
mod membership;
mod messages;
mod outlines;
mod placement;
mod read_level;
mod search;
mod sources;
mod suppressions;
mod templates;

pub use access::{Access, AccessReport, CloseRequest, Closing, IssuedKey, NewKey, OpenCaller};
pub use approvals::{ApprovalAnswer, ApprovalFilter, ApprovalPage, ApprovalView, Approvals};
pub use backups::{Backups, Gate, Part, PartRows, Piece, PieceOrigin, RestoredPiece};
pub use catalogs::{Catalogs, ItemChange, ItemPage, Uploaded};
pub use cluster::{
    CheckReport, Cluster, ClusterError, ClusterSettings, ClusterView, CountedWarning, DiagnosticFile, FailingProvider,
    Invitation, NodeView, Running, ShardView, Throughput, Violation,
};
pub use customers::{
    AddressBook, CustomerView, Customers, EnrolmentView, ExplainSubject, Explanation, Holders, MemberFilter,
    MemberPage, ParkingView, PauseRequest, Searched, SegmentView, Stay, Timeline, TimelineEntry, TimelineFact,
};
pub use definitions::{
    ApplyReport, ApplyRequest, Definitions, DefinitionsError, Deleting, DocumentChange, DocumentFault, DocumentSource,
    DocumentView,
};
pub use events::{Acceptance, EventAnswer, Events, IngestEvent, Position, RetryReason, WhenParked};
pub use figures::{AudiencePage, AudienceRequest, ExperimentView, FiguresView, Prospects};
pub use inboxes::{InboxAct, InboxHolder, InboxKeyError, Inboxes};
pub use incarnation::{Incarnation, RecallRequest, Recalled};
pub use journeys::{
    JourneyEnd, JourneyPreview, JourneyStats, Journeys, Preview, SimulateError, Simulated, SimulatedDocuments,
    Simulation, StepCounts,
};
pub use membership::{Configured, FoundRequest, Founded, JoinRequest, JoinToken, Joined, Membership, MembershipError};
pub use messages::{
    FoundSends, MessageContent, MessageFilter, MessagePage, MessagePlace, Messages, OptOutRequest, OutcomeReport,
    Redelivery, ResendRequest, SendView,
};
pub use outlines::{JourneyState, JourneyView, Outlines, StepView};
pub use placement::{
    BalancerRequest, Checksum, Drained, DutyRequest, KillSwitchRequest, MoveRequest, NodeDuty, NodePlan, OperationView,
    Placement, PlanView, SettingsChange, Steered, Transfer,
};
pub use read_level::{Aged, ReadLevel, Staleness};
pub use search::{FoundCustomer, Search, SearchPage};
pub use sources::{PartitionView, SourceView, Sources, Trial, Tried, TriedEvent};
pub use suppressions::{
    Confirmation, LiftRequest, NewSuppression, SuppressionFilter, SuppressionPage, Suppressions, WrittenAddress,
};
pub use templates::{MessageKind, TemplatePreview, TemplateRequest, TestError, TestMessage, Tested};

use baton_model::ids::ShardId;
use std::time::Duration;

/// Why a question about one customer could not be answered. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// There is no such thing.
    #[error("{what} `{id}` does not exist")]
    NotFound {
        /// What was asked for, such as `customer`.
        what: &'static str,
        /// As it was asked for.
        id: String,
    },
    /// There is no such thing, and one that is called almost so.
    #[error("{what} `{id}` does not exist: write `{meant}`")]
    Misspelt {
        /// What was asked for, such as `segment`.
        what: &'static str,
        /// As it was asked for.
        id: String,
        /// What was probably meant.
        meant: String,
    },
    /// The question itself is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The field of the request.
        field: &'static str,
        /// What is wrong and what to write instead.
        message: String,
    },
    /// Nobody can answer for that shard right now.
    #[error("shard {shard} cannot answer now: {reason}; try again in {after:?}")]
    Unavailable {
        /// The shard of the customer.
        shard: ShardId,
        /// Why.
        reason: String,
        /// When it makes sense to try again.
        after: Duration,
    },
    /// The state of the cluster does not allow it.
    #[error("{reason}")]
    NotYet {
        /// Why, and what to do.
        reason: String,
    },
    /// A bound is reached.
    #[error("{bound} is full: try again in {after:?}")]
    Exhausted {
        /// Which bound.
        bound: &'static str,
        /// When it makes sense to try again.
        after: Duration,
    },
    /// The question may or may not have taken effect.
    #[error("the outcome is unknown: ask again; nothing happens twice")]
    Unknown,
    /// A fault of Baton.
    #[error("internal: {detail}")]
    Internal {
        /// For the logs of whoever runs the node.
        detail: String,
    },
}
