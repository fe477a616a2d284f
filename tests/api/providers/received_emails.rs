//! Emails that a mail server posts to an SMTP provider's webhook: bounces, complaints and replies.

use baton_providers::sink::SmtpSink;
use serde_json::{Value, json};
use tests::curl::{curl, public_address};

use super::fixture::{ProviderFixture, state_and_reason, unique_id};
use crate::conversations::{command, thread};
use crate::harness::{eventually, identify};

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email, providers: [relay]}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Template, id: copied, subject: Invoice, text: Invoice, cc: [books@example.org]}
---
{kind: Journey, id: invoice, category: transactional, entry: {event: invoice}, steps: [{id: a, message: {channel: email, template: copied}}]}
---
{kind: Journey, id: news, category: service, entry: {event: news},
 steps: [{id: a, message: {channel: email, template: tea, topic: offers, vars: {cups: 2}}}]}
";

const ACKNOWLEDGEMENT: &str = "{kind: Journey, id: thanks, category: transactional, entry: {event: Message Received}, \
    steps: [{id: a, message: {channel: email, template: tea, vars: {cups: 1}}}]}";

struct RelayFixture {
    fixture: ProviderFixture,
    relay: SmtpSink,
}

impl RelayFixture {
    async fn start(keys: &str) -> Self {
        let relay = SmtpSink::start(([127, 0, 0, 1], 0).into()).await.unwrap();
        let settings = format!(
            "[delivery.providers.relay]\ntype = 'smtp'\nhost = '127.0.0.1'\nport = {}\nsecurity = 'plaintext'\n\
             from = 'shop@shop.example'\n{keys}",
            relay.address().port()
        );
        let fixture = ProviderFixture::start(1, &[], &settings).await;
        fixture.operator.apply(DOCUMENTS).await;
        Self { fixture, relay }
    }

    async fn with_webhook() -> Self {
        Self::start("webhook_password = 'open'").await
    }

    /// Sends a new customer the journey's email, and returns its `Message-ID`.
    async fn send(&self, customer: &str, journey: &str) -> String {
        let traits = json!({"email": format!("{customer}@example.org")});
        self.fixture.ingest(vec![identify(customer, &unique_id(), &traits)]).await;
        let id = self.fixture.send(customer, journey).await.id;
        let email = self.email(&id).await.replace("\r\n ", " ");
        email.lines().find_map(|line| line.strip_prefix("Message-ID:")).unwrap().trim().to_owned()
    }

    async fn email(&self, id: &str) -> String {
        let receipt = eventually("the email", async || self.relay.receipts().get(id.parse().unwrap())).await;
        String::from_utf8(receipt.body.unwrap().to_vec()).unwrap()
    }

    async fn post(&self, password: &str, email: &str) -> u16 {
        let url = format!("http://{}/providers/relay", public_address(self.fixture.cluster.node(1).log()));
        curl(&[&url, "--user", &format!("mail:{password}"), "--data-binary", "@-"], email.as_bytes()).await.status
    }

    async fn receive(&self, from: &str, headers: &str, text: &str) {
        let email = format!("From: {from}\nMessage-ID: <{text}@example.org>\nSubject: Re: Tea\n{headers}\n\n{text}");
        assert_eq!(self.post("open", &email.replace("\n\n\n", "\n\n")).await, 200);
    }

    async fn report(&self, kind: &str, fields: &str, message_id: &str) {
        let email = format!(
            "From: MAILER-DAEMON@mx.example\nContent-Type: multipart/report; boundary=b\n\n--b\n\
             Content-Type: message/{kind}\n\n{fields}\n--b\n\
             Content-Type: text/rfc822-headers\n\nMessage-ID: {message_id}\n--b--\n"
        );
        assert_eq!(self.post("open", &email).await, 200);
    }

    async fn bounce(&self, user: &str, status: &str, message_id: &str) {
        let fields = format!("Final-Recipient: rfc822; {user}@example.org\nAction: failed\nStatus: {status}");
        self.report("delivery-status", &fields, message_id).await;
    }

