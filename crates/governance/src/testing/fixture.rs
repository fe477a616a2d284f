//! The interpreter of test scenarios, which drives governance for one in-memory customer with lines of text.
//!
//! A line declares a `message` step or a `policy`, or is a timestamp followed by an input. `request` triggers a
//! message, `permit` starts a delivery attempt and `settle` reports its outcome. A *send* is one message to one
//! customer on one channel.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::capabilities::Capabilities;
use baton_model::event::EventKind;
use baton_model::format::DataFormat;
use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use baton_model::ids::{ClusterId, DefinitionsVersion, EnrolmentId, Epoch, Run, SendId, Visit};
use baton_model::profile::{Consent, Device, Profile, SendingPause, StatedFact, Subscription, SupportTicket};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::{Channel, ChannelKind, Purpose, Taxonomy, Topic};
use baton_model::text_id::{
    ChannelId, CustomerId, EventName, JourneyId, MessageId, Owner, PurposeId, SegmentId, StepId, TicketId, TopicId,
};
use baton_model::value::{EncodedFields, Value};
use baton_rules::{DecisionBudget, RuleError, RuleNames};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::message::TestMessage;
use super::render::{format_instant, render};
use crate::context::{PolicyContext, SendPauses};
use crate::intent::SendIntent;
use crate::ledger::SendLedger;
use crate::lifecycle::{
    AttemptOutcome, PermitVerdict, StepValues, cancel, decide, drop_dead, next_wake, permit, report, retry_dead, settle,
};
use crate::message::{MessageLookup, MessageSpec};
use crate::policy::{Policies, Policy, PolicyDocument};
use crate::send_decision::SendDecision;
use crate::visit::visit_status;

/// One customer, with the documents, pauses and clock that governance reads. By default the customer has an email
/// address, a phone number and marketing consent.
pub(crate) struct Fixture {
    pub profile: Profile,
    history: EventHistory,
    segments: BTreeMap<SegmentId, Timestamp>,
    customer: CustomerId,
    live_journeys: BTreeSet<JourneyId>,
    pub taxonomy: Taxonomy,
    pub capabilities: Capabilities,
    pub policies: Policies,
    pub messages: TestMessages,
    kill_switch: Option<SendingPause>,
    journey_pauses: BTreeMap<JourneyId, SendingPause>,
    channel_pauses: BTreeMap<ChannelId, SendingPause>,
    zone: TimeZone,
    zone_assumed: bool,
    erased: bool,
    epoch: Epoch,
    format: DataFormat,
    pub at: Timestamp,
    pub ledger: Arc<SendLedger>,
}

/// The message steps by journey. Each test journey has one.
#[derive(Default)]
pub(crate) struct TestMessages(pub BTreeMap<JourneyId, TestMessage>);

impl MessageLookup for TestMessages {
    fn message(&self, _: DefinitionsVersion, journey: &JourneyId, _: &StepId) -> Option<MessageSpec<'_>> {
        self.0.get(journey).map(TestMessage::as_spec)
    }
}

impl Default for Fixture {
    fn default() -> Self {
        let mut profile = Profile::default();
        profile.traits.insert("email".into(), Value::from("ada@example.org"));
        profile.traits.insert("phone".into(), Value::from("+44 20 7946 0000"));
        profile.consents.insert(PurposeId::new("marketing").unwrap(), stated(Consent::Granted));
        Self {
            profile,
            history: EventHistory::default(),
            segments: BTreeMap::new(),
            customer: CustomerId::new("ana").unwrap(),
            live_journeys: BTreeSet::new(),
            taxonomy: taxonomy(),
            capabilities: Capabilities::default(),
            policies: Policies::new(),
            messages: TestMessages::default(),
            kill_switch: None,
            journey_pauses: BTreeMap::new(),
            channel_pauses: BTreeMap::new(),
            zone: TimeZone::UTC,
            zone_assumed: false,
            erased: false,
            epoch: Epoch(1),
            format: DataFormat::NEWEST,
            at: Timestamp::UNIX_EPOCH,
            ledger: Arc::default(),
        }
    }
}

