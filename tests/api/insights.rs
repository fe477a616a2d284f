//! What journeys earn and cost, their budgets, and their conflicts.

use serde_json::{Value, json};

use crate::experiments::{consents, event_for_each};
use crate::harness::{eventually, identify};
use crate::statistics::{StatsFixture, columns};

const SHOP: &str = "
{kind: Channel, id: bell, type: inbox, cost: 0.25}
---
{kind: Channel, id: horn, type: inbox, cost: 1}
---
{kind: Segment, id: vips, rule: customer.traits.vip == true}
---
kind: Journey
id: early
category: service
entry: {event: Looked}
goal: {event: Bought, within: 7d, value: event.properties.total}
compare: [vips]
steps: [{id: tell, message: {channel: bell, template: note}}]
---
kind: Journey
id: late
category: service
entry: {event: Looked}
goal: {event: Bought, within: 7d, value: event.properties.total}
steps:
  - {id: wait, delay: {for: 2h}}
  - {id: tell, message: {channel: horn, template: note, cost: 5}}
";

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_credited_once_and_costs_are_counted_by_channel_and_segment() {
    let shop = StatsFixture::open(3, "").await;
    shop.caller.apply(SHOP).await;
    shop.ingest([identify("c0", "is", &json!({"vip": true})), identify("c1", "is", &json!({"vip": true}))]).await;
    shop.ingest(event_for_each(0..8, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-03T00:00:00Z").await;
    shop.ingest(event_for_each(1..5, "Bought", &json!({"total": 30}))).await;
    shop.ingest([identify("c1", "is not", &json!({"vip": false}))]).await;

    for (model, early, late) in [("first-touch", 4, 0), ("last-touch", 0, 4), ("equal-shares", 2, 2)] {
        let mut insights = shop.json(&format!("insights --attribution {model}")).await;
        insights["journeys"].as_array_mut().unwrap().sort_by_key(|row| row["journey"].to_string());
        let credit = |goals: u64| json!({"goals": goals, "value": goals * 30});
        assert_eq!(
            columns(&insights["journeys"], &["credited", "caused_value", "sending_cost", "step_cost", "finding"]),
            json!([[credit(early), null, 2, 0, "no_holdout"], [credit(late), null, 8, 40, "no_holdout"]]),
        );
    }
    let channels = shop.json("insights").await["channels"].take();
    assert_eq!(columns(&channels, &["channel", "sent", "cost"]), json!([["horn", 8, 48], ["bell", 8, 2]]));
    let vips = shop.stats("early --segment vips").await["rows"].take();
    assert_eq!(columns(&vips, &["entered", "sent", "goals"]), json!([[2, 2, 1]]), "membership at entry counts");
    assert_eq!(columns(&shop.stats("--channel horn").await["rows"], &["journey", "sent"]), json!([["late", 8]]));
    let waited = shop.stats("late --by step").await["rows"][2]["time_spent"].take();
    assert_eq!(columns(&waited, &["up_to", "count"]), json!([[7200, 8]]));
    let sizes = shop.json("segment history vips --days 3").await["days"].take();
    assert_eq!(columns(&sizes, &["members", "entered", "left"]), json!([[2, 2, 0], [2, 0, 0], [1, 0, 1]]));
    let csv = shop.caller.run("insights --csv channels").await;
    assert_eq!(
        csv.lines().take(2).collect::<Vec<_>>(),
        ["channel,sent,credited.goals,credited.value,cost", "horn,8,4,120,48"]
    );
}

const BUDGETED: &str = "
{kind: Channel, id: horn, type: inbox, cost: 0.5}
---
kind: Journey
id: offer
category: service
entry: {event: Looked}
budget: {amount: 10, per: calendar week}
max_defer: 30d
steps: [{id: tell, message: {channel: horn, template: note}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn messages_beyond_a_budget_wait_until_it_is_raised_or_renewed() {
    let mut shop = StatsFixture::open(3, BUDGETED).await;
    let has_sent = async |shop: &StatsFixture, sent: u64| {
        let row = async || {
            let stats: Value =
                shop.caller.try_run("journey stats offer --by version -o json").await.ok()?.parse().unwrap();
            Some(stats["rows"][0].clone()).filter(|row| row["underway"] == 0 && row["sent"].as_u64() >= Some(sent))
        };
        let row = eventually("the budget is spent", row).await;
        assert_eq!(
            json!([row["sent"], columns(&row["held_now"], &["name", "count"])]),
            json!([sent, [["budget", 70 - sent]]])
        );
    };
    shop.ingest(event_for_each(0..70, "Looked", &json!({}))).await;
    has_sent(&shop, 20).await;
    let used = shop.json("insights").await["budgets"].take();
    assert_eq!(columns(&used, &["period", "amount", "used", "waiting"]), json!([["2024-W01", 10, 10, 50]]));

    shop.cluster.node_mut(2).kill().await.unwrap();
    shop.cluster.node_mut(2).start().unwrap();
    shop.caller.until_settled().await;
    shop.caller.apply(&BUDGETED.replace("amount: 10", "amount: 15")).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    has_sent(&shop, 30).await;
    shop.advance_to("2024-01-08T06:00:00Z").await;
    has_sent(&shop, 60).await;
}

pub(crate) const CAMPAIGNS: &str = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Policy, id: few, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 3d}}]}
---
kind: Journey
id: mondays
owner: '=tea'
category: marketing
topic: news
purpose: news
entry: {schedule: {cron: 0 9 * * mon}}
steps: [{id: wait, delay: {for: 1d}}, {id: tell, message: {channel: bell, template: note}}]
---
kind: Journey
id: tuesdays
owner: cakes
category: marketing
topic: news
purpose: news
entry: {schedule: {cron: 0 12 * * tue, audience: customer.traits.cake == true}}
valid: {from: 2024-01-05, until: 2024-01-20}
steps: [{id: tell, message: {channel: bell, template: note, on_capped: drop}}]
---
kind: Journey
id: birthdays
category: service
entry: {schedule: {at: customer.traits.born, every: year}}
steps: [{id: tell, message: {channel: bell, template: note}}]
---
{kind: Journey, id: offer, category: service, entry: {event: Looked}, steps: [{id: tell, message: {channel: bell, template: note}}]}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_welcome_series_conflicts_only_for_those_who_are_in_it() {
    let shop =
        StatsFixture::open(1, &format!("{CAMPAIGNS}---\n{{kind: Segment, id: fans, rule: {{consent: news}}}}")).await;
    shop.ingest(consents(0..5)).await;
    let steps = "[{id: wait, delay: {for: 1d}}, {id: tell, message: {channel: bell, template: note}}]";
    let entry = "{segment: {enters: fans}}";
    shop.caller
        .apply(&format!("{{kind: Journey, id: welcome, category: service, entry: {entry}, steps: {steps}}}"))
        .await;
    shop.ingest(consents(5..7)).await;
    let overlaps =
        columns(&shop.json("journey conflicts").await["overlaps"], &["journey", "other_journey", "shared_customers"]);
    assert_eq!(overlaps[0], json!(["mondays", "welcome", 2]), "{overlaps}");
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicts_are_forecast_and_then_counted() {
    let shop = StatsFixture::open(3, CAMPAIGNS).await;
    let traits = |number| json!({"cake": number < 25, "born": if number == 39 { "1990-01-23" } else { "1990-01-24" }});
    shop.ingest((0..40).map(|number| identify(&format!("c{number}"), "is", &traits(number)))).await;
    shop.ingest(consents(0..40)).await;
    let conflicts = shop.json("journey conflicts").await;
    assert_eq!(
        columns(
            &conflicts["overlaps"],
            &["journey", "other_journey", "other_owner", "days", "channels", "shared_customers"]
        ),
        json!([
            ["mondays", "tuesdays", "cakes", ["2024-01-09", "2024-01-16"], ["bell"], 25],
            ["birthdays", "mondays", "=tea", ["2024-01-23"], ["bell"], 1]
        ])
    );
    assert_eq!(conflicts["not_forecast"], json!(["offer"]));
    assert!(shop.caller.run("journey conflicts --csv").await.contains("\nmondays,'=tea,tuesdays,"));
    assert!(shop.caller.run("journey conflicts --days 7").await.contains("no campaigns share recipients"));
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(&file, CAMPAIGNS.replace("cake == true", "cake == false")).unwrap();
    let preview = shop.json(&format!("journey preview {}", file.path().display())).await;
    assert_eq!(preview["conflicts"]["overlaps"][0]["shared_customers"], 15);

    shop.advance_to("2024-01-10T00:00:00Z").await;
    let held = shop.json("journey conflicts").await["held_back"].take();
    assert_eq!(
        columns(&held, &["journey", "other_journey", "count", "messages"]),
        json!([["tuesdays", "mondays", 25, 25]])
    );
    // The review runs without being requested.
    let note =
        eventually("the daily review", async || shop.json("proposal list").await["proposals"].get(0).cloned()).await;
    assert_eq!(json!([note["title"], note["is_note"]]), json!(["mondays often holds back tuesdays", true]));
    assert!(shop.caller.run("proposal show 1").await.contains("tuesdays (owner: cakes)"));
    assert!(shop.caller.try_run("proposal approve 1").await.unwrap_err().contains("it is a note"));
    shop.caller.run("proposal reject 1").await;
    assert_eq!(shop.caller.run("proposal review").await, "the review found nothing new");
    shop.advance_to("2024-01-17T00:00:00Z").await;
    shop.caller.run("proposal review").await;
    let states = columns(&shop.json("proposal list").await["proposals"], &["state"]);
    assert_eq!(states, json!([["open"], ["rejected"]]), "the evidence has doubled");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_journey_keeps_its_last_budget() {
    let delayed = BUDGETED.replace("steps: [", "steps: [{id: wait, delay: {for: 1h}}, ");
    let shop = StatsFixture::open(1, &delayed.replace("amount: 10", "amount: 100")).await;
    shop.ingest(event_for_each(0..30, "Looked", &json!({}))).await;
    shop.caller.apply(&delayed).await;
    shop.caller.run("delete journey offer").await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    assert_eq!(shop.stats("--by channel --channel horn").await["rows"][0]["sent"], 20);
}
