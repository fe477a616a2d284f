//! What publishing documents would do to customers, by journey.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_customer::{Customer, CustomerCommand, DecisionEnvironment};
use baton_journey::library::DefinitionsLibrary;
use baton_model::decision::{DecisionOutcome, SendStatusChange};
use baton_model::text_id::JourneyId;
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_worker::customers::EnvironmentSnapshot;
use jiff::SignedDuration;

use super::JourneyService;
use crate::sample;

type Previews = BTreeMap<String, pb::JourneyPreview>;

/// The shortest time between a decision and a timer that it arms.
const TIMER_DELAY_MIN: SignedDuration = SignedDuration::from_millis(1);

impl JourneyService {
    pub(crate) async fn preview_across_shards(
        &self,
        deadline: CallDeadline,
        request: &pb::PreviewRequest,
    ) -> Result<pb::PreviewResponse, RpcError> {
        let here = self.preview_here(&request.files, request.sample_size);
        let there = method!(JourneyServiceClient::preview);
        self.forwarder.query_all_leaders(deadline, request, here, there, |parts| Ok(sum(parts))).await
    }

    /// Returns the environment that decisions would have if the files were published.
    pub(crate) async fn snapshot_with_drafts(
        &self,
        files: &[pb::DocumentFile],
    ) -> Result<EnvironmentSnapshot, RpcError> {
        let mut library = DefinitionsLibrary::clone(&self.definitions.newest());
        library.insert(self.definitions.draft(files).await?);
        Ok(EnvironmentSnapshot { library: Arc::new(library), ..self.customers.environment_snapshot() })
    }

    async fn preview_here(
        &self,
        files: &[pb::DocumentFile],
        sample_size: u32,
    ) -> Result<pb::PreviewResponse, RpcError> {
        let snapshot = self.snapshot_with_drafts(files).await?;
        let scan_shard = move |records: &dyn Records| {
            let mut found = Previews::new();
            let sample = sample::visit(records, sample_size, |customer| {
                preview_customer(customer, &snapshot.environment(), &mut found);
            })?;
            let journeys = found.into_iter().map(|(journey, it)| pb::JourneyPreview { journey, ..it }).collect();
            Ok(pb::PreviewResponse { journeys, sample, counts_withheld: false })
        };
        Ok(sum(self.customers.scan_led(scan_shard).await?))
    }
}

/// Applies the new documents to a customer, and adds the effects to `preview`.
fn preview_customer(customer: &mut Customer, environment: &DecisionEnvironment<'_>, preview: &mut Previews) {
    let version = environment.library.current().version;
    let live = |customer: &Customer| -> Vec<JourneyId> {
        let live = customer.sections().enrolments.live.values().filter(|enrolment| enrolment.version < version);
        live.map(|enrolment| enrolment.journey.clone()).collect()
    };
    // Timers that are due immediately count as effects of the publish.
    let at_once = DecisionEnvironment { at: saturating_add(environment.at, TIMER_DELAY_MIN), ..*environment };
    let decisions = [(CustomerCommand::Adopt, environment), (CustomerCommand::Wake, &at_once)];
    let decisions = decisions.map(|(command, environment)| customer.apply(command, environment));
    for record in decisions.into_iter().flat_map(|decision| decision.records) {
        let mut of = |journey: &JourneyId, count: fn(&mut pb::JourneyPreview) -> &mut u64| {
            *count(preview.entry(journey.to_string()).or_default()) += 1;
        };
        match &record.verdict {
            DecisionOutcome::Followed { enrolled, .. } => of(&enrolled.journey, |preview| &mut preview.r#move),
            DecisionOutcome::Exited { enrolled, .. } => of(&enrolled.journey, |preview| &mut preview.exit),
            DecisionOutcome::Entered(enrolled) => of(&enrolled.journey, |preview| &mut preview.enter),
            DecisionOutcome::Send { enrolled, fate: SendStatusChange::Released, .. } => {
                of(&enrolled.journey, |preview| &mut preview.send);
            }
            _ => {}
        }
    }
    for journey in live(customer) {
        preview.entry(journey.to_string()).or_default().stay += 1;
    }
}

/// The sums over shards or nodes.
fn sum(parts: Vec<pb::PreviewResponse>) -> pb::PreviewResponse {
    let mut total = Previews::new();
    let sample = sample::sum(parts.iter().map(|part| part.sample));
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
    pb::PreviewResponse { journeys: total.into_values().collect(), sample, counts_withheld: false }
}
