//! A company's first day: its contacts, its emails and its sign-up form.

mod blocks;
mod browser_view;
mod by_hand;
mod checks;
mod contacts;
mod pasted_emails;
mod repeated_imports;
mod sign_up;
mod suppressions;
mod uploads;

use baton_providers::file::read;
use serde_json::Value;
use tests::caller::TestCaller;
use tests::curl::{CurlResponse, curl, public_address};

use crate::harness::NodeProcess;

const URL: &str = "https://news.shop.example";

const SETTINGS: &str = "
[public]
listen = '127.0.0.1:0'
url = 'https://news.shop.example'
[delivery]
providers.file = {type = 'file', path = 'sends.jsonl', per_second = 10000}
channels = {email.providers = ['file'], sms.providers = ['file'], push.providers = ['file'], app.providers = ['file']}
[clock]
test_start = '2026-03-02T09:00:00Z'
";

/// It shares its channel and its purpose with the example journeys.
const LIST: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Purpose, id: personalised_marketing, legal_basis: consent}
---
{kind: Segment, id: readers, rule: {subscribed: news}}
---
{kind: Template, id: hello, subject: Hello, text: Hello}
---
{kind: Journey, id: hello, category: marketing, topic: news, purpose: personalised_marketing,
  entry: {segment: {enters: readers}}, steps: [{id: send, message: {channel: email, template: hello}}]}
";

struct OnboardingFixture {
    node: NodeProcess,
    caller: TestCaller,
}

impl OnboardingFixture {
    async fn empty() -> Self {
        let node = NodeProcess::start_with(SETTINGS).await;
        Self { caller: TestCaller::new(node.endpoint().to_owned()), node }
    }

    async fn start() -> Self {
        let shop = Self::empty().await;
        shop.caller.apply(LIST).await;
        shop
    }

    /// Writes a file, and returns its path.
    fn file(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.node.sink().with_file_name(name);
        std::fs::write(&path, content).unwrap();
        path.display().to_string()
    }

    /// The JSON output of a command, even if it has rejected some rows.
    async fn json(&self, command: &str) -> Value {
        let (Ok(output) | Err(output)) = self.caller.try_run(&format!("{command} -o json")).await;
        serde_json::Deserializer::from_str(&output).into_iter().next().unwrap().unwrap_or_else(|_| panic!("{output}"))
    }

    async fn event(&self, event: Value) {
        self.caller.run(&format!("event import {}", self.file("event.json", event.to_string()))).await;
    }

    /// Advances the clock to a day and time in March, and returns all messages so far.
    async fn sent_by(&self, time: &str) -> Vec<Value> {
        self.caller.run(&format!("cluster advance-clock 2026-03-{time}:00Z")).await;
        read(&self.node.sink())
            .map_or_default(|sink| sink.attempts)
            .iter()
            .map(|attempt| attempt.json["message"].clone())
            .collect()
    }

    /// Sends a template to everyone who may get it, and returns the emails in the order of their addresses.
    async fn newsletter(&self, template: &str) -> Vec<Value> {
        let journey = format!(
            "{{kind: Journey, id: issue, category: marketing, topic: news, \
            purpose: personalised_marketing,
            entry: {{schedule: {{at: '2026-03-04T10:00'}}}}, \
            steps: [{{id: send, message: {{channel: email, template: {template}}}}}]}}"
        );
        self.caller.apply(&journey).await;
        let before = self.sent_by("04T09:00").await.len();
        let mut sent = self.sent_by("04T11:00").await.split_off(before);
        sent.sort_by_key(|email| email["to"].to_string());
        sent
    }

    /// Requests a public page.
    async fn visit(&self, url: &str, options: &[&str]) -> CurlResponse {
        let url = url.replace(URL, &format!("http://{}", public_address(&self.node.sink().with_file_name("node.log"))));
        curl(&[options, &[&url]].concat(), b"").await
    }
}

fn recipients(emails: &[Value]) -> Vec<&str> {
    emails.iter().map(|email| email["to"].as_str().unwrap()).collect()
}
