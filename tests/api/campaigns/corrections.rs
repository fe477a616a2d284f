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
async fn renumbering_steps_that_contain_their_templates_is_refused() {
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
    for renumbered in [&["Intro", "Welcome!", "Discount!"][..], &["Discount"], &["Discount", "Welcome"]] {
        assert!(shop.refusal(&course(renumbered)).await.contains("has moved"), "{renumbered:?}");
    }
    for texts in [&["Save 10", "Save 15"][..], &["Save 15", "Save 20"], &["Hello", "Bargain", "Farewell"]] {
        shop.apply(&course(texts)).await;
    }
    assert_eq!(shop.sent_by("03T12:00").await, ["ada Bargain", "ada Welcome"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_edit_that_a_customer_cannot_get_does_not_undo_a_correction() {
    let moved_on = reminder("").replace("template: price", "template: {subject: S, text: Other}");
    let later_edits = [
        price("{{ customer.title }} 100", ""),
        [reminder("vars: {unit: {value: euro}}"), price("100 {{ vars.unit }}", "unit: {}")].concat(),
        moved_on.replace("id: send", "id: other"),
    ];
    let runs = later_edits.map(async |edit| {
        let mut shop = CampaignFixture::start().await;
        shop.apply(&[reminder(""), price("1", "")].concat()).await;
        shop.join("ada", json!({})).await;
        shop.caller.run("event send ada Go").await;
        shop.apply(&price("100", "")).await;
        shop.apply(&edit).await;
        shop.caller.try_run("delete template price").await.ok();
        shop.crash().await;
        assert_eq!(shop.sent_by("03T12:00").await, ["ada 100"], "{edit}");
    });
    futures::future::join_all(runs).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_prints_only_a_sum_that_its_digest_keeps() {
    let shop = CampaignFixture::start().await;
    let sales = |sum: &str| {
        format!(
            "{{kind: Journey, id: sales, category: service, entry: {{event: Go}}, steps: [
               {{id: day, digest: {{window: {{fixed: 1d}}, sum: [{sum}]}}}},
               {{id: send, message: {{channel: email, template: price}}}}]}}\n---\n"
        )
    };
    let total = price("{{ context.digest.sums.total | default: 0 }}", "");
    shop.apply(&[sales(""), price("Sold", "")].concat()).await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Go --property total=10").await;
    assert!(shop.refusal(&total).await.contains("add `sum: [total]`"));

    let warnings = shop.apply(&[sales("total"), total].concat()).await;
    assert!(message(&warnings, "affects_others").contains("does not add up `total`"), "{warnings:?}");
    let through_step = sales("total").replace("template: price", "template: price, vars: {n: context.digest.sums.net}");
    let with_variable = price("{{ vars.n }}", "n: {}");
    assert!(shop.refusal(&[through_step, with_variable].concat()).await.contains("add `sum: [net]`"));
    assert!(shop.refusal(&sales("totl")).await.contains("add `sum: [total]`"));
    assert_eq!(shop.sent_by("03T12:00").await, ["ada Sold"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_fails_if_too_many_edits_hide_its_correction() {
    let shop = CampaignFixture::start().await;
    shop.apply(&[reminder(""), price("1", "")].concat()).await;
    shop.join("ada", json!({})).await;
    shop.caller.run("event send ada Go").await;
    shop.apply(&price("100", "")).await;
    for edit in 0..9 {
        shop.apply(&price(&format!("{{{{ context.missing }}}} {edit}"), "")).await;
    }
    assert_eq!(shop.sent_by("03T12:00").await, [""; 0]);
    assert!(shop.caller.run("message list --customer ada").await.contains("render_error"));
}
