//! Who would get a message: a stretch of one shard at a time, as in a search.

use std::ops::ControlFlow;
use std::sync::Arc;

use baton_customer::{Environment, Prospect};
use baton_journey::step::StepKind;
use baton_model::ids::Epoch;
use baton_ports::gateway::{AskError, AudiencePage, AudienceRequest, ExplainSubject};
use baton_ports::record_store::Records;
use baton_storage::records::each_customer;

use super::explain::unpublished;
use super::search::STRETCH;
use super::{Gateway, unavailable, walk_shard};

impl Gateway {
    pub(super) async fn audience_in_shard(&self, request: AudienceRequest) -> Result<AudiencePage, AskError> {
        let AudienceRequest { journey, step, shard, after } = request;
        let served = self.shards.get(shard).ok_or_else(|| unavailable(shard, "it is not on this node"))?;
        let (library, settings, cluster, clock) =
            (self.definitions.newest(), self.decision_settings(), self.cluster, Arc::clone(&self.clock));
        let Some(journey) = library.current().journeys.get(&journey).cloned() else {
            return Err(unpublished(&library, &ExplainSubject::Journey(journey)));
        };
        let messages = || journey.steps.iter().filter(|step| matches!(step.kind, StepKind::Message(_)));
        let Some(step) = messages().find(|known| known.id == step).cloned() else {
            let known: Vec<_> = messages().map(|known| format!("`{}`", known.id)).collect();
            let message = if known.is_empty() {
                "the journey sends no message".to_owned()
            } else {
                format!("`{step}` sends no message: write {}", known.join(" or "))
            };
            return Err(AskError::Invalid { field: "step", message });
        };
        let walk = move |records: &dyn Records| {
            let environment =
                Environment { library: &library, cluster, settings: &settings, epoch: Epoch(0), at: clock.now() };
            let (began, mut page) = (clock.machine_now(), AudiencePage::default());
            each_customer(records, after.as_ref(), |mut customer| {
                if after.as_ref() == Some(customer.id()) {
                    return ControlFlow::Continue(());
                }
                let (prospects, reason) = match customer.prospect(&journey, &step, &environment) {
                    Prospect::Sent => (&mut page.sent, String::new()),
                    Prospect::Held(reason) => (&mut page.held, reason),
                    Prospect::NotSent(reason) => (&mut page.not_sent, reason),
                    Prospect::KeptOut(reason) => (&mut page.kept_out, reason),
                };
                prospects.entry(reason).or_default().add(1, 0.0, [customer.id().clone()]);
                page.after = (clock.machine_now().since(began) >= STRETCH).then(|| customer.id().clone());
                if page.after.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })?;
            Ok(page)
        };
        walk_shard(&served, walk).await
    }
}
