//! The fixture of the shard tests: one real shard actor with a fake replica, clock and provider. Tests move time by
//! hand, inspect the recorded delivery attempts, and poll for the conditions that they expect.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock};
use std::time::{Duration, Instant};

use baton_customer::{Customer, CustomerCommand, DecisionEnvironment, DecisionSettings};
use baton_journey::definitions::Definitions;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::budget::BudgetCharge;
use baton_model::erasure::ErasureId;
use baton_model::event::{Event, EventKind};
use baton_model::form_link::FormLink;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, NodeId, SendId, ShardId};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::Reason;
use baton_model::send::Category;
use baton_model::suppression::CanonicalAddress;
use baton_model::text_id::{ChannelId, CustomerId, EventName, MessageId, TopicId};
use baton_model::value::{EncodedFields, Fields};
use baton_ports::attempts::{OtherReplicas, RemoteAttempts};
use baton_ports::budgets::{BudgetError, Budgets};
use baton_ports::channel::{
    DeliveryAttempt, MessageRenderer, ProviderOutcome, RenderError, RenderRequest, RenderedMessage, ShortMessage,
};
use baton_ports::clock::{Clock, MachineTime};
use baton_ports::courier::{AdmissionBlocker, AttemptReport, Courier, ProviderAdmission, ScreeningInput};
use baton_ports::erasure::ErasureIds;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::replica::ReplicaLeadership;
use baton_storage::records;
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::runtime::Runtime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinHandle;

use super::replica::FakeReplica;
use crate::{ActorObserver, ActorsConfig, Arbiters, CustomerMemory, ShardHandle, ShardLimit, ShardPorts};

/// The default documents: a journey that sends one message on `Signed Up`, and another after a day.
pub(super) const DOCUMENTS: &str = "kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: Hello
text: Hello
---
kind: Journey
id: greetings
category: transactional
entry: {event: Signed Up}
steps:
  - {id: now, message: {channel: app, template: note}}
  - {id: wait, delay: {for: 1d}}
  - {id: later, message: {channel: app, template: note}}
";

/// The clock's time at the start of every test.
pub(super) const START: &str = "2024-01-08T09:00:00Z";

/// How long a test waits for a condition before it fails.
const TIMEOUT: Duration = Duration::from_mins(1);

/// More concurrent provider requests than any test makes.
pub(super) const SLOTS: usize = 100_000;

/// The shard under test, and the fakes around it.
pub(super) struct Fixture {
    runtime: Runtime,
    timeout: Duration,
    pub(super) arbiters: Arbiters,
    pub(super) shard: ShardHandle,
    pub(super) replica: Arc<FakeReplica>,
    pub(super) library: Arc<RwLock<Arc<DefinitionsLibrary>>>,
    pub(super) settings: Arc<RwLock<Arc<DecisionSettings>>>,
    pub(super) clock: Arc<StepClock>,
    pub(super) courier: Arc<FakeCourier>,
    pub(super) observer: Arc<CountingObserver>,
    pub(super) memory: Arc<CustomerMemory>,
    pub(super) other_replicas: Arc<FakeOtherReplicas>,
    pub(super) services: Arc<FakeServices>,
}

impl Fixture {
    pub(super) fn new() -> Self {
        Self::with(config(), DOCUMENTS)
    }

    pub(super) fn with(config: ActorsConfig, documents: &str) -> Self {
        Self::with_memory_limit(usize::MAX, config, documents)
    }

