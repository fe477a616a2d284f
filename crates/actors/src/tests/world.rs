//! One shard and everything around it. Time is stepped, messages are caught, and tests wait for what they expect.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, RwLock};
use std::time::{Duration, Instant};

use baton_customer::Customer;
use baton_customer::DecisionSettings;
use baton_journey::definitions::Definitions;
use baton_journey::library::Library;
use baton_journey::text::Source;
use baton_model::budget::BudgetCharge;
use baton_model::erasure::ErasureId;
use baton_model::event::{Event, EventKind};
use baton_model::form_link::FormLink;
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, NodeId, SendId, ShardId};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::Reason;
use baton_model::send::Category;
use baton_model::suppression::CanonicalAddress;
use baton_model::text_id::{ChannelId, CustomerId, EventName, MessageId, TopicId};
use baton_model::value::{EncodedFields, Fields};
use baton_ports::attempts::{HeldElsewhere, OtherReplicas};
use baton_ports::budgets::{BudgetError, Budgets};
use baton_ports::channel::{Delivery, Note, Outcome, RenderError, RenderRequest, Rendered, Renderer};
use baton_ports::clock::{Clock, MachineTime};
use baton_ports::courier::{Admission, Attempted, Courier, Obstacle, Screening};
use baton_ports::erasure::ErasureIds;
use baton_ports::events::{EventAnswer, IngestEvent, WhenParked};
use baton_ports::preferences::UnsubscribeLinks;
use baton_ports::replica::Leadership;
use baton_storage::records;
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::runtime::Runtime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinHandle;

use super::replica::TestReplica;
use crate::{ActorsConfig, Arbiters, Bound, CustomerMemory, Observer, ShardHandle, ShardPorts};

/// A message at once, another after a day.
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

/// When every test begins.
pub(super) const START: &str = "2024-01-08T09:00:00Z";

/// What a test waits for must come within this time.
const PATIENCE: Duration = Duration::from_mins(1);

/// More slots than any test uses.
pub(super) const SLOTS: usize = 100_000;

/// The shard under test.
pub(super) struct World {
    runtime: Runtime,
    patience: Duration,
    pub(super) arbiters: Arbiters,
    pub(super) shard: ShardHandle,
    pub(super) replica: Arc<TestReplica>,
    pub(super) library: Arc<RwLock<Arc<Library>>>,
    settings: Arc<RwLock<Arc<DecisionSettings>>>,
    pub(super) clock: Arc<StepClock>,
    pub(super) courier: Arc<TestCourier>,
    pub(super) observer: Arc<Counts>,
    pub(super) memory: Arc<CustomerMemory>,
    pub(super) others: Arc<Others>,
    pub(super) templates: Arc<Plain>,
}

impl World {
    pub(super) fn new() -> Self {
        Self::with(config(), DOCUMENTS)
    }

    pub(super) fn with(config: ActorsConfig, documents: &str) -> Self {
        Self::within(usize::MAX, config, documents)
    }

    /// Continues as a shard that has never been at a later format. Only before the first customer.
    pub(super) fn restart_at(&self, format: DataFormat) {
        self.set_format(format);
        self.replica.write(&[baton_shard_protocol::entry::RowWrite { value: None, ..records::converted_write() }]);
        self.change_leader();
    }

    /// A shard on a node whose customers may take so many bytes.
    pub(super) fn within(memory_max: usize, config: ActorsConfig, documents: &str) -> Self {
        let replica = Arc::<TestReplica>::default();
        replica.write(&[records::indexed_write(Some(&records::Indexed::Everybody))]);
        replica.write(&[records::counting_write(Some(records::Counting::Everybody))]);
        replica.write(&[records::converted_write()]);
        let others = Arc::<Others>::default();
        let templates = Arc::<Plain>::default();
        let runtime = Runtime::new().unwrap();
        let arbiters = Arbiters::start(1).unwrap();
        let clock = Arc::new(StepClock { now: Mutex::new(START.parse().unwrap()), started: Instant::now() });
        let courier = Arc::new(TestCourier {
            log: Mutex::default(),
            outcomes: Mutex::default(),
            open: watch::Sender::new(true),
            slots: Arc::new(Semaphore::new(SLOTS)),
        });
        let observer = Arc::new(Counts::default());
        let mut first = Library::new();
        first.insert(Arc::new(compile(documents, DefinitionsVersion(1))));
        let library = Arc::new(RwLock::new(Arc::new(first)));
        let memory = Arc::new(CustomerMemory::new(memory_max));
        let settings = Arc::default();
        let ports = ShardPorts {
            traffic: Arc::default(),
            node: NodeId(1),
            cluster: ClusterId(1),
            replica: replica.clone(),
            others: others.clone(),
            clock: clock.clone(),
            renderer: templates.clone(),
            items: templates.clone(),
            links: templates.clone(),
            erasure_ids: templates.clone(),
            merges: tokio::sync::mpsc::channel(1).0,
            budgets: templates.clone(),
            courier: Arc::new(Post(courier.clone())),
            library: library.clone(),
            settings: Arc::clone(&settings),
            runtime: runtime.handle().clone(),
            observer: observer.clone(),
            memory: Arc::clone(&memory),
        };
        let shard = ShardHandle::start(ShardId(0), &arbiters.next(), config, ports);
        let patience = PATIENCE;
        let world = Self {
            runtime,
            patience,
            arbiters,
            shard,
            replica,
            library,
            settings,
            clock,
            courier,
            observer,
            memory,
            others,
            templates,
        };
        world.until("the shard decides", || world.shard.status().leading);
        world
    }

