//! A score learns its points from what became of customers, and segments follow its fits.

use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::replay;
use crate::harness::{eventually, track};
use crate::statistics::StatsFixture;

const DOCUMENTS: &str = "
kind: Score
id: lapsing
predicts: {not: Ordered, within: 30d}
signals: [{history: Ordered}]
learn: {every: 365d, approve: automatic}
---
{kind: Segment, id: fading, rule: {score: {id: lapsing, at_least: 70}}}
---
{kind: Journey, id: offer, category: service, entry: {segment: {enters: fading}}, steps: [{id: tell, message: {channel: bell, template: note}}]}
";

/// Everybody ordered 200 days ago. Those who ordered again 35 days ago, 80 days ago or not at all returned with a
/// chance of 90, 50 or 10 %.
async fn import(shop: &StatsFixture, customers: std::ops::Range<u64>, second_order_days: [Option<i64>; 3]) {
    let now: Timestamp = "2024-01-01T18:00:00Z".parse().unwrap();
    let orders = |number: u64| {
        let group = usize::try_from(number % 3).unwrap();
        let days = [Some(200), second_order_days[group], (number / 3 % 10 < [9, 5, 1][group]).then_some(10)];
        days.into_iter().flatten().map(move |days| pb::Event {
            timestamp: (now - SignedDuration::from_hours(24 * days)).to_string(),
            historical: true,
            ..track(&format!("c{number}"), &format!("order {days}"), "Ordered", &json!({}))
        })
    };
    shop.ingest(customers.flat_map(orders)).await;
}

/// Publishes documents, and gives the warnings.
async fn warnings(shop: &StatsFixture, text: &str) -> String {
    let files = vec![pb::DocumentFile { name: "scores.yaml".to_owned(), text: text.to_owned() }];
    let request = pb::ApplyRequest { files, ..Default::default() };
    let call = async |node: baton_client::Node, request| node.definitions().apply(request).await;
    shop.caller.client().ask(request, call).await.unwrap().warnings.join("\n")
}