    /// Starts a shard whose customers may use `memory_max` bytes, and waits until it leads.
    pub(super) fn with_memory_limit(memory_max: usize, config: ActorsConfig, documents: &str) -> Self {
        let replica = Arc::<FakeReplica>::default();
        replica.write(&[records::address_index_progress_write(Some(&records::AddressIndexProgress::Complete))]);
        replica.write(&[records::gauge_coverage_write(Some(records::GaugeCoverage::Complete))]);
        replica.write(&[records::converted_write()]);
        let other_replicas = Arc::<FakeOtherReplicas>::default();
        let services = Arc::<FakeServices>::default();
        let runtime = Runtime::new().unwrap();
        let arbiters = Arbiters::start(1).unwrap();
        let clock = Arc::new(StepClock { now: Mutex::new(START.parse().unwrap()), started: Instant::now() });
        let courier = Arc::new(FakeCourier {
            log: Mutex::default(),
            next_outcomes: Mutex::default(),
            responding: watch::Sender::new(true),
            next_pacing: Mutex::default(),
            slots: Arc::new(Semaphore::new(SLOTS)),
        });
        let observer = Arc::new(CountingObserver::default());
        let mut first = DefinitionsLibrary::new();
        first.insert(Arc::new(compile(documents, DefinitionsVersion(1))));
        let library = Arc::new(RwLock::new(Arc::new(first)));
        let memory = Arc::new(CustomerMemory::new(memory_max));
        let settings = Arc::default();
        let ports = ShardPorts {
            traffic: Arc::default(),
            node: NodeId(1),
            cluster: ClusterId(1),
            replica: replica.clone(),
            other_replicas: other_replicas.clone(),
            clock: clock.clone(),
            renderer: services.clone(),
            items: services.clone(),
            links: services.clone(),
            erasure_ids: services.clone(),
            merges: tokio::sync::mpsc::channel(1).0,
            budgets: services.clone(),
            codes: services.clone(),
            courier: Arc::new(CourierAdapter(courier.clone())),
            library: library.clone(),
            settings: Arc::clone(&settings),
            runtime: runtime.handle().clone(),
            delivery_runtime: runtime.handle().clone(),
            observer: observer.clone(),
            memory: Arc::clone(&memory),
        };
        let shard = ShardHandle::start(ShardId(0), &arbiters.next(), config, ports);
        let timeout = TIMEOUT;
        let fixture = Self {
            runtime,
            timeout,
            arbiters,
            shard,
            replica,
            library,
            settings,
            clock,
            courier,
            observer,
            memory,
            other_replicas,
            services,
        };
        fixture.until("this node leads", || fixture.shard.status().leading);
        fixture
    }

    /// Sends a `Signed Up` event for each (customer, event id) pair, in one call that runs in the background.
    pub(super) fn spawn_ingest(&self, events: &[(&str, &str)]) -> JoinHandle<Vec<EventOutcome>> {
        let shard = self.shard.clone();
        let events = events.iter().map(|(customer, id)| sign_up(customer, id)).collect();
        self.runtime.spawn(async move { shard.ingest(events, ParkedEventPolicy::Retry).await })
    }

    /// Like [`Self::spawn_ingest`], but waits for the results.
    pub(super) fn ingest(&self, events: &[(&str, &str)]) -> Vec<EventOutcome> {
        self.wait(self.spawn_ingest(events)).unwrap()
    }

    /// Sends arbitrary events in one call, and waits for the results.
    pub(super) fn ingest_all(&self, events: Vec<IngestEvent>) -> Vec<EventOutcome> {
        self.wait(self.shard.ingest(events, ParkedEventPolicy::Retry))
    }

    /// Blocks on a future, and panics after the timeout.
    #[track_caller]
    pub(super) fn wait<F: Future>(&self, future: F) -> F::Output {
        self.runtime.block_on(async { tokio::time::timeout(self.timeout, future).await }).expect("the future timed out")
    }

    /// Transfers leadership, without waiting for attempts.
    #[track_caller]
    pub(super) fn transfer_leadership<T>(&self, transfer: impl Future<Output = T>) -> Option<T> {
        let pause = self.wait(self.shard.pause_delivery(Duration::ZERO)).expect("the shard handles the pause request");
        self.wait(self.shard.transfer_leadership(pause, transfer))
    }

