//! A gateway whose answers are written in the questions: an event called `busy` is answered `retry: customer_busy`, the
//! customer `ghost` does not exist. What it was asked is recorded.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use baton_model::address::Address;
use baton_model::decision::Tally;
use baton_model::format::Format;
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, DefinitionsVersion, EnrolmentId, Epoch, SendId, Seq, ShardId};
use baton_model::opt_out::{Number, OptOut};
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{CustomerId, JourneyId, Owner, StepId};
use baton_model::value::{Packed, Value};
use baton_placement::balancer::Balancer;
use baton_ports::channel::{Email, Rendered};
use baton_ports::gateway::{
    self, Aged, ApplyReport, ApplyRequest, ApprovalAnswer, ApprovalFilter, ApprovalPage, ApprovalView, Approvals,
    AskError, CheckReport, Cluster, ClusterError, ClusterSettings, ClusterView, CustomerView, Customers, Definitions,
    DefinitionsError, DiagnosticFile, DocumentFault, DocumentSource, DocumentView, EventAnswer, Events, ExplainSubject,
    Explanation, Holders, IngestEvent, Invitation, JoinRequest, JoinToken, JourneyEnd, JourneyPreview, JourneyStats,
    Journeys, MemberFilter, MemberPage, MessageContent, MessageFilter, MessageKind, MessagePage, MessagePlace,
    Messages, NodeView, OutcomeReport, PauseRequest, Position, Preview, ReadLevel, Redelivery, ResendRequest,
    RetryReason, Searched, SegmentView, SendView, ShardView, SimulateError, Simulated, Simulation, Staleness,
    TemplatePreview, TemplateRequest, TestError, TestMessage, Tested, Timeline, TimelineEntry, TimelineFact,
    WhenParked,
};
use baton_ports::preview::{Hole, Preview as TextPreview};
use baton_ports::readiness::{Obstacle, Readiness};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use jiff::Timestamp;

use crate::observer::Observer;

/// The gateway and what it saw.
#[derive(Default)]
pub(crate) struct Scripted {
    /// The message ids of each batch.
    pub(super) batches: Mutex<Vec<Vec<String>>>,
    /// What the observer was told.
    pub(super) counted: Mutex<Vec<(&'static str, u64)>>,
    /// The calls that it was told of, with their codes.
    pub(super) calls: Mutex<Vec<(String, &'static str)>>,
    /// The last filter of a list of sends.
    pub(super) filter: Mutex<Option<MessageFilter>>,
    /// The nodes that asked to join.
    pub(super) joins: Mutex<Vec<JoinRequest>>,
    /// What `Check` finds; nothing is told if there is none.
    pub(super) report: Mutex<Option<CheckReport>>,
    /// Nodes and shards of `GetCluster`.
    pub(super) view: Mutex<(Vec<NodeView>, Vec<ShardView>)>,
    /// Where customer time was stepped to; not at all if there is none.
    pub(super) clock: Mutex<Option<Timestamp>>,
    /// What was asked about replicas.
    pub(super) placed: Mutex<Vec<String>>,
    /// How often a customer was asked for.
    pub(super) got: AtomicUsize,
    /// How often documents were published or validated.
    pub(super) applied: AtomicUsize,
    /// How many tests of templates were sent.
    pub(super) tested: AtomicUsize,
    /// Something stands in the way of serving.
    pub(super) not_ready: AtomicBool,
}

fn answer(event: &IngestEvent) -> EventAnswer {
    let retry = |reason| EventAnswer::Retry { reason, after: Duration::from_millis(250) };
    match event.event.name.as_str() {
        "repeat" => EventAnswer::Duplicate,
        "old" => EventAnswer::Rejected { reason: Reason::new(ReasonCode::TooOld, "400 d"), field: None },
        "busy" => retry(RetryReason::CustomerBusy),
        "lost" => EventAnswer::Unknown,
        _ => EventAnswer::Accepted(Position { shard: ShardId(3), epoch: Epoch(2), seq: Seq(1) }.into()),
    }
}

impl Events for Scripted {
    fn ingest(&self, events: Vec<IngestEvent>, _: WhenParked) -> BoxFuture<'_, Vec<EventAnswer>> {
        let ids = events.iter().map(|event| event.event.message_id.to_string()).collect();
        self.batches.lock().unwrap().push(ids);
        async move {
            if events.iter().any(|event| event.event.name.as_str() == "hang") {
                std::future::pending::<()>().await;
            }
            events.iter().map(answer).collect()
        }
        .boxed()
    }
}

/// What a customer's name means.
fn ask(customer: &CustomerId) -> Result<(), AskError> {
    match customer.as_str() {
        "ghost" => Err(AskError::NotFound { what: "customer", id: customer.to_string() }),
        "wrong" => Err(AskError::Invalid { field: "until", message: "has passed: write a later instant".to_owned() }),
        "elsewhere" => Err(AskError::Unavailable {
            shard: ShardId(3),
            reason: "no leader".to_owned(),
            after: Duration::from_millis(300),
        }),
        "busy" => Err(AskError::Exhausted { bound: "mailbox", after: Duration::from_millis(20) }),
        "lost" => Err(AskError::Unknown),
        "broken" => Err(AskError::Internal { detail: "secret row 7".to_owned() }),
        _ => Ok(()),
    }
}

/// What is stale is 1.5 s old, except about customers called `new…`, of whom that is not known.
fn aged<T>(level: ReadLevel, customer: &CustomerId, answer: T) -> Aged<T> {
    let staleness = match level {
        ReadLevel::Linearizable => None,
        ReadLevel::Stale if customer.as_str().starts_with("new") => Some(Staleness::Unknown),
        ReadLevel::Stale => Some(Staleness::AtMost(Duration::from_millis(1_500))),
    };
    Aged { answer, staleness }
}

impl Customers for Scripted {
    /// Leads the first shard, and knows nobody.
    fn holders(&self, addresses: Vec<Address>) -> BoxFuture<'_, Result<Searched, AskError>> {
        futures::future::ok(Searched { holders: vec![Holders::default(); addresses.len()], shards: vec![ShardId(0)] })
            .boxed()
    }

