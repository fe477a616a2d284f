//! Sample records for the golden files. They set every field, use every variant, and have times before and after 1970.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_customer::{
    ApprovalChange, ArmedTimers, AttemptOutcome, CommandResponse, Customer, CustomerHead, Decision, DecisionFailure,
    DecisionFailures, Enrolment, Enrolments, EventEntry, ExposureKey, HistoryInput, HistoryRow, LastRun, ModelChoice,
    OpenGoal, OutboxChange, ParkedState, RetentionMark, RetentionMarks, RunKey, SectionSet, SegmentMemberChange,
    SegmentMemberships, StepDeparture, StepPosition, StoredCustomer, StoredSections, TimerChange, TimerKey, WaitState,
};
use baton_governance::{Cooldown, SendLedger};
use baton_model::address::AddressHash;
use baton_model::audit::{AuditChange, AuditRecord};
use baton_model::decision::{
    CheckRecord, DecisionCause, DecisionOutcome, DecisionRecord, EnrolmentRef, SendStatusChange,
};
use baton_model::event::EventKind;
use baton_model::explain::{RuleExplanation, RuleOperand};
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{
    ClusterId, DefinitionsVersion, EnrolmentId, Epoch, NodeId, ReplicaId, Run, SendId, ShardId, Visit,
};
use baton_model::profile::{
    BlockedAddress, Consent, Device, LastSeen, Profile, SendingPause, StatedFact, Subscription, SupportTicket,
    TraitTimes,
};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{
    AttemptDeferral, Category, MessageEngagement, MessageStatus, OutboundMessage, SendAttributes, SendState,
};
use baton_model::small_map::SmallMap;
use baton_model::text_id::{CustomerId, Owner};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_placement::balancer::{self, BalancerSettings};
use baton_placement::operation::{MoveOperation, MoveState, OperationId, ReplicaLocation};
use baton_storage::records::{
    ClusterRecord, LeaderPin, NodeRecord, NodeRestriction, NodeRestrictionRecord, PlacedReplica, PlacementRecord,
    PublishedDocument, ShardRecord,
};
use jiff::Timestamp;

/// The send that is in the outbox.
pub const RELEASED: SendId = SendId(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef);
const ENROLMENT: EnrolmentId = EnrolmentId(0xfedc_ba98_7654_3210_fedc_ba98_7654_3210);
const VERSION: DefinitionsVersion = DefinitionsVersion(300);

fn id<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().unwrap()
}

/// Seconds after 2024-01-08T00:00:00.123Z.
fn at(seconds: i64) -> Timestamp {
    Timestamp::from_millisecond(1_704_672_000_123 + seconds * 1_000).unwrap()
}

fn reason() -> Reason {
    Reason::new(ReasonCode::QuietHours, "until 08:00")
}

fn fields() -> Fields {
    let list = Value::List(vec![Value::Null, Value::Bool(true), Value::Int(-5), Value::Double(0.5)]);
    Fields::from_iter([
        ("list".to_owned(), list),
        ("map".to_owned(), Value::Map(Fields::from_iter([("k".to_owned(), "é".into())]))),
    ])
}

pub fn pause() -> SendingPause {
    SendingPause { by: id("ops"), reason: "asked".to_owned(), since: at(1), until: Some(at(2)) }
}

pub fn event(number: u64, kind: EventKind) -> Arc<StoredEvent> {
    Arc::new(StoredEvent {
        number: InputNumber(number),
        message_id: id(&format!("m-{number}")),
        client_timestamp: Some("1969-12-31T23:59:59Z".to_owned()),
        kind,
        name: id("Order Completed"),
        occurred_at: Timestamp::from_millisecond(-1_000).unwrap(),
        received_at: at(3),
        historical: true,
        origin: None,
        properties: fields().into(),
        context: EncodedFields::from_iter([("locale".to_owned(), "cs-CZ".into())]),
    })
}

