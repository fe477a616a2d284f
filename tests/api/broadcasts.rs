//! A broadcast reaches each member of its audience once, or its author is told that it will not.

use baton_providers::file::read;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;

use crate::harness::{FILE_SINK, NodeProcess, accepted};

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: news, text: News}
---
{kind: Segment, id: readers, rule: has(customer.traits.timezone)}
";

struct Fixture {
    node: NodeProcess,
}

impl Fixture {
    async fn with_clock(clock: &str) -> Self {
        let fixture = Self { node: NodeProcess::start_with(&format!("{FILE_SINK}{clock}")).await };
        fixture.operator().apply(DOCUMENTS).await;
        fixture
    }

    async fn start() -> Self {
        Self::with_clock("[clock]\ntest_start = '2026-03-02T09:00:00Z'").await
    }

    fn operator(&self) -> TestCaller {
        TestCaller::new(self.node.endpoint().to_owned())
    }

    async fn join(&self, zone: &str, customers: impl IntoIterator<Item = impl ToString>) {
        let events = customers.into_iter().map(|id| identify(&id.to_string(), zone, &json!({"timezone": zone})));
        accepted(self.node.connection(), events.collect()).await;
    }

    /// Runs a command on a broadcast with this schedule, and returns its output with single spaces.
    async fn run(&self, command: &str, schedule: &str) -> String {
        let journey = format!(
            "{{kind: Journey, id: news, category: service, entry: {{schedule: {{{schedule}, audience: {{segment: readers}}}}}}, \
             steps: [{{id: send, message: {{channel: app, template: news}}}}]}}"
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, journey).unwrap();
        let output = self.operator().run(&format!("{command} -f {}", file.path().display())).await;
        output.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    async fn recipients_by(&self, time: &str) -> Vec<String> {
        self.operator().run(&format!("cluster advance-clock 2026-03-{time}:00Z")).await;
        self.recipients()
    }

    fn recipients(&self) -> Vec<String> {
        let attempts = read(&self.node.sink()).map_or_default(|sink| sink.attempts);
        let mut recipients: Vec<_> =
            attempts.iter().map(|it| it.json["customer_id"].as_str().unwrap().to_owned()).collect();
        recipients.sort();
        recipients
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_time_reaches_only_those_who_missed_the_first() {
    let fixture = Fixture::start().await;
    fixture.join("Europe/Berlin", ["ada"]).await;
    fixture.join("Asia/Tokyo", ["ken"]).await;
    assert!(!fixture.run("validate", "at: 2026-03-03T15:00").await.contains("warning"));
    assert!(fixture.run("validate", "at: 2025-03-03T15:00").await.contains("passed in every time zone"));
    let audience = fixture.run("journey audience news send", "at: 2026-03-02T15:00").await;
    assert!(audience.contains("sent 1 ada") && audience.contains("time_passed 1 ken"), "{audience}");
    let published = fixture.run("apply", "at: 2026-03-02T15:00").await;
    assert!(published.contains("passed from UTC+06:15 eastwards"), "{published}");
    assert_eq!(fixture.recipients_by("03T09:00").await, ["ada"]);

    assert!(fixture.run("apply", "at: 2026-03-04T15:00").await.contains("will not enter again"));
    assert_eq!(fixture.recipients_by("05T09:00").await, ["ada", "ken"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn now_reaches_members_whom_their_shard_visits_after_the_publish() {
    let fixture = Fixture::with_clock("").await;
    fixture.join("UTC", 0..300).await;
    assert!(fixture.run("journey audience news send", "at: now").await.contains("sent 300"));
    fixture.run("apply", "at: now").await;
    tests::waiting::eventually("all have it", async || (fixture.recipients().len() == 300).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_count_finishes_one_shard_and_then_the_others_together() {
    let fixture = Fixture::with_clock("").await;
    fixture.join("UTC", 0..300).await;
    let mut finished = std::collections::BTreeSet::new();
    let mut page = json!({"next_page_token": ""});
    while !finished.contains(&4) {
        let request = json!({"segment": "readers", "page_token": page["next_page_token"]}).to_string();
        page = fixture.operator().post("/baton.v1.JourneyService/GetAudience", &request).await.json();
        finished.insert(page["searched_shards"].as_u64().unwrap().max(1));
    }
    assert_eq!(finished, [1, 4].into());
    assert_eq!(page["sent"][0]["count"].to_string().trim_matches('"'), "300");
}

#[tokio::test(flavor = "multi_thread")]
async fn editing_an_old_broadcast_does_not_send_it_to_new_members() {
    let mut fixture = Fixture::start().await;
    fixture.join("UTC", ["ada"]).await;
    fixture.run("apply", "at: now").await;
    assert_eq!(fixture.recipients_by("09T09:00").await, ["ada"]);
    fixture.join("UTC", ["bob"]).await;
    fixture.node.kill().await;
    fixture.node.start_again().await;
    assert!(fixture.run("journey audience news send", "at: now, spread: 1h").await.contains("time_passed 1 bob"));
    fixture.run("apply", "at: now, spread: 1h").await;
    assert_eq!(fixture.recipients_by("10T09:00").await, ["ada"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spread_broadcast_can_be_cancelled_half_way_and_completed_later() {
    let fixture = Fixture::start().await;
    fixture.join("Asia/Tokyo", 100..160).await;
    fixture.run("apply", "at: 2026-03-02T10:00:00Z, spread: 2h").await;
    assert!(fixture.recipients_by("02T09:59").await.is_empty());
    // A moment is the same in every time zone.
    fixture.join("America/Lima", 100..160).await;
    let half = fixture.recipients_by("02T11:00").await;
    assert!((20..40).contains(&half.len()), "{half:?}");
    fixture.operator().run("delete journey news --running exit").await;
    assert_eq!(fixture.recipients_by("03T09:00").await, half);

    fixture.run("apply --edited 3", "at: now").await;
    assert_eq!(fixture.recipients_by("03T09:01").await, (100..160).map(|id| id.to_string()).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_the_spread_sends_to_all_who_still_wait() {
    let fixture = Fixture::start().await;
    fixture.join("UTC", 0..20).await;
    fixture.run("apply", "at: now, spread: 7d").await;
    assert!(fixture.recipients_by("05T09:00").await.len() < 20);
    fixture.run("apply", "at: now").await;
    assert_eq!(fixture.recipients_by("05T09:01").await.len(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_zone_can_add_a_recipient_afterwards_but_a_wider_segment_cannot() {
    let fixture = Fixture::start().await;
    fixture.operator().run("event send bob -t plan=pro").await;
    fixture.run("apply", "at: 2026-03-02T10:00").await;
    assert!(fixture.recipients_by("02T12:00").await.is_empty());
    fixture.join("UTC", ["ada"]).await;
    fixture.join("America/Los_Angeles", ["ada"]).await;
    assert_eq!(fixture.recipients_by("02T19:00").await, ["ada"]);
    fixture.operator().apply("{kind: Segment, id: readers, rule: has(customer.traits.plan)}").await;
    assert_eq!(fixture.recipients_by("02T20:00").await, ["ada"]);
}