    fn search(&self, _: gateway::Search) -> BoxFuture<'_, Result<gateway::SearchPage, AskError>> {
        futures::future::ok(gateway::SearchPage::default()).boxed()
    }

    fn get(&self, customer: CustomerId, level: ReadLevel) -> BoxFuture<'_, Result<Aged<CustomerView>, AskError>> {
        self.got.fetch_add(1, Ordering::SeqCst);
        async move {
            if customer.as_str() == "slow" {
                std::future::pending::<()>().await;
            }
            ask(&customer)?;
            Ok(aged(
                level,
                &customer.clone(),
                CustomerView {
                    at: Timestamp::UNIX_EPOCH,
                    zone: jiff::tz::TimeZone::UTC,
                    caps: Vec::new(),
                    customer,
                    profile: Profile::default(),
                    segments: Vec::new(),
                    enrolments: Vec::new(),
                    pending_sends: Vec::new(),
                    next_deadline: None,
                    parking: None,
                    fallback_zone: "UTC".to_owned(),
                },
            ))
        }
        .boxed()
    }

    /// A life of 5 inputs.
    fn timeline(
        &self,
        customer: CustomerId,
        before: Option<InputNumber>,
        limit: usize,
        level: ReadLevel,
    ) -> BoxFuture<'_, Result<Aged<Timeline>, AskError>> {
        async move {
            ask(&customer)?;
            let newest = before.map_or(5, |before| before.0 - 1);
            let entries: Vec<_> = (1..=newest).rev().take(limit).map(entry).collect();
            let next = entries.last().map(|entry| entry.number).filter(|number| number.0 > 1);
            Ok(aged(level, &customer, Timeline { entries, next }))
        }
        .boxed()
    }

    fn explain(
        &self,
        customer: CustomerId,
        _: ExplainSubject,
        _: Option<Timestamp>,
        level: ReadLevel,
    ) -> BoxFuture<'_, Result<Aged<Explanation>, AskError>> {
        let explanation = Explanation::default();
        async move { ask(&customer).map(|()| aged(level, &customer, explanation)) }.boxed()
    }

    fn pause(&self, customer: CustomerId, _: PauseRequest) -> BoxFuture<'_, Result<(), AskError>> {
        async move { ask(&customer) }.boxed()
    }

    fn resume(&self, customer: CustomerId, _: Owner) -> BoxFuture<'_, Result<(), AskError>> {
        async move { ask(&customer) }.boxed()
    }

    fn segments(&self) -> BoxFuture<'_, Result<Vec<SegmentView>, AskError>> {
        ready(Ok(vec![SegmentView { segment: "vip".parse().unwrap(), members: 2, building: false }])).boxed()
    }

    fn members(&self, filter: MemberFilter) -> BoxFuture<'_, Result<MemberPage, AskError>> {
        let members = ["ana", "bob"].map(|id| (ShardId(7), CustomerId::new(id).unwrap()));
        let left = members.into_iter().filter(|member| filter.after.as_ref().is_none_or(|after| member > after));
        let mut members: Vec<_> = left.collect();
        let more = members.len() > filter.limit;
        members.truncate(filter.limit);
        ready(Ok(MemberPage { members, more })).boxed()
    }
}

