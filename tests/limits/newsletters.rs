//! The allocations of a designed email, and of a customer who has had a year of newsletters. Lower a limit when you
//! lower a cost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_customer::{
    Customer, CustomerCommand, DecisionEnvironment, DecisionSettings, OutboxChange, ProviderReply, SegmentQuery,
};
use baton_governance::AttemptOutcome;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::publish::publish_onto;
use baton_journey::text::SourceText;
use baton_model::event::EventKind;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_ports::channel::{
    DeliveryAttempt, MessageFormat, Provider, RenderRequest, RenderedMessage, TemplateVariables,
};
use baton_providers::sink::SmtpSink;
use baton_providers::smtp::{SmtpConfig, SmtpProvider, SmtpTlsMode};
use baton_storage::records::{CustomerScan, ScanDetail, decision_writes};
use baton_templates::{TemplateSet, TemplateSource, add_tracking};
use benches_core::memory::InMemoryRows;
use benches_core::newsletter::{LIST, designed, issue, one_line};
use benches_core::shop::{ExampleShop, event};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::{AllocationLimit, MIB};

const BROADCASTS: usize = 150;

#[test]
fn designed_email_is_not_rebuilt_for_each_recipient() {
    let mut subscriber = Subscriber::new();
    subscriber.publish(&issue("news", designed(), "now"));
    let template = &subscriber.library.current().templates["news"];
    let templates = TemplateSet::compile([TemplateSource {
        id: template.id.clone(),
        content: (*template.content).clone(),
        languages: BTreeMap::new(),
        variables: BTreeSet::new(),
        trusted_literals: BTreeSet::new(),
    }]);
    // The sink runs on other threads, whose allocations do not count.
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let sink = runtime.block_on(SmtpSink::start(([127, 0, 0, 1], 0).into())).unwrap();
    let provider = smtp_provider(sink.address().port());
    let send = |number| runtime.block_on(provider.deliver(tracked_email(&templates, number)));
    send(1);
    AllocationLimit { peak_bytes: MIB / 2, allocations: 720 }.check("a designed email", || send(2)).unwrap();
    let received = sink.receipts().get(SendId(2)).unwrap().body.unwrap();
    let received = String::from_utf8_lossy(&received).replace("=\r\n", "");
    assert_eq!((received.matches("Reader 2,").count(), received.matches("/track/").count()), (2, 21));
    assert!(received.len() > 45_000, "{} bytes", received.len());
}

#[test]
fn count_decodes_no_messages_unless_its_rule_reads_them() {
    let mut subscriber = Subscriber::after_a_year();
    let mut count = |rule: &str, limit: AllocationLimit| {
        subscriber.publish(&format!("{{kind: Segment, id: draft, rule: {rule}}}"));
        subscriber.library.timetable();
        let query = SegmentQuery::new(subscriber.library.current(), &"draft".parse().unwrap()).unwrap();
        let environment = environment(&subscriber.library, &subscriber.settings, subscriber.now);
        let mut scan = CustomerScan::new(&subscriber.rows, None, ScanDetail::State).reading(query.sections());
        limit.check(rule, || query.matches(&mut scan.next().unwrap().unwrap(), &environment)).unwrap()
    };
    assert!(count("{message: {journey: issue-0}}", AllocationLimit::for_input(0)));
    assert!(count("customer.traits.first_name == 'Ada'", AllocationLimit { peak_bytes: MIB / 32, allocations: 45 }));
}

#[test]
fn finished_broadcasts_cost_an_event_nothing() {
    let mut subscriber = Subscriber::after_a_year();
    subscriber.publish("{kind: Template, id: note, text: Note}");
    subscriber.library.timetable();
    let viewed = event("viewed", EventKind::Track, "Viewed", &json!({"issue": 3}));
    let limit = AllocationLimit { peak_bytes: MIB / 256, allocations: 26 };
    limit.check("the first event after a publish", || subscriber.decide(viewed)).unwrap();
    assert!(subscriber.customer.sections().enrolments.served.is_empty());
}

/// One customer with their rows, and the published documents.
struct Subscriber {
    customer: Customer,
    rows: InMemoryRows,
    library: DefinitionsLibrary,
    settings: DecisionSettings,
    now: Timestamp,
}

