//! The checks that a send (one message to one customer on one channel) must pass, as stages in a fixed order. Each
//! stage is a module, and appends the checks that it ran to the decision record.
//!
//! | Stage | Module | Refuses because of |
//! |---|---|---|
//! | 1 | `pauses` | a kill switch, a pause, a merge, a spent budget, an empty pool of codes, a segment that is not computed yet |
//! | 2 | `ended` | a send that has already ended |
//! | 3 | `reachability` | no address, a channel that does not allow the role or topic, `channel_role` |
//! | 4 | `permission` | erasure, the suppression list, consent, subscription |
//! | 5 | `suppression` | `suppress_while`, `require_before` |
//! | 6 | `look_ahead`, `spacing` | `look_ahead`, `min_gap`, `spacing` |
//! | 7 | `send_time` | a later hour at which the customer is more likely to interact |
//! | 8 | `quiet_hours` | `quiet_hours` |
//! | 9, 10 | `caps`, `arbitration` | `frequency_cap`, `charter`, priorities |
//!
//! In stage 11, [`decide`](crate::decide) releases the send to the outbox (the delivery queue). Stage 12 is the
//! [`permit`](crate::permit) before each delivery attempt, which repeats stages 1, 3–5 and 8.

pub(crate) mod affinity;
mod arbitration;
pub(crate) mod caps;
pub(crate) mod conflicts;
mod ended;
mod look_ahead;
pub(crate) mod pauses;
pub(crate) mod permission;
mod quiet_hours;
pub(crate) mod reachability;
mod rebuilding;
mod send_time;
pub(crate) mod shortage;
mod spacing;
pub(crate) mod suppression;
pub(crate) mod trials;

use baton_model::decision::CheckRecord;
use baton_model::explain::RuleExplanation;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::PolicyId;
use baton_rules::DecisionBudget;
use jiff::Timestamp;

use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::message::{MessageSpec, RefusalAction};

/// One of stages 1 to 8, which run before the frequency caps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PipelineStage {
    Pauses,
    Ended,
    Reachability,
    Permission,
    Suppression,
    LookAhead,
    Spacing,
    SendTime,
    QuietHours,
}

impl PipelineStage {
    /// Stages 2 to 8. The caller runs stage 1 separately, because a pause affects expiry.
    pub const BEFORE_CAPS: &'static [Self] = &[
        Self::Ended,
        Self::Reachability,
        Self::Permission,
        Self::Suppression,
        Self::LookAhead,
        Self::Spacing,
        Self::SendTime,
        Self::QuietHours,
    ];
    /// The stages that are repeated after every input for a send in the outbox.
    pub const RECHECK: &'static [Self] = &[Self::Pauses, Self::Reachability, Self::Permission, Self::Suppression];
    /// The stages that are repeated before each delivery attempt.
    pub const PERMIT: &'static [Self] =
        &[Self::Pauses, Self::Reachability, Self::Permission, Self::Suppression, Self::QuietHours];

    /// Returns whether a resend, or a message that has already passed for another device, skips this stage.
    fn is_skipped_if_exempt(self) -> bool {
        matches!(self, Self::LookAhead | Self::Spacing | Self::SendTime)
    }

    /// Returns whether the stage applies to messages of this category.
    fn applies_to(self, category: Category) -> bool {
        match self {
            Self::Pauses | Self::Ended | Self::Reachability | Self::Permission => true,
            Self::QuietHours => category != Category::Transactional,
            Self::Suppression | Self::LookAhead | Self::Spacing | Self::SendTime => category == Category::Marketing,
        }
    }
}

/// The send that is being checked, with everything that the stages read.
#[derive(Clone, Copy)]
pub(crate) struct SendCandidate<'s> {
    pub send: &'s OutboundMessage,
    pub message: &'s MessageSpec<'s>,
    pub ledger: &'s SendLedger,
    pub context: &'s PolicyContext<'s>,
}

/// Why a stage blocks a send, and what happens next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StageRefusal {
    pub reason: Reason,
    /// Whether to defer the send, drop it or try the next channel.
    pub action: RefusalAction,
    /// The earliest instant at which the stage can pass without new input. `None` if only an input can unblock it.
    pub wake: Option<Timestamp>,
}

impl StageRefusal {
    /// Returns whether a pause caused the refusal. A paused send does not expire.
    pub fn is_pause(&self) -> bool {
        self.reason.code == ReasonCode::Paused
    }

    /// Combines two refusals of one stage. Keeps the stricter action with its reason, and the later wake time, because
    /// the stage passes only when both checks do.
    pub fn combine(self, other: Self) -> Self {
        let wake = self.wake.zip(other.wake).map(|(one, other)| one.max(other));
        let reason = if other.action > self.action { other.reason } else { self.reason };
        Self { reason, action: self.action.max(other.action), wake }
    }

    /// Combines `additional` with the stage's earlier refusal, if there is one.
    pub fn accumulate(earlier: &mut Option<Self>, additional: Self) {
        *earlier = Some(match earlier.take() {
            Some(earlier) => earlier.combine(additional),
            None => additional,
        });
    }
}

/// Runs the applicable `stages` in order until one refuses, and appends every check to `checks`.
pub(crate) fn first_refusal(
    stages: &[PipelineStage],
    candidate: &SendCandidate<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<(PipelineStage, StageRefusal)> {
    let SendCandidate { send, ledger, .. } = candidate;
    let applies = |stage: &&PipelineStage| {
        stage.applies_to(send.kind.category) && !(stage.is_skipped_if_exempt() && ledger.is_exempt(send))
    };
    for stage in stages.iter().filter(applies) {
        let refusal = match stage {
            PipelineStage::Pauses => pauses::check(candidate, checks),
            PipelineStage::Ended => ended::check(candidate, checks),
            PipelineStage::Reachability => reachability::check(candidate, checks),
            PipelineStage::Permission => permission::check(candidate, checks),
            PipelineStage::Suppression => suppression::check(candidate, budget, checks),
            PipelineStage::LookAhead => look_ahead::check(candidate, checks),
            PipelineStage::Spacing => spacing::check(candidate, checks),
            PipelineStage::SendTime => send_time::check(candidate, checks),
            PipelineStage::QuietHours => quiet_hours::check(candidate, checks),
        };
        if let Some(refusal) = refusal {
            return Some((*stage, refusal));
        }
    }
    None
}

/// Builds the record of a check that passed.
pub(crate) fn passed(name: impl Into<String>, detail: impl Into<String>) -> CheckRecord {
    CheckRecord { name: name.into(), passed: true, detail: detail.into(), explain: None }
}

/// Builds the record of a check that failed.
fn refused(name: impl Into<String>, detail: impl Into<String>) -> CheckRecord {
    CheckRecord { name: name.into(), passed: false, detail: detail.into(), explain: None }
}

/// Returns the name of a policy's check, such as `frequency_cap three-a-week`. This runs several times for each
/// message, so it avoids `format!`, which would allocate twice.
pub(crate) fn policy_check_name(check: &str, policy: &PolicyId) -> String {
    [check, " ", policy.as_str()].concat()
}

/// Builds the record of a check, with the explanation of the rule that it evaluated.
fn rule_check(name: String, passed: bool, detail: String, explain: RuleExplanation) -> CheckRecord {
    CheckRecord { name, passed, detail, explain: Some(explain) }
}