fn entry(number: u64) -> TimelineEntry {
    let fact = TimelineFact::Other(format!("input {number}"));
    TimelineEntry { number: InputNumber(number), at: Timestamp::UNIX_EPOCH, fact, records: Vec::new() }
}

impl Definitions for Scripted {
    /// Each line `bad` of the first file is a fault.
    fn apply(&self, request: ApplyRequest) -> BoxFuture<'_, Result<ApplyReport, DefinitionsError>> {
        self.applied.fetch_add(1, Ordering::SeqCst);
        let lines = (1..).zip(request.sources[0].text.lines());
        let faults: Vec<_> = lines.filter(|(_, line)| *line == "bad").map(|(line, _)| fault(line)).collect();
        let report = ApplyReport {
            version: DefinitionsVersion(4),
            changed: vec![gateway::DocumentChange {
                name: "Journey/welcome".to_owned(),
                text: String::new(),
                before: None,
            }],
            deleted: Vec::new(),
            unchanged: 2,
            pending: if request.wait { Vec::new() } else { vec![ShardId(1)] },
            warnings: Vec::new(),
        };
        async move { if faults.is_empty() { Ok(report) } else { Err(DefinitionsError::Invalid { faults }) } }.boxed()
    }

    fn check_unused(
        &self,
        _: Vec<String>,
        _: std::collections::BTreeSet<(JourneyId, DefinitionsVersion)>,
    ) -> BoxFuture<'_, Result<(), DefinitionsError>> {
        ready(Ok(())).boxed()
    }

    fn get(
        &self,
        kind: String,
        id: String,
        _: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<DocumentView, DefinitionsError>> {
        async move { Err(DefinitionsError::NotFound { kind, id }) }.boxed()
    }

    fn list(&self, _: Option<String>) -> BoxFuture<'_, Result<Vec<DocumentView>, DefinitionsError>> {
        async move { Ok(["c", "a", "b"].map(document).into()) }.boxed()
    }

    /// The template `hole` has one.
    fn preview_template(&self, request: TemplateRequest) -> BoxFuture<'_, Result<TemplatePreview, SimulateError>> {
        self.got.fetch_add(1, Ordering::SeqCst);
        let hole =
            Hole { part: "text".to_owned(), variable: "vars.code".to_owned(), reason: "has no value".to_owned() };
        let holes = if request.template.as_str() == "hole" { vec![hole.clone(), hole] } else { Vec::new() };
        let text = Some(format!("Hello {}", request.customer));
        let preview = TemplatePreview {
            message: TextPreview { text, holes, language: request.language, ..TextPreview::default() },
            channel: request.channel,
            kind: MessageKind::Note,
            to: "+1".to_owned(),
            step: None,
            event: request.event.map(|event| event.name.to_string()).unwrap_or_default(),
            vars: request.vars,
        };
        ready(Ok(preview)).boxed()
    }

    fn send_test(&self, message: TestMessage) -> BoxFuture<'_, Result<Tested, TestError>> {
        self.tested.fetch_add(1, Ordering::SeqCst);
        let TestMessage { preview, to, by, .. } = message;
        let answer = format!("{by} to {to}: {}", preview.message.text.unwrap_or_default());
        ready(Ok(Tested { outcome: "accepted", answer })).boxed()
    }
}

fn fault(line: u64) -> DocumentFault {
    DocumentFault {
        file: "welcome.yaml".to_owned(),
        line,
        column: 5,
        path: "steps[2].next".to_owned(),
        message: "`nowhere` is no step: write the id of one".to_owned(),
    }
}

fn document(id: &str) -> DocumentView {
    DocumentView {
        kind: "Journey".to_owned(),
        id: id.to_owned(),
        version: DefinitionsVersion(1),
        published_at: Timestamp::UNIX_EPOCH,
        text: "kind: Journey".to_owned(),
    }
}

