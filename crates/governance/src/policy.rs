//! Compiled policies, which limit a customer's messages across journeys.
//!
//! ```yaml
//! kind: Policy
//! id: default-caps
//! applies_to: all                 # all | named: only journeys that list it (the default)
//! checks:
//!   - frequency_cap: {scope: global, limit: 3, window: rolling 7d}
//!   - frequency_cap: {scope: channel, limit: 1, window: calendar day}
//!   - quiet_hours: {from: "21:00", to: "08:00"}
//! ```
//!
//! A policy can have any number of checks. They run in a fixed order by type, whatever their order in the document.

pub(crate) mod channel_role;
mod charter;
mod document;
mod entry;
mod exempt;
mod frequency_cap;
mod gap;
mod look_ahead;
mod min_gap;
mod quiet_hours;
mod report;
mod scope;
mod spacing;
mod suppress_while;
mod trial;
mod window;

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::send::OutboundMessage;
use baton_model::text_id::{PolicyId, SegmentId};
use baton_rules::{HasReferences, Rule, RuleReference};
use jiff::Timestamp;

pub(crate) use channel_role::ChannelRole;
pub use charter::Charter;
pub use document::{AppliesTo, CheckDocument, PolicyDocument};
pub use entry::entry_refusal;
pub(crate) use entry::{ExclusiveGroup, JourneyConcurrency};
pub(crate) use frequency_cap::FrequencyCap;
pub(crate) use look_ahead::LookAhead;
pub(crate) use quiet_hours::QuietHours;
pub(crate) use spacing::Spacing;
pub(crate) use suppress_while::SuppressWhile;
pub use trial::PolicyTrial;

use crate::context::PolicyContext;
use crate::message::{MessageSpec, RefusalAction};

/// The policies of one version of the published documents, by id.
pub type Policies = BTreeMap<PolicyId, Policy>;

/// A compiled policy.
#[derive(Debug, Clone, PartialEq)]
pub struct Policy {
    /// The id of the policy's document.
    pub id: PolicyId,
    /// Whether the policy applies to every journey, or only to those that list it.
    pub applies_to_all: bool,
    /// If set, the policy applies only to members of this segment.
    pub segment: Option<SegmentId>,
    /// An experiment that waives the policy for some customers.
    pub trial: Option<Box<PolicyTrial>>,
    pub(crate) checks: Vec<PolicyCheck>,
    references: Arc<[RuleReference]>,
    /// The segments that the policy depends on, and whose members are not known yet.
    pub awaited: Vec<AwaitedSegment>,
}

/// A segment whose members are not known yet, because its rule reads a score whose model has never been trained.
#[derive(Debug, Clone, PartialEq)]
pub struct AwaitedSegment {
    /// The segment's id.
    pub id: SegmentId,
    /// Two rules: the first matches customers who are members whatever their score, and the second those who could be
    /// members.
    pub bounds: [Rule; 2],
    /// Whether the segment selects the customers that the policy applies to.
    pub is_audience: bool,
}

impl HasReferences for Policy {
    fn references(&self) -> Vec<RuleReference> {
        self.references.to_vec()
    }
}

impl Policy {
    /// Returns the rules of the policy's checks and of its trial.
    pub fn rules(&self) -> impl Iterator<Item = &Rule> {
        let check_rules = self.checks.iter().filter_map(|check| match check {
            PolicyCheck::SuppressWhile(check) => Some(&check.when),
            _ => None,
        });
        check_rules.chain(self.trial.iter().flat_map(|trial| &trial.filter))
    }

    /// Returns whether it has a `look_ahead` check.
    pub fn looks_ahead(&self) -> bool {
        self.look_aheads().next().is_some()
    }

    /// Returns how far its `look_ahead` checks look from `at`, if it has any.
    pub fn look_ahead_horizon(&self, at: Timestamp) -> Option<Timestamp> {
        self.look_aheads().map(|check| check.horizon(at)).max()
    }

