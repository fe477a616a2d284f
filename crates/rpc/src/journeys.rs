//! `baton.v1.JourneyService`: what journeys do and would do, and their end for one customer. The node that leads the customer's shard has
//! their life.

mod audience;
mod figures;
mod outlines;
mod stats;

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::decision::Tally;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{CorrelationKey, CustomerId, JourneyId, StepId};
use baton_ports::gateway::{
    DocumentSource, JourneyEnd, JourneyPreview, JourneyStats, Journeys, Preview, SimulateError, SimulatedDocuments,
    Simulation,
};
use baton_wire::decision;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use tonic::{Request, Response, Status};

use crate::deadline::{Deadline, WALK_MAX};
use crate::forward::fan_out::{Whom, whole};
use crate::forward::{Way, method};
use crate::page;
use crate::request::{RequestError, check_workspace, instant, note, optional, owner, wrong};
use crate::status::{Failure, answer};

/// The service.
pub(crate) struct JourneyService {
    pub(crate) journeys: Arc<dyn Journeys>,
    pub(crate) way: Way,
}

impl JourneyService {
    /// Where enrolments stand and what has become of them, in the whole cluster if this port forwards.
    pub(crate) async fn sums(
        &self,
        deadline: Deadline,
        request: &pb::GetStatsRequest,
    ) -> Result<pb::GetStatsResponse, Failure> {
        let journey = optional("journey", &request.journey, JourneyId::new)?;
        let here = async { Ok(stats_to_pb(deadline.bound(self.journeys.stats(journey)).await??)) };
        if !self.way.forwards() {
            return here.await;
        }
        let there = method!(JourneyServiceClient::get_stats);
        let parts = whole(self.way.ask_each(Whom::Leaders, deadline, request, here, there).await?)?;
        let (mut steps, mut versions) = (BTreeMap::new(), BTreeMap::new());
        for part in parts {
            for pb::StepStats { journey, version, step, live } in part.steps {
                *steps.entry((journey, version, step)).or_default() += live;
            }
            for pb::VersionStats { journey, version, entered, sent, goals, exited } in part.versions {
                *versions.entry((journey, version)).or_default() += Tally { entered, sent, goals, exited };
            }
        }
        let step = |((journey, version, step), live)| pb::StepStats { journey, version, step, live };
        let (steps, versions) = (steps.into_iter().map(step).collect(), versions.into_iter().map(version_to_pb));
        Ok(pb::GetStatsResponse { steps, versions: versions.collect() })
    }
}

#[tonic::async_trait]
impl pb::journey_service_server::JourneyService for JourneyService {
    async fn list(
        &self,
        request: Request<pb::ListJourneysRequest>,
    ) -> Result<Response<pb::ListJourneysResponse>, Status> {
        answer(self.outlines(request.get_ref())).await
    }

    async fn stats(&self, request: Request<pb::StatsRequest>) -> Result<Response<pb::StatsResponse>, Status> {
        answer(self.figures(request)).await
    }

    async fn get_audience(&self, request: Request<pb::GetAudienceRequest>) -> Result<Response<pb::Audience>, Status> {
        self.audience(request).await
    }

    async fn simulate(&self, request: Request<pb::SimulateRequest>) -> Result<Response<pb::SimulateResponse>, Status> {
        let here = |request: pb::SimulateRequest, customer: CustomerId, deadline: Deadline| async move {
            let (size, list) = (page::size(request.page_size)?, format!("simulation {customer}"));
            let after = page::place(&list, &request.page_token)?;
            let after = after.map(|place| place.parse().map_err(|_| page::invalid())).transpose()?.unwrap_or(0);
            let simulated =
                deadline.bound(self.journeys.simulate(parse(request, customer)?)).await?.map_err(failure)?;
            let end = simulated.records.len().min(after + size);
            let more = end < simulated.records.len();
            let decisions = simulated.records.iter().take(end).skip(after).map(decision::to_pb).collect();
            let next_page_token = if more { page::token(&list, &end.to_string()) } else { String::new() };
            Ok(pb::SimulateResponse { decisions, next_page_token, begins_late: simulated.begins_late })
        };
        self.way.ask_owner(request, here, method!(JourneyServiceClient::simulate)).await
    }