    /// Runs a future in the background.
    pub(super) fn spawn<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.runtime.spawn(future)
    }

    /// Polls until `condition` is true, and panics after the timeout.
    #[track_caller]
    pub(super) fn until(&self, description: &str, condition: impl Fn() -> bool) {
        let deadline = Instant::now() + self.timeout;
        while !condition() {
            assert!(Instant::now() < deadline, "timed out waiting until: {description}");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Waits for at least `count` delivery attempts, and returns all attempts so far.
    #[track_caller]
    pub(super) fn until_attempts(&self, count: usize) -> Vec<DeliveryAttempt> {
        self.until("attempts", || self.courier.log().len() >= count);
        self.courier.log()
    }

    /// Waits until the stored outbox is empty.
    #[track_caller]
    pub(super) fn until_settled(&self) {
        self.until("every send is settled", || records::outbox(&self.replica.rows(), 1).unwrap().is_empty());
    }

    /// Waits until the shard is active in an epoch (a leader's activation) after `old`.
    #[track_caller]
    pub(super) fn until_epoch_after(&self, old: Epoch) {
        self.until("the next epoch", || self.shard.status().leading && self.shard.status().epoch > old);
    }

    /// Publishes documents as `version`, and waits until the shard decides under them.
    pub(super) fn publish(&self, documents: &str, version: DefinitionsVersion) {
        self.publish_compiled(compile(documents, version));
    }

    /// Publishes compiled documents, and waits until the shard uses them.
    pub(super) fn publish_compiled(&self, definitions: Definitions) {
        let version = definitions.version;
        let mut library = DefinitionsLibrary::clone(&self.library.read().unwrap());
        library.insert(Arc::new(definitions));
        *self.library.write().unwrap() = Arc::new(library);
        assert!(self.wait(self.shard.adopt(version)));
    }

    /// Stores the customers that these events create, without statistics or rows in the address index, and lets a new
    /// leader find them.
    pub(super) fn store_without_indexes(&self, events: impl IntoIterator<Item = IngestEvent>) {
        let library = Arc::clone(&self.library.read().unwrap());
        let environment = DecisionEnvironment {
            library: &library,
            cluster: ClusterId(1),
            settings: &DecisionSettings::default(),
            epoch: Epoch(0),
            at: self.clock.now(),
        };
        for IngestEvent { customer, event } in events {
            let mut customer = Customer::new(customer);
            let decision = customer.apply(CustomerCommand::Ingest(Box::new(event)), &environment);
            self.replica.write(&records::decision_writes(&mut customer, &decision));
        }
        self.replica.write(&[records::address_index_progress_write(None), records::gauge_coverage_write(None)]);
        self.change_leader();
    }

    /// Simulates a new leader by reactivating the shard in a new term, with the same rows.
    pub(super) fn change_leader(&self) {
        let old = self.shard.status().epoch;
        self.replica.set_leadership(ReplicaLeadership::Leading { term: old.0 + 1 });
        self.until_epoch_after(old);
    }

    /// Reads a customer from the replica's rows.
    pub(super) fn stored_customer(&self, customer: &str) -> Option<Customer> {
        records::load_customer(&self.replica.rows(), &CustomerId::new(customer).unwrap()).unwrap()
    }

    /// Returns the number of inputs (events, timers and commands) in the customer's stored history.
    pub(super) fn input_count(&self, customer: &str) -> usize {
        records::inputs(&self.replica.rows(), &CustomerId::new(customer).unwrap(), u64::MAX, 10_000).unwrap().len()
    }
}

/// Returns the default limits with a short wait between delivery attempts.
pub(super) fn config() -> ActorsConfig {
    ActorsConfig { retry_wait: Duration::from_millis(20), ..ActorsConfig::default() }
}

/// Sleeps long enough for any unblocked work to finish, before a test asserts that something did not happen.
pub(super) fn sleep_briefly() {
    std::thread::sleep(Duration::from_millis(60));
}

pub(super) fn sign_up(customer: &str, id: &str) -> IngestEvent {
    named_event(customer, id, "Signed Up")
}

pub(super) fn named_event(customer: &str, id: &str, name: &str) -> IngestEvent {
    let event = Event {
        message_id: MessageId::new(id).unwrap(),
        former_message_id: None,
        origin: None,
        kind: EventKind::Track,
        name: EventName::new(name).unwrap(),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: EncodedFields::default(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    };
    IngestEvent { customer: CustomerId::new(customer).unwrap(), event }
}

pub(super) fn compile(documents: &str, version: DefinitionsVersion) -> Definitions {
    let documents = baton_journey::parse(&SourceText::new("test.yaml", documents)).unwrap();
    baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()
}

/// A clock whose time for rules and timers moves only when the test sets it. Its time for deadlines and retries runs
/// normally.
pub(super) struct StepClock {
    now: Mutex<Timestamp>,
    started: Instant,
}

impl StepClock {
    pub(super) fn step_to(&self, instant: &str) {
        *self.now.lock().unwrap() = instant.parse().unwrap();
    }
}

impl Clock for StepClock {
    fn now(&self) -> Timestamp {
        *self.now.lock().unwrap()
    }

    fn wall_now(&self) -> Timestamp {
        self.now()
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(self.started.elapsed())
    }

    fn until(&self, instant: Timestamp) -> Option<Duration> {
        (instant <= self.now()).then_some(Duration::ZERO)
    }
}

/// A provider that records each delivery attempt, and responds with scripted outcomes. By default it accepts.
pub(super) struct FakeCourier {
    log: Mutex<Vec<DeliveryAttempt>>,
    next_outcomes: Mutex<VecDeque<ProviderOutcome>>,
    responding: watch::Sender<bool>,
    /// How long the next attempt must wait for the provider's rate.
    pub(super) next_pacing: Mutex<Option<Duration>>,
    /// The provider's free slots.
    pub(super) slots: Arc<Semaphore>,
}

impl FakeCourier {
    pub(super) fn log(&self) -> Vec<DeliveryAttempt> {
        self.log.lock().unwrap().clone()
    }

    /// Queues the outcomes of the next attempts.
    pub(super) fn next_outcomes(&self, outcomes: impl IntoIterator<Item = ProviderOutcome>) {
        self.next_outcomes.lock().unwrap().extend(outcomes);
    }

    /// Sets whether the provider responds. While it does not, attempts hang.
    pub(super) fn responding(&self, responding: bool) {
        self.responding.send_replace(responding);
    }
}

/// Implements [`Courier`] for a shared [`FakeCourier`].
struct CourierAdapter(Arc<FakeCourier>);

/// A reserved provider slot. Admissions that it is passed on to share its semaphore permit.
struct FakeAdmission(Arc<FakeCourier>, Arc<OwnedSemaphorePermit>);

impl Courier for CourierAdapter {
    fn try_admit(&self, _: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>> {
        Some(Box::new(FakeAdmission(self.0.clone(), self.0.slots.clone().try_acquire_owned().ok()?.into())))
    }

    fn admit(&self, _: DeliveryRoute, _: usize, _: Duration) -> BoxFuture<'static, Vec<Box<dyn ProviderAdmission>>> {
        let courier = self.0.clone();
        async move {
            vec![Box::new(FakeAdmission(courier.clone(), courier.slots.clone().acquire_owned().await.unwrap().into()))
                as _]
        }
        .boxed()
    }

    fn blocker(&self, _: &DeliveryRoute) -> AdmissionBlocker {
        AdmissionBlocker { provider: Some("post".to_owned()), reason: "busy".to_owned() }
    }

    fn reports_by_id(&self, _: &str) -> bool {
        true
    }
}

impl ProviderAdmission for FakeAdmission {
    fn pace(&mut self, _: Duration) -> BoxFuture<'_, ()> {
        let wait = self.0.next_pacing.lock().unwrap().take();
        wait.map_or_else(|| async {}.boxed(), |wait| tokio::time::sleep(wait).boxed())
    }

    fn attempt(
        &mut self,
        delivery: DeliveryAttempt,
        _: ScreeningInput,
    ) -> BoxFuture<'_, Result<AttemptReport, Reason>> {
        self.0.log.lock().unwrap().push(delivery);
        let outcome = self.0.next_outcomes.lock().unwrap().pop_front();
        let mut responding = self.0.responding.subscribe();
        let attempt = async move {
            responding.wait_for(|responding| *responding).await.unwrap();
            let outcome = outcome.unwrap_or(ProviderOutcome::Accepted { provider_message_id: None });
            let provider = (!matches!(outcome, ProviderOutcome::NotAttempted { .. })).then(|| "post".to_owned());
            Ok(AttemptReport { provider, outcome })
        };
        attempt.boxed()
    }

    fn admit_next(&self, _: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>> {
        Some(Box::new(Self(self.0.clone(), self.1.clone())))
    }
}

/// The shard's other replicas, which report scripted lists of their unfinished delivery attempts.
#[derive(Default)]
pub(super) struct FakeOtherReplicas {
    responses: Mutex<VecDeque<RemoteAttempts>>,
    query_count: AtomicUsize,
}

impl FakeOtherReplicas {
    /// Sets the responses to the next queries. The last one repeats.
    pub(super) fn respond_with(&self, responses: impl IntoIterator<Item = RemoteAttempts>) {
        *self.responses.lock().unwrap() = responses.into_iter().collect();
    }

    pub(super) fn query_count(&self) -> usize {
        self.query_count.load(Ordering::SeqCst)
    }
}

impl OtherReplicas for FakeOtherReplicas {
    fn unsettled_attempts(&self, _: Epoch) -> BoxFuture<'static, RemoteAttempts> {
        self.query_count.fetch_add(1, Ordering::SeqCst);
        let mut responses = self.responses.lock().unwrap();
        let response = if responses.len() > 1 { responses.pop_front() } else { responses.front().cloned() };
        futures::future::ready(response.unwrap_or(RemoteAttempts { attempts: Vec::new(), is_complete: true })).boxed()
    }
}

