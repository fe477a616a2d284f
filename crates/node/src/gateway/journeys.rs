//! What journeys do, and would do.

use std::ops::ControlFlow;
use std::sync::Arc;

use baton_customer::replay::{Documents, Recorded, carried, replay};
use baton_customer::{Answer, Carried, Command, Customer, Environment, Settings};
use baton_figures::Query;
use baton_journey::library::Library;
use baton_model::decision::{SendFate, Verdict};
use baton_model::format::Format;
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch};
use baton_model::send::Send as SendRecord;
use baton_model::text_id::{CustomerId, JourneyId};
use baton_model::time::saturating_add;
use baton_ports::gateway::{
    AskError, AudiencePage, AudienceRequest, DocumentSource, ExplainSubject, FiguresView, JourneyEnd, JourneyPreview,
    JourneyStats, Journeys, Outlines, Preview, SimulateError, Simulated, SimulatedDocuments, Simulation, StepCounts,
};
use baton_ports::record_store::Records;
use baton_storage::records::{each_customer, each_without_past, inputs, tallies};
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};

use super::explain::unpublished;
use super::figures::waiting;
use super::{Gateway, read_shard, walk_shard};
use crate::shards::ServedShard;

impl Journeys for Gateway {
    fn stats(&self, journey: Option<JourneyId>) -> BoxFuture<'_, Result<JourneyStats, AskError>> {
        let stats = async move {
            let mut stats = JourneyStats::default();
            for served in self.led() {
                for (step, live) in self.standing(&served, journey.clone()).await? {
                    *stats.steps.entry(step).or_default() += live;
                }
                let counted = read_shard(served.shard, &served, |records| tallies(records)).await?;
                for (version, tally) in counted {
                    if journey.as_ref().is_none_or(|journey| *journey == version.0) {
                        *stats.tallies.entry(version).or_default() += tally;
                    }
                }
            }
            Ok(stats)
        };
        stats.boxed()
    }

    fn outlines(
        &self,
        journey: Option<JourneyId>,
        version: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<Outlines, AskError>> {
        self.outlines_at(journey, version).boxed()
    }

    fn figures(&self, query: Query) -> BoxFuture<'_, Result<FiguresView, AskError>> {
        self.led_figures(query).boxed()
    }

    fn audience(&self, request: AudienceRequest) -> BoxFuture<'_, Result<AudiencePage, AskError>> {
        self.audience_in_shard(request).boxed()
    }

    fn preview(&self, sources: Vec<DocumentSource>) -> BoxFuture<'_, Result<Preview, SimulateError>> {
        let preview = async move {
            let mut library = Library::clone(&self.definitions.newest());
            library.insert(self.definitions.changed(None, &sources).await?);
            let (settings, cluster, at) = (self.decision_settings(), self.cluster, self.clock.now());
            let world = Arc::new((library, settings));
            let look = move |mut customer: Customer, preview: &mut Preview| {
                let (library, settings) = &*world;
                let environment = Environment { library, cluster, settings, epoch: Epoch(0), at };
                preview_of(&mut customer, &environment, preview);
            };
            let mut total = Preview::new();
            self.each_led(look, |preview| add(&mut total, preview)).await?;
            Ok(total)
        };
        preview.boxed()
    }

    fn simulate(&self, simulation: Simulation) -> BoxFuture<'_, Result<Simulated, SimulateError>> {
        let Simulation { customer, events, documents, until } = simulation;
        let simulate = async move {
            let documents = match documents {
                SimulatedDocuments::OfThen => Documents::OfThen(self.definitions.newest()),
                SimulatedDocuments::Changed { version, sources } => {
                    Documents::Instead(self.definitions.changed(version, &sources).await?)
                }
            };
            let recorded =
                if events.is_empty() { self.recorded(&customer).await? } else { Recorded::of_events(customer, events) };
            Ok(self.live_again(recorded, documents, until.unwrap_or_else(|| self.clock.now())).await?)
        };
        simulate.boxed()
    }

    fn end(&self, end: JourneyEnd) -> BoxFuture<'_, Result<Vec<EnrolmentId>, AskError>> {
        let JourneyEnd { customer, journey, key, by, reason } = end;
        let end = async move {
            self.check_format(Format::SUPPORT_ACTS)?;
            let known = self.customer(&customer).await?;
            let is_in = known.sections().enrolments.live.values().any(|one| one.journey == journey);
            let library = self.definitions.newest();
            if !is_in && !library.current().knows(&journey) {
                return Err(unpublished(&library, &ExplainSubject::Journey(journey)));
            }
            match self.command(customer, Command::EndJourney { journey, key, by, reason }).await? {
                Answer::Ended(enrolments) => Ok(enrolments),
                Answer::Unknown => Ok(Vec::new()),
                other => Err(AskError::Internal { detail: format!("the command was answered {other:?}") }),
            }
        };
        end.boxed()
    }
}

/// The timers of a decision are due so much after it at the earliest.
const AT_ONCE: SignedDuration = SignedDuration::from_millis(1);

