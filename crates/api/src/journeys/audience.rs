//! Who would get a message, one part of a shard per call. The token of a page has what was found so far, and who was looked at last.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use baton_customer::{Command, Environment, Prospect};
use baton_journey::step::StepKind;
use baton_model::format::Format;
use baton_model::ids::ShardId;
use baton_model::text_id::{CustomerId, JourneyId, StepId};
use baton_ports::errors::AskError;
use baton_ports::record_store::Records;
use baton_rpc::request::{RequestError, check_workspace, wrong};
use baton_rpc::status::Failure;
use baton_rpc::{method, page};
use baton_stats::Sum;
use baton_storage::records::each_customer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_worker::customers::World;
use tonic::{Request, Response, Status};

use super::JourneyService;
use super::rows::{add_counts, count};
use crate::SCAN_MAX;
use crate::missing::no_journey;

/// A token names customers only while it stays short enough for an address.
const NAMED_BYTES_MAX: usize = 1_500;

/// The counts of a token: reason, count and customers, in the order of the answer's fields.
type Found = [Vec<(String, u64, Vec<String>)>; 4];

/// Which message, and where to look.
struct AudienceRequest {
    /// The journey.
    journey: JourneyId,
    /// Its message step.
    step: StepId,
    /// The shard.
    shard: ShardId,
    /// Who was looked at last.
    after: Option<CustomerId>,
}

/// Customers by reason.
type Prospects = BTreeMap<String, Sum>;

/// What would become of the message, for a part of a shard.
#[derive(Default)]
struct AudiencePage {
    /// It would go out; the reason is empty.
    sent: Prospects,
    /// It would wait.
    held: Prospects,
    /// It would not go out.
    not_sent: Prospects,
    /// The journey would not let them in.
    kept_out: Prospects,
    /// Who was looked at last, unless the shard has no more.
    after: Option<CustomerId>,
}

impl JourneyService {
    pub(super) async fn audience(
        &self,
        request: Request<pb::GetAudienceRequest>,
    ) -> Result<Response<pb::Audience>, Status> {
        let shard_count = u32::try_from(self.forwarder.routing.shards().len()).unwrap_or(u32::MAX);
        let list = format!("audience {}\0{}", request.get_ref().journey, request.get_ref().step);
        let (asked, found) = parse(request.get_ref(), &list, shard_count).map_err(Failure::from)?;
        let shard = asked.shard;
        if !request.get_ref().files.is_empty() {
            self.system.check_format(Format::BROADCASTS).map_err(Failure::from)?;
        }
        let here = |pb::GetAudienceRequest { files, .. }| async move {
            let world = if files.is_empty() { self.customers.world() } else { self.world_with(&files).await? };
            let AudiencePage { sent, held, not_sent, kept_out, after } = self.audience_in_shard(asked, world).await?;
            let restored = |(name, count, customer_ids)| pb::Count { name, count, customer_ids, to: String::new() };
            let mut all = found.map(|counts| counts.into_iter().map(restored).collect::<Vec<_>>());
            for (counts, more) in all.iter_mut().zip([sent, held, not_sent, kept_out]) {
                add_counts(counts, more.into_iter().map(|(reason, sum)| count(reason, &sum)));
            }
            let searched_shards = shard.0 + u32::from(after.is_none());
            let place = place(searched_shards, after.as_ref(), &all);
            let next_page_token =
                if searched_shards < shard_count { page::token(&list, &place) } else { String::new() };
            let [sent, held, not_sent, kept_out] = all;
            Ok(pb::Audience { sent, held, not_sent, kept_out, next_page_token, searched_shards, shard_count })
        };
        self.forwarder.ask_leader(shard, request, here, method!(JourneyServiceClient::get_audience)).await
    }

    async fn audience_in_shard(&self, request: AudienceRequest, world: World) -> Result<AudiencePage, AskError> {
        let AudienceRequest { journey, step, shard, after } = request;
        let served = self.customers.served(shard)?;
        let clock = Arc::clone(&self.clock);
        let Some(journey) = world.library.current().journeys.get(&journey).cloned() else {
            return Err(no_journey(&world.library, &journey));
        };
        let messages = || journey.steps.iter().filter(|step| matches!(step.kind, StepKind::Message(_)));
        let Some(step) = messages().find(|known| known.id == step).cloned() else {
            let known: Vec<_> = messages().map(|known| format!("`{}`", known.id)).collect();
            let message = if known.is_empty() {
                "the journey has no step that sends a message".to_owned()
            } else {
                format!("`{step}` does not send a message: expected {}", known.join(" or "))
            };
            return Err(AskError::Invalid { field: "step", message });
        };
        let walk = move |records: &dyn Records| {
            let environment = Environment { at: clock.now(), ..world.environment() };
            let (began, mut page) = (clock.machine_now(), AudiencePage::default());
            each_customer(records, after.as_ref(), |mut customer| {
                if after.as_ref() == Some(customer.id()) || customer.is_alias() {
                    return ControlFlow::Continue(());
                }
                // New documents can change the customer's segments and schedules. This decision is not stored.
                if customer.sections().head.version != environment.library.current().version {
                    customer.apply(Command::Adopt, &environment);
                }
                let (prospects, reason) = match customer.prospect(&journey, &step, &environment) {
                    Prospect::Sent => (&mut page.sent, String::new()),
                    Prospect::Held(reason) => (&mut page.held, reason),
                    Prospect::NotSent(reason) => (&mut page.not_sent, reason),
                    Prospect::KeptOut(reason) => (&mut page.kept_out, reason),
                };
                prospects.entry(reason).or_default().add(1, 0.0, [customer.id().clone()]);
                page.after = (clock.machine_now().since(began) >= SCAN_MAX).then(|| customer.id().clone());
                if page.after.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            Ok(page)
        };
        served.walk(walk).await
    }
}

fn place(shard: u32, after: Option<&CustomerId>, all: &[Vec<pb::Count>; 4]) -> String {
    let mut named = 0;
    let mut kept = |count: &pb::Count| {
        let has_room = |id: &&String| {
            named += id.len();
            named <= NAMED_BYTES_MAX
        };
        (count.name.clone(), count.count, count.customer_ids.iter().take_while(has_room).cloned().collect())
    };
    let found: Found = all.each_ref().map(|counts| counts.iter().map(&mut kept).collect());
    serde_json::json!([shard, after, found]).to_string()
}

fn parse(
    request: &pb::GetAudienceRequest,
    list: &str,
    shard_count: u32,
) -> Result<(AudienceRequest, Found), RequestError> {
    check_workspace(request.workspace)?;
    let journey = JourneyId::new(&request.journey).map_err(|error| wrong("journey", error))?;
    let step = StepId::new(&request.step).map_err(|error| wrong("step", error))?;
    let place = page::place(list, &request.page_token)?.map(|place| serde_json::from_str(&place));
    let (shard, after, found): (u32, _, Found) = place.transpose().map_err(|_| page::invalid())?.unwrap_or_default();
    if shard >= shard_count.max(1) {
        return Err(page::invalid());
    }
    Ok((AudienceRequest { journey, step, shard: ShardId(shard), after }, found))
}
