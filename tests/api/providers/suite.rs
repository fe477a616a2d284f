//! The conformance suite for message recipes. All recipes run concurrently on one node, against fake providers.

use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_provider_recipe::{Recipe, built_in};
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use serde_json::json;
use tests::fake_http::{FakeResponse, RecordedRequest};

use super::account::{FakeAccount, body, parse_response};
use super::credentials::{FakeBrowser, aws_authorization};
use super::fixture::{PUBLIC_URL, ProviderFixture, state_and_reason, unique_id};
use super::webhook::{ProviderWebhook, fill_placeholders, placeholder_value, reference};
use crate::harness::eventually;

#[tokio::test(flavor = "multi_thread")]
async fn every_recipe_passes_the_suite() {
    let for_messages = built_in().into_iter().filter(|(name, text)| Recipe::read(name, text).unwrap().list.is_none());
    let accounts = join_all(for_messages.map(|(name, _)| FakeAccount::start(name))).await;
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    let certain = accounts.iter().map(async |account| {
        let trial = RecipeTest { fixture: &fixture, account };
        trial.check_acceptance().await;
        trial.check_refusal().await;
        trial.check_throttling().await;
    });
    join_all(certain).await;
    let without_key = accounts.iter().filter(|account| !account.recipe.is_idempotent);
    let documents: String = without_key.map(FakeAccount::documents).collect();
    fixture.operator.apply(&documents.replace("providers:", "at_most_once: true, providers:")).await;
    let in_flight = accounts.iter().map(async |account| {
        let trial = RecipeTest { fixture: &fixture, account };
        trial.check_unknown_outcome().await;
        trial.check_reports().await;
        trial.check_replies().await;
        trial.accept_without_response().await
    });
    let in_flight = join_all(in_flight).await;
    fixture.crash().await;
    let rest = accounts.iter().zip(in_flight).map(async |(account, received)| {
        let trial = RecipeTest { fixture: &fixture, account };
        trial.check_settled(&trial.customer("killed"), &received).await;
        trial.check_pause_on_account_error().await;
    });
    join_all(rest).await;
}

/// One recipe in the suite. Each case has a customer of its own.
struct RecipeTest<'a> {
    fixture: &'a ProviderFixture,
    account: &'a FakeAccount,
}