    pub(crate) fn look_aheads(&self) -> impl Iterator<Item = &LookAhead> {
        self.checks
            .iter()
            .filter_map(|check| if let PolicyCheck::LookAhead(check) = check { Some(check) } else { None })
    }

    /// Returns whether the policy applies to a customer who is in `segments`. It also applies if its segment is
    /// `undecided`, which means that the segment's rule could not be evaluated.
    pub(crate) fn applies_to_customer(
        &self,
        segments: &BTreeMap<SegmentId, Timestamp>,
        undecided: &[SegmentId],
    ) -> bool {
        self.segment.as_ref().is_none_or(|segment| segments.contains_key(segment) || undecided.contains(segment))
    }
}

/// One check of a policy.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PolicyCheck {
    /// Reserves a channel for messages with certain roles.
    ChannelRole(ChannelRole),
    /// Blocks messages depending on a rule (`suppress_while`, `require_before`).
    SuppressWhile(Box<SuppressWhile>),
    /// Defers messages for more important ones that are about to go out.
    LookAhead(LookAhead),
    /// Keeps a minimum time between messages (`min_gap`, `spacing`).
    Spacing(Spacing),
    /// Blocks messages during part of the customer's day.
    QuietHours(QuietHours),
    /// Limits the number of messages in a window (`frequency_cap`, `charter`).
    FrequencyCap(FrequencyCap),
    /// Allows a customer in only one of several journeys. Checked at journey entry.
    ExclusiveGroup(ExclusiveGroup),
    /// Limits the number of journeys that a customer is in. Checked at journey entry.
    JourneyConcurrency(JourneyConcurrency),
}

/// Returns the policies that a message must pass, ordered by id. A policy that the journey lists but that is no longer
/// published is skipped, because it was deleted on purpose.
pub(crate) fn applicable_policies<'a>(
    context: &PolicyContext<'a>,
    message: &MessageSpec<'a>,
) -> impl Iterator<Item = &'a Policy> + use<'a> {
    let customer = context.customer;
    policies_including_waived(context, message)
        .filter(move |policy| policy.trial.as_ref().is_none_or(|trial| !trial.waives(customer)))
}

/// Like [`applicable_policies`], but includes those that a trial waives for the customer.
pub(crate) fn policies_including_waived<'a>(
    context: &PolicyContext<'a>,
    message: &MessageSpec<'a>,
) -> impl Iterator<Item = &'a Policy> + use<'a> {
    let named = message.policies;
    let segments = context.segments;
    let undecided = context.undecided;
    let is_named = move |policy: &Policy| policy.applies_to_all || named.contains(&policy.id);
    context.policies.values().filter(move |policy| is_named(policy) && policy.applies_to_customer(segments, undecided))
}

/// Returns whether, at `at`, a frequency cap or a gap may still count a message that was sent at `counted_at`.
pub(crate) fn is_still_counted(
    policies: &Policies,
    send: &OutboundMessage,
    counted_at: Timestamp,
    at: Timestamp,
) -> bool {
    policies.values().flat_map(|policy| &policy.checks).any(|check| match check {
        PolicyCheck::FrequencyCap(cap) => cap.window.lookback_start(at) < counted_at && cap.can_count(send),
        PolicyCheck::Spacing(spacing) => spacing.gap.lookback_start(at) < counted_at && spacing.can_count(send),
        _ => false,
    })
}

/// What happens to a message that a check blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DeferOrDrop {
    /// The message waits until it is allowed, for at most its journey's `max_defer`.
    #[default]
    Defer,
    /// The message is not sent.
    Drop,
}

impl From<DeferOrDrop> for RefusalAction {
    fn from(action: DeferOrDrop) -> Self {
        match action {
            DeferOrDrop::Defer => Self::Defer,
            DeferOrDrop::Drop => Self::Drop,
        }
    }
}
