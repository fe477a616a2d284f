//! The published journeys, for people to look at.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_journey::library::Library;
use baton_journey::step::{Step, StepKind};
use baton_model::ids::DefinitionsVersion;
use baton_model::kill_switch::Scope;
use baton_model::text_id::JourneyId;
use baton_ports::gateway::{AskError, ExplainSubject, JourneyState, JourneyView, Outlines, StepView};

use super::Gateway;
use super::explain::unpublished;

mod ended;

impl Gateway {
    pub(super) async fn outlines_at(
        &self,
        only: Option<JourneyId>,
        version: Option<DefinitionsVersion>,
    ) -> Result<Outlines, AskError> {
        let (switches, now) = (self.kill_switches(), self.clock.now());
        let outlines = self.definitions.blocking(move |library, archive| {
            let newest = library.current();
            let view = |journey: &Journey, since| JourneyView {
                id: journey.id.clone(),
                version: since,
                owner: journey.owner.clone(),
                category: journey.category,
                entry: journey.entry_in_words(),
                goal: journey.goal.as_ref().map(|goal| goal.pattern.event.clone()),
                holdout: journey.holdout,
                hold: switches
                    .iter()
                    .find(|switch| matches!(&switch.scope, Scope::Journey(id) if *id == journey.id))
                    .map(|switch| switch.hold.clone()),
                state: match newest.journeys.get(&journey.id) {
                    Some(published) if ended::has_ended(published, now) => JourneyState::Ended,
                    Some(_) => JourneyState::Running,
                    None => JourneyState::Deleted,
                },
                steps: Vec::new(),
                versions: Vec::new(),
            };
            let journeys = if let Some(id) = &only {
                let versions = archive.journey_versions(id, newest.version)?;
                journey_at(library, id, version).map(|(since, journey)| {
                    let steps = journey.steps.iter().map(|step| step_view(&journey, step)).collect();
                    vec![JourneyView { steps, versions, ..view(&journey, since) }]
                })
            } else {
                let all = |set: &Arc<Definitions>| {
                    set.journeys.iter().map(|(id, journey)| view(journey, library.since(id, set.version))).collect()
                };
                definitions_at(library, version).map(all)
            };
            Ok(journeys.map(|journeys| Outlines { journeys, newest: newest.version }))
        });
        outlines.await.map_err(internal)?
    }

    /// A journey at a version, with the version that last changed it. Without a version it is the newest form, even of a deleted journey.
    pub(super) async fn journey_at(
        &self,
        id: JourneyId,
        version: Option<DefinitionsVersion>,
    ) -> Result<(DefinitionsVersion, Arc<Journey>), AskError> {
        self.definitions.blocking(move |library, _| Ok(journey_at(library, &id, version))).await.map_err(internal)?
    }
}

fn journey_at(
    library: &Library,
    id: &JourneyId,
    version: Option<DefinitionsVersion>,
) -> Result<(DefinitionsVersion, Arc<Journey>), AskError> {
    let mut definitions = definitions_at(library, version)?;
    while let Some(deleted) = definitions.deletions.deleted.get(id) {
        definitions = definitions_at(library, Some(DefinitionsVersion(deleted.0 - 1)))?;
    }
    match definitions.journeys.get(id) {
        Some(journey) => Ok((library.since(id, definitions.version), Arc::clone(journey))),
        None if library.current().knows(id) => Err(AskError::Invalid {
            field: "version",
            message: format!("`{id}` was published after version {}", definitions.version),
        }),
        None => Err(unpublished(library, &ExplainSubject::Journey(id.clone()))),
    }
}

fn definitions_at(library: &Library, version: Option<DefinitionsVersion>) -> Result<&Arc<Definitions>, AskError> {
    let Some(version) = version else { return Ok(library.current()) };
    library
        .load(version)
        .map_err(internal)?
        .ok_or_else(|| AskError::NotFound { what: "version", id: version.to_string() })
}

pub(super) fn internal(error: impl std::fmt::Display) -> AskError {
    AskError::Internal { detail: error.to_string() }
}

fn step_view(journey: &Journey, step: &Step) -> StepView {
    StepView {
        id: step.id.clone(),
        name: step.name.clone(),
        kind: step.kind.name(),
        summary: step.in_words(),
        template: if let StepKind::Message(message) = &step.kind { Some(message.template.clone()) } else { None },
        ways: journey.ways(step).into_iter().map(|way| (way.when, way.to)).collect(),
    }
}