/// A customer as a publish would find them.
fn preview_of(customer: &mut Customer, environment: &Environment<'_>, preview: &mut Preview) {
    let version = environment.library.current().version;
    let live = |customer: &Customer| -> Vec<JourneyId> {
        let live = customer.sections().enrolments.live.values().filter(|enrolment| enrolment.version < version);
        live.map(|enrolment| enrolment.journey.clone()).collect()
    };
    // What is due at once belongs to it.
    let at_once = Environment { at: saturating_add(environment.at, AT_ONCE), ..*environment };
    let decisions = [(Command::Adopt, environment), (Command::Wake, &at_once)];
    let decisions = decisions.map(|(command, environment)| customer.apply(command, environment));
    for record in decisions.into_iter().flat_map(|decision| decision.records) {
        let mut of = |journey: &JourneyId, count: fn(&mut JourneyPreview) -> &mut u64| {
            *count(preview.entry(journey.clone()).or_default()) += 1;
        };
        match &record.verdict {
            Verdict::Followed { enrolled, .. } => of(&enrolled.journey, |preview| &mut preview.go_on),
            Verdict::Exited { enrolled, .. } => of(&enrolled.journey, |preview| &mut preview.exit),
            Verdict::Entered(enrolled) => of(&enrolled.journey, |preview| &mut preview.enter),
            Verdict::Send { enrolled, fate: SendFate::Released, .. } => {
                of(&enrolled.journey, |preview| &mut preview.send);
            }
            _ => {}
        }
    }
    for journey in live(customer) {
        preview.entry(journey).or_default().stay += 1;
    }
}

impl Gateway {
    /// Where the enrolments of a shard stand: as its gauges say, or else its customers.
    async fn standing(&self, served: &ServedShard, only: Option<JourneyId>) -> Result<StepCounts, AskError> {
        let (library, wanted) = (self.definitions.newest(), only.clone());
        if let Some(counted) =
            read_shard(served.shard, served, move |records| waiting(records, wanted.as_ref())).await?
        {
            return Ok(counted);
        }
        let walk = move |records: &dyn Records| {
            let mut counts = StepCounts::new();
            each_without_past(records, None, |customer| {
                let live = customer.sections().enrolments.live.values();
                for one in live.filter(|one| only.as_ref().is_none_or(|only| *only == one.journey)) {
                    let since = library.since(&one.journey, one.version);
                    *counts.entry((one.journey.clone(), since, one.position.step.clone())).or_default() += 1;
                }
                ControlFlow::Continue(())
            })?;
            Ok(counts)
        };
        walk_shard(served, walk).await
    }

    /// Looks at every customer that this node leads.
    async fn each_led<T: Default + Send + 'static>(
        &self,
        look: impl Fn(Customer, &mut T) + Clone + Send + 'static,
        mut merge: impl FnMut(T),
    ) -> Result<(), AskError> {
        for served in self.led() {
            let look = look.clone();
            let walk = move |records: &dyn Records| {
                let mut found = T::default();
                each_customer(records, None, |customer| {
                    look(customer, &mut found);
                    ControlFlow::Continue(())
                })?;
                Ok(found)
            };
            merge(walk_shard(&served, walk).await?);
        }
        Ok(())
    }

    /// What is decided when a life happens again.
    async fn live_again(
        &self,
        recorded: Recorded,
        documents: Documents,
        until: Timestamp,
    ) -> Result<Simulated, AskError> {
        let begins_late = recorded.inputs.first().is_some_and(|first| first.number > InputNumber(1));
        let settings = without_holds(self.decision_settings());
        let cluster = self.cluster;
        let live = move || replay(recorded, documents, cluster, &settings, until);
        // Thousands of decisions, and nobody else on these threads.
        let records = tokio::task::spawn_blocking(live).await;
        let records = records.map_err(|error| AskError::Internal { detail: error.to_string() })?;
        let records = records.map_err(|error| AskError::Invalid { field: "until", message: error.to_string() })?;
        Ok(Simulated { records, begins_late })
    }

    /// What was decided about a customer until then, under the documents of then.
    pub(super) async fn decided_until(&self, customer: &CustomerId, until: Timestamp) -> Result<Simulated, AskError> {
        let recorded = self.recorded(customer).await?;
        self.live_again(recorded, Documents::OfThen(self.definitions.newest()), until).await
    }

    /// What a message was written from; `None` if nobody knows any more.
    pub(super) async fn carried(&self, customer: Customer, send: SendRecord) -> Result<Option<Carried>, AskError> {
        let recorded = self.recorded(customer.id()).await?;
        let settings = without_holds(self.decision_settings());
        let (cluster, library) = (self.cluster, self.definitions.newest());
        let look = move || carried(&customer, &send, recorded, library, cluster, &settings);
        // Thousands of decisions, and nobody else on these threads.
        let found = tokio::task::spawn_blocking(look).await;
        let found = found.map_err(|error| AskError::Internal { detail: error.to_string() })?;
        // More than can be gone through again: nobody knows.
        Ok(found.unwrap_or_default())
    }

    /// Everything that is kept of what happened to a customer.
    pub(super) async fn recorded(&self, customer: &CustomerId) -> Result<Recorded, AskError> {
        let id = customer.clone();
        let mut rows = self.read(customer, move |records| inputs(records, &id, u64::MAX, usize::MAX)).await?;
        if rows.is_empty() {
            return Err(AskError::NotFound { what: "customer", id: customer.to_string() });
        }
        rows.reverse();
        Ok(Recorded { customer: customer.clone(), inputs: rows })
    }
}

fn add(total: &mut Preview, part: Preview) {
    for (journey, JourneyPreview { stay, go_on, exit, enter, send }) in part {
        let known = total.entry(journey).or_default();
        known.stay += stay;
        known.go_on += go_on;
        known.exit += exit;
        known.enter += enter;
        known.send += send;
    }
}

/// What is held now says nothing of what was held then.
pub(super) fn without_holds(settings: Settings) -> Settings {
    let none = Settings::default();
    Settings {
        cluster_hold: none.cluster_hold,
        journey_holds: none.journey_holds,
        channel_holds: none.channel_holds,
        lifted_holds: none.lifted_holds,
        ..settings
    }
}
