//! The documents that short forms stand for are published, changed and deleted with their owners.

use serde_json::json;

use super::{CampaignFixture, note};

fn code(fields: &str) -> String {
    format!(
        "{{kind: Template, id: code, subject: Code, text: 'Code {{{{ vars.code }}}}', vars: {{code: {{}}}}, {fields}}}"
    )
}

fn welcome(template: &str) -> String {
    format!(
        "{{kind: Journey, id: welcome, category: marketing, topic: offers, entry: {{event: Joined}}, \
         steps: [{{id: hello, message: {{channel: email, template: {template}}}}}]}}"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_with_send_has_a_journey_for_as_long_as_it_says_so() {
    let mut shop = CampaignFixture::start().await;
    let sent = code("send: {channel: email, sensitive: [code]}");
    assert!(shop.run("apply", &sent).await.contains("1 document published"));
    shop.crash().await;
    let send = "message send ada code --trait email=ada@example.org --property code=4815 --idempotency-key";
    shop.caller.run(&format!("{send} 1")).await;
    assert_eq!(shop.sent_by("02T10:00").await, ["ada Code 4815"]);
    assert!(!shop.caller.run("customer timeline ada -o json").await.contains("4815\""));

    let journey = shop.caller.run("get journey code").await;
    assert!(shop.refusal(&journey).await.contains("Journey/code is a part of Template/code"));
    assert!(shop.caller.try_run("delete journey code").await.unwrap_err().contains("used by Template/code"));
    shop.apply(&format!("{}\n---\n{journey}", code(""))).await;
    shop.caller.run(&format!("{send} 2")).await;
    shop.apply(&sent).await;
    shop.apply(&code("")).await;
    assert!(shop.caller.try_run(&format!("{send} 3")).await.is_err());
    shop.apply(&sent).await;
    shop.caller.run("delete template code").await;
    assert!(shop.caller.try_run("get journey code").await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_in_a_step_follows_its_journey() {
    let shop = CampaignFixture::start().await;
    shop.apply("{kind: Topic, id: offers, default: subscribed, purpose: ads}").await;
    assert!(shop.refusal(&welcome("{id: note, subject: S, text: T}")).await.contains("would replace another document"));
    shop.apply(&welcome("{subject: S, text: First}")).await;

    let proposed = {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, welcome("{subject: S, text: Second}")).unwrap();
        shop.caller.run(&format!("proposal create {} --title Fix --reason Typo --by mara", file.path().display())).await
    };
    shop.caller.run("proposal approve 1 --by lea").await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Joined").await;
    shop.caller.run("event send bob Joined --trait email=bob@example.org").await;
    assert_eq!(shop.sent_by("02T10:00").await, ["ada Second"], "{proposed}");

    assert!(shop.refusal(&note("Mine").replace("id: note", "id: welcome-hello")).await.contains("is a part of"));
    shop.apply(&welcome("note")).await;
    assert!(shop.caller.try_run("get template welcome-hello").await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_purpose_of_a_topic_applies_to_its_journeys() {
    let shop = CampaignFixture::start().await;
    let topic = |purpose: &str| format!("{{kind: Topic, id: offers, default: subscribed, purpose: {purpose}}}\n---\n");
    shop.apply(&(topic("ads") + &welcome("note"))).await;
    shop.apply(&(topic("partners") + "{kind: Purpose, id: partners, legal_basis: consent}")).await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Joined").await;
    assert_eq!(shop.sent_by("02T10:00").await, [""; 0]);
    assert!(shop.caller.run("customer timeline ada").await.contains("partners"));
}