    /// Sends events in one call.
    pub(super) fn call(&self, events: &[(&str, &str)]) -> JoinHandle<Vec<EventAnswer>> {
        let shard = self.shard.clone();
        let events = events.iter().map(|(who, id)| sign_up(who, id)).collect();
        self.runtime.spawn(async move { shard.ingest(events, WhenParked::Retry).await })
    }

    /// Sends events in one call, and waits for the answers.
    pub(super) fn ingest(&self, events: &[(&str, &str)]) -> Vec<EventAnswer> {
        self.wait(self.call(events)).unwrap()
    }

    /// Sends any events in one call, and waits for the answers.
    pub(super) fn ingest_all(&self, events: Vec<IngestEvent>) -> Vec<EventAnswer> {
        self.wait(self.shard.ingest(events, WhenParked::Retry))
    }

    /// Waits for a future.
    #[track_caller]
    pub(super) fn wait<F: Future>(&self, future: F) -> F::Output {
        self.runtime.block_on(async { tokio::time::timeout(self.patience, future).await }).expect("it comes to an end")
    }

    /// Transfers leadership, without waiting for attempts.
    #[track_caller]
    pub(super) fn transfer_leadership<T>(&self, transfer: impl Future<Output = T>) -> Option<T> {
        let rest = self.wait(self.shard.rest(Duration::ZERO)).expect("the shard listens");
        self.wait(self.shard.transfer_leadership(rest, transfer))
    }

    /// Runs a future beside the test.
    pub(super) fn spawn<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.runtime.spawn(future)
    }

    /// Waits until something holds.
    #[track_caller]
    pub(super) fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let deadline = Instant::now() + self.patience;
        while !holds() {
            assert!(Instant::now() < deadline, "{what}: it did not come to that");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Waits until the courier has seen so many attempts.
    #[track_caller]
    pub(super) fn until_attempts(&self, count: usize) -> Vec<Delivery> {
        self.until("attempts", || self.courier.log().len() >= count);
        self.courier.log()
    }

    /// Waits until every send that was released is settled.
    #[track_caller]
    pub(super) fn until_settled(&self) {
        self.until("every send is settled", || records::outbox(&self.replica.rows(), 1).unwrap().is_empty());
    }

    /// Waits for an epoch after `old`.
    #[track_caller]
    pub(super) fn until_epoch_after(&self, old: Epoch) {
        self.until("the next epoch", || self.shard.status().leading && self.shard.status().epoch > old);
    }

    /// Publishes documents as `version`, and waits until the shard decides under them.
    pub(super) fn publish(&self, documents: &str, version: DefinitionsVersion) {
        self.publish_compiled(compile(documents, version));
    }

    /// Publishes what was compiled, and waits until the shard decides under it.
    pub(super) fn publish_compiled(&self, definitions: Definitions) {
        let version = definitions.version;
        let mut library = Library::clone(&self.library.read().unwrap());
        library.insert(Arc::new(definitions));
        *self.library.write().unwrap() = Arc::new(library);
        assert!(self.wait(self.shard.adopt(version)));
    }

    /// The cluster writes that format from now on.
    pub(super) fn set_format(&self, format: DataFormat) {
        *self.settings.write().unwrap() = Arc::new(DecisionSettings { format, ..DecisionSettings::default() });
    }

    /// Another leader takes over, with the same rows.
    pub(super) fn change_leader(&self) {
        let old = self.shard.status().epoch;
        self.replica.tell(Leadership::Leading { term: old.0 + 1 });
        self.until_epoch_after(old);
    }

    /// The customer as the rows tell.
    pub(super) fn stored(&self, customer: &str) -> Option<Customer> {
        records::load_customer(&self.replica.rows(), &CustomerId::new(customer).unwrap()).unwrap()
    }

    /// How many inputs the rows of a customer hold.
    pub(super) fn inputs(&self, customer: &str) -> usize {
        records::inputs(&self.replica.rows(), &CustomerId::new(customer).unwrap(), u64::MAX, 10_000).unwrap().len()
    }
}