fn profile(has_times: bool) -> Profile {
    let stated = at(4);
    let known = Profile {
        traits: fields(),
        devices: SmallMap::from_iter([("token".to_owned(), Device { kind: "ios".to_owned(), seen_at: at(5) })]),
        last_seen: LastSeen { timezone: Some("Europe/Prague".into()), locale: Some("cs".into()) },
        consents: SmallMap::from_iter([
            (id("ads"), StatedFact::new(Consent::Denied, stated, "form")),
            (id("news"), StatedFact::new(Consent::Granted, stated, String::new())),
        ]),
        subscriptions: SmallMap::from_iter([
            (id("drops"), StatedFact::new(Subscription::Subscribed, stated, "form")),
            (id("sales"), StatedFact::new(Subscription::Unsubscribed, stated, "link")),
        ]),
        tickets: SmallMap::from_iter([(id("T-1"), SupportTicket { severity: "high".to_owned(), opened_at: at(6) })]),
        suppressed: SmallMap::from_iter([(id("email"), StatedFact::new("bounce".to_owned(), stated, "provider"))]),
        pause: Some(pause()),
        zone_changed_at: Some(at(7)),
        ..Profile::default()
    };
    if !has_times {
        return known;
    }
    let times =
        |name: &str, at: Timestamp| EncodedFields::from_iter([(name.to_owned(), Value::Int(at.as_millisecond()))]);
    Profile {
        trait_times: TraitTimes { most: Some(at(65)), others: times("removed", at(66)).into() },
        closed_tickets: times("T-0", at(67)).into(),
        barred: vec![BlockedAddress {
            channel: id("sms"),
            address: AddressHash(300),
            stated: StatedFact::new("bounced".to_owned(), at(68), "report"),
        }],
        ..known
    }
}

fn enrolment(number: u128, waiting: WaitState) -> (EnrolmentId, Enrolment) {
    let id_ = EnrolmentId(number);
    let enrolment = Enrolment {
        id: id_,
        journey: id("cart"),
        version: VERSION,
        key: Some(id("cart-1")),
        run: Run(2),
        entered_at: at(8),
        expires_at: Some(at(9)),
        event: event(1, EventKind::Track),
        context: Some(fields().into()),
        position: StepPosition {
            step: id("wait"),
            visit: Visit(3),
            entered_at: at(10),
            base: at(11),
            tries: 4,
            waiting,
        },
        visits: [(id("wait"), Visit(3))].into_iter().collect(),
        exit_flip: Some(at(12)),
        goal_reached: true,
        paused_departure: Some(StepDeparture { to: Some(id("next")), edge: "elapsed".to_owned(), base: at(13) }),
    };
    (id_, enrolment)
}

fn enrolments() -> Enrolments {
    let waits = [
        WaitState::Arriving,
        WaitState::Until { deadline: at(14) },
        WaitState::Conditions {
            deadline: Some(at(15)),
            grace_until: Some(at(16)),
            flip: Some(at(17)),
            edges: BTreeMap::from([(0, false), (1, true)]),
        },
        WaitState::Sends { deadline: Some(at(18)) },
        WaitState::Retry { deadline: at(19) },
        WaitState::Faulted { dead_letter: "d-1".to_owned() },
        WaitState::Approval { who: "care".to_owned(), shown: fields().into(), deadline: Some(at(61)) },
        WaitState::Finishing { reason: "done".to_owned(), goal: true },
    ];
    let key = RunKey { journey: id("cart"), key: Some(id("cart-1")) };
    let goal = OpenGoal {
        enrolment: ENROLMENT,
        journey: id("cart"),
        version: VERSION,
        key: None,
        until: at(21),
        context: None,
        since: None,
        is_reached: false,
    };
    Enrolments {
        conversation: None,
        live: (1..).zip(waits).map(|(number, waiting)| enrolment(number, waiting)).collect(),
        runs: SmallMap::from_iter([(key, LastRun { last: Run(2), last_entry: at(20) })]).into(),
        runs_floor: Run(1),
        exposures: BTreeMap::from([(ExposureKey { experiment: "e".to_owned(), unit: "u".to_owned() }, "a".to_owned())]),
        open_goals: vec![goal],
        throttles: BTreeMap::from([("cart/once".to_owned(), vec![at(59), at(60)])]),
        scheduled_entries: BTreeMap::from([(id("cart"), at(62))]),
        served: BTreeMap::new(),
        has_stale_rules: false,
        experiments: baton_customer::ExperimentState::default(),
        analytics: baton_customer::AnalyticsState::default(),
        expired_matches: Arc::default(),
    }
}

