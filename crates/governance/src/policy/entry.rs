//! The `exclusive_group` and `journey_concurrency` policy checks, which limit the journeys that a customer can be in at
//! the same time.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{JourneyId, PolicyId, SegmentId};
use jiff::Timestamp;
use serde::Deserialize;

use super::{Policies, Policy, PolicyCheck};

/// A group of journeys of which a customer can be in only one at a time. It is checked at entry, whatever the policy's
/// `applies_to`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExclusiveGroup {
    /// The journeys in the group.
    #[schemars(length(min = 2))]
    pub journeys: Vec<JourneyId>,
}

/// Limits the number of journeys that a customer is in at a time. It is checked at entry, and only counts journeys that
/// the policy applies to.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JourneyConcurrency {
    /// The maximum number of journeys.
    #[schemars(range(min = 1))]
    pub limit: usize,
}

/// Returns why the customer may not enter `journey`, or `None` if no policy forbids it.
///
/// The customer is in the journeys `live` and in `segments`. The rules of the `undecided` segments could not be
/// evaluated, so policies for those apply too. `lists_policy` returns whether a journey lists a policy.
pub fn entry_refusal(
    policies: &Policies,
    journey: &JourneyId,
    live: &BTreeSet<JourneyId>,
    segments: &BTreeMap<SegmentId, Timestamp>,
    undecided: &[SegmentId],
    lists_policy: impl Fn(&JourneyId, &PolicyId) -> bool,
) -> Option<Reason> {
    let others = || live.iter().filter(|other| *other != journey);
    let applies = |policy: &Policy, journey: &JourneyId| policy.applies_to_all || lists_policy(journey, &policy.id);
    let policies = policies.values().filter(|policy| policy.applies_to_customer(segments, undecided));
    let checks = policies.flat_map(|policy| policy.checks.iter().map(move |check| (policy, check)));
    let mut refusals = checks.filter_map(|(policy, check)| match check {
        PolicyCheck::ExclusiveGroup(group) if group.journeys.contains(journey) => {
            let other = others().find(|other| group.journeys.contains(other))?;
            Some(Reason::new(ReasonCode::ExclusiveGroup, format!("{}: the customer is in {other}", policy.id)))
        }
        PolicyCheck::JourneyConcurrency(concurrency) if applies(policy, journey) => {
            let count = others().filter(|other| applies(policy, other)).count();
            let full = count >= concurrency.limit;
            let detail =
                || format!("{}: already in {count} of {} concurrent journeys allowed", policy.id, concurrency.limit);
            full.then(|| Reason::new(ReasonCode::JourneyConcurrency, detail()))
        }
        _ => None,
    });
    refusals.next()
}
