//! The public sign-up form.

use serde_json::{Value, json};
use tests::curl::CurlResponse;
use tests::waiting::eventually;

use super::{OnboardingFixture, URL, recipients};

const FORM: &str = "
{kind: Template, id: confirm, subject: Confirm, text: '{{ message.confirm_url }}'}
---
kind: Journey
id: sign-up
category: transactional
entry: {api: true}
steps: [{id: ask, message: {channel: email, template: confirm, confirm: {purpose: personalised_marketing, topic: news, form: true}}}]
";

impl OnboardingFixture {
    async fn sign_up(&self, email: &str) -> CurlResponse {
        self.visit(&format!("{URL}/sign-up/news"), &["--data-urlencode", &format!("email={email}")]).await
    }

    async fn confirm(&self, email: &Value) {
        let link = email["text"].as_str().unwrap();
        let page = self.visit(link, &[]).await.body;
        let wording = page.split_once("value=\"").unwrap().1.split('"').next().unwrap();
        assert_eq!(self.visit(link, &["--data", &format!("agreed={wording}")]).await.status, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_up_reveals_and_changes_nothing_until_it_is_confirmed() {
    let shop = OnboardingFixture::start().await;
    assert_eq!(shop.sign_up("ada@x.org").await.status, 404);
    shop.caller.apply(FORM).await;
    shop.caller.run("event send ada --trait email=ada@x.org").await;
    shop.caller.run("suppression add ada@x.org --cause unsubscribe").await;
    shop.caller.run("event send erased@x.org --trait email=erased@x.org").await;
    shop.caller.run("customer erase erased@x.org --reason asked").await;
    let before = shop.caller.run("customer timeline ada").await;

    let page = shop.sign_up("Ada@x.org").await.body;
    for email in ["new@x.org", "erased@x.org", "silent@x.org", "ada@x.org", "ada+2@x.org"] {
        assert_eq!(shop.sign_up(email).await.body, page);
    }
    for email in ["Buy pills <b@x.org>", "\"Buy pills\"@x.org", "b@x.org,c@x.org", "b@x.org\nBcc: c@x.org"] {
        assert_eq!(shop.sign_up(email).await.status, 400, "{email}");
    }
    let mut confirmations = shop.sent_by("02T10:00").await;
    confirmations.sort_by_key(|email| email["to"].to_string());
    assert_eq!(recipients(&confirmations), ["ada@x.org", "erased@x.org", "new@x.org", "silent@x.org"]);
    assert_eq!(shop.caller.run("customer timeline ada").await, before);

    for email in confirmations[..3].iter().chain(&confirmations[..3]) {
        shop.confirm(email).await;
    }
    assert_eq!(shop.sent_by("02T11:00").await.iter().filter(|email| email["subject"] == "Hello").count(), 3);
    assert_eq!(recipients(&shop.newsletter("hello").await), recipients(&confirmations[..3]));

    shop.caller.run("event send new@x.org --trait email=moved@x.org").await;
    shop.confirm(&confirmations[2]).await;
    shop.sent_by("12T09:00").await;
    let customers = async || shop.caller.post("/baton.v1.JourneyService/Stats", "{}").await.json()["customers"].clone();
    eventually("pending sign-ups are erased", async || {
        [json!(3), json!("3")].contains(&customers().await).then_some(())
    })
    .await;
    let tombstones = async || shop.caller.run("erasure list").await.matches("no activity").count();
    eventually("only the one with an opt-out leaves a tombstone", async || (tombstones().await == 1).then_some(()))
        .await;
    assert!(shop.caller.run("suppression list --lifted").await.contains("ada@x.org"));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_visitor_gets_sixty_sign_ups_a_minute() {
    let shop = OnboardingFixture::start().await;
    shop.caller.apply(FORM).await;
    for number in 0..=60 {
        assert_eq!(shop.sign_up(&format!("c{number}@x.org")).await.status, if number < 60 { 200 } else { 503 });
    }
    let other = ["--data", "email=other@x.org", "-H", "x-forwarded-for: 127.0.0.1, 203.0.113.7, 10.0.0.1"];
    assert_eq!(shop.visit(&format!("{URL}/sign-up/news"), &other).await.status, 200);
    assert_eq!(shop.sent_by("02T09:01").await.len(), 61);
    assert_eq!(shop.sign_up("c60@x.org").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_can_ask_for_a_name_and_redirect() {
    let shop = OnboardingFixture::start().await;
    let form = FORM.replace("form: true", "form: true, ask_name: true, redirect: 'https://shop.example/thanks'");
    shop.caller.apply(&form.replace("subject: Confirm", "subject: '{{ customer.first_name | default: 0 }}'")).await;
    let url = format!("{URL}/sign-up/news");
    assert!(shop.visit(&url, &[]).await.body.contains("name=\"first_name\""));
    let response = shop.visit(&url, &["--data", "email=ada@x.org&first_name=Ada"]).await;
    assert_eq!((response.status, response.header("location")), (303, Some("https://shop.example/thanks")));
    let request = shop.sent_by("02T10:00").await.remove(0);
    assert_eq!(request["subject"], "0", "a stranger's text stays out of the email");
    shop.confirm(&request).await;
    let ada = shop.json("customer get ada@x.org").await;
    assert_eq!(json!([ada["traits"]["first_name"], ada["identity"]]), json!(["Ada", "provisional"]));
}