fn ledger(has_addresses: bool) -> SendLedger {
    let epoch = Epoch(70_000);
    let hold = Some(AttemptDeferral { reason: reason(), wake: Some(at(23)) });
    let states = [
        SendState::Deferred { wake: Some(at(22)), reason: reason() },
        SendState::Released { at: at(24), epoch },
        SendState::Attempting { since: at(25), epoch, attempts: 3, refused: 2, hold },
        SendState::Accepted { at: at(26), after_exit: true },
        SendState::Failed { at: at(27), reason: reason() },
        SendState::Unknown { at: at(28), given_up: true },
        SendState::Dead { at: at(29), maybe_delivered: true },
        SendState::Dropped { at: at(30), reason: reason() },
        SendState::Cancelled { at: at(31), reason: reason() },
        SendState::Expired { at: at(32) },
        SendState::GuardFalse { at: at(33) },
        SendState::RenderError { at: at(34), reason: reason() },
    ];
    let categories = [Category::Marketing, Category::Service, Category::Transactional];
    let sends =
        (1..).zip(states).zip(categories.into_iter().cycle()).map(|((number, state), category)| OutboundMessage {
            id: SendId(number),
            enrolment: ENROLMENT,
            visit: Visit(1),
            kind: Arc::new(SendAttributes {
                journey: id("cart"),
                version: VERSION,
                corrected_in: None,
                step: id("mail"),
                channel: id("email"),
                template: id("reminder"),
                category,
                priority: 80,
                topic: Some(id("drops")),
                purpose: Some(id("news")),
                role: Some("urgent".to_owned()),
            }),
            decided_at: at(35),
            defer_base: at(36),
            state,
            engagement: MessageEngagement {
                undelivered: None,
                unsubscribed: None,
                delivered: Some(at(37)),
                opened: Some(at(38)),
                clicked: Some(at(39)),
                replied: Some(at(40)),
                bounced: Some(at(41)),
                complained: Some(at(42)),
            }
            .into(),
            went_to: has_addresses.then_some(AddressHash(0x0123_4567)),
        });
    let cooldowns =
        [(id("ticket"), Cooldown::RuleTrue { next_flip: Some(at(43)) }), (id("vip"), Cooldown::RuleFalseSince(at(44)))];
    SendLedger::restore(sends.collect(), cooldowns)
}

fn timers() -> SmallMap<TimerKey, Timestamp> {
    let timers = [
        TimerKey::PauseEnd,
        TimerKey::Segments,
        TimerKey::Step(ENROLMENT),
        TimerKey::WaitFlip(ENROLMENT),
        TimerKey::ExitFlip(ENROLMENT),
        TimerKey::MaxAge(ENROLMENT),
        TimerKey::Sends,
        TimerKey::Retention,
        TimerKey::Invitations,
    ];
    timers.into_iter().zip((0..).map(at)).collect()
}

/// The timer rows, by instant.
pub fn armed(customer: &CustomerId) -> Vec<(Timestamp, CustomerId, TimerKey)> {
    timers().into_iter().map(|(timer, due)| (due, customer.clone(), timer)).collect()
}