    /// The number of items without effect, by reason.
    async fn unmatched(&self) -> Value {
        let listed = self.fixture.operator.post("/baton.v1.MessageService/ListProviders", "{}").await.json();
        let all = listed["providers"][0]["unmatched"].as_array().unwrap().iter();
        all.map(|items| (items["reason"].as_str().unwrap().to_owned(), items["count"].clone())).collect()
    }

    async fn health(&self) -> String {
        self.fixture.operator.try_run("cluster health").await.unwrap_or_else(|output| output)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_counts_only_with_its_reference_and_for_its_recipients() {
    let relay = RelayFixture::with_webhook().await;
    let ada = relay.send("ada", "news").await;
    let ben = relay.send("ben", "invoice").await;
    let cleo = relay.send("cleo", "news").await;
    assert_eq!(relay.post("wrong", "From: a@b.example\n\nHello").await, 401);
    assert_eq!(relay.post("open", "{}").await, 400);
    relay.bounce("ada", "5.1.1", &ada.replacen('.', ".A", 1)).await;
    relay.bounce("victim", "5.1.1", &ada).await;
    relay.bounce("victim", "5.1.1", &ben).await;
    relay.bounce("ada", "5.2.2", &ada).await;
    relay.bounce("books", "5.1.1", &ben).await;
    relay.report("feedback-report", "Feedback-Type: abuse\nOriginal-Rcpt-To: redacted@example.org", &cleo).await;

    let listed = relay.fixture.operator.run("suppression list").await;
    let users = ["ada", "ben", "books", "cleo", "redacted", "victim"];
    let suppressed: Vec<_> = users.into_iter().filter(|user| listed.contains(&format!("{user}@"))).collect();
    assert_eq!(suppressed, ["books", "cleo"], "{listed}");
    assert!(relay.fixture.newest("ada").await.undeliver_time.is_some());
    assert_eq!(relay.unmatched().await, json!({"refused": 2, "no_reference": 1, "other_recipient": 2}));
    relay
        .fixture
        .wait_for_metric("baton_provider_unmatched_items_total{provider=\"relay\",reason=\"no_reference\"} 1")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspected_bounce_stops_receipts_only_after_another_on_a_later_day() {
    let relay = RelayFixture::start("webhook_password = 'open'\n[clock]\ntest_start = '2026-01-05T09:00:00Z'").await;
    let bounce_invoice = async || {
        let fields = "Final-Recipient: rfc822; ada@example.org\nAction: failed\nStatus: 5.0.0\nDiagnostic-Code: smtp; 550 no such user";
        relay.report("delivery-status", fields, &relay.send("ada", "invoice").await).await;
        assert!(relay.fixture.newest("ada").await.bounce_time.is_some());
    };
    let advance = async |to: &str| {
        let request = json!({"to": to, "by": "test"}).to_string();
        assert_eq!(
            relay.fixture.operator.post("/baton.admin.v1.ClusterService/AdvanceClock", &request).await.status,
            200
        );
    };
    bounce_invoice().await;
    advance("2026-01-05T10:00:00Z").await;
    assert!(state_and_reason(&relay.fixture.send("ada", "news").await).contains("suppression_list"));
    advance("2026-01-05T20:00:00Z").await;
    bounce_invoice().await;
    advance("2026-01-06T09:00:00Z").await;
    bounce_invoice().await;
    advance("2026-01-06T10:00:00Z").await;
    assert!(state_and_reason(&relay.fixture.send("ada", "invoice").await).contains("suppression_list"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customers_reply_to_a_forwarded_email_is_their_own() {
    let relay = RelayFixture::with_webhook().await;
    let caller = &relay.fixture.operator;
    let answers = format!("In-Reply-To: {}", relay.send("ada", "news").await);
    caller.run("event send ben --trait email=ben@example.org").await;
    relay.receive("ben@example.org", &answers, "Forwarded").await;
    assert!(thread(caller, "ben").await.to_string().contains("Forwarded"));
    assert!(!caller.run("customer timeline ada -o json").await.contains("Forwarded"));

    caller.run("event send stranger --trait email=work@example.org --trait email_verified=false").await;
    relay.receive("work@example.org", &answers, "From my office").await;
    assert!(thread(caller, "ada").await.to_string().contains("From my office"));
    assert!(!caller.run("customer timeline stranger -o json").await.contains("From my office"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_from_another_address_is_shown_but_speaks_for_nobody() {
    let relay = RelayFixture::with_webhook().await;
    let caller = &relay.fixture.operator;
    caller.apply(ACKNOWLEDGEMENT).await;
    let answers = format!("In-Reply-To: {}", relay.send("ada", "news").await);
    relay.receive("friend@example.org", &answers, "Forwarded").await;
    relay.receive("friend@example.org", &answers, "Forwarded").await;
    let shown = thread(caller, "ada").await;
    let entries = shown["entries"].as_array().unwrap();
    assert_eq!((entries.len(), &shown["conversation"]["state"]), (2, &json!("open")));
    assert_eq!([&entries[1]["text"], &entries[1]["unverified_address"]], ["Forwarded", "friend@example.org"]);
    let newest = relay.fixture.newest("ada").await;
    assert_eq!((newest.journey.as_str(), newest.reply_time), ("news", None));

    assert!(caller.try_run(&command(caller, "reply ada Hi --to eve@example.org").await).await.is_err());
    for (flag, to) in [("", "ada"), (" --to friend@example.org", "friend")] {
        caller.run(&command(caller, &format!("reply ada Hi{flag}")).await).await;
        let email = relay.email(&relay.fixture.wait_for_outcome("ada").await.id).await;
        assert!(
            email.contains(&format!("To: {to}@example.org")) && email.contains("<Forwarded@example.org>"),
            "{email}"
        );
    }
    relay.receive("Ada <ADA@example.org>", &answers, "Mine").await;
    assert_eq!(relay.fixture.wait_for_outcome("ada").await.journey, "thanks");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_sender_reaches_the_queue_without_consent_and_within_a_limit() {
    let relay = RelayFixture::start("webhook_password = 'open'\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let caller = &relay.fixture.operator;
    let stranger = "stranger@example.org";
    relay.receive("robot@example.org", "Auto-Submitted: auto-generated", "Invoice").await;
    caller.apply(&DOCUMENTS.replace("{event: news}", "{event: Message Received}")).await;
    relay.receive(stranger, "", "Hello").await;
    let contacts = json!({"contacts": [{"email": stranger, "traits_json": "{\"city\": \"Bonn\"}"}], "name": "cities", "by": "ops"});
    assert_eq!(caller.post("/baton.v1.ContactService/Import", &contacts.to_string()).await.status, 200);
    relay.receive(stranger, "", "Again").await;
    assert_eq!(thread(caller, stranger).await["entries"].as_array().unwrap().len(), 2);
    assert_eq!(state_and_reason(&relay.fixture.newest(stranger).await), "dropped consent");
    assert!(caller.run(&format!("customer get {stranger} -o json")).await.contains("\"sender\""));
    caller.run(&command(caller, &format!("reply {stranger} Welcome")).await).await;
    eventually("only the reply is sent", async || (relay.relay.receipts().sends() == 1).then_some(())).await;

    let spam = (0..200).map(|number| format!("spam-{number}@example.org")).collect::<Vec<_>>();
    for some in spam.chunks(20) {
        futures::future::join_all(some.iter().map(|from| relay.receive(from, "", "Buy"))).await;
    }
    assert_eq!(relay.unmatched().await, json!({"automatic_sender": 1, "sender_limit": 1}));
    assert!(relay.health().await.contains("unknown senders beyond the hourly limit"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledgement_does_not_answer_an_autoresponder_without_end() {
    let relay = RelayFixture::with_webhook().await;
    relay.fixture.operator.apply(ACKNOWLEDGEMENT).await;
    relay.send("ada", "news").await;
    relay.receive("ada@example.org", "Auto-Submitted: auto-replied", "Away").await;
    assert_eq!(relay.fixture.newest("ada").await.journey, "news");
    for round in 0..8 {
        relay.receive("ada@example.org", "", &format!("Ticket-{round}")).await;
        relay.fixture.wait_for_outcome("ada").await;
    }
    assert_eq!(relay.relay.receipts().sends(), 1 + 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn health_warns_of_marketing_whose_bounces_cannot_arrive() {
    let relay = RelayFixture::start("").await;
    assert!(!relay.health().await.contains("bounces"));
    let marketing = DOCUMENTS.replace("category: service", "category: marketing, purpose: ads");
    relay.fixture.operator.apply(&marketing).await;
    assert!(relay.health().await.contains("provider relay sends marketing over SMTP"));
    assert_eq!(relay.post("", "From: a@b.example\n\nHello").await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contact_form_speaks_for_its_visitor_and_a_copy_for_nobody() {
    let relay = RelayFixture::with_webhook().await;
    let caller = &relay.fixture.operator;
    let sent = relay.send("ada", "news").await;
    relay.receive("shop@shop.example", "Reply-To: Vera <visitor@example.org>", "Form").await;
    relay.receive("forms@service.example", "Reply-To: ada@example.org", "Typed").await;
    relay.receive("shop@shop.example", "", "Memo").await;
    for id in [sent.as_str(), "<0123456789abcdef0123456789abcdef.squirrel@example.org>"] {
        assert_eq!(relay.post("open", &format!("From: ada@example.org\nMessage-ID: {id}\n\nMine")).await, 200);
    }
    assert_eq!(thread(caller, "visitor@example.org").await["routes"][0]["address"], "visitor@example.org");
    let entries = &thread(caller, "ada").await["entries"];
    assert_eq!(
        json!([entries[1]["unverified_address"], entries[2]["text"], entries[3]]),
        json!(["forms@service.example", "Mine", null])
    );
    assert_eq!(relay.unmatched().await, json!({"own_sender": 2}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_person_who_writes_is_not_imported_again() {
    let relay = RelayFixture::with_webhook().await;
    let caller = &relay.fixture.operator;
    let contacts = [json!({"email": "ada@example.org", "subscribed": true})];
    let request = json!({"contacts": contacts, "topics": ["offers"], "name": "list.csv", "by": "sam"}).to_string();
    let import = async || caller.post("/baton.v1.ContactService/Import", &request).await.body;
    assert!(import().await.contains("CONTACT_CHANGE_CREATED"));
    caller.run("customer erase ada@example.org --reason asked").await;
    relay.receive("ada@example.org", "", "Thanks").await;
    assert!(import().await.contains("a customer with this address was erased"));

    let with_id = request
        .replace("\"subscribed\"", r#""customer_id":"ada","traits_json":"{\"email_verified\":true}","subscribed""#);
    for _ in 0..2 {
        let response = caller.post("/baton.v1.ContactService/Import", &with_id).await.body;
        assert!(response.contains("a customer with this address was erased"), "{response}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_to_the_sign_up_forms_email_outlasts_the_pending_sign_up() {
    let relay = RelayFixture::with_webhook().await;
    let caller = &relay.fixture.operator;
    let form = "{kind: Template, id: ask, subject: Confirm, text: '{{ message.confirm_url }}'}\n---\n\
        {kind: Journey, id: form, category: transactional, entry: {api: true}, steps: [{id: ask, message: \
        {channel: email, template: ask, confirm: {purpose: ads, topic: offers, form: true}}}]}";
    caller.apply(form).await;
    let url = format!("http://{}/sign-up/offers", public_address(relay.fixture.cluster.node(1).log()));
    assert_eq!(curl(&[&url, "--data", "email=ada@example.org"], b"").await.status, 200);
    let listed = caller.post("/baton.v1.MessageService/List", r#"{"journey": "form"}"#).await.json();
    let email = relay.email(listed["messages"][0]["id"].as_str().unwrap()).await.replace("\r\n ", " ");
    let id = email.lines().find_map(|line| line.strip_prefix("Message-ID:")).unwrap().trim();
    relay.receive("ada@example.org", &format!("In-Reply-To: {id}"), "Monthly").await;
    assert_eq!(thread(caller, "ada@example.org").await["entries"][0]["text"], "Monthly");
}
