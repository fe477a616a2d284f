//! Collects the events that a version's rules read from the history, so that each customer can track them
//! incrementally.

use std::collections::BTreeSet;

use baton_model::text_id::JourneyId;
use baton_rules::{EventSelectors, Rule};

use crate::definitions::Definitions;
use crate::goal::Goal;
use crate::journey::{ExitTrigger, Journey};
use crate::step::StepKind;
use crate::step::wait_for::WaitCondition;

/// Returns the event selectors of all segments, journeys, measures and policies in a set, except those of the
/// `omitted` journeys.
pub(crate) fn collect(set: &Definitions, omitted: &BTreeSet<&JourneyId>) -> EventSelectors {
    let segments = set.segments.iter().map(|segment| &segment.rule);
    let orders = set.revenue.iter().map(|revenue| &revenue.orders);
    let events = set.measures.values().flat_map(|measure| measure.events()).chain(orders);
    let measures = events.filter_map(|events| events.filter.as_ref());

    let mut selectors = EventSelectors::new(&set.taxonomy.aliases);
    for rule in segments.chain(measures).chain(set.policies.values().flat_map(baton_governance::Policy::rules)) {
        selectors.add(rule);
    }
    for journey in set.journeys.values().filter(|journey| !omitted.contains(&journey.id)) {
        selectors.add_journey(&journey.id, &rules_of(journey));
    }
    selectors
}

fn rules_of(journey: &Journey) -> Vec<&Rule> {
    let mut rules: Vec<&Rule> = journey.entry.filter.iter().chain(&journey.audience).collect();
    rules.extend(journey.entry.schedule.as_ref().and_then(|schedule| schedule.audience.as_ref()));
    rules.extend(journey.goal.as_ref().and_then(Goal::filter));
    rules.extend(journey.exits.iter().filter_map(|exit| match &exit.trigger {
        ExitTrigger::Event(pattern) => pattern.filter.as_ref(),
        ExitTrigger::When(rule) => Some(rule),
    }));
    for step in &journey.steps {
        match &step.kind {
            StepKind::Message(message) => rules.extend(&message.guard),
            StepKind::Branch(branch) => rules.extend(branch.cases.iter().map(|case| &case.when)),
            StepKind::WaitFor(wait) => {
                rules.extend(wait.branches.iter().filter_map(|branch| match &branch.condition {
                    WaitCondition::Event(pattern) => pattern.filter.as_ref(),
                    WaitCondition::When(rule) => Some(rule),
                    WaitCondition::Message { .. }
                    | WaitCondition::SegmentEnters(_)
                    | WaitCondition::SegmentExits(_) => None,
                }));
            }
            _ => {}
        }
    }
    rules
}