impl RecipeTest<'_> {
    fn customer(&self, case: &str) -> String {
        format!("{}-{case}", self.account.name)
    }

    /// Scripts the provider's responses, and triggers a message to a new customer.
    async fn begin(&self, case: &str, answers: impl IntoIterator<Item = FakeResponse>) -> String {
        let customer = self.customer(case);
        self.account.script(answers);
        // A bounce suppresses the address for all customers.
        let number = unique_id();
        // All posts come from the profile of the account.
        let chat_id = if self.account.name == "mastodon" { "1111111" } else { &number };
        let own = json!({
            "email": format!("{customer}@example.org"),
            "phone": format!("+491511235{number:0>4}"),
            "chat_id": chat_id,
        });
        self.fixture.add_customer(&customer, self.account, &own).await;
        self.fixture.trigger(&customer, self.account.name).await;
        customer
    }

    /// Like `begin`, but waits for the outcome, and returns the message and the provider's requests.
    async fn send(
        &self,
        case: &str,
        answers: impl IntoIterator<Item = FakeResponse>,
    ) -> (pb::Message, Vec<RecordedRequest>) {
        (self.fixture.wait_for_outcome(&self.begin(case, answers).await).await, self.account.take_requests())
    }

    /// Whether the next message still goes to the customer's address.
    async fn is_reached(&self, customer: &str) -> bool {
        self.fixture.trigger(customer, self.account.name).await;
        self.fixture.wait_for_outcome(customer).await;
        !self.account.take_requests().is_empty()
    }

    async fn check_acceptance(&self) {
        let FakeAccount { name, sample, server, .. } = self.account;
        let customer = self.customer("accepted");
        let browser = FakeBrowser::new();
        self.fixture.add_customer(&customer, self.account, &json!({})).await;
        if *name == "webpush" {
            // A millisecond later, as the newer device.
            tokio::time::sleep(Duration::from_millis(2)).await;
            self.fixture
                .register_device(
                    &customer,
                    &browser.subscription(&format!("{}/push/JzLQ?token=a%2Bb", server.origin())),
                )
                .await;
        }
        let message = self.fixture.send(&customer, name).await;
        assert_eq!(state_and_reason(&message), "accepted", "{message:?}");
        assert_eq!(
            (message.attempts[0].provider.as_str(), message.attempts[0].answer.as_str()),
            (*name, sample["id"].as_str().unwrap())
        );
        let [received] = &self.account.take_requests()[..] else { panic!("{name}: one request") };
        let sent = if *name == "webpush" { browser.read(&received.body) } else { body(received) };
        let reference = reference(self.account, received);
        let link = placeholder_value(&sample["request"]["body"], &sent, "$UNSUBSCRIBE")
            .filter(|link| link.starts_with(PUBLIC_URL))
            .unwrap_or_default();
        let callback = format!("{PUBLIC_URL}/providers/{name}/{reference}");
        let [deadline, seconds] = ["$DEADLINE", "$SECONDS"]
            .map(|placeholder| placeholder_value(&sample["request"]["body"], &sent, placeholder).unwrap_or_default());
        if *name == "fcm" {
            // The default of `max_defer` is 48 hours.
            assert!((47 * 3_600..=48 * 3_600).contains(&seconds.parse::<u32>().unwrap()), "{seconds}");
        }
        let expected = fill_placeholders(
            &sample["request"],
            &[
                ("$REF", &reference),
                ("$CALLBACK", &callback),
                ("$UNSUBSCRIBE", &link),
                ("$ID", &message.id),
                ("$DEADLINE", &deadline),
                ("$SECONDS", &seconds),
            ],
        );
        assert_eq!((&json!(received.line), &sent), (&expected["line"], &expected["body"]), "{name}");
        for (header, value) in expected["headers"].as_object().unwrap() {
            assert_eq!(received.headers.get(header).map(String::as_str), value.as_str(), "{name}: {header}");
        }
        self.check_signature(received, &message);
    }

    /// Checks the request's signature, which a static sample cannot specify.
    fn check_signature(&self, received: &RecordedRequest, message: &pb::Message) {
        let pair = &self.account.key_pair;
        let output = received.headers.get("authorization").map_or("", String::as_str);
        match self.account.name {
            "ses" => assert_eq!(output, aws_authorization(received, "AKIDEXAMPLE", "aws/secret+key", "eu-west-1")),
            "apns" => {
                let [header, claims] = pair.verified(output.strip_prefix("Bearer ").unwrap());
                assert_eq!(
                    (header, &claims["iss"]),
                    (json!({"alg": "ES256", "kid": "ABC123DEFG"}), &json!("DEF123GHIJ"))
                );
                assert_eq!(received.headers["apns-id"].split('-').map(str::len).collect::<Vec<_>>(), [8, 4, 4, 4, 12]);
                assert_eq!(received.headers["apns-id"].split_at(8).0, &message.id[..8]);
            }
            "webpush" => {
                let [_, claims] = pair.verified(output.strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap().0);
                assert_eq!(
                    [&claims["aud"], &claims["sub"]],
                    [&self.account.server.origin(), "mailto:push@shop.example"]
                );
            }
            "fcm" => {
                let form = body(&self.account.token_requests()[0]);
                let [header, claims] = pair.verified(form["assertion"].as_str().unwrap());
                assert_eq!(
                    [&header["alg"], &form["grant_type"]],
                    ["RS256", "urn:ietf:params:oauth:grant-type:jwt-bearer"]
                );
                assert_eq!(
                    [&claims["iss"], &claims["scope"]],
                    ["push@shop.example", "https://www.googleapis.com/auth/firebase.messaging"]
                );
            }
            _ => {}
        }
    }

    /// `WhatsApp`, Slack and SES have no response for an invalid address.
    async fn check_refusal(&self) {
        for (case, expected, is_reached) in
            [("refused", "failed provider", true), ("bad_address", "failed unreachable", false)]
        {
            let Some(answer) = self.account.sample_response(case) else { continue };
            let (message, received) = self.send(case, [answer]).await;
            assert_eq!((state_and_reason(&message).as_str(), received.len()), (expected, 1), "{message:?}");
            assert_eq!(self.is_reached(&message.customer_id).await, is_reached, "{message:?}");
        }
    }

    async fn check_throttling(&self) {
        let slow =
            FakeResponse { delay: Duration::from_millis(700), ..self.account.sample_response("accepted").unwrap() };
        let (message, received) = self.send("slow", [slow]).await;
        assert_eq!((state_and_reason(&message).as_str(), received.len()), ("accepted", 1), "{message:?}");
        // Throttling costs no attempt, so it may happen as often as a message has attempts.
        for (case, times) in [("throttled", 2), ("postponed", 1)] {
            let Some(answer) = self.account.sample_response(case) else { continue };
            let (message, received) = self.send(case, vec![answer; times]).await;
            assert_eq!((state_and_reason(&message).as_str(), received.len()), ("accepted", times + 1), "{message:?}");
        }
    }

    async fn check_unknown_outcome(&self) {
        let garbage = parse_response(&json!({"status": 200, "body": "<html>Please log in to this network</html>"}));
        for (case, answer) in [
            ("garbage", garbage),
            ("broken", parse_response(&json!({"status": 502, "body": ""}))),
            ("silent", FakeResponse::default()),
        ] {
            let customer = self.begin(case, [answer]).await;
            self.fixture.wait_for_outcome(&customer).await;
            let mut received = self.account.take_requests();
            self.check_settled_with(&customer, &received.remove(0), &received).await;
        }
        self.fixture
            .wait_for_metric(&format!("baton_provider_unread_answers_total{{provider=\"{}\"}} 1", self.account.name))
            .await;
    }

    /// Makes the provider receive a message and never respond.
    async fn accept_without_response(&self) -> RecordedRequest {
        self.begin("killed", [FakeResponse { delay: Duration::from_mins(5), ..FakeResponse::default() }]).await;
        self.account.wait_for_requests().await.remove(0)
    }

    async fn check_settled(&self, customer: &str, first: &RecordedRequest) {
        self.fixture.wait_for_outcome(customer).await;
        self.check_settled_with(customer, first, &self.account.take_requests()).await;
    }

    /// With an idempotency key, the message must be retried under that key. Without one, the channel forbids a
    /// retry, and a delivery report settles the message.
    async fn check_settled_with(&self, customer: &str, first: &RecordedRequest, later: &[RecordedRequest]) {
        let message = self.fixture.newest(customer).await;
        if self.account.recipe.is_idempotent {
            let [retried] = later else { panic!("{customer}: {later:?}") };
            assert_eq!(
                (&retried.headers["idempotency-key"], &retried.body),
                (&first.headers["idempotency-key"], &first.body)
            );
            assert_eq!(message.state, "accepted", "{message:?}");
            return;
        }
        assert_eq!((message.state.as_str(), later.len()), ("unknown", 0), "{message:?}");
        if let Some(report) = ProviderWebhook::report(self.account, "delivered", first) {
            report.deliver(self.fixture).await;
            let message = self.fixture.newest(customer).await;
            assert_eq!((message.state.as_str(), message.deliver_time.is_some()), ("accepted", true), "{message:?}");
        }
    }

    async fn check_reports(&self) {
        type Time = fn(&pb::Message) -> bool;
        let cases: [(&str, Time, bool); 4] = [
            ("undelivered", |message| message.undeliver_time.is_some(), true),
            ("bounced", |message| message.bounce_time.is_some(), false),
            ("complained", |message| message.complaint_time.is_some(), false),
            ("unsubscribed", |message| message.unsubscribe_time.is_some(), false),
        ];
        for (case, is_known, is_reached) in
            cases.into_iter().filter(|(case, ..)| self.account.sample["webhook"].get(case).is_some())
        {
            let (message, received) = self.send(case, []).await;
            let report = ProviderWebhook::report(self.account, case, &received[0]).unwrap();
            let forged = ProviderWebhook {
                path: format!("/providers/{}/made-up", self.account.name),
                curl_args: vec!["--json".to_owned(), "{}".to_owned()],
            };
            assert_eq!(forged.post(self.fixture, 1).await.status, 401, "{}", forged.path);
            report.deliver(self.fixture).await;
            assert!(is_known(&self.fixture.newest(&message.customer_id).await), "{message:?}");
            assert_eq!(self.is_reached(&message.customer_id).await, is_reached, "{message:?}");
        }
    }

    async fn check_replies(&self) {
        let FakeAccount { name, recipe, .. } = self.account;
        let customer = self.customer("writes");
        let email = format!("{name}@example.org");
        let phone = name.bytes().take(4).fold("1".to_owned(), |digits, byte| format!("{digits}{byte}"));
        let from = if recipe.channel == ChannelKind::Email { &email } else { &phone };
        let text = "Thank you, and stop by";
        let Some(reply) = ProviderWebhook::reply(self.account, from, text) else { return };
        self.fixture
            .add_customer(&customer, self.account, &json!({"email": email, "phone": format!("+{phone}")}))
            .await;
        assert!(self.is_reached(&customer).await);
        if let Some(content) = self.account.sample_response("received") {
            self.account.script([content.clone(), content]);
        }
        reply.deliver(self.fixture).await;
        reply.deliver(self.fixture).await;
        let fetched = self.account.take_requests();
        assert!(fetched.iter().all(|request| request.line.starts_with("GET /emails/receiving/5676-")), "{fetched:?}");
        let [response] = &self.fixture.replies(&customer).await[..] else { panic!("{name}: one event") };
        if ["sendgrid", "mailgun", "resend"].contains(name) {
            assert_eq!(response["attachments"], json!(["cat.png"]), "{name}");
        }
        assert_eq!([&response["type"], &response["provider"], &response["text"]], [recipe.channel.name(), name, text]);
        assert!(self.fixture.newest(&customer).await.reply_time.is_some(), "{name}");
    }

    /// Push services of browsers have no account.
    async fn check_pause_on_account_error(&self) {
        let Some(answer) = self.account.sample_response("our_fault") else { return };
        let customer = self.begin("unpaid", [answer]).await;
        let name = self.account.name;
        self.fixture.wait_for_metric(&format!("baton_provider_paused{{provider=\"{name}\"}} 1")).await;
        let health = self.fixture.operator.try_run("cluster health").await.unwrap_err();
        assert!(
            health
                .lines()
                .any(|line| line.contains(&format!("provider {name}: answered")) && line.contains("paused until")),
            "{health}"
        );
        eventually("it is probed", async || (self.fixture.newest(&customer).await.state == "accepted").then_some(()))
            .await;
        assert_eq!(self.account.take_requests().len(), 2, "{name}");
    }
}
