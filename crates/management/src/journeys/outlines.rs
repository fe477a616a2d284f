//! Describes the published journeys and their steps for display. Every node has the documents, so no call is forwarded.

use std::sync::Arc;

use baton_api::not_found::no_journey;
use baton_jobs::string_or_empty;
use baton_journey::definitions::Definitions;
use baton_journey::goal::Goal;
use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::{JourneyStep, StepKind};
use baton_model::ids::DefinitionsVersion;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::text_id::JourneyId;
use baton_ports::errors::QueryError;
use baton_rpc::request::{check_workspace, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::{instant, profile};
use jiff::Timestamp;

use super::JourneyService;

impl JourneyService {
    pub(super) async fn outlines(
        &self,
        request: &pb::ListJourneysRequest,
    ) -> Result<pb::ListJourneysResponse, RpcError> {
        check_workspace(request.workspace)?;
        let only = parse_optional_id("journey", &request.journey, JourneyId::new)?;
        let version = (request.version != 0).then_some(DefinitionsVersion(request.version));
        let now = self.clock.now();
        let switches = self.system.kill_switches(now);
        let outlines = self.definitions.run_blocking(move |library, archive| {
            let newest = library.current();
            let outline = |journey: &Journey, since| outline(journey, since, newest, &switches, now);
            let journeys = if let Some(id) = &only {
                let versions = archive.journey_versions(id, newest.version)?.into_iter().map(version_to_pb).collect();
                journey_at(library, id, version).map(|(since, journey)| {
                    let steps = journey.steps.iter().map(|one| step(&journey, one)).collect();
                    vec![pb::Journey { steps, versions, ..outline(&journey, since) }]
                })
            } else {
                let all = |set: &Arc<Definitions>| {
                    set.journeys
                        .iter()
                        .map(|(id, journey)| outline(journey, library.last_changed(id, set.version)))
                        .collect()
                };
                definitions_at(library, version).map(all)
            };
            Ok(journeys.map(|journeys| pb::ListJourneysResponse { journeys, definitions_version: newest.version.0 }))
        });
        Ok(outlines.await.map_err(QueryError::internal)??)
    }

    /// A journey at a version, with the version that last changed it. Without a version it is the newest form, even of
    /// a deleted journey.
    pub(crate) async fn journey_at(
        &self,
        id: JourneyId,
        version: Option<DefinitionsVersion>,
    ) -> Result<(DefinitionsVersion, Arc<Journey>), QueryError> {
        self.definitions
            .run_blocking(move |library, _| Ok(journey_at(library, &id, version)))
            .await
            .map_err(QueryError::internal)?
    }
}

fn journey_at(
    library: &DefinitionsLibrary,
    id: &JourneyId,
    version: Option<DefinitionsVersion>,
) -> Result<(DefinitionsVersion, Arc<Journey>), QueryError> {
    let mut definitions = definitions_at(library, version)?;
    while let Some(deleted) = definitions.deletions.deleted.get(id) {
        definitions = definitions_at(library, Some(DefinitionsVersion(deleted.0 - 1)))?;
    }
    match definitions.journeys.get(id) {
        Some(journey) => Ok((library.last_changed(id, definitions.version), Arc::clone(journey))),
        None if library.current().has_ever_contained(id) => Err(QueryError::Invalid {
            field: "version",
            message: format!("`{id}` was published after version {}", definitions.version),
        }),
        None => Err(no_journey(library, id)),
    }
}

fn definitions_at(
    library: &DefinitionsLibrary,
    version: Option<DefinitionsVersion>,
) -> Result<&Arc<Definitions>, QueryError> {
    let Some(version) = version else { return Ok(library.current()) };
    library
        .load(version)
        .map_err(QueryError::internal)?
        .ok_or_else(|| QueryError::NotFound { what: "version", id: version.to_string() })
}

/// A journey without its steps and versions.
fn outline(
    journey: &Journey,
    since: DefinitionsVersion,
    newest: &Definitions,
    switches: &[KillSwitch],
    now: Timestamp,
) -> pb::Journey {
    let switch =
        switches.iter().find(|switch| matches!(&switch.scope, KillSwitchScope::Journey(id) if *id == journey.id));
    let state = match newest.journeys.get(&journey.id) {
        None => "deleted",
        Some(_) if switch.is_some() => "held",
        Some(published) if newest.has_ended(published, now) => "ended",
        Some(_) => "running",
    };
    pb::Journey {
        id: journey.id.to_string(),
        version: since.0,
        owner: string_or_empty(journey.owner.as_ref()),
        category: baton_wire::message::category(journey.category).to_owned(),
        entry: journey.describe_entry(),
        goal: string_or_empty(journey.goal.as_ref().map(Goal::name)),
        holdout: journey.holdout.share,
        hold: switch.map(|switch| profile::pause_to_pb(&switch.hold)),
        state: state.to_owned(),
        is_broadcast: journey.entry.broadcast().is_some(),
        steps: Vec::new(),
        versions: Vec::new(),
    }
}

fn step(journey: &Journey, step: &JourneyStep) -> pb::JourneyStep {
    let edges = journey.edges(step).into_iter();
    pb::JourneyStep {
        id: step.id.to_string(),
        name: string_or_empty(step.name.as_ref()),
        kind: step.kind.name().to_owned(),
        summary: step.describe(),
        template: if let StepKind::Message(message) = &step.kind {
            message.template.to_string()
        } else {
            String::new()
        },
        ways: edges.map(|edge| pb::JourneyWay { when: edge.when, to: string_or_empty(edge.to) }).collect(),
    }
}

fn version_to_pb((version, at): (DefinitionsVersion, Timestamp)) -> pb::JourneyVersion {
    pb::JourneyVersion { version: version.0, publish_time: Some(instant::to_pb(at)) }
}