/// Minimal implementations of rendering, catalog items, links, budgets, codes and erasure ids.
#[derive(Default)]
pub(super) struct FakeServices {
    /// Errors that the next renderings return, last first.
    pub(super) errors: Mutex<Vec<RenderError>>,
}

impl MessageRenderer for FakeServices {
    fn render(&self, request: &RenderRequest) -> Result<RenderedMessage, RenderError> {
        if let Some(error) = self.errors.lock().unwrap().pop() {
            return Err(error);
        }
        let to = request.to.clone();
        Ok(RenderedMessage::Note(ShortMessage {
            to,
            title: None,
            body: "Hello".to_owned(),
            data: Fields::new(),
            hosted_template: None,
        }))
    }
}

impl baton_ports::items::ItemResolver for FakeServices {
    fn resolve<'a>(
        &'a self,
        _: DefinitionsVersion,
        _: &'a baton_model::text_id::TemplateId,
        _: &'a Fields,
    ) -> BoxFuture<'a, Result<Fields, baton_ports::items::ItemsError>> {
        // These tests have no catalogs, so this simulates an attachment download that hangs.
        Box::pin(std::future::pending())
    }

    fn attach<'a>(
        &'a self,
        _: &'a mut RenderedMessage,
        _: Category,
    ) -> BoxFuture<'a, Result<(), baton_ports::items::ItemsError>> {
        Box::pin(async { Ok(()) })
    }
}

