//! Pausing, correcting, cancelling and restarting.

use serde_json::{Value, json};
use tests::waiting::eventually;

use super::{CampaignFixture, QUIET, journey, message, note};

fn sale(at: &str) -> String {
    journey("sale", &format!("entry: {{schedule: {{at: '{at}'}}}}"))
}

/// Waits for the broadcast's state, and for its numbers of sent, waiting and unsent messages.
async fn expect_progress(shop: &CampaignFixture, expected: &str) {
    let is_shown = async || {
        let list = shop.caller.run("broadcast list sale").await;
        list.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected).then_some(())
    };
    eventually(expected, is_shown).await;
}

/// Ken is outside the quiet hours at the start, and the others are not.
async fn shop() -> CampaignFixture {
    let shop = CampaignFixture::start().await;
    shop.apply(QUIET).await;
    shop.join("ada", json!({"name": "Ada"})).await;
    shop.join("bob", json!({})).await;
    shop.join("ken", json!({"timezone": "Asia/Tokyo"})).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_messages_use_the_correction_or_are_listed_for_retry() {
    let mut shop = shop().await;
    shop.apply(&sale("2026-03-02T10:00:00Z")).await;
    expect_progress(&shop, "scheduled 0 0 0").await;
    assert_eq!(shop.sent_by("02T10:30").await, ["ken Old"]);
    expect_progress(&shop, "sending 1 2 0").await;
    shop.caller.run("broadcast pause sale --reason typo --by mara").await;
    let correction = note("Hi {{ customer.name }}");
    let forecast = shop.run("diff", &correction).await;
    assert!(forecast.contains("`customer.name` has no valid value for 1 customer, such as bob"), "{forecast}");
    let edited = sale("2026-03-02T10:00:00Z").replace("steps", "owner: mara, steps");
    shop.apply(&format!("{correction}\n---\n{edited}")).await;
    shop.crash().await;
    assert_eq!(shop.sent_by("09T13:00").await, ["ken Old"]);
    expect_progress(&shop, "paused 1 2 0").await;

    shop.caller.run("broadcast resume sale").await;
    expect_progress(&shop, "finished 2 0 1").await;
    assert_eq!(shop.sent_by("09T14:00").await, ["ada Hi Ada", "ken Old"]);
    shop.apply(&note("Hi")).await;
    shop.caller.run("message retry --journey sale --by mara").await;
    assert_eq!(shop.sent_by("09T15:00").await, ["ada Hi Ada", "bob Hi", "ken Old"]);
    let stats: Value = shop.caller.post("/baton.v1.JourneyService/GetStats", "{}").await.json();
    assert!(
        stats["versions"]
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["pending_message_count"].to_string().trim_matches('"') == "0"),
        "{stats}"
    );
    assert!(shop.caller.try_run("broadcast cancel sale").await.unwrap_err().contains("has finished"));
    shop.caller.run("delete journey sale").await;
    assert!(shop.caller.try_run("broadcast resume sale").await.unwrap_err().contains("baton get --version"));
    expect_progress(&shop, "finished 3 0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_broadcast_restarts_only_on_purpose_and_reaches_the_rest_once() {
    for (cancel, new_time) in [
        ("broadcast cancel sale", None),
        ("delete journey sale", None),
        ("delete journey sale", Some("2026-03-10T13:00")),
    ] {
        let mut shop = shop().await;
        shop.apply(&sale("now")).await;
        assert_eq!(shop.sent_by("02T10:00").await, ["ken Old"]);
        shop.caller.run(cancel).await;
        shop.crash().await;
        assert_ne!(message(&shop.apply(&sale("now")).await, "broadcast_cancelled"), "");
        assert_eq!(shop.sent_by("09T13:00").await, ["ken Old"], "{cancel}");
        expect_progress(&shop, "cancelled 1 0 2").await;

        if let Some(at) = new_time {
            shop.apply(&sale(at)).await;
        } else {
            shop.caller.run("broadcast resume sale").await;
        }
        assert_eq!(shop.sent_by("12T13:00").await, ["ada Old", "bob Old", "ken Old"], "{cancel}");
        expect_progress(&shop, "finished 3 0 0").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_journeys_take_a_correction_under_every_policy() {
    let shop = shop().await;
    shop.apply(&journey("pinned", "entry: {event: Pinned}")).await;
    shop.apply(&journey("following", "entry: {event: Following}, running: {policy: follow}")).await;
    shop.caller.run("event send ada Pinned").await;
    shop.caller.run("event send bob Following").await;
    shop.apply(&note("New")).await;
    assert_eq!(shop.sent_by("02T13:00").await, ["ada New", "bob New"]);
    assert!(shop.caller.try_run("broadcast cancel pinned").await.unwrap_err().contains("is not a broadcast"));
    assert!(shop.caller.try_run("broadcast resume pined").await.unwrap_err().contains("did you mean"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_time_and_a_narrower_audience_apply_to_those_who_wait() {
    let shop = shop().await;
    shop.apply(&sale("2026-03-02T10:00:00Z")).await;
    assert_eq!(shop.sent_by("02T10:30").await, ["ken Old"]);
    let narrow = |at| sale(at).replace("steps", "audience: customer.id != 'bob', steps");
    shop.apply(&narrow("2026-03-02T10:00:00Z")).await;
    shop.sent_by("02T11:00").await;
    expect_progress(&shop, "sending 1 1 0").await;
    shop.apply(&narrow("2026-03-05T13:00:00Z")).await;
    assert_eq!(shop.sent_by("05T12:59").await, ["ken Old"]);
    assert_eq!(shop.sent_by("06T13:00").await, ["ada Old", "ken Old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancellation_ends_what_a_deletion_let_finish_and_outlasts_another_spelling() {
    let shop = shop().await;
    shop.apply(&sale("2026-03-02T10:00:00Z")).await;
    shop.sent_by("02T10:30").await;
    shop.caller.run("delete journey sale --running finish").await;
    shop.apply(&sale("2026-03-02T11:00:00.000+01:00")).await;
    expect_progress(&shop, "cancelled 1 2 0").await;
    shop.caller.run("broadcast cancel sale").await;
    assert_eq!(shop.sent_by("03T13:00").await, ["ken Old"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_reads_its_own_catalog_items() {
    let shop = shop().await;
    let template = |id| {
        note("{{ vars.tea.title }}")
            .replace("subject", &format!("vars: {{tea: {{catalog: teas, default: {id}}}}}, subject"))
    };
    shop.apply("{kind: Catalog, id: teas, items: {green: {title: Sencha}, black: {title: Assam}}}").await;
    shop.apply(&format!("{}\n---\n{}", template("green"), sale("now"))).await;
    shop.sent_by("02T10:00").await;
    shop.apply(&template("black")).await;
    assert_eq!(shop.sent_by("02T13:00").await, ["ada Assam", "bob Assam", "ken Sencha"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_broadcast_counts_each_customer_once_and_credits_no_bounce() {
    let shop = shop().await;
    let goal = "entry: {schedule: {at: now}}, goal: {event: Bought, within: 7d, value: event.properties.total}";
    shop.apply(&journey("sale", goal)).await;
    shop.sent_by("02T10:00").await;
    shop.caller.run("broadcast cancel sale").await;
    expect_progress(&shop, "cancelled 1 0 2").await;
    shop.caller.run("broadcast resume sale").await;
    assert_eq!(shop.sent_by("03T13:00").await.len(), 3);
    let to_ken = shop.json("message list --customer ken").await["messages"][0]["id"].take();
    shop.caller.run(&format!("message report ken {} bounced", to_ken.as_str().unwrap())).await;
    for customer in ["ada", "ken"] {
        shop.caller.run(&format!("event send {customer} Bought --property total=10")).await;
    }
    let figures = shop.json("broadcast report sale").await["figures"].take();
    let shown = json!([figures["goals"], figures["last_touch"]["value"].as_f64(), figures["still_not_sent"]]);
    assert_eq!(shown, json!([2, 10.0, null]));
}