/// A test's bounds: retries come soon.
pub(super) fn config() -> ActorsConfig {
    ActorsConfig { retry_wait: Duration::from_millis(20), ..ActorsConfig::default() }
}

/// Long enough for anything that is not held back to come out.
pub(super) fn a_while() {
    std::thread::sleep(Duration::from_millis(60));
}

pub(super) fn sign_up(customer: &str, id: &str) -> IngestEvent {
    named(customer, id, "Signed Up")
}

pub(super) fn named(customer: &str, id: &str, name: &str) -> IngestEvent {
    let event = Event {
        message_id: MessageId::new(id).unwrap(),
        former_message_id: None,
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
    let documents = baton_journey::parse(&Source::new("test.yaml", documents)).unwrap();
    baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()
}

/// Customer time that only the test moves; machine time runs.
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

/// Notes each attempt, and ends it as the test says; by default the provider accepts.
pub(super) struct TestCourier {
    log: Mutex<Vec<Delivery>>,
    outcomes: Mutex<VecDeque<Outcome>>,
    open: watch::Sender<bool>,
    /// The provider's free slots.
    pub(super) slots: Arc<Semaphore>,
}

impl TestCourier {
    pub(super) fn log(&self) -> Vec<Delivery> {
        self.log.lock().unwrap().clone()
    }

    /// The next attempts end so.
    pub(super) fn outcomes(&self, outcomes: impl IntoIterator<Item = Outcome>) {
        self.outcomes.lock().unwrap().extend(outcomes);
    }

    /// Whether attempts come to an end.
    pub(super) fn open(&self, open: bool) {
        self.open.send_replace(open);
    }
}

struct Post(Arc<TestCourier>);

/// It shares its place with its successors.
struct Slot(Arc<TestCourier>, Arc<OwnedSemaphorePermit>);

impl Courier for Post {
    fn try_admit(&self, _: &DeliveryRoute) -> Option<Box<dyn Admission>> {
        Some(Box::new(Slot(self.0.clone(), self.0.slots.clone().try_acquire_owned().ok()?.into())))
    }

    fn admit(&self, _: DeliveryRoute, _: usize, _: Duration) -> BoxFuture<'static, Vec<Box<dyn Admission>>> {
        let courier = self.0.clone();
        async move {
            vec![Box::new(Slot(courier.clone(), courier.slots.clone().acquire_owned().await.unwrap().into())) as _]
        }
        .boxed()
    }

    fn obstacle(&self, _: &DeliveryRoute) -> Obstacle {
        Obstacle { provider: Some("post".to_owned()), reason: "busy".to_owned() }
    }

    fn reports_by_id(&self, _: &str) -> bool {
        true
    }
}

impl Admission for Slot {
    fn pace(&mut self) -> BoxFuture<'_, ()> {
        async {}.boxed()
    }

    fn attempt(&mut self, delivery: Delivery, _: Screening) -> BoxFuture<'_, Result<Attempted, Reason>> {
        self.0.log.lock().unwrap().push(delivery);
        let outcome = self.0.outcomes.lock().unwrap().pop_front();
        let mut open = self.0.open.subscribe();
        let attempt = async move {
            open.wait_for(|open| *open).await.unwrap();
            let outcome = outcome.unwrap_or(Outcome::Accepted { provider_message_id: None });
            let provider = (!matches!(outcome, Outcome::NotAsked { .. })).then(|| "post".to_owned());
            Ok(Attempted { provider, outcome })
        };
        attempt.boxed()
    }

    fn successor(&self, _: &DeliveryRoute) -> Option<Box<dyn Admission>> {
        Some(Box::new(Self(self.0.clone(), self.1.clone())))
    }
}

/// The other replicas: what they hold is for the test to say.
#[derive(Default)]
pub(super) struct Others {
    answers: Mutex<VecDeque<HeldElsewhere>>,
    asked: AtomicUsize,
}