fn inputs() -> Vec<HistoryRow> {
    let send = RELEASED;
    let by: Owner = id("ops");
    let kinds = EventKind::ALL.into_iter().zip(1..);
    let mut inputs: Vec<HistoryInput> = kinds
        .map(|(kind, number)| HistoryInput::Event {
            event: event(number, kind),
            traits: fields(),
            arrival: baton_customer::EventArrival::FromTheFuture,
        })
        .collect();
    inputs.extend([
        HistoryInput::Timer { timer: TimerKey::Step(ENROLMENT), due: at(45) },
        HistoryInput::Permit { send, epoch: Epoch(70_000) },
        HistoryInput::Redelivered { send, retry: true, by: by.clone() },
        HistoryInput::Approved {
            enrolment: ENROLMENT,
            approved: true,
            by: by.clone(),
            reason: "kind".to_owned(),
            choice: Some(ModelChoice { value: "a".to_owned(), confidence: 500 }),
        },
        HistoryInput::Paused(pause()),
        HistoryInput::Resumed { by, reason: "back".to_owned() },
        HistoryInput::Adopted(VERSION),
        HistoryInput::SetAside { event: Some(event(13, EventKind::Track)), dead_letter: "d-1".to_owned() },
    ]);
    let outcomes = [
        AttemptOutcome::Accepted,
        AttemptOutcome::Refused(reason()),
        AttemptOutcome::Failed(reason()),
        AttemptOutcome::Unknown(reason()),
        AttemptOutcome::Exhausted { reason: reason(), maybe_delivered: true },
        AttemptOutcome::RenderError(reason()),
        AttemptOutcome::Responded(fields().into()),
    ];
    inputs.extend(outcomes.map(|outcome| HistoryInput::Outcome { send, outcome }));
    let statuses = [
        MessageStatus::Decided,
        MessageStatus::Accepted,
        MessageStatus::Delivered,
        MessageStatus::Opened,
        MessageStatus::Clicked,
        MessageStatus::Replied,
        MessageStatus::Bounced,
        MessageStatus::Complained,
        MessageStatus::Failed,
        MessageStatus::NotSent,
    ];
    let report = |status| HistoryInput::Report { send, status, reported_at: at(46), detail: "250".to_owned() };
    inputs.extend(statuses.map(report));
    let row =
        |(number, input)| HistoryRow { number: InputNumber(number), at: at(47), version: VERSION, format: None, input };
    (1..).zip(inputs).map(row).collect()
}

fn verdicts() -> Vec<DecisionOutcome> {
    let enrolled = || EnrolmentRef { enrolment: ENROLMENT, journey: id("cart"), version: DefinitionsVersion(2) };
    let step = || id("mail");
    let why = reason;
    let mut verdicts = vec![
        DecisionOutcome::Entered(enrolled()),
        DecisionOutcome::EntryRefused { journey: id("cart"), reason: why() },
        DecisionOutcome::StepLeft {
            enrolled: enrolled(),
            step: step(),
            visit: Visit(1),
            to: None,
            by: "else".to_owned(),
        },
        DecisionOutcome::Followed { enrolled: enrolled(), from: VERSION, step: step(), to: step() },
        DecisionOutcome::Exited { enrolled: enrolled(), step: Some(step()), reason: "done".to_owned(), goal: true },
        DecisionOutcome::GoalReached { enrolled: enrolled(), value: Some(Value::Double(9.5)) },
        DecisionOutcome::NoSend { enrolled: enrolled(), step: step(), reason: why() },
        DecisionOutcome::Segment { segment: id("vip"), entered: true },
        DecisionOutcome::Paused { held: true, reason: "asked".to_owned() },
        DecisionOutcome::BoundReached { reason: why() },
    ];
    let outcomes = [
        SendStatusChange::Released,
        SendStatusChange::Deferred(why()),
        SendStatusChange::Dropped(why()),
        SendStatusChange::Cancelled(why()),
        SendStatusChange::Expired,
        SendStatusChange::Permitted,
        SendStatusChange::Held(why()),
        SendStatusChange::Accepted,
        SendStatusChange::AcceptedAfterExit,
        SendStatusChange::Failed(why()),
        SendStatusChange::Unknown,
        SendStatusChange::Dead(why()),
        SendStatusChange::GuardFalse,
        SendStatusChange::RenderError(why()),
    ];
    let send =
        |fate| DecisionOutcome::Send { send: RELEASED, enrolled: enrolled(), step: step(), channel: id("push"), fate };
    verdicts.extend(outcomes.map(send));
    verdicts
}