impl UnsubscribeLinks for FakeServices {
    fn is_configured(&self) -> bool {
        true
    }

    fn link(&self, _: &CustomerId, _: &TopicId, _: SendId, _: Option<&CanonicalAddress>) -> Option<String> {
        None
    }

    fn form_link(&self, _: &CustomerId, _: SendId, _: FormLink, _: Option<&CanonicalAddress>) -> Option<String> {
        None
    }
}

impl baton_ports::codes::Codes for FakeServices {
    fn take(
        &self,
        _: baton_model::text_id::PoolId,
        _: baton_model::ids::EnrolmentId,
    ) -> BoxFuture<'_, Result<Option<String>, baton_ports::codes::CodeError>> {
        unreachable!("no template of these tests has a code")
    }
}

impl Budgets for FakeServices {
    fn reserve<'a>(&'a self, _: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>> {
        unreachable!("no journey of these tests has a budget")
    }

    fn refund<'a>(&'a self, _: &'a BudgetCharge) -> BoxFuture<'a, ()> {
        unreachable!("no budget was reserved")
    }
}

impl ErasureIds for FakeServices {
    fn erasure_id(&self, customer: &CustomerId) -> Option<ErasureId> {
        let hash = customer.as_str().bytes().fold(0_u128, |hash, byte| hash.rotate_left(8) ^ u128::from(byte));
        Some(ErasureId { slot: baton_model::ids::Slot(0), hash })
    }
}

/// Counts rejections, decisions, customer reads and cached customers.
#[derive(Default)]
pub(super) struct CountingObserver {
    refused: Mutex<BTreeMap<ShardLimit, usize>>,
    decided: AtomicUsize,
    failed: AtomicUsize,
    read: AtomicUsize,
    standby: AtomicUsize,
}

impl CountingObserver {
    pub(super) fn refused(&self, limit: ShardLimit) -> usize {
        self.refused.lock().unwrap().get(&limit).copied().unwrap_or_default()
    }

    pub(super) fn failed_count(&self) -> usize {
        self.failed.load(Ordering::SeqCst)
    }

    pub(super) fn decided_count(&self) -> usize {
        self.decided.load(Ordering::SeqCst)
    }

    pub(super) fn read_count(&self) -> usize {
        self.read.load(Ordering::SeqCst)
    }

    pub(super) fn standby_count(&self) -> usize {
        self.standby.load(Ordering::SeqCst)
    }
}

impl ActorObserver for CountingObserver {
    fn erased(&self, _: bool) {}
    fn decided(&self, _: &CustomerId, _: Duration) {
        self.decided.fetch_add(1, Ordering::SeqCst);
    }
    fn customers_read(&self, customers: usize) {
        self.read.fetch_add(customers, Ordering::SeqCst);
    }
    fn active(&self, _: usize, _: usize) {}
    fn standby(&self, customers: usize, _: usize) {
        self.standby.store(customers, Ordering::SeqCst);
    }
    fn proposed(&self, _: usize) {}
    fn timer_fired(&self, _: Duration) {}
    fn timers_due(&self, _: usize) {}
    fn outbox(&self, _: usize, _: Duration) {}
    fn waiting_sends(&self, _: Vec<crate::WaitingSendGroup>) {}
    fn limit_exceeded(&self, limit: ShardLimit) {
        *self.refused.lock().unwrap().entry(limit).or_default() += 1;
    }
    fn attempted(&self, _: &ChannelId, _: &'static str, _: Duration) {}
    fn rule_failed(&self, _: &str, _: &CustomerId) {}
    fn decision_failed(&self) {
        self.failed.fetch_add(1, Ordering::SeqCst);
    }
    fn wake_violation(&self) {
        panic!("an enrolment without a wake source");
    }
}
