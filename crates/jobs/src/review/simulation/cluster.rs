//! Customers, documents and statistics in memory. Providers accept every message at once.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_control::definitions::requests::DocumentView;
use baton_customer::{
    AttemptOutcome, CommandResponse, Customer, CustomerCommand, DecisionEnvironment, DecisionSettings, MergeBatch,
    MergeCause, MergeStep, OutboxChange, ProviderReply,
};
use baton_journey::definitions::Definitions;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::text::SourceText;
use baton_model::event::{Event, EventKind};
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch};
use baton_model::value::{EncodedFields, Fields};
use baton_stats::{CounterKind, StatsCalendar, StatsDepth, StatsJournalEntry, StatsPeriod, StatsQuery, pages};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::results::activity::JourneyActivity;
use crate::results::earnings::journey_insight;
use crate::results::participants::{AwaitedEvents, ParticipantCounts, selection};
use crate::results::{experiments, verdicts};
use crate::review::findings::{self, JourneyResults, ProposedFinding};

#[derive(Default)]
pub(super) struct InMemoryCluster {
    pub now: Timestamp,
    /// All documents but the journey `offer`.
    pub common: String,
    journey: String,
    library: DefinitionsLibrary,
    settings: DecisionSettings,
    customers: BTreeMap<String, Customer>,
    journal: StatsJournalEntry,
    events: u64,
}

impl InMemoryCluster {
    pub fn compile(&self, journey: &str) -> Definitions {
        let documents =
            baton_journey::parse(&SourceText::new("shop.yaml", &format!("{}\n---\n{journey}", self.common))).unwrap();
        let version = DefinitionsVersion(self.library.current().version.0 + 1);
        baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap()
    }

    pub fn publish(&mut self, journey: String) {
        self.library.insert(Arc::new(self.compile(&journey)));
        self.journey = journey;
    }

    /// Returns whether the customer got a message.
    pub fn track(&mut self, customer: &str, name: &str, at: Timestamp, properties: EncodedFields) -> bool {
        self.events += 1;
        let event = Event {
            message_id: self.events.to_string().parse().unwrap(),
            former_message_id: None,
            origin: None,
            kind: EventKind::Track,
            name: name.parse().unwrap(),
            client_timestamp: None,
            timestamp: Some(at),
            sent_at: None,
            historical: false,
            properties,
            context: EncodedFields::default(),
            traits: Fields::new(),
        };
        let [OutboxChange::Release(send)] = self.apply(customer, CustomerCommand::Ingest(Box::new(event)))[..] else {
            return false;
        };
        self.apply(customer, CustomerCommand::Permit { send, epoch: Epoch(1) });
        self.apply(
            customer,
            CustomerCommand::Settle {
                send,
                attempt: None,
                outcome: AttemptOutcome::Accepted,
                provider_reply: ProviderReply::default(),
            },
        );
        true
    }

    pub fn sign_in(&mut self, guest: &str, account: &str) {
        let merge = |step| CustomerCommand::Merge(Box::new(step));
        self.apply(
            account,
            merge(MergeStep::Claim { secondary: guest.parse().unwrap(), cause: MergeCause::Event { is_live: true } }),
        );
        let claim = self.customers[account].sections().identity.claims[0].clone();
        self.apply(guest, merge(MergeStep::Seal { into: account.parse().unwrap(), claim, is_forced: false }));
        let state = self.customers[guest].sections().identity.seal.as_ref().unwrap().state.clone();
        let piece = MergeBatch {
            secondary: guest.parse().unwrap(),
            is_first: true,
            events: Vec::new(),
            rendered: Vec::new(),
            state,
        };
        self.apply(account, merge(MergeStep::Absorb(piece)));
    }

    /// The journey's experiment, and what the review finds.
    pub fn review(&self) -> (pb::Experiment, Vec<ProposedFinding>) {
        let calendar = StatsCalendar::new(TimeZone::UTC, self.now);
        let journey = Arc::clone(&self.library.current().journeys["offer"]);
        let version = self.library.last_changed(&journey.id, self.library.current().version);
        let mut selected = [AwaitedEvents::Orders, AwaitedEvents::OrdersAndRefunds]
            .map(|awaited| (selection(Some(&journey), None, awaited, &calendar), ParticipantCounts::default()));
        let mut days = Vec::new();
        for (page, counts) in pages(&self.journal, StatsDepth::Steps, &calendar) {
            if matches!(page.period, StatsPeriod::Hour(_)) {
                continue;
            }
            for (selection, participants) in &mut selected {
                participants.add_page(selection, page.subject.version, page.period, &counts);
            }
            let count = |measure| {
                counts.get(&baton_stats::CounterKey::new(measure)).map_or(0, |amount| amount.count.unsigned_abs())
            };
            days.extend(calendar.start(page.period).map(|start| pb::Figures {
                start_time: Some(baton_wire::instant::to_pb(start)),
                version: page.subject.version.0,
                entered: count(CounterKind::Entered),
                goals: count(CounterKind::Goal),
                ..Default::default()
            }));
        }
        let [latest_experiments, experiments] = selected.map(|(_, participants)| {
            let mut all =
                experiments::experiments(&self.library, version, &journey, &StatsQuery::default(), &participants);
            experiments::judge(&mut all[0]);
            verdicts::check_tracking(&mut all[0], &days, &(Timestamp::MIN..Timestamp::MAX), self.now);
            all
        });
        let ever = pb::Figures { entered: days.iter().map(|day| day.entered).sum(), ..Default::default() };
        let document = DocumentView {
            kind: "Journey".to_owned(),
            id: "offer".to_owned(),
            version,
            published_at: self.now,
            file: "shop.yaml".to_owned(),
            first_line: 1,
            text: self.journey.clone(),
            authorship: baton_model::authorship::DocumentAuthorship::default(),
        };
        let experiment = latest_experiments[0].clone();
        let results = JourneyResults {
            insight: journey_insight(&ever, &experiments, pb::Attribution::LastTouch),
            activity: JourneyActivity::from_rows(days.iter(), self.now),
            quarter: ever.clone(),
            month: ever.clone(),
            awaits_fit: false,
            budget: None,
            journey,
            document,
            all_time: ever,
            variants: Vec::new(),
            experiments,
            latest_experiments,
        };
        (experiment, findings::find(&[results], &[], &calendar))
    }

    fn apply(&mut self, id: &str, command: CustomerCommand) -> Vec<OutboxChange> {
        let Self { library, settings, .. } = self;
        let environment =
            DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: self.now };
        let customer = self.customers.entry(id.to_owned()).or_insert_with(|| Customer::new(id.parse().unwrap()));
        let before = customer.stats_baseline();
        let decision = customer.apply(command, &environment);
        assert!(
            matches!(
                decision.response,
                CommandResponse::Ingest(_) | CommandResponse::Permit(_) | CommandResponse::Done
            ),
            "{:?}",
            decision.response
        );
        for fact in customer.facts(&before, &decision, library) {
            self.journal.add(fact);
        }
        decision.outbox
    }
}
