//! Policies: what a team lays down for all messages of a customer, apart from any one journey.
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
//! A document holds any number of checks; each check stands in the row of the pipeline that its kind belongs to.

pub(crate) mod channel_role;
mod charter;
mod document;
mod entry;
mod exempt;
mod frequency_cap;
mod gap;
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
use baton_rules::{Reference, Referrer, Rule};
use jiff::Timestamp;

pub(crate) use channel_role::ChannelRole;
pub use charter::Charter;
pub use document::{AppliesTo, CheckDocument, PolicyDocument};
pub use entry::entry_refusal;
pub(crate) use entry::{ExclusiveGroup, JourneyConcurrency};
pub(crate) use frequency_cap::FrequencyCap;
pub(crate) use quiet_hours::QuietHours;
pub(crate) use spacing::Spacing;
pub(crate) use suppress_while::SuppressWhile;
pub use trial::PolicyTrial;

use crate::message::{Message, OnRefusal};
use crate::world::World;

/// The policies of one version, by id.
pub type Policies = BTreeMap<PolicyId, Policy>;

/// One policy, compiled.
#[derive(Debug, Clone, PartialEq)]
pub struct Policy {
    /// Its id.
    pub id: PolicyId,
    /// Every journey's messages pass it, not only those of journeys that name it.
    pub applies_to_all: bool,
    /// It applies only to the members of this segment.
    pub segment: Option<SegmentId>,
    /// It is waived for some customers.
    pub trial: Option<Box<PolicyTrial>>,
    /// What it checks.
    pub(crate) checks: Vec<PolicyCheck>,
    references: Arc<[Reference]>,
    /// The segments that it depends on, and that have no membership yet.
    pub awaited: Vec<AwaitedSegment>,
}

/// A segment whose score has never been fitted.
#[derive(Debug, Clone, PartialEq)]
pub struct AwaitedSegment {
    /// Its id.
    pub id: SegmentId,
    /// Who is a member whatever the score, and who can be one.
    pub bounds: [Rule; 2],
    /// It decides whom the policy is for.
    pub is_audience: bool,
}

impl Referrer for Policy {
    fn references(&self) -> Vec<Reference> {
        self.references.to_vec()
    }
}

impl Policy {
    /// The rules of its checks and of its trial.
    pub fn rules(&self) -> impl Iterator<Item = &Rule> {
        let of_checks = self.checks.iter().filter_map(|check| match check {
            PolicyCheck::SuppressWhile(check) => Some(&check.when),
            _ => None,
        });
        of_checks.chain(self.trial.iter().flat_map(|trial| &trial.filter))
    }

    /// Whether it is for a customer who is in these segments. If its segment is undecided, it applies.
    pub(crate) fn is_for(&self, segments: &BTreeMap<SegmentId, Timestamp>, undecided: &[SegmentId]) -> bool {
        self.segment.as_ref().is_none_or(|segment| segments.contains_key(segment) || undecided.contains(segment))
    }
}

/// One check of a policy.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PolicyCheck {
    /// Row 3.
    ChannelRole(ChannelRole),
    /// Row 5.
    SuppressWhile(Box<SuppressWhile>),
    /// Row 6.
    Spacing(Spacing),
    /// Row 8.
    QuietHours(QuietHours),
    /// Row 9.
    FrequencyCap(FrequencyCap),
    /// At entry.
    ExclusiveGroup(ExclusiveGroup),
    /// At entry.
    JourneyConcurrency(JourneyConcurrency),
}

/// The policies that a message passes, in the order of their ids. One that it names and that is no longer published was
/// taken away on purpose.
pub(crate) fn applicable<'a>(world: &World<'a>, message: &Message<'a>) -> impl Iterator<Item = &'a Policy> + use<'a> {
    let customer = world.customer;
    concerning(world, message).filter(move |policy| policy.trial.as_ref().is_none_or(|trial| !trial.waives(customer)))
}

/// The same, with those that a trial waives for the customer.
pub(crate) fn concerning<'a>(world: &World<'a>, message: &Message<'a>) -> impl Iterator<Item = &'a Policy> + use<'a> {
    let named = message.policies;
    let segments = world.segments;
    let undecided = world.undecided;
    let is_named = move |policy: &Policy| policy.applies_to_all || named.contains(&policy.id);
    world.policies.values().filter(move |policy| is_named(policy) && policy.is_for(segments, undecided))
}

/// Whether a cap, a gap or a spacing still has to count a send that was counted then.
pub(crate) fn reaches_back_to(policies: &Policies, send: &OutboundMessage, counted: Timestamp, at: Timestamp) -> bool {
    policies.values().flat_map(|policy| &policy.checks).any(|check| match check {
        PolicyCheck::FrequencyCap(cap) => cap.window.reach(at) < counted && cap.counts(send),
        PolicyCheck::Spacing(spacing) => spacing.gap.reach(at) < counted && spacing.counts(send),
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

impl From<DeferOrDrop> for OnRefusal {
    fn from(action: DeferOrDrop) -> Self {
        match action {
            DeferOrDrop::Defer => Self::Defer,
            DeferOrDrop::Drop => Self::Drop,
        }
    }
}
