//! The published journeys. Every node has them.

use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::JourneyId;
use baton_ports::gateway::{JourneyState, JourneyView, Outlines, StepView};
use baton_wire::pb::v1 as pb;
use baton_wire::{instant, profile};

use super::JourneyService;
use crate::request::{check_workspace, optional};
use crate::status::Failure;

impl JourneyService {
    pub(super) async fn outlines(
        &self,
        request: &pb::ListJourneysRequest,
    ) -> Result<pb::ListJourneysResponse, Failure> {
        check_workspace(request.workspace)?;
        let journey = optional("journey", &request.journey, JourneyId::new)?;
        let version = (request.version != 0).then_some(DefinitionsVersion(request.version));
        let Outlines { journeys, newest } = self.journeys.outlines(journey, version).await?;
        Ok(pb::ListJourneysResponse {
            journeys: journeys.into_iter().map(to_pb).collect(),
            definitions_version: newest.0,
        })
    }
}

fn to_pb(view: JourneyView) -> pb::Journey {
    let JourneyView { id, version, owner, category, entry, goal, holdout, hold, state, steps, versions } = view;
    let state = match state {
        JourneyState::Deleted => "deleted",
        _ if hold.is_some() => "held",
        JourneyState::Ended => "ended",
        JourneyState::Running => "running",
    };
    let published = |(version, at): (DefinitionsVersion, _)| pb::JourneyVersion {
        version: version.0,
        publish_time: Some(instant::to_pb(at)),
    };
    pb::Journey {
        id: id.to_string(),
        version: version.0,
        owner: text(owner),
        category: baton_wire::message::category(category).to_owned(),
        entry,
        goal: text(goal),
        holdout,
        hold: hold.as_ref().map(profile::pause_to_pb),
        state: state.to_owned(),
        steps: steps.into_iter().map(step_to_pb).collect(),
        versions: versions.into_iter().map(published).collect(),
    }
}

fn step_to_pb(StepView { id, name, kind, summary, template, ways }: StepView) -> pb::JourneyStep {
    let ways = ways.into_iter().map(|(when, to)| pb::JourneyWay { when, to: text(to) }).collect();
    pb::JourneyStep {
        id: id.to_string(),
        name: text(name),
        kind: kind.to_owned(),
        summary,
        template: text(template),
        ways,
    }
}

/// Nothing is an empty text.
pub(super) fn text(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