impl Subscriber {
    fn new() -> Self {
        let mut subscriber = Self {
            customer: Customer::new("ada".parse().unwrap()),
            rows: InMemoryRows::default(),
            library: DefinitionsLibrary::new(),
            settings: DecisionSettings::default(),
            now: ExampleShop::morning(),
        };
        subscriber.publish(&LIST.replace("unsubscribed", "subscribed"));
        let traits = json!({"email": "ada@example.org", "first_name": "Ada"});
        subscriber.decide(event("joined", EventKind::Identify, "identify", &traits));
        let consent = json!({"purpose": "marketing", "status": "granted", "source": "checkout"});
        subscriber.decide(event("agreed", EventKind::Track, "Consent Changed", &consent));
        subscriber
    }

    /// Each broadcast has an audience of its own, which reads events.
    fn after_a_year() -> Self {
        let mut subscriber = Self::new();
        for number in 0..BROADCASTS {
            subscriber.now += SignedDuration::from_hours(56);
            let audience = format!("{{not: {{did: {{event: Viewed, where: event.properties.issue == {number}}}}}}}");
            let documents = issue(&format!("issue-{number}"), one_line(), "now");
            subscriber.publish(&documents.replace(r#"{"segment":"subscribers"}"#, &audience));
            subscriber.decide(CustomerCommand::Adopt);
            subscriber.decide(CustomerCommand::Wake);
        }
        assert_eq!(subscriber.customer.sections().ledger.sends().iter().count(), BROADCASTS);
        subscriber
    }

    fn publish(&mut self, text: &str) {
        let documents = baton_journey::parse(&SourceText::new("news.yaml", text)).unwrap();
        let before = self.library.current();
        let version = DefinitionsVersion(before.version.0 + 1);
        let mut next = publish_onto(before, &documents, version, "400d".parse().unwrap()).unwrap();
        next.assume_published(before, self.now);
        self.library.insert(Arc::new(next));
    }

    /// Decides a command, stores its rows and delivers its messages.
    fn decide(&mut self, command: CustomerCommand) {
        let decision = self.customer.apply(command, &environment(&self.library, &self.settings, self.now));
        self.rows.write(decision_writes(&mut self.customer, &decision));
        for change in decision.outbox {
            if let OutboxChange::Release(send) = change {
                self.decide(CustomerCommand::Permit { send, epoch: Epoch(1) });
                let outcome = AttemptOutcome::Accepted;
                self.decide(CustomerCommand::Settle {
                    send,
                    attempt: None,
                    outcome,
                    provider_reply: ProviderReply::default(),
                });
            }
        }
    }
}

fn environment<'a>(
    library: &'a DefinitionsLibrary,
    settings: &'a DecisionSettings,
    at: Timestamp,
) -> DecisionEnvironment<'a> {
    DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at }
}

fn tracked_email(templates: &TemplateSet, number: u128) -> DeliveryAttempt {
    let field = |name: &str, value: &str| (name.to_owned(), value.into());
    let request = RenderRequest {
        version: DefinitionsVersion(1),
        template: "news".parse().unwrap(),
        form: MessageFormat::Email { from: None },
        to: format!("reader{number}@example.org"),
        language: None,
        unsubscribe_label: None,
        unsubscribe: Some(format!("https://news.shop.example/unsubscribe/{number}")),
        variables: TemplateVariables {
            customer: [field("first_name", &format!("Reader {number}"))].into_iter().collect(),
            message: [field("journey", "news"), field("channel", "email"), field("step", "send")].into_iter().collect(),
            ..TemplateVariables::default()
        },
    };
    let RenderedMessage::Email(mut email) = templates.render(&request).unwrap() else { panic!("expected an email") };
    let tracked = format!("https://news.shop.example/track/{number}");
    add_tracking(email.html.as_mut().unwrap(), &|_| Some(tracked.clone()), Some(&tracked));
    DeliveryAttempt {
        send_id: SendId(number),
        epoch: Epoch(1),
        attempt: 1,
        customer_id: "reader".parse().unwrap(),
        journey: None,
        channel: "email".parse().unwrap(),
        category: Category::Marketing,
        device: None,
        tracking: None,
        attempted_at: ExampleShop::morning(),
        deadline: None,
        message: RenderedMessage::Email(email),
        sensitive: SensitiveValues::default(),
    }
}

fn smtp_provider(port: u16) -> SmtpProvider {
    let config = SmtpConfig {
        name: "relay".to_owned(),
        host: "127.0.0.1".to_owned(),
        port,
        security: SmtpTlsMode::Plaintext,
        credentials: None,
        from: "news@shop.example".to_owned(),
        hello_name: None,
        return_path: None,
        ca: None,
        connect_timeout: Duration::from_secs(30),
        timeout: Duration::from_secs(30),
    };
    SmtpProvider::new(config).unwrap()
}