fn decision_records() -> Vec<DecisionRecord> {
    let causes = [
        DecisionCause::Event(id("m-1")),
        DecisionCause::Timer(at(48)),
        DecisionCause::Outcome(RELEASED),
        DecisionCause::Permit(RELEASED),
        DecisionCause::Operator("ops".to_owned()),
        DecisionCause::Publish(VERSION),
    ];
    let explain = RuleExplanation {
        rule: "all".to_owned(),
        value: true,
        operands: vec![RuleOperand::new("plan", "pro")],
        events: vec![id("m-1")],
        next_flip: Some(at(49)),
        parts: vec![RuleExplanation::leaf("did: Order Completed", false)],
    };
    let check =
        CheckRecord { name: "consent".to_owned(), passed: true, detail: "news".to_owned(), explain: Some(explain) };
    let record = |((number, verdict), cause)| DecisionRecord {
        number,
        at: at(50),
        input: InputNumber(7),
        cause,
        definitions_version: VERSION,
        tzdb_version: "2026a".to_owned(),
        verdict,
        checks: vec![check.clone()],
        next: Some(at(51)),
    };
    (1..).zip(verdicts()).zip(causes.into_iter().cycle()).map(record).collect()
}

/// Returns the sample customer, and a decision that writes all their rows.
pub fn full_customer() -> (Customer, Decision) {
    customer_with(profile(true), ledger(true))
}

/// The same without the times of traits and the addresses of sends, which formats 1 to 3 do not store.
pub fn earliest_customer() -> (Customer, Decision) {
    customer_with(profile(false), ledger(false))
}

fn customer_with(profile: Profile, ledger: SendLedger) -> (Customer, Decision) {
    let history = inputs();
    let head = CustomerHead {
        at: at(52),
        version: VERSION,
        first_input: InputNumber(1),
        next_input: InputNumber(1_000),
        first_record: 1,
        next_record: 2_000,
        silent_since: None,
    };
    let sections = StoredSections {
        head,
        profile,
        segments: SegmentMemberships {
            members: [(id("vip"), at(53))].into(),
            flips: [(id("vip"), at(54))].into(),
            undecided: Vec::new(),
        },
        enrolments: enrolments(),
        ledger,
        marks: RetentionMarks { marks: [RetentionMark { at: at(55), input: InputNumber(1), record: 2 }].into() },
        timers: ArmedTimers { armed: timers() },
        failures: DecisionFailures {
            recent: vec![DecisionFailure { at: at(63), version: VERSION }],
            parked: Some(ParkedState { since: at(64), version: VERSION, dead_letter: "d-2".to_owned() }),
        },
        identity: baton_customer::CustomerIdentity::default(),
    };
    let events = history.iter().filter_map(EventEntry::from_input).collect();
    let customer = Customer::restore(id("ana é"), StoredCustomer { sections, events, ..StoredCustomer::default() });
    let all = [
        SectionSet::PROFILE,
        SectionSet::SEGMENTS,
        SectionSet::ENROLMENTS,
        SectionSet::LEDGER,
        SectionSet::MARKS,
        SectionSet::TIMERS,
        SectionSet::FAILURES,
    ];
    let decision = Decision {
        queue: None,
        suppressed: Vec::new(),
        with_attachments: Vec::new(),
        counted: Vec::new(),
        at: at(52),
        response: CommandResponse::Done,
        sections: all.into_iter().fold(SectionSet::HEAD, SectionSet::with),
        history,
        history_removed: 0..0,
        dedup_entries: Vec::new(),
        dedup_entries_removed: Vec::new(),
        records: decision_records(),
        records_removed: 0..0,
        sends_expired: Vec::new(),
        memberships: vec![SegmentMemberChange { segment: id("vip"), entered: true }],
        addresses: Vec::new(),
        sets: Vec::new(),
        approvals: vec![ApprovalChange { enrolment: ENROLMENT, is_waiting: true }],
        timers: timers().into_iter().map(|(timer, due)| TimerChange::Arm { due, timer }).collect(),
        outbox: vec![OutboxChange::Release(RELEASED)],
        requests: Vec::new(),
        too_expensive: Vec::new(),
        wake_violations: Vec::new(),
        work: 0,
    };
    (customer, decision)
}