impl Messages for Scripted {
    fn list(&self, filter: MessageFilter) -> BoxFuture<'_, Result<MessagePage, AskError>> {
        let first = filter.after.is_none();
        *self.filter.lock().unwrap() = Some(filter);
        let next = first.then(|| MessagePlace::ById(ShardId(7), CustomerId::new("a b").unwrap(), SendId(9)));
        async move { Ok(MessagePage { sends: Vec::new(), next }) }.boxed()
    }

    fn content(&self, customer: CustomerId, _: SendId) -> BoxFuture<'_, Result<MessageContent, AskError>> {
        let email = Email {
            from: None,
            reply_to: None,
            to: "ada@example.org".to_owned(),
            unsubscribe: None,
            subject: "Hello".to_owned(),
            text: Some("Hello Ada".to_owned()),
            html: None,
        };
        let (message, from) = (Rendered::Email(email), Some("Shop <shop@shop.example>".to_owned()));
        async move { ask(&customer).map(|()| MessageContent { message, from, attempted_at: None }) }.boxed()
    }

    fn report(&self, report: OutcomeReport) -> BoxFuture<'_, Result<(), AskError>> {
        async move { ask(&report.customer) }.boxed()
    }

    fn find(&self, _: String, _: Vec<String>) -> BoxFuture<'_, Result<gateway::FoundSends, AskError>> {
        async { Err(AskError::Unknown) }.boxed()
    }

    fn opt_out(&self, _: Number) -> BoxFuture<'_, Result<Option<OptOut>, ClusterError>> {
        async { Ok(None) }.boxed()
    }

    fn set_opt_out(&self, _: gateway::OptOutRequest) -> BoxFuture<'_, Result<(OptOut, bool), ClusterError>> {
        async { Err(ClusterError::Refused { reason: "no numbers here".to_owned() }) }.boxed()
    }

    fn redeliver(&self, request: Redelivery) -> BoxFuture<'_, Result<Option<(SendView, bool)>, AskError>> {
        async move { ask(&request.customer).map(|()| None) }.boxed()
    }

    fn resend(&self, request: ResendRequest) -> BoxFuture<'_, Result<SendView, AskError>> {
        let ResendRequest { customer, send, .. } = request;
        let detail = "messages are sent by real nodes".to_owned();
        async move { ask(&customer).and(Err(AskError::Internal { detail: format!("{send}: {detail}") })) }.boxed()
    }
}

impl Journeys for Scripted {
    fn simulate(&self, simulation: Simulation) -> BoxFuture<'_, Result<Simulated, SimulateError>> {
        async move { Ok(ask(&simulation.customer).map(|()| Simulated { records: Vec::new(), begins_late: true })?) }
            .boxed()
    }

    fn stats(&self, journey: Option<JourneyId>) -> BoxFuture<'_, Result<JourneyStats, AskError>> {
        let step = (journey.unwrap_or_else(|| "drip".parse().unwrap()), DefinitionsVersion(3), "wait".parse().unwrap());
        let tally = Tally { entered: 5, sent: 4, goals: 1, exited: 3 };
        let tallies = [((step.0.clone(), step.1), tally)].into();
        ready(Ok(JourneyStats { steps: [(step, 2)].into(), tallies })).boxed()
    }

    fn outlines(
        &self,
        _: Option<JourneyId>,
        _: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<gateway::Outlines, AskError>> {
        ready(Err(AskError::Unknown)).boxed()
    }

    fn figures(&self, _: baton_figures::Query) -> BoxFuture<'_, Result<gateway::FiguresView, AskError>> {
        ready(Err(AskError::Unknown)).boxed()
    }

    fn audience(&self, _: gateway::AudienceRequest) -> BoxFuture<'_, Result<gateway::AudiencePage, AskError>> {
        ready(Err(AskError::Unknown)).boxed()
    }

    fn preview(&self, _: Vec<DocumentSource>) -> BoxFuture<'_, Result<Preview, SimulateError>> {
        let preview = JourneyPreview { stay: 1, go_on: 2, exit: 3, enter: 4, send: 5 };
        ready(Ok(Preview::from([("drip".parse().unwrap(), preview)]))).boxed()
    }

    fn end(&self, end: JourneyEnd) -> BoxFuture<'_, Result<Vec<EnrolmentId>, AskError>> {
        async move { ask(&end.customer).map(|()| vec![EnrolmentId(9)]) }.boxed()
    }
}