/// Wraps a profile value with a fixed timestamp and source.
fn stated<T>(value: T) -> StatedFact<T> {
    StatedFact::new(value, Timestamp::UNIX_EPOCH, "test")
}

/// Returns the channels, topics and purpose that every scenario has.
fn taxonomy() -> Taxonomy {
    let mut taxonomy = Taxonomy::default();
    let channels = [
        ("email", ChannelKind::Email, &[][..], false),
        ("sms", ChannelKind::Sms, &[], false),
        ("push", ChannelKind::Push, &[], false),
        ("pager", ChannelKind::Sms, &["urgent"], false),
        ("once", ChannelKind::Webhook, &[], true),
    ];
    for (id, kind, roles, at_most_once) in channels {
        let id = ChannelId::new(id).unwrap();
        let roles = roles.iter().map(|role: &&str| (*role).to_owned()).collect();
        taxonomy.channels.insert(
            id.clone(),
            Channel { roles, at_most_once: at_most_once.then_some(true), ..Channel::new(id, kind) },
        );
    }
    for (id, default) in [("offers", Subscription::Subscribed), ("news", Subscription::Unsubscribed)] {
        let id = TopicId::new(id).unwrap();
        taxonomy.topics.insert(id.clone(), Topic { id, default, channels: vec![] });
    }
    let id = PurposeId::new("marketing").unwrap();
    taxonomy.purposes.insert(id.clone(), Purpose { id, legal_basis: "consent".into() });
    taxonomy
}

/// Parses a timestamp such as `2024-03-01T10:00Z`.
pub(crate) fn instant(text: &str) -> Timestamp {
    text.parse().unwrap_or_else(|error| panic!("`{text}`: {error}"))
}

/// Parses a request for a journey's message: `promo` for the first visit to its step, or `promo#2` for the second.
pub(crate) fn intent(text: &str) -> SendIntent {
    let (journey, visit) = text.split_once('#').unwrap_or((text, "1"));
    let journey = JourneyId::new(journey).unwrap();
    SendIntent {
        enrolment: EnrolmentId::derive(&CustomerId::new("ada").unwrap(), &journey, None, Run(1)),
        journey,
        version: DefinitionsVersion(1),
        step: StepId::new("tell").unwrap(),
        visit: Visit(visit.parse().unwrap()),
    }
}

impl Fixture {
    /// Runs one line of a scenario, and returns its output lines.
    pub fn run_line(&mut self, line: &str) -> Vec<String> {
        let words: Vec<_> = line.split_whitespace().collect();
        match words.as_slice() {
            ["message", journey, words @ ..] => {
                let journeys = BTreeMap::new();
                // Earlier declarations get higher priorities, so that the order of decisions does not depend on hashed
                // ids.
                let declared = u8::try_from(self.messages.0.len()).unwrap();
                let message = TestMessage { priority: 50 - declared, ..TestMessage::default() };
                let message = message.with_options(words, &self.names(&journeys));
                self.messages.0.insert(JourneyId::new(journey).unwrap(), message);
                Vec::new()
            }
            ["policy", ..] => {
                self.add_policy(line.trim_start_matches("policy"));
                Vec::new()
            }
            [at, verb, words @ ..] => {
                self.at = instant(at);
                self.apply_input(verb, words)
            }
            _ => panic!("`{line}` is not a valid scenario line"),
        }
    }

    fn names<'n>(&'n self, journeys: &'n BTreeMap<JourneyId, BTreeSet<StepId>>) -> RuleNames<'n> {
        const NONE: &BTreeSet<SegmentId> = &BTreeSet::new();
        RuleNames { segments: NONE, journeys, taxonomy: &self.taxonomy, scores: None }
    }