/// A published document.
pub fn published_document() -> PublishedDocument {
    PublishedDocument {
        kind: "Journey".to_owned(),
        id: "cart".to_owned(),
        version: VERSION,
        published_at: at(56),
        schema: 1,
        file: "cart.yaml".to_owned(),
        first_line: 12,
        text: "kind: Journey\n".to_owned(),
        authorship: None,
    }
}

/// A cluster whose customer time is stepped.
pub fn cluster() -> ClusterRecord {
    ClusterRecord {
        cluster: ClusterId(0x0011_2233_4455_6677_8899_aabb_ccdd_eeff),
        shard_count: 300,
        nodes_wanted: 3,
        token_hash: "9f86d081884c7d65".to_owned(),
        next_node: 3,
        next_replica: 301,
        fallback_zone: "Europe/Prague".to_owned(),
        trigger_max_age_hours: 72,
        dedup_days: 30,
        history_days: 400,
        records_days: 90,
        test_clock: Some(at(57)),
        format: 2,
    }
}

/// Two nodes: one whose number is a single byte and one whose number is not.
pub fn nodes() -> Vec<NodeRecord> {
    let node = |number, zone: &str| NodeRecord {
        node: NodeId(number),
        system_replica: ReplicaId(number + 1),
        nonce: format!("made-up-{number}"),
        peer_address: format!("node-{number}.example.internal:7401"),
        grpc_address: format!("node-{number}.example.internal:7400"),
        zone: zone.to_owned(),
        capacity: u32::try_from(number).unwrap(),
        joined_at: at(58),
    };
    vec![node(1, ""), node(300, "zone-é")]
}

/// Returns a shard whose first replica is not the lowest, and a shard that is not placed yet.
pub fn shards() -> Vec<ShardRecord> {
    let placed = |replica, node| PlacedReplica { replica: ReplicaId(replica), node: NodeId(node) };
    vec![
        ShardRecord { shard: ShardId(0), replicas: vec![placed(300, 300), placed(7, 1)] },
        ShardRecord { shard: ShardId(299), replicas: Vec::new() },
    ]
}

/// Returns the records of a moving replica, and of a node that is being emptied.
pub fn move_in_progress() -> (PlacementRecord, MoveOperation, NodeRestrictionRecord) {
    let placement = PlacementRecord {
        version: 300,
        last_operation: 7,
        moved: vec![ShardId(0), ShardId(299)],
        pins: vec![LeaderPin { shard: ShardId(1), node: NodeId(2) }],
        ..PlacementRecord::default()
    };
    let seat = |replica, node| ReplicaLocation { replica: ReplicaId(replica), node: NodeId(node) };
    let operation = MoveOperation {
        id: OperationId(7),
        shard: ShardId(299),
        from: Some(seat(7, 1)),
        to: seat(301, 300),
        leads: true,
        state: MoveState::CatchingUp,
        cancelled: false,
        target_lost: false,
        by: "ada".to_owned(),
        begun_at: at(59),
        changed_at: at(60),
    };
    let by = "ada".to_owned();
    let reason = "old disk".to_owned();
    (
        placement,
        operation,
        NodeRestrictionRecord {
            node: NodeId(1),
            restriction: NodeRestriction::Decommissioning,
            by,
            reason,
            since: at(61),
        },
    )
}

/// A balancer that waits, and an entry of the audit log.
pub fn admin_records() -> (BalancerSettings, AuditRecord) {
    let pause = balancer::BalancerPause { by: "ada".to_owned(), reason: "new disks".to_owned(), until: at(63) };
    let balancer = BalancerSettings {
        paused: Some(pause),
        patience_ms: 300_000,
        moves_at_once: 2,
        moves_per_node: 1,
        snapshot_mib_per_second: Some(10),
        ..BalancerSettings::default()
    };
    let change = AuditChange { what: "node 1".to_owned(), before: "serves".to_owned(), after: String::new() };
    let entry = AuditRecord {
        number: 300,
        at: at(62),
        by: "ada".to_owned(),
        action: "remove".to_owned(),
        changes: vec![change],
        refused: Some("no".to_owned()),
    };
    (balancer, entry)
}