impl Approvals for Scripted {
    fn list(&self, filter: ApprovalFilter) -> BoxFuture<'_, Result<ApprovalPage, AskError>> {
        let asked = (ShardId(7), CustomerId::new("a b").unwrap(), EnrolmentId(9));
        let first = filter.after.is_none();
        assert!(first || filter.after == Some(asked.clone()), "{filter:?}");
        let question = |who: String| ApprovalView {
            shard: ShardId(7),
            customer: CustomerId::new("a b").unwrap(),
            enrolment: EnrolmentId(if first { 9 } else { 10 }),
            journey: JourneyId::new("welcome").unwrap(),
            step: StepId::new("ok").unwrap(),
            who,
            shown: Packed::from_iter([("amount".to_owned(), Value::from(5))]),
            asked_at: Timestamp::UNIX_EPOCH,
            expires_at: None,
        };
        let approvals = filter.who.map(question).into_iter().collect();
        async move { Ok(ApprovalPage { approvals, next: first.then_some(asked) }) }.boxed()
    }

    fn decide(&self, answer: ApprovalAnswer) -> BoxFuture<'_, Result<(), AskError>> {
        async move { ask(&answer.customer) }.boxed()
    }
}

impl Cluster for Scripted {
    fn view(&self) -> BoxFuture<'_, Result<ClusterView, ClusterError>> {
        let (nodes, shards) = self.view.lock().unwrap().clone();
        let view = ClusterView {
            cluster: ClusterId(1),
            nodes,
            shards,
            definitions_version: DefinitionsVersion(4),
            balancer: Balancer::default(),
            kill_switches: Vec::new(),
            catch_up: None,
            format: Some(Format::NEWEST),
            controller: None,
        };
        async move { Ok(view) }.boxed()
    }

    fn check(&self) -> BoxFuture<'_, Result<CheckReport, ClusterError>> {
        let none = ClusterError::Unavailable { reason: "shard 3 has no leader".to_owned() };
        let report = self.report.lock().unwrap().clone().ok_or(none);
        async move { report }.boxed()
    }

    fn preview_catch_up(
        &self,
        _: Option<Timestamp>,
    ) -> BoxFuture<'_, Result<baton_model::catch_up::Preview, ClusterError>> {
        async { Err(ClusterError::Refused { reason: "the cluster is not catching up".to_owned() }) }.boxed()
    }

    fn advance_clock(&self, _to: Timestamp) -> BoxFuture<'_, Result<(), ClusterError>> {
        let not_stepped = ClusterError::Refused { reason: "customer time is not stepped here".to_owned() };
        let stepped = self.clock.lock().unwrap().map(|_| ()).ok_or(not_stepped);
        async move { stepped }.boxed()
    }

    fn settle_clock(&self, to: Timestamp, _by: String) -> BoxFuture<'_, Result<(), ClusterError>> {
        *self.clock.lock().unwrap() = Some(to);
        async { Ok(()) }.boxed()
    }

    fn settings(&self) -> BoxFuture<'_, Result<ClusterSettings, ClusterError>> {
        async move { Err(ClusterError::Unavailable { reason: "not yet known".to_owned() }) }.boxed()
    }

    fn diagnostics(&self) -> Vec<DiagnosticFile> {
        let leads = self.view.lock().unwrap().1.len();
        vec![DiagnosticFile { name: "log.jsonl", text: format!("{leads} shards are known here") }]
    }

    fn join_token(&self) -> BoxFuture<'_, Result<Invitation, ClusterError>> {
        self.renew_join_token("the first one".to_owned())
    }

    fn renew_join_token(&self, by: String) -> BoxFuture<'_, Result<Invitation, ClusterError>> {
        let seeds = vec!["peer-1:7401".to_owned()];
        let invitation = Invitation { cluster: ClusterId(7), token: JoinToken(format!("of {by}")), seeds };
        ready(Ok(invitation)).boxed()
    }
}

impl Readiness for Scripted {
    fn obstacles(&self) -> Vec<Obstacle> {
        let obstacle = Obstacle { reason: "shards_without_leader", detail: "shard 3".to_owned() };
        if self.not_ready.load(Ordering::SeqCst) { vec![obstacle] } else { Vec::new() }
    }
}

impl Observer for Scripted {
    fn events(&self, result: &'static str, count: u64) {
        self.counted.lock().unwrap().push((result, count));
    }

    fn call(&self, method: &str, code: &'static str, _took: Duration) {
        self.calls.lock().unwrap().push((method.to_owned(), code));
    }
}