/// An event that makes the history as long as the score needs.
fn old_event() -> pb::Event {
    pb::Event {
        timestamp: "2023-02-01T00:00:00Z".to_owned(),
        historical: true,
        ..track("c0", "old", "Joined", &json!({}))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn on_one_node_a_fitted_score_starts_a_journey_and_says_which_signals_raised_it() {
    a_fitted_score_starts_a_journey(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_three_nodes_a_fitted_score_starts_a_journey_and_says_which_signals_raised_it() {
    a_fitted_score_starts_a_journey(3).await;
}

async fn a_fitted_score_starts_a_journey(nodes: usize) {
    let shop = StatsFixture::open(nodes, DOCUMENTS).await;
    let second_order_days = [Some(35), Some(80), None];
    let explained = async |id: &str| shop.caller.run(&format!("customer explain {id} --segment fading")).await;
    import(&shop, 0..90, second_order_days).await;
    let fitted = shop.caller.run("model fit lapsing").await;
    assert!(fitted.contains("too little data") && fitted.contains("are 45 and 45"), "{fitted}");
    assert!(explained("c5").await.contains("none yet"));

    shop.ingest([old_event()]).await;
    import(&shop, 90..600, second_order_days).await;
    shop.caller.run("model fit lapsing").await;
    let fit = shop.json("model show lapsing").await["fits"][0].take();
    let [own, baseline] = ["fit", "baseline"].map(|field| fit["quality"][0][field].as_f64().unwrap());
    assert!(fit["observations"] == 600 && own > 0.8 && own > baseline, "{fit}");
    shop.ingest([track("ada", "first", "Ordered", &json!({}))]).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    assert!(explained("c5").await.starts_with("In the segment") && explained("ada").await.starts_with("Not in"));
    assert!(shop.messages().await.is_empty(), "new points trigger nothing");

    shop.advance_to("2024-03-15T00:00:00Z").await;
    let entry = shop.caller.run("customer explain ada --journey offer -v").await;
    assert!(entry.split("entered offer").nth(1).is_some_and(|why| why.contains("not Ordered within 60d")), "{entry}");

    shop.advance_to("2024-07-15T00:00:00Z").await;
    let why = explained("ada").await;
    assert!(why.starts_with("In the segment") && why.contains("points for not Ordered within 90d"), "{why}");
    assert!(shop.messages().await.iter().any(|message| message.customer_id == "ada"));

    let before = replay(&shop, "ada").await;
    let number = fit["number"].as_u64().unwrap();
    shop.caller.run(&format!("model restore lapsing {number}")).await;
    assert!(
        warnings(&shop, &DOCUMENTS.replace("within: 30d", "within: 40d")).await.contains("keeps its previous members")
    );
    assert!(explained("ada").await.contains("none yet"), "the fit was learned for another prediction");
    assert!(
        shop.caller.try_run(&format!("model restore lapsing {number}")).await.unwrap_err().contains("other `predicts`")
    );
    assert_eq!(replay(&shop, "ada").await[..before.len()], before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fit_that_does_not_beat_one_rule_is_only_proposed() {
    let single = DOCUMENTS.replace("{history: Ordered}", "{when: {did: {event: Ordered, within: 7d}}}");
    let shop = StatsFixture::open(1, &single).await;
    let existing = single.replace("{enters: fading}", "{enters: fading}, existing: enter");
    assert!(warnings(&shop, &existing).await.contains("has no fit yet"));
    shop.caller.apply(&single).await;
    import(&shop, 0..600, [Some(35), None, None]).await;
    let fitted = shop.json("model fit lapsing").await;
    assert!(fitted["detail"].as_str().unwrap().contains("no better than its baseline"), "{fitted}");
    shop.caller.run(&format!("proposal approve {}", fitted["proposal"])).await;
    assert!(shop.caller.run("model show lapsing").await.starts_with("Fit 1 is in effect"));
    let renamed = warnings(&shop, &single.replace("{when:", "{name: active, when:")).await;
    assert_eq!(renamed, "scores.yaml:2:1: this change also affects the journey `offer`", "the fit stays");
    assert!(shop.caller.run("customer explain c5 --segment fading").await.contains("points for not active"));
    let refusal = shop.caller.try_run("delete score lapsing").await.unwrap_err();
    assert!(refusal.contains("fading"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn history_that_is_imported_late_is_fitted_the_next_day_and_a_short_one_needs_approval() {
    let shop = StatsFixture::open(1, DOCUMENTS).await;
    let began = tests::waiting::now();
    shop.advance_to("2024-01-02T00:00:00Z").await;
    let has_tried = async || shop.caller.last_run("model-fits").await.filter(|time| *time > began);
    eventually("the daily fit has found too little data", has_tried).await;
    import(&shop, 0..600, [Some(35), Some(80), None]).await;
    shop.advance_to("2024-01-03T00:00:00Z").await;
    let proposed = async || shop.json("model show lapsing").await["proposal"].as_u64().filter(|number| *number > 0);
    eventually("the daily fit is proposed", proposed).await;

    shop.caller.run("customer erase c1 --reason test").await;
    let fitted = shop.json("model fit lapsing").await;
    assert!(fitted["detail"].as_str().unwrap().contains("only 201 of the 300 days of history"), "{fitted}");
    shop.caller.run(&format!("proposal approve {}", fitted["proposal"])).await;
    assert_eq!(shop.json("model show lapsing").await["fits"][0]["observations"], 599, "one customer is erased");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_review_does_not_report_a_journey_that_waits_for_its_first_fit() {
    let idle = "{kind: Journey, id: idle, category: service, entry: {event: Never}, steps: [{id: done, exit: done}]}";
    let shop = StatsFixture::open(1, &format!("{DOCUMENTS}---\n{idle}")).await;
    shop.advance_to("2024-05-01T00:00:00Z").await;
    shop.caller.run("proposal review").await;
    let proposals = shop.caller.run("proposal list").await;
    assert!(proposals.contains("Nobody enters idle") && !proposals.contains("Nobody enters offer"), "{proposals}");
}
