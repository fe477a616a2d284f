//! A corrected template reaches every enrolment that can render it, while `pin` keeps the steps.

use serde_json::{Value, json};

use super::{CampaignFixture, message};

/// A journey that waits for a day, and then sends the template `price` with these further fields of its step.
fn reminder(fields: &str) -> String {
    format!(
        "{{kind: Journey, id: reminder, category: service, entry: {{event: Go}}, steps: [{{id: wait, delay: {{for: 1d}}}}, \
         {{id: send, message: {{channel: email, template: price, {fields}}}}}]}}\n---\n"
    )
}

fn price(text: &str, vars: &str) -> String {
    format!("{{kind: Template, id: price, subject: Price, text: \"{text}\", vars: {{{vars}}}}}\n---\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pinned_enrolment_keeps_its_step_and_gets_the_newest_template_that_it_can_render() {
    let mut shop = CampaignFixture::start().await;
    let footer = |text: &str| format!("{{kind: Template, id: footer, text: {text}}}\n---\n");
    let body = price("1 {{ vars.unit }} {% render 'footer' %}", "unit: {}");
    shop.apply(&[reminder("vars: {unit: {value: euro}}"), body, footer("Old")].concat()).await;
    for (id, event) in [("ada", "Go --property amount=100"), ("bob", "Go")] {
        shop.join(id, json!({})).await;
        shop.caller.run(&format!("event send {id} {event}")).await;
    }
    shop.apply(&reminder("vars: {unit: {value: dollar}}")).await;
    let corrected = price("{{ context.amount }} {{ vars.unit }} {% render 'footer' %}", "unit: {}");
    shop.apply(&[corrected, footer("New")].concat()).await;
    assert_eq!(shop.sent_by("03T12:00").await, ["ada 100 euro New", "bob 1 euro Old"]);

    // What was sent is still shown after a restart and a further edit.
    shop.apply(&price("Later", "unit: {}")).await;
    shop.crash().await;
    for (id, text) in [("ada", "100 euro New"), ("bob", "1 euro Old")] {
        let request = json!({"customer_id": id}).to_string();
        let listed: Value = shop.caller.post("/baton.v1.MessageService/List", &request).await.json();
        let shown =
            shop.caller.run(&format!("message show {id} {}", listed["messages"][0]["id"].as_str().unwrap())).await;
        assert!(shown.contains(text), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publish_names_the_customers_whose_step_cannot_use_the_correction() {
    let shop = CampaignFixture::start().await;
    shop.apply(&[reminder(""), price("Old", "")].concat()).await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Go").await;
    let changed = [reminder("vars: {unit: {value: euro}}"), price("{{ vars.unit | default: 'none' }}", "unit: {}")];
    let warnings = shop.apply(&changed.concat()).await;
    assert!(message(&warnings, "affects_others").contains("does not supply the variable `unit`"), "{warnings:?}");
    assert_eq!(shop.sent_by("03T12:00").await, ["ada Old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn renumbering_steps_that_contain_their_templates_is_no_correction() {
    let shop = CampaignFixture::start().await;
    let course = |texts: &[&str]| {
        let lesson = |(number, text)| {
            format!(
                "{{id: e{number}, message: {{channel: email, template: {{subject: S, text: {text}}}}}}}, \
                 {{id: wait-{number}, delay: {{for: 1d}}}}"
            )
        };
        let steps = texts.iter().enumerate().map(lesson).collect::<Vec<_>>().join(", ");
        format!("{{kind: Journey, id: course, category: service, entry: {{event: Go}}, steps: [{steps}]}}")
    };
    shop.apply(&course(&["Welcome", "Discount"])).await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Go").await;
    assert_eq!(shop.sent_by("02T11:00").await, ["ada Welcome"]);
    shop.apply(&course(&["Intro", "Welcome", "Bargain"])).await;
    assert_eq!(shop.sent_by("03T12:00").await, ["ada Discount", "ada Welcome"]);
}
