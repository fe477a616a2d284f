//! Opens and clicks of mails.

use serde_json::json;

use super::account::{Account, body};
use super::stage::{PUBLIC, Stage, fresh};
use crate::harness::{eventually, track};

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
async fn who_has_consented_is_tracked_by_links_that_lead_nowhere_else() {
    let accounts = [Account::of("resend").await];
    let stage = Stage::start(1, &accounts, "").await;
    let [resend] = &accounts;
    stage.operator.applies(DOCUMENTS).await;
    let says = async |customer, status: &str| {
        let properties = json!({"purpose": "analytics", "status": status});
        stage.ingest(vec![track(customer, &fresh(), "Consent Changed", &properties)]).await;
    };
    let links = async |customer| {
        stage.meet(customer, resend, &json!({})).await;
        stage.send(customer, "resend").await;
        let mail = body(&resend.asked()[0]);
        assert_eq!(mail["text"], "https://shop.example/tea");
        let quoted = mail["html"].as_str().unwrap().split('"').filter(|text| text.starts_with("https://"));
        quoted.map(|url| url.trim_start_matches(PUBLIC).to_owned()).collect::<Vec<_>>()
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
    for (link, words) in [(&withdrawn[0], &[][..]), (page, &["--head"])] {
        let reply = stage.visit(1, link, words).await;
        assert_eq!((reply.status, reply.header("location")), (302, Some("https://shop.example/th%C3%A9?a=1&b=2")));
    }
    let reply = stage.visit(1, image, &["--output", "/dev/null"]).await;
    assert_eq!((reply.header("content-type"), reply.header("cache-control")), (Some("image/gif"), Some("no-store")));
    eventually("the open", async || stage.newest("ada").await.open_time).await;
    assert_eq!((stage.newest("ada").await.click_time, stage.newest("cleo").await.click_time), (None, None));

    stage.visit(1, page, &[]).await;
    eventually("the click", async || stage.newest("ada").await.click_time).await;
    let stats: serde_json::Value = stage.operator.does("journey stats resend --by step -o json").await.parse().unwrap();
    assert_eq!(
        crate::figures::columns(&stats["rows"][1]["links"], &["name", "count"]),
        json!([["https://shop.example/thé", 1]])
    );
    let of_another_kind = unsubscribe.replace("/unsubscribe/", "/track/");
    for link in [&page[..page.len() - 4], &format!("{page}AAAA"), &of_another_kind] {
        assert_eq!(stage.visit(1, link, &[]).await.status, 404, "{link}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mail_that_is_opened_again_and_again_is_noted_once() {
    let accounts = [Account::of("resend").await];
    let stage = Stage::start(1, &accounts, "").await;
    stage.meet("ada", &accounts[0], &json!({})).await;
    let message = stage.send("ada", "resend").await;
    for _ in 0..3 {
        stage.operator.does(&format!("message report ada {} opened", message.id)).await;
    }
    assert_eq!(stage.operator.does("customer timeline ada").await.matches("reported as opened").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_can_ignore_clicks_by_machines() {
    let accounts = [Account::of("resend").await];
    let stage = Stage::start(1, &accounts, "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let channel = "{kind: Channel, id: resend, type: email, providers: [resend], ignore_machines: true}";
    stage.operator.applies(&format!("{DOCUMENTS}---\n{channel}")).await;
    stage
        .ingest(vec![track("ada", "yes", "Consent Changed", &json!({"purpose": "analytics", "status": "granted"}))])
        .await;
    stage.meet("ada", &accounts[0], &json!({})).await;
    let id = stage.send("ada", "resend").await.id;
    let link = body(&accounts[0].asked()[0])["html"].as_str().unwrap().split('"').nth(1).unwrap().replace(PUBLIC, "");
    let browser = ["--user-agent", "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0"];

    assert_eq!(stage.visit(1, &link, &browser).await.status, 302);
    eventually("the delivery", async || stage.newest("ada").await.deliver_time).await;
    stage.operator.does(&format!("message report ada {id} clicked --machine")).await;
    assert_eq!(stage.newest("ada").await.open_time, None);
    assert_eq!(stage.operator.does("customer timeline ada").await.matches("(machine click)").count(), 1);

    stage.operator.does("cluster advance-clock 2026-03-02T09:01:00Z").await;
    stage.visit(1, &link, &browser).await;
    eventually("the click", async || stage.newest("ada").await.click_time).await;
}
