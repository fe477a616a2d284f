//! Tests open and click tracking for emails.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{PUBLIC_URL, ProviderFixture, unique_id};
use crate::harness::{eventually, track};

const TEST_CLOCK: &str = "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'";
const BROWSER: [&str; 2] = ["--user-agent", "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"];

const DOCUMENTS: &str = r#"
{kind: Purpose, id: analytics, legal_basis: consent}
---
kind: Template
id: tea
subject: Tea
text: https://shop.example/tea
html: <a href="https://shop.example/thé?a=1&amp;b=2">Tea</a><a href="{{ unsubscribe_url }}">No more</a>
vars: {cups: {}}
track: {opens: true, clicks: true, consent: analytics}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn consenting_customers_are_tracked_by_tamper_proof_links() {
    let accounts = [FakeAccount::start("resend").await];
    let fixture = ProviderFixture::start(1, &accounts, TEST_CLOCK).await;
    let [resend] = &accounts;
    fixture.operator.apply(DOCUMENTS).await;
    let says = async |customer, status: &str| {
        let properties = json!({"purpose": "analytics", "status": status});
        fixture.ingest(vec![track(customer, &unique_id(), "Consent Changed", &properties)]).await;
    };
    let links = async |customer| {
        fixture.add_customer(customer, resend, &json!({})).await;
        fixture.send(customer, "resend").await;
        let mail = body(&resend.take_requests()[0]);
        assert_eq!(mail["text"], "https://shop.example/tea");
        let quoted = mail["html"].as_str().unwrap().split('"').filter(|text| text.starts_with("https://"));
        quoted.map(|url| url.trim_start_matches(PUBLIC_URL).to_owned()).collect::<Vec<_>>()
    };
    let [page, _] = &links("ben").await[..] else { panic!("no image without consent") };
    assert_eq!(page, "https://shop.example/thé?a=1&amp;b=2");

    says("ada", "granted").await;
    says("cleo", "granted").await;
    let withdrawn = links("cleo").await;
    let ada = links("ada").await;
    says("cleo", "denied").await;
    let [page, unsubscribe, image] = &ada[..] else { panic!("{ada:?}") };
    assert!(unsubscribe.starts_with("/unsubscribe/") && !page.contains("shop"), "{ada:?}");
    fixture.operator.run("cluster advance-clock 2026-03-02T09:01:00Z").await;
    for (link, words) in [(&withdrawn[0], &BROWSER[..]), (page, &["--head"])] {
        let reply = fixture.visit(1, link, words).await;
        assert_eq!((reply.status, reply.header("location")), (302, Some("https://shop.example/th%C3%A9?a=1&b=2")));
    }
    let reply = fixture.visit(1, image, &[BROWSER, ["--output", "/dev/null"]].concat()).await;
    assert_eq!((reply.header("content-type"), reply.header("cache-control")), (Some("image/gif"), Some("no-store")));
    eventually("the open", async || fixture.newest("ada").await.open_time).await;
    assert_eq!((fixture.newest("ada").await.click_time, fixture.newest("cleo").await.click_time), (None, None));

    fixture.visit(1, page, &BROWSER).await;
    eventually("the click", async || fixture.newest("ada").await.click_time).await;
    let stats: serde_json::Value =
        fixture.operator.run("journey stats resend --by step -o json").await.parse().unwrap();
    assert_eq!(
        crate::statistics::columns(&stats["rows"][1]["links"], &["name", "count"]),
        json!([["https://shop.example/thé", 1]])
    );
    let of_another_kind = unsubscribe.replace("/unsubscribe/", "/track/");
    for link in [&page[..page.len() - 4], &format!("{page}AAAA"), &of_another_kind] {
        assert_eq!(fixture.visit(1, link, &[]).await.status, 404, "{link}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_opens_are_recorded_once() {
    let accounts = [FakeAccount::start("resend").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    let message = fixture.send("ada", "resend").await;
    for _ in 0..3 {
        fixture.operator.run(&format!("message report ada {} opened", message.id)).await;
    }
    assert_eq!(fixture.operator.run("customer timeline ada").await.matches("reported as opened").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_click_by_a_machine_only_proves_the_delivery() {
    let accounts = [FakeAccount::start("resend").await];
    let fixture = ProviderFixture::start(1, &accounts, TEST_CLOCK).await;
    let channel = "{kind: Channel, id: resend, type: email, providers: [resend]}";
    fixture.operator.apply(&format!("{DOCUMENTS}---\n{channel}")).await;
    fixture
        .ingest(vec![track("ada", "yes", "Consent Changed", &json!({"purpose": "analytics", "status": "granted"}))])
        .await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    let id = fixture.send("ada", "resend").await.id;
    let link = body(&accounts[0].take_requests()[0])["html"]
        .as_str()
        .unwrap()
        .split('"')
        .nth(1)
        .unwrap()
        .replace(PUBLIC_URL, "");

    assert_eq!(fixture.visit(1, &link, &BROWSER).await.status, 302);
    eventually("the delivery", async || fixture.newest("ada").await.deliver_time).await;
    fixture.operator.run(&format!("message report ada {id} clicked --machine")).await;
    assert_eq!(fixture.newest("ada").await.open_time, None);
    // A provider's words decide nothing.
    let worded = json!({"customer_id": "ada", "message_id": id, "outcome": "MESSAGE_OUTCOME_DELIVERED", "detail": "x (machine click)"});
    assert_eq!(fixture.operator.post("/baton.v1.MessageService/ReportOutcome", &worded.to_string()).await.status, 200);
    assert_eq!(fixture.operator.run("customer timeline ada").await.matches("(machine click)").count(), 1);

    fixture.operator.run("cluster advance-clock 2026-03-02T09:01:00Z").await;
    fixture.visit(1, &link, &BROWSER).await;
    eventually("the click", async || fixture.newest("ada").await.click_time).await;
}