    /// Publishes a policy written in JSON.
    pub fn add_policy(&mut self, json: &str) {
        let policy = self.compile_policy(json).unwrap_or_else(|errors| panic!("{json}: {errors:?}"));
        self.policies.insert(policy.id.clone(), policy);
    }

    /// Compiles a policy written in JSON.
    pub fn compile_policy(&self, json: &str) -> Result<Policy, Vec<String>> {
        let document: PolicyDocument = serde_json::from_str(json).map_err(|error| vec![error.to_string()])?;
        let journeys = self.messages.0.keys().map(|journey| (journey.clone(), BTreeSet::new())).collect();
        let to_strings = |errors: Vec<RuleError>| errors.iter().map(ToString::to_string).collect::<Vec<_>>();
        document.compile(&self.names(&journeys)).map_err(to_strings)
    }

    /// Calls `act` with the ledger, a context built from the fixture's current state, and a fresh budget for evaluating
    /// rules.
    pub fn with_context<T>(
        &mut self,
        act: impl FnOnce(&mut Arc<SendLedger>, &PolicyContext<'_>, &mut DecisionBudget) -> T,
    ) -> T {
        let context = PolicyContext {
            provenance: &|_| crate::Provenance::default(),
            cluster_zone: &TimeZone::UTC,
            customer: &self.customer,
            profile: &self.profile,
            history: &self.history,
            undecided: &[],
            upcoming: &[],
            segments: &self.segments,
            live_journeys: &self.live_journeys,
            taxonomy: &self.taxonomy,
            policies: &self.policies,
            engagement: None,
            messages: &self.messages,
            capabilities: &self.capabilities,
            pauses: SendPauses {
                conversation: None,
                cluster: self.kill_switch.as_ref(),
                journeys: &self.journey_pauses,
                channels: &self.channel_pauses,
                merging_until: None,
            },
            zone: &self.zone,
            zone_assumed: self.zone_assumed,
            erased: self.erased,
            cluster: ClusterId(7),
            format: self.format,
            epoch: self.epoch,
            at: self.at,
        };
        act(&mut self.ledger, &context, &mut DecisionBudget::default())
    }

    /// Applies one input and runs `decide`, unless the input is a query (`next`, `visit`). Returns the output lines.
    fn apply_input(&mut self, verb: &str, words: &[&str]) -> Vec<String> {
        let mut intents = Vec::new();
        let mut output = Vec::new();
        match (verb, words) {
            ("request", journeys) => intents = journeys.iter().map(|text| intent(text)).collect(),
            ("wake", []) => (),
            ("format", [number]) => self.format = DataFormat(number.parse().unwrap()),
            ("unkeyed", [channel, after @ ..]) => {
                let after =
                    after.first().map_or(jiff::SignedDuration::ZERO, |after| after.parse().unwrap()).unsigned_abs();
                self.capabilities.key_lifetimes.insert("api".to_owned(), after);
                self.capabilities.channels.insert(ChannelId::new(channel).unwrap(), vec!["api".to_owned()]);
            }
            ("permit" | "settle" | "report" | "cancel" | "retry" | "drop", [send, rest @ ..]) => {
                output = self.apply_to_send(verb, send, rest);
            }
            ("next", []) => {
                let next = self.with_context(|ledger, context, _| next_wake(ledger, context));
                return vec![next.map_or("never".to_owned(), format_instant)];
            }
            ("visit", [send]) => {
                let SendIntent { enrolment, step, visit, .. } = intent(send);
                return vec![format!("{:?}", visit_status(&self.ledger, enrolment, &step, visit))];
            }
            (fact, words) => self.set_fact(fact, words),
        }
        let before = Arc::clone(&self.ledger);
        let decided = self.with_context(|ledger, context, budget| decide(&intents, ledger, context, budget).decisions);
        assert!(
            !decided.is_empty() || intents.is_empty() || Arc::ptr_eq(&before, &self.ledger),
            "the ledger changed without a decision"
        );
        output.extend(decided.iter().map(render));
        let repeated = self.with_context(|ledger, context, budget| decide(&intents, ledger, context, budget).decisions);
        // A second `decide` must change no state. Only the reason of a deferred send may differ, if a lower priority
        // was released after that send was checked.
        let changes_state = |line: &String| !line.contains(" no_send ") && !line.contains(" deferred ");
        let repeated: Vec<_> = repeated.iter().map(render).filter(changes_state).collect();
        assert!(repeated.is_empty(), "a repeated `decide` changed state: {repeated:?}");
        output
    }

    fn apply_to_send(&mut self, verb: &str, send: &str, words: &[&str]) -> Vec<String> {
        let id = self.find_send(send);
        let decided: Vec<SendDecision> = match (verb, words) {
            ("permit", _) => return self.permit(id),
            ("settle", [outcome]) => {
                let outcome = parse_outcome(outcome);
                self.with_context(|ledger, context, _| settle(id, outcome, ledger, context)).into_iter().collect()
            }
            ("report", [status]) => {
                let status = serde_json::from_value((*status).into()).unwrap();
                let at = self.at;
                let reported = self.with_context(|ledger, context, _| report(id, status, at, ledger, context));
                return std::iter::once(if reported.changed { "recorded" } else { "ignored" }.to_owned())
                    .chain(reported.decision.iter().map(render))
                    .collect();
            }
            ("cancel", _) => {
                let reason = Reason::new(ReasonCode::ExitRule, "bought");
                let enrolment = self.ledger.get(id).unwrap().enrolment;
                self.with_context(|ledger, context, _| cancel(enrolment, &reason, ledger, context))
            }
            ("retry", []) => {
                self.with_context(|ledger, context, _| retry_dead(id, "eve", ledger, context)).into_iter().collect()
            }
            ("drop", []) => {
                self.with_context(|ledger, context, _| drop_dead(id, "eve", ledger, context)).into_iter().collect()
            }
            _ => panic!("invalid input: {verb} {words:?}"),
        };
        decided.iter().map(render).collect()
    }

    fn permit(&mut self, id: SendId) -> Vec<String> {
        let permit =
            self.with_context(|ledger, context, budget| permit(id, StepValues::default(), ledger, context, budget));
        let verdict = match permit.verdict {
            PermitVerdict::Granted { attempt, is_at_most_once, .. } => {
                format!("granted {}{}", attempt.number, if is_at_most_once { " at_most_once" } else { "" })
            }
            PermitVerdict::Refused { reason, .. } => format!("refused {}", reason.code.as_str()),
            PermitVerdict::Gone => "gone".to_owned(),
        };
        std::iter::once(verdict).chain(permit.decision.iter().map(render)).collect()
    }

    /// Resolves a name such as `promo`, `promo/sms` or `promo#2/sms`. If several sends match, it prefers pending ones,
    /// and then the newest.
    fn find_send(&self, text: &str) -> SendId {
        let (visit, channel) = text.split_once('/').unwrap_or((text, ""));
        let SendIntent { enrolment, step, visit, .. } = intent(visit);
        let mut sends: Vec<_> = self.ledger.visit_sends(enrolment, &step, visit).collect();
        sends.sort_by_key(|send| (send.is_final(), std::cmp::Reverse(send.decided_at)));
        let found = sends.iter().find(|send| channel.is_empty() || send.kind.channel.as_str() == channel);
        found.unwrap_or_else(|| panic!("there is no send `{text}`")).id
    }

    /// Applies an input that changes the customer or their environment, such as a trait, an event or a pause.
    fn set_fact(&mut self, fact: &str, words: &[&str]) {
        let new_pause = |until: &[&str]| SendingPause {
            by: Owner::new("eve").unwrap(),
            reason: "incident".into(),
            since: self.at,
            until: until.first().map(|until| instant(until)),
        };
        let ticket = TicketId::new("T1").unwrap();
        let device = Device { kind: "ios".to_owned(), seen_at: self.at };
        match (fact, words) {
            ("trait", [name, value]) => drop(self.profile.traits.insert((*name).into(), Value::from(*value))),
            ("event", [name]) => {
                let number = InputNumber(u64::try_from(self.history.len()).unwrap() + 1);
                self.history.insert(Arc::new(StoredEvent {
                    number,
                    message_id: MessageId::new(&number.0.to_string()).unwrap(),
                    client_timestamp: None,
                    kind: EventKind::Track,
                    name: EventName::new(name).unwrap(),
                    occurred_at: self.at,
                    received_at: self.at,
                    historical: false,
                    origin: None,
                    properties: EncodedFields::default(),
                    context: EncodedFields::default(),
                }));
            }
            ("devices", tokens) => {
                self.profile.devices = tokens.iter().map(|token| ((*token).to_owned(), device.clone())).collect();
            }
            ("untrait", [name]) => drop(self.profile.traits.remove(*name)),
            ("ticket", ["open"]) => {
                self.profile.tickets.insert(ticket, SupportTicket { severity: "high".into(), opened_at: self.at });
            }
            ("ticket", ["resolved"]) => drop(self.profile.tickets.remove(&ticket)),
            ("consent", [value]) => {
                let value = if *value == "granted" { Consent::Granted } else { Consent::Denied };
                self.profile.consents.insert(PurposeId::new("marketing").unwrap(), stated(value));
            }
            ("topic", [topic, value]) => {
                let subscribed = *value == "subscribed";
                let value = if subscribed { Subscription::Subscribed } else { Subscription::Unsubscribed };
                self.profile.subscriptions.insert(TopicId::new(topic).unwrap(), stated(value));
            }
            ("suppress", [channel]) => {
                self.profile.suppressed.insert(ChannelId::new(channel).unwrap(), stated("hard bounce".into()));
            }
            ("erase", []) => self.erased = true,
            ("pause", ["customer", until @ ..]) => self.profile.pause = Some(new_pause(until)),
            ("pause", ["cluster", until @ ..]) => self.kill_switch = Some(new_pause(until)),
            ("pause", ["channel", id, until @ ..]) => {
                self.channel_pauses.insert(ChannelId::new(id).unwrap(), new_pause(until));
            }
            ("pause", ["journey", id, until @ ..]) => {
                self.journey_pauses.insert(JourneyId::new(id).unwrap(), new_pause(until));
            }
            ("resume", []) => {
                self.profile.pause = None;
                self.kill_switch = None;
                self.channel_pauses.clear();
                self.journey_pauses.clear();
            }
            ("zone", [name, assumed @ ..]) => {
                self.zone = baton_model::time::zone(name).unwrap();
                self.zone_assumed = !assumed.is_empty();
                self.profile.zone_changed_at = Some(self.at);
            }
            ("epoch", [epoch]) => self.epoch = Epoch(epoch.parse().unwrap()),
            ("unpublish", [journey]) => drop(self.messages.0.remove(*journey)),
            _ => panic!("unknown input: {fact} {words:?}"),
        }
    }
}

fn parse_outcome(word: &str) -> AttemptOutcome {
    let reason = || Reason::new(ReasonCode::Provider, "550");
    match word {
        "accepted" => AttemptOutcome::Accepted,
        "refused" => AttemptOutcome::Refused(reason()),
        "failed" => AttemptOutcome::Failed(reason()),
        "not_attempted" => AttemptOutcome::NotAttempted(reason()),
        "unknown" => AttemptOutcome::Unknown(reason()),
        "exhausted" => AttemptOutcome::Exhausted { reason: reason(), maybe_delivered: false },
        "exhausted_unknown" => AttemptOutcome::Exhausted { reason: reason(), maybe_delivered: true },
        "render_error" => AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, "no name")),
        _ => panic!("invalid outcome `{word}`"),
    }
}