    async fn get_stats(&self, request: Request<pb::GetStatsRequest>) -> Result<Response<pb::GetStatsResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
            self.way.check_leads(request.metadata())?;
            check_workspace(request.get_ref().workspace)?;
            self.sums(deadline, request.get_ref()).await
        })
        .await
    }

    async fn preview(&self, request: Request<pb::PreviewRequest>) -> Result<Response<pb::PreviewResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
            self.way.check_leads(request.metadata())?;
            let files = request.get_ref().files.clone().into_iter();
            let sources = files.map(|pb::DocumentFile { name, text }| DocumentSource { name, text }).collect();
            let here = async {
                let preview = deadline.bound(self.journeys.preview(sources)).await?.map_err(failure)?;
                Ok(preview_to_pb(preview))
            };
            if !self.way.forwards() {
                return here.await;
            }
            let there = method!(JourneyServiceClient::preview);
            let parts = whole(self.way.ask_each(Whom::Leaders, deadline, request.get_ref(), here, there).await?)?;
            Ok(sum(parts))
        })
        .await
    }

    async fn end_journey(
        &self,
        request: Request<pb::EndJourneyRequest>,
    ) -> Result<Response<pb::EndJourneyResponse>, Status> {
        let here = |request, customer, deadline: Deadline| async move {
            let ended = deadline.bound(self.journeys.end(parse_end(request, customer)?)).await??;
            Ok(pb::EndJourneyResponse { enrolments: ended.iter().map(ToString::to_string).collect() })
        };
        self.way.ask_owner(request, here, method!(JourneyServiceClient::end_journey)).await
    }
}

fn parse_end(request: pb::EndJourneyRequest, customer: CustomerId) -> Result<JourneyEnd, RequestError> {
    let pb::EndJourneyRequest { journey, key, by, reason, .. } = request;
    Ok(JourneyEnd {
        customer,
        journey: JourneyId::new(&journey).map_err(|error| wrong("journey", error))?,
        key: optional("key", &key, CorrelationKey::new)?,
        by: owner(&by)?,
        reason: note(reason)?,
    })
}

fn version_to_pb(((journey, version), tally): ((String, u64), Tally)) -> pb::VersionStats {
    let Tally { entered, sent, goals, exited } = tally;
    pb::VersionStats { journey, version, entered, sent, goals, exited }
}

fn stats_to_pb(stats: JourneyStats) -> pb::GetStatsResponse {
    let step = |((journey, version, step), live): ((JourneyId, DefinitionsVersion, StepId), u64)| pb::StepStats {
        journey: journey.to_string(),
        version: version.0,
        step: step.to_string(),
        live,
    };
    let versions = stats.tallies.into_iter();
    let versions = versions.map(|((journey, version), tally)| version_to_pb(((journey.to_string(), version.0), tally)));
    pb::GetStatsResponse { steps: stats.steps.into_iter().map(step).collect(), versions: versions.collect() }
}

fn preview_to_pb(preview: Preview) -> pb::PreviewResponse {
    let journey = |(journey, preview): (JourneyId, JourneyPreview)| {
        let JourneyPreview { stay, go_on, exit, enter, send } = preview;
        pb::JourneyPreview { journey: journey.to_string(), stay, r#move: go_on, exit, enter, send }
    };
    pb::PreviewResponse { journeys: preview.into_iter().map(journey).collect() }
}

/// The sums over all nodes.
fn sum(parts: Vec<pb::PreviewResponse>) -> pb::PreviewResponse {
    let mut total: BTreeMap<String, pb::JourneyPreview> = BTreeMap::new();
    for part in parts.into_iter().flat_map(|part| part.journeys) {
        let known = total.entry(part.journey.clone()).or_default();
        *known = pb::JourneyPreview {
            journey: part.journey,
            stay: known.stay + part.stay,
            r#move: known.r#move + part.r#move,
            exit: known.exit + part.exit,
            enter: known.enter + part.enter,
            send: known.send + part.send,
        };
    }
    pb::PreviewResponse { journeys: total.into_values().collect() }
}

/// As calls say it.
pub(crate) fn failure(error: SimulateError) -> Failure {
    match error {
        SimulateError::Ask(error) => error.into(),
        SimulateError::Documents(error) => error.into(),
    }
}

fn parse(request: pb::SimulateRequest, customer: CustomerId) -> Result<Simulation, RequestError> {
    let pb::SimulateRequest { events, files, version, as_decided, until, .. } = request;
    let documents = if as_decided {
        if !events.is_empty() || !files.is_empty() || version != 0 {
            return Err(wrong("as_decided", "leaves no choice: leave `events`, `files` and `version` out"));
        }
        SimulatedDocuments::OfThen
    } else {
        let version = (version != 0).then_some(DefinitionsVersion(version));
        let source = |pb::DocumentFile { name, text }| DocumentSource { name, text };
        SimulatedDocuments::Changed { version, sources: files.into_iter().map(source).collect() }
    };
    let mut parsed = Vec::with_capacity(events.len());
    for (index, event) in events.into_iter().enumerate() {
        let fault = |what: String| wrong("events", format!("[{index}].{what}"));
        let event = CustomerEvent::try_from(event).map_err(|error| fault(error.to_string()))?;
        if event.customer != customer {
            return Err(fault(format!("customer_id: is `{}`: write `{customer}`", event.customer)));
        }
        if event.event.timestamp.is_none() {
            return Err(fault("timestamp: is missing: write when it happens, RFC 3339".to_owned()));
        }
        parsed.push(event.event);
    }
    Ok(Simulation { customer, events: parsed, documents, until: instant("until", until)? })
}
