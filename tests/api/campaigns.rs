//! Tests on one node with a test clock that publishing forecasts a broadcast's effect, and that mistakes can be
//! corrected.

mod codes;
mod corrections;
mod forecasts;
mod lists;
mod recent;
mod references;
mod renamed_events;
mod reports;
mod schedules;
mod short_forms;
mod staging;
mod states;
mod warnings;

use baton_providers::file::read;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::footer::without_footer;

use crate::harness::{NodeProcess, accepted, files};

const SETTINGS: &str = "
[delivery]
providers.file = {type = 'file', path = 'sends.jsonl'}
channels = {email.providers = ['file'], sms.providers = ['file']}
[clock]
test_start = '2026-03-02T09:00:00Z'
";

const TAXONOMY: &str = "
{kind: Channel, id: email, type: email, cost: 1}
---
{kind: Channel, id: sms, type: sms, cost: 1, cost_per: message}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Template, id: note, subject: News, text: Old}
";

/// Defers messages until 12:00, three hours after the start.
const QUIET: &str = "{kind: Policy, id: quiet, applies_to: all, checks: [{quiet_hours: {from: '21:00', to: '12:00'}}]}";

const NOW: &str = "entry: {schedule: {at: now}}";

struct CampaignFixture {
    node: NodeProcess,
    caller: TestCaller,
}

impl CampaignFixture {
    async fn start() -> Self {
        let shop = Self::empty().await;
        shop.caller.apply(TAXONOMY).await;
        shop
    }

    async fn empty() -> Self {
        let node = NodeProcess::start_with(SETTINGS).await;
        Self { caller: TestCaller::new(node.endpoint().to_owned()), node }
    }

    async fn crash(&mut self) {
        self.node.kill().await;
        self.node.start_again().await;
        self.caller = TestCaller::new(self.node.endpoint().to_owned());
    }

    /// Adds a customer with an address and a consent.
    async fn join(&self, id: &str, mut traits: Value) {
        traits["email"] = format!("{id}@example.org").into();
        accepted(self.node.connection(), vec![identify(id, "joined", &traits), consent(id)]).await;
    }

    /// Publishes documents, and returns the warnings.
    async fn apply(&self, text: &str) -> Vec<pb::DocumentError> {
        let request = pb::ApplyRequest { files: files(text), ..Default::default() };
        self.node.connection().definitions().apply(request).await.unwrap().into_inner().warning_details
    }

    /// Returns why a publish of these documents is refused.
    async fn refusal(&self, text: &str) -> String {
        let request = pb::ValidateRequest { workspace: 0, files: files(text), detailed: false };
        let response = self.node.connection().definitions().validate(request).await.unwrap().into_inner();
        response.errors.into_iter().next().expect("the documents are refused").message
    }

    /// The output of a command on a file with these documents, with single spaces.
    async fn run(&self, command: &str, text: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        let output = self.caller.run(&format!("{command} -f {}", file.path().display())).await;
        output.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Advances the clock to a day and time in March, and returns the customer and text of each email so far.
    async fn sent_by(&self, time: &str) -> Vec<String> {
        self.caller.run(&format!("cluster advance-clock 2026-03-{time}:00Z")).await;
        let attempts = read(&self.node.sink()).map_or_default(|sink| sink.attempts);
        let line = |json: &Value| {
            [&json["customer_id"], &json["message"]["text"]].map(|it| without_footer(it.as_str().unwrap())).join(" ")
        };
        let mut sent: Vec<_> = attempts.iter().map(|attempt| line(&attempt.json)).collect();
        sent.sort();
        sent
    }
}

fn consent(id: &str) -> pb::Event {
    track(id, "consent", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}))
}

/// A marketing journey that sends the template `note`.
fn journey(id: &str, fields: &str) -> String {
    format!(
        "{{kind: Journey, id: {id}, category: marketing, topic: news, purpose: ads, {fields}, \
         steps: [{{id: send, message: {{channel: email, template: note}}}}]}}"
    )
}

fn note(text: &str) -> String {
    format!("{{kind: Template, id: note, subject: News, text: \"{text}\"}}")
}

fn message<'w>(warnings: &'w [pb::DocumentError], code: &str) -> &'w str {
    warnings.iter().find(|warning| warning.code == code).map_or("", |warning| &warning.message)
}
