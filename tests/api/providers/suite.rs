//! What every recipe for messages has to pass. All go through it at once, at one node.

use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_provider_recipe::{Recipe, built_in};
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use serde_json::json;
use tests::stand_in::{Asked, Told};

use super::account::{Account, body, told};
use super::credentials::{Browser, aws_authorization};
use super::stage::{PUBLIC, Stage, fate, fresh};
use super::webhook::{Webhook, filled, found, reference};
use crate::harness::eventually;

#[tokio::test(flavor = "multi_thread")]
async fn every_recipe_passes_the_suite() {
    let for_messages = built_in().into_iter().filter(|(name, text)| Recipe::read(name, text).unwrap().list.is_none());
    let accounts = join_all(for_messages.map(|(name, _)| Account::of(name))).await;
    let mut stage = Stage::start(1, &accounts, "").await;
    let in_flight = accounts.iter().map(async |account| {
        let trial = Trial { stage: &stage, account };
        trial.is_accepted().await;
        trial.is_refused().await;
        trial.takes_its_time().await;
        trial.leaves_doubt().await;
        trial.reports().await;
        trial.tells_of_replies().await;
        trial.accepts_and_is_not_heard().await
    });
    let in_flight = join_all(in_flight).await;
    stage.crash().await;
    let rest = accounts.iter().zip(in_flight).map(async |(account, asked)| {
        let trial = Trial { stage: &stage, account };
        trial.is_settled(&trial.customer("killed"), &asked).await;
        trial.pauses_for_our_fault().await;
    });
    join_all(rest).await;
}

/// One recipe in the suite. Each case has a customer of its own.
struct Trial<'a> {
    stage: &'a Stage,
    account: &'a Account,
}