impl Others {
    /// They answer so, one after the other, and the last answer stays.
    pub(super) fn answer(&self, answers: impl IntoIterator<Item = HeldElsewhere>) {
        *self.answers.lock().unwrap() = answers.into_iter().collect();
    }

    pub(super) fn asked(&self) -> usize {
        self.asked.load(Ordering::SeqCst)
    }
}

impl OtherReplicas for Others {
    fn held_attempts(&self, _: Epoch) -> BoxFuture<'static, HeldElsewhere> {
        self.asked.fetch_add(1, Ordering::SeqCst);
        let mut answers = self.answers.lock().unwrap();
        let answer = if answers.len() > 1 { answers.pop_front() } else { answers.front().cloned() };
        futures::future::ready(answer.unwrap_or(HeldElsewhere { attempts: Vec::new(), is_all: true })).boxed()
    }
}

#[derive(Default)]
pub(super) struct Plain {
    /// The errors of the next renderings.
    pub(super) errors: Mutex<Vec<RenderError>>,
}

impl Renderer for Plain {
    fn render(&self, request: &RenderRequest) -> Result<Rendered, RenderError> {
        if let Some(error) = self.errors.lock().unwrap().pop() {
            return Err(error);
        }
        let to = request.to.clone();
        Ok(Rendered::Note(Note { to, title: None, body: "Hello".to_owned(), data: Fields::new(), held: None }))
    }
}

impl baton_ports::items::Items for Plain {
    fn of<'a>(
        &'a self,
        _: DefinitionsVersion,
        _: &'a baton_model::text_id::TemplateId,
        _: &'a Fields,
    ) -> BoxFuture<'a, Result<Fields, baton_ports::items::ItemsError>> {
        // There is no catalog here, so this stands for a download that hangs.
        Box::pin(std::future::pending())
    }

    fn attach<'a>(
        &'a self,
        _: &'a mut Rendered,
        _: Category,
    ) -> BoxFuture<'a, Result<(), baton_ports::items::ItemsError>> {
        Box::pin(async { Ok(()) })
    }
}

impl UnsubscribeLinks for Plain {
    fn link(&self, _: &CustomerId, _: &TopicId, _: SendId, _: Option<&CanonicalAddress>) -> Option<String> {
        None
    }

    fn form_link(&self, _: &CustomerId, _: SendId, _: FormLink, _: Option<&CanonicalAddress>) -> Option<String> {
        None
    }
}

impl Budgets for Plain {
    fn take<'a>(&'a self, _: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>> {
        unreachable!("no journey of these tests has a budget")
    }

    fn refund<'a>(&'a self, _: &'a BudgetCharge) -> BoxFuture<'a, ()> {
        unreachable!("nothing was taken")
    }
}

impl ErasureIds for Plain {
    fn erasure_id(&self, customer: &CustomerId) -> Option<ErasureId> {
        let hash = customer.as_str().bytes().fold(0_u128, |hash, byte| hash.rotate_left(8) ^ u128::from(byte));
        Some(ErasureId { slot: baton_model::ids::Slot(0), hash })
    }
}

/// Counts refusals, decisions and readings.
#[derive(Default)]
pub(super) struct Counts {
    refused: Mutex<BTreeMap<Bound, usize>>,
    decided: AtomicUsize,
    read: AtomicUsize,
    standby: AtomicUsize,
}

impl Counts {
    pub(super) fn refused(&self, bound: Bound) -> usize {
        self.refused.lock().unwrap().get(&bound).copied().unwrap_or_default()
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

impl Observer for Counts {
    fn erased(&self, _: bool) {}
    fn decided(&self, _: &CustomerId, _: Duration) {
        self.decided.fetch_add(1, Ordering::SeqCst);
    }
    fn read(&self, customers: usize) {
        self.read.fetch_add(customers, Ordering::SeqCst);
    }
    fn active(&self, _: usize, _: usize) {}
    fn standby(&self, customers: usize, _: usize) {
        self.standby.store(customers, Ordering::SeqCst);
    }
    fn proposed(&self, _: usize) {}
    fn fired(&self, _: Duration) {}
    fn timers_due(&self, _: usize) {}
    fn outbox(&self, _: usize, _: Duration) {}
    fn waiting(&self, _: Vec<crate::Waiting>) {}
    fn refused(&self, bound: Bound) {
        *self.refused.lock().unwrap().entry(bound).or_default() += 1;
    }
    fn attempted(&self, _: &ChannelId, _: &'static str, _: Duration) {}
    fn rule_failed(&self, _: &str, _: &CustomerId) {}
    fn wake_violation(&self) {
        panic!("an enrolment without a wake source");
    }
}
