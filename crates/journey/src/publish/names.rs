//! The ids of a set, gathered before anything is compiled, so that documents may name each other in any order.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::text_id::{JourneyId, PolicyId, SegmentId, StepId};

use crate::definitions::Definitions;
use crate::document::{Document, DocumentBody};
use crate::journey::EntryTrigger;

/// Ids by kind; topics, purposes and channels are in the taxonomy.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct DocumentIds {
    pub(crate) segments: BTreeSet<SegmentId>,
    pub(crate) journeys: BTreeMap<JourneyId, BTreeSet<StepId>>,
    /// The journeys whose entry is `api: true`.
    pub(crate) api_journeys: BTreeSet<JourneyId>,
    pub(crate) policies: BTreeSet<PolicyId>,
}

impl DocumentIds {
    /// The ids in a compiled set, and those of the documents that are added to it.
    pub(crate) fn collect(set: &Definitions, documents: &[Document]) -> Self {
        let started = set.journeys.values().filter(|journey| matches!(journey.entry.on, EntryTrigger::Started(_)));
        let mut names = Self {
            segments: set.segments.iter().map(|segment| segment.id.clone()).collect(),
            journeys: set.journeys.iter().map(|(id, journey)| (id.clone(), journey.written_steps.clone())).collect(),
            api_journeys: started.map(|journey| journey.id.clone()).collect(),
            policies: set.policies.keys().cloned().collect(),
        };
        for document in documents {
            match &document.body {
                DocumentBody::Segment(segment) => {
                    names.segments.insert(segment.id.clone());
                }
                DocumentBody::Journey(journey) => {
                    let steps = journey.steps.iter().map(|step| step.id.clone()).collect();
                    names.journeys.insert(journey.id.clone(), steps);
                    if journey.entry.api == Some(true) {
                        names.api_journeys.insert(journey.id.clone());
                    }
                }
                DocumentBody::Policy(policy) => {
                    names.policies.insert(policy.id.clone());
                }
                _ => (),
            }
        }
        names
    }
}

#[cfg(test)]
mod tests {
    use baton_model::ids::DefinitionsVersion;

    use super::*;
    use crate::parse::parse;
    use crate::text::SourceText;

    const JOURNEYS: &str = "
{kind: Journey, id: child, category: transactional, entry: {api: true}, steps: [{id: done, exit: completed}]}
---
{kind: Journey, id: parent, category: transactional, entry: {event: Go},
 steps: [{id: go, start_journey: {journey: child, wait: until_exit}}]}";

    /// Otherwise a publish could accept a rule that does not compile when a node starts.
    #[test]
    fn compiled_documents_have_the_same_ids_as_their_text() {
        let documents = parse(&SourceText::new("journeys.yaml", JOURNEYS)).unwrap();
        let compiled = crate::publish(&documents, DefinitionsVersion(1), "400d".parse().unwrap()).unwrap();
        assert_eq!(DocumentIds::collect(&compiled, &[]), DocumentIds::collect(&Definitions::empty(), &documents));
    }
}