impl Trial<'_> {
    fn customer(&self, case: &str) -> String {
        format!("{}-{case}", self.account.name)
    }

    /// Has a new customer written to while the provider answers so.
    async fn begin(&self, case: &str, answers: impl IntoIterator<Item = Told>) -> String {
        let customer = self.customer(case);
        self.account.script(answers);
        // A bounce suppresses the address for all customers.
        let number = fresh();
        // All posts come from the profile of the account.
        let chat_id = if self.account.name == "mastodon" { "1111111" } else { &number };
        let own = json!({"email": format!("{customer}@example.org"), "phone": format!("+491511235{number:0>4}"), "chat_id": chat_id});
        self.stage.meet(&customer, self.account, &own).await;
        self.stage.begin(&customer, self.account.name).await;
        customer
    }

    /// The same until the message is over, with the requests for it.
    async fn send(&self, case: &str, answers: impl IntoIterator<Item = Told>) -> (pb::Message, Vec<Asked>) {
        (self.stage.ended(&self.begin(case, answers).await).await, self.account.asked())
    }

    /// Whether the next message still goes to the customer's address.
    async fn is_reached(&self, customer: &str) -> bool {
        self.stage.begin(customer, self.account.name).await;
        self.stage.ended(customer).await;
        !self.account.asked().is_empty()
    }

    async fn is_accepted(&self) {
        let Account { name, sample, server, .. } = self.account;
        let customer = self.customer("accepted");
        let browser = Browser::new();
        self.stage.meet(&customer, self.account, &json!({})).await;
        if *name == "webpush" {
            // A millisecond later, as the newer device.
            tokio::time::sleep(Duration::from_millis(2)).await;
            self.stage
                .see(&customer, &browser.subscription(&format!("{}/push/JzLQ?token=a%2Bb", server.origin())))
                .await;
        }
        let message = self.stage.send(&customer, name).await;
        assert_eq!(fate(&message), "accepted", "{message:?}");
        assert_eq!(
            (message.attempts[0].provider.as_str(), message.attempts[0].answer.as_str()),
            (*name, sample["id"].as_str().unwrap())
        );
        let [asked] = &self.account.asked()[..] else { panic!("{name}: one request") };
        let sent = if *name == "webpush" { browser.read(&asked.body) } else { body(asked) };
        let reference = reference(self.account, asked);
        let link = found(&sample["request"]["body"], &sent, "$UNSUBSCRIBE")
            .filter(|link| link.starts_with(PUBLIC))
            .unwrap_or_default();
        let callback = format!("{PUBLIC}/providers/{name}/{reference}");
        let expected = filled(
            &sample["request"],
            &[("$REF", &reference), ("$CALLBACK", &callback), ("$UNSUBSCRIBE", &link), ("$ID", &message.id)],
        );
        assert_eq!((&json!(asked.line), &sent), (&expected["line"], &expected["body"]), "{name}");
        for (header, value) in expected["headers"].as_object().unwrap() {
            assert_eq!(asked.headers.get(header).map(String::as_str), value.as_str(), "{name}: {header}");
        }
        self.is_signed(asked, &message);
    }

    /// What a sample cannot say of a request.
    fn is_signed(&self, asked: &Asked, message: &pb::Message) {
        let pair = &self.account.pair;
        let said = asked.headers.get("authorization").map_or("", String::as_str);
        match self.account.name {
            "ses" => assert_eq!(said, aws_authorization(asked, "AKIDEXAMPLE", "aws/secret+key", "eu-west-1")),
            "apns" => {
                let [header, claims] = pair.verified(said.strip_prefix("Bearer ").unwrap());
                assert_eq!(
                    (header, &claims["iss"]),
                    (json!({"alg": "ES256", "kid": "ABC123DEFG"}), &json!("DEF123GHIJ"))
                );
                assert_eq!(asked.headers["apns-id"].split('-').map(str::len).collect::<Vec<_>>(), [8, 4, 4, 4, 12]);
                assert_eq!(asked.headers["apns-id"].split_at(8).0, &message.id[..8]);
            }
            "webpush" => {
                let [_, claims] = pair.verified(said.strip_prefix("vapid t=").unwrap().split_once(", k=").unwrap().0);
                assert_eq!(
                    [&claims["aud"], &claims["sub"]],
                    [&self.account.server.origin(), "mailto:push@shop.example"]
                );
            }
            "fcm" => {
                let form = body(&self.account.asked_for_tokens()[0]);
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

    /// `WhatsApp`, Slack and SES have no answer that says that an address is bad.
    async fn is_refused(&self) {
        for (case, expected, is_reached) in
            [("refused", "failed provider", true), ("bad_address", "failed unreachable", false)]
        {
            let Some(answer) = self.account.answer(case) else { continue };
            let (message, asked) = self.send(case, [answer]).await;
            assert_eq!((fate(&message).as_str(), asked.len()), (expected, 1), "{message:?}");
            assert_eq!(self.is_reached(&message.customer_id).await, is_reached, "{message:?}");
        }
    }

    async fn takes_its_time(&self) {
        let slow = Told { after: Duration::from_millis(700), ..self.account.answer("accepted").unwrap() };
        let (message, asked) = self.send("slow", [slow]).await;
        assert_eq!((fate(&message).as_str(), asked.len()), ("accepted", 1), "{message:?}");
        // Throttling costs no attempt, so it may happen as often as a message has attempts.
        for (case, times) in [("throttled", 2), ("postponed", 1)] {
            let Some(answer) = self.account.answer(case) else { continue };
            let (message, asked) = self.send(case, vec![answer; times]).await;
            assert_eq!((fate(&message).as_str(), asked.len()), ("accepted", times + 1), "{message:?}");
        }
    }

    async fn leaves_doubt(&self) {
        let garbage = told(&json!({"status": 200, "body": "<html>Please log in to this network</html>"}));
        for (case, answer) in
            [("garbage", garbage), ("broken", told(&json!({"status": 502, "body": ""}))), ("silent", Told::default())]
        {
            let customer = self.begin(case, [answer]).await;
            self.stage.ended(&customer).await;
            let mut asked = self.account.asked();
            self.is_settled_with(&customer, &asked.remove(0), &asked).await;
        }
        self.stage
            .measures(&format!("baton_provider_unread_answers_total{{provider=\"{}\"}} 1", self.account.name))
            .await;
    }

    /// The provider has a message, and its answer never comes.
    async fn accepts_and_is_not_heard(&self) -> Asked {
        self.begin("killed", [Told { after: Duration::from_mins(5), ..Told::default() }]).await;
        self.account.next_asked().await.remove(0)
    }

    async fn is_settled(&self, customer: &str, first: &Asked) {
        self.stage.ended(customer).await;
        self.is_settled_with(customer, first, &self.account.asked()).await;
    }

    /// With a key it is repeated under it. Without one it is not, and a report settles it.
    async fn is_settled_with(&self, customer: &str, first: &Asked, later: &[Asked]) {
        let message = self.stage.newest(customer).await;
        if self.account.recipe.is_idempotent {
            let [again] = later else { panic!("{customer}: {later:?}") };
            assert_eq!(
                (&again.headers["idempotency-key"], &again.body),
                (&first.headers["idempotency-key"], &first.body)
            );
            assert_eq!(message.state, "accepted", "{message:?}");
            return;
        }
        assert_eq!((message.state.as_str(), later.len()), ("unknown", 0), "{message:?}");
        if let Some(report) = Webhook::report(self.account, "delivered", first) {
            report.tell(self.stage).await;
            let message = self.stage.newest(customer).await;
            assert_eq!((message.state.as_str(), message.deliver_time.is_some()), ("accepted", true), "{message:?}");
        }
    }

    async fn reports(&self) {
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
            let (message, asked) = self.send(case, []).await;
            let report = Webhook::report(self.account, case, &asked[0]).unwrap();
            let forged = Webhook {
                path: format!("/providers/{}/made-up", self.account.name),
                words: vec!["--json".to_owned(), "{}".to_owned()],
            };
            assert_eq!(forged.ask(self.stage, 1).await.status, 401, "{}", forged.path);
            report.tell(self.stage).await;
            assert!(is_known(&self.stage.newest(&message.customer_id).await), "{message:?}");
            assert_eq!(self.is_reached(&message.customer_id).await, is_reached, "{message:?}");
        }
    }

    async fn tells_of_replies(&self) {
        let Account { name, recipe, .. } = self.account;
        let customer = self.customer("writes");
        let email = format!("{name}@example.org");
        let phone = name.bytes().take(4).fold("1".to_owned(), |digits, byte| format!("{digits}{byte}"));
        let from = if recipe.channel == ChannelKind::Email { &email } else { &phone };
        let Some(reply) = Webhook::reply(self.account, from, "Thank you, and stop by") else { return };
        self.stage.meet(&customer, self.account, &json!({"email": email, "phone": format!("+{phone}")})).await;
        assert!(self.is_reached(&customer).await);
        reply.tell(self.stage).await;
        reply.tell(self.stage).await;
        let [told] = &self.stage.replies(&customer).await[..] else { panic!("{name}: one event") };
        let text = if *name == "resend" { "" } else { "Thank you, and stop by" };
        assert_eq!([&told["type"], &told["provider"], &told["text"]], [recipe.channel.name(), name, text]);
        assert!(self.stage.newest(&customer).await.reply_time.is_some(), "{name}");
    }

    /// Push services of browsers have no account.
    async fn pauses_for_our_fault(&self) {
        let Some(answer) = self.account.answer("our_fault") else { return };
        let customer = self.begin("unpaid", [answer]).await;
        let name = self.account.name;
        self.stage.measures(&format!("baton_provider_paused{{provider=\"{name}\"}} 1")).await;
        let health = self.stage.operator.tries("cluster health").await.unwrap_err();
        assert!(
            health
                .lines()
                .any(|line| line.contains(&format!("provider {name}: answered")) && line.contains("paused until")),
            "{health}"
        );
        eventually("it is probed", async || (self.stage.newest(&customer).await.state == "accepted").then_some(()))
            .await;
        assert_eq!(self.account.asked().len(), 2, "{name}");
    }
}
