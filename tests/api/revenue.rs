//! Revenue is defined once, and one verdict sets it against costs.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::experiments::{consents, event_for_each};
use crate::harness::{eventually, identify, track};
use crate::statistics::{StatsFixture, columns};

const REVENUE: &str = "
kind: Revenue
id: default
event: Bought
value: event.properties.total
currency: EUR
rates: {JPY: 0.01}
margin: 0.5
grace: 2d
refund: {event: Refunded, value: event.properties.total, key: event.properties.order, within: 2d}
---
";

const OFFER: &str = "
kind: Journey
id: offer
category: service
entry: {event: Looked}
holdout: {share: 0.5, seed: all}
goal: {revenue: true, within: 3d}
steps: [{id: tell, message: {channel: bell, template: note, cost: 2}}]
";

/// Noon of a day in January.
fn day(day: u64) -> String {
    format!("2024-01-{day:02}T06:30:00Z")
}

async fn insight(shop: &StatsFixture, options: &str) -> Value {
    shop.json(format!("insights {options}").trim()).await["journeys"][0].take()
}

/// 300 customers qualify. Seven in ten of those who get the offer buy, and two in ten of the others. Returns the
/// recipients' number.
async fn mailing(shop: &StatsFixture, on: u64, order: Option<Value>) -> f64 {
    shop.advance_to(&day(on)).await;
    shop.ingest(event_for_each(0..300, "Looked", &json!({"on": on}))).await;
    shop.advance_to(&day(on + 1)).await;
    let recipients: BTreeSet<_> = shop.messages().await.into_iter().map(|message| message.customer_id).collect();
    let buys = |number: &u64| (number + on) % 10 < if recipients.contains(&format!("c{number}")) { 7 } else { 2 };
    if let Some(order) = order {
        shop.ingest((0..300).filter(buys).map(|number| track(&format!("c{number}"), &day(on), "Bought", &order))).await;
    }
    u32::try_from(recipients.len()).unwrap().into()
}

/// The open proposals after a review, each with whether it is a note.
async fn review(shop: &StatsFixture) -> BTreeSet<(String, bool)> {
    shop.caller.run("proposal review").await;
    let open = shop.json("proposal list --state open").await["proposals"].take();
    open.as_array()
        .into_iter()
        .flatten()
        .map(|it| (it["title"].as_str().unwrap().to_owned(), it["is_note"] == true))
        .collect()
}

async fn restart(shop: &mut StatsFixture) {
    shop.cluster.node_mut(1).restart().await.unwrap();
    shop.cluster.wait_until_ready(Duration::from_secs(30)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_count_once_by_their_own_time_in_one_currency_and_less_refunds() {
    let shop = StatsFixture::open(1, &format!("{REVENUE}{}", OFFER.replace("share: 0.5", "share: 0"))).await;
    shop.advance_to(&day(30)).await;
    shop.ingest(event_for_each(0..1, "Looked", &json!({}))).await;
    shop.advance_to("2024-02-10T00:00:00Z").await;
    let events = [
        ("Bought", "01-29", json!({"order": "before", "total": 1_000})),
        ("Bought", "01-31", json!({"order": "a", "total": 100})),
        ("Bought", "01-31", json!({"order": "a", "total": 100})),
        ("Bought", "02-01", json!({"order": "b", "total": "4000", "currency": "jpy"})),
        ("Bought", "02-01", json!({"total": 1_000, "currency": "CHF"})),
        ("Bought", "02-01", json!({"revenue": 1_000})),
        ("Bought", "02-05", json!({"order": "after", "total": 1_000})),
        ("Refunded", "02-06", json!({"order": "a", "total": 30})),
        ("Refunded", "02-06", json!({"order": "before"})),
        ("Refunded", "02-06", json!({"order": "b", "total": 1_000})),
        ("Refunded", "02-06", json!({"order": "overtaken", "total": 5})),
        ("Bought", "02-01", json!({"order": "overtaken", "total": 10})),
        ("Refunded", "02-07", json!({"order": "overtaken"})),
    ];
    for (number, (name, day, properties)) in events.iter().enumerate() {
        shop.ingest([pb::Event {
            timestamp: format!("2024-{day}T06:00:00Z"),
            ..track("c0", &number.to_string(), name, properties)
        }])
        .await;
    }
    let all = shop.json("insights").await;
    assert_eq!(
        columns(&all["journeys"], &["currency", "missing_values", "unknown_currencies"]),
        json!([["EUR", 2, 1]])
    );
    let [january, february] = [json!({"goals": 1, "value": 70}), json!({"goals": 4, "value": 30})];
    assert_eq!(columns(&all["months"], &["month", "credited"]), json!([["2024-01", january], ["2024-02", february]]));
    assert_eq!(insight(&shop, "--month 2024-01").await["credited"], january);
    assert_eq!(insight(&shop, "--from 2024-02-01 --until 2024-02-01").await["credited"], february);
    assert_eq!(columns(&shop.stats("offer --by version").await["rows"], &["goals", "goal_value"]), json!([[1, 100]]));
    assert_eq!(review(&shop).await, [("Conversions of offer have no value".to_owned(), true)].into());
    assert!(shop.caller.try_run("insights --month March").await.unwrap_err().contains("such as 2024-03"));
    assert!(shop.caller.try_run("delete revenue default").await.unwrap_err().contains("Revenue/default is used by"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_entry_is_observed_and_only_a_material_edit_restarts_the_verdict() {
    let shop = StatsFixture::open(3, &format!("{REVENUE}{OFFER}")).await;
    let order = || Some(json!({"total": 40}));
    let recipients = mailing(&shop, 2, order()).await;
    shop.advance_to(&day(7)).await;
    let arm = shop.stats("offer").await["experiments"][0]["arms"][1].take();
    assert!(
        arm["verdict"]["finding"] == "too_early" && arm["provisional_lift"].is_number(),
        "in the grace period: {arm}"
    );
    shop.caller
        .apply(&format!("{OFFER}why: You have looked.\n---\n{{kind: Template, id: note, text: Corrected}}"))
        .await;
    mailing(&shop, 9, order()).await;
    shop.advance_to(&day(16)).await;
    for (options, mailings) in [("", 2.0), ("--days 8", 1.0), ("--until 2024-01-04", 1.0)] {
        let found = insight(&shop, options).await;
        let [low, high] = ["low", "high"].map(|end| found["net_value"][end].as_f64().unwrap());
        assert!(found["finding"] == "pays_off" && (low..high).contains(&(8.0 * mailings * recipients)), "{found}");
        assert_eq!(found["measured_cost"].as_f64(), Some(2.0 * mailings * recipients));
    }

    shop.caller.apply(&OFFER.replace("cost: 2", "cost: 18")).await;
    assert_eq!(insight(&shop, "").await["finding"], "earlier_results");
    mailing(&shop, 17, order()).await;
    shop.advance_to(&day(23)).await;
    assert_eq!(review(&shop).await, [("End offer".to_owned(), false)].into());
    assert_eq!(insight(&shop, "--until 2024-01-15").await["finding"], "pays_off");
    let all = insight(&shop, "").await;
    let [low, high] = ["low", "high"].map(|end| all["caused_value"][end].as_f64().unwrap());
    assert!(all["finding"] == "does_not_pay" && (low..high).contains(&(20.0 * 3.0 * recipients)), "{all}");
    assert_eq!(all["measured_cost"].as_f64(), Some((2.0 + 2.0 + 18.0) * recipients), "all three mailings count");
    assert!(all["caused_goals"]["estimate"].as_f64() < Some(0.7 * recipients), "each customer counts once: {all}");
    shop.caller.apply(&REVENUE.replace("margin: 0.5", "margin: 1")).await;
    assert_eq!(insight(&shop, "").await["finding"], "unclear");
    shop.caller.apply(&OFFER.replace("cost: 2", "cost: 18").replace("share: 0.5", "share: 0.1")).await;
    assert_eq!(insight(&shop, "").await["finding"], "earlier_results", "customers change sides");
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_and_costs_count_once_if_each_mailing_has_a_new_price() {
    let offer = OFFER.replace("within: 3d", "within: 14d");
    let shop = StatsFixture::open(1, &format!("{REVENUE}{offer}")).await;
    let mut recipients = 0.0;
    for cost in 1..=3 {
        shop.caller.apply(&offer.replace("cost: 2", &format!("cost: {cost}"))).await;
        recipients = mailing(&shop, 2 * cost, Some(json!({"total": 40}))).await;
    }
    shop.advance_to(&day(25)).await;
    let all = insight(&shop, "").await;
    let caused = 20.0 * 3.0 * recipients;
    assert!((all["caused_value"]["estimate"].as_f64().unwrap() - caused).abs() < 0.2 * caused, "{caused}: {all}");
    assert!((all["measured_cost"].as_f64().unwrap() - (1.0 + 2.0 + 3.0) * recipients).abs() < 0.01, "{all}");
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_that_are_too_small_for_a_verdict_count_in_the_caused_value() {
    let shop = StatsFixture::open(2, &format!("{REVENUE}{OFFER}")).await;
    for (cost, customers) in (1..).zip([0..200, 200..230, 230..260, 260..290]) {
        shop.caller.apply(&OFFER.replace("cost: 2", &format!("cost: {cost}"))).await;
        shop.advance_to(&day(cost)).await;
        shop.ingest(event_for_each(customers, "Looked", &json!({}))).await;
    }
    shop.advance_to("2024-01-04T06:31:00Z").await;
    let recipients: BTreeSet<_> = shop.messages().await.into_iter().map(|message| message.customer_id).collect();
    let buyers = recipients.iter().step_by(2);
    let timely = |id| pb::Event { timestamp: day(4), ..track(id, "order", "Bought", &json!({"total": 10})) };
    let revenue = 10.0 * f64::from(u32::try_from(buyers.len()).unwrap());
    shop.ingest(buyers.map(|id| timely(id))).await;
    shop.advance_to(&day(12)).await;
    let found = insight(&shop, "").await;
    assert!((found["caused_value"]["estimate"].as_f64().unwrap() - revenue).abs() < 0.05 * revenue, "{found}");
    assert_eq!(found["finding"], "earlier_results");
}

#[tokio::test(flavor = "multi_thread")]
async fn broken_tracking_gives_notes_and_no_change() {
    let shop = StatsFixture::open(1, &format!("{REVENUE}{}", OFFER.replace("cost: 2", "cost: 7"))).await;
    for (on, order) in [(2, Some(json!({"total": 40}))), (6, None), (10, None)] {
        mailing(&shop, on, order).await;
    }
    shop.advance_to(&day(17)).await;
    assert_eq!(insight(&shop, "").await["finding"], "missing_orders");
    assert_eq!(
        review(&shop).await,
        ["Check the hold-out of offer", "Nobody enters offer"].map(|title| (title.to_owned(), true)).into()
    );
}

/// An A/B test of a voucher that costs 2 against no message.
const VOUCHER_TEST: &str = "
kind: Journey
id: offer
category: service
entry: {event: Looked}
goal: {revenue: true, within: 3d}
steps:
  - {id: which, split: {experiment: test, variants: [{id: nothing, weight: 0.5, then: done}, {id: voucher, weight: 0.5, then: tell}]}}
  - {id: tell, message: {channel: bell, template: note, cost: 2}}
  - {id: done, exit: done}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_roll_out_waits_for_returns_and_is_taken_back_if_the_winner_loses() {
    let shop = StatsFixture::open(1, &format!("{}{VOUCHER_TEST}", REVENUE.replace(", within: 2d", ""))).await;
    mailing(&shop, 2, Some(json!({"order": "a", "total": 40}))).await;
    let finding = async || shop.stats("offer").await["experiments"][0]["arms"][1]["verdict"]["finding"].take();
    shop.advance_to(&day(18)).await;
    assert_eq!(finding().await, "better");
    assert_eq!(review(&shop).await, [].into(), "the default return period has not ended");
    shop.caller.apply(&REVENUE.replace("within: 2d", "within: 10d")).await;
    assert_eq!(review(&shop).await, [("Roll out voucher in offer".to_owned(), false)].into());
    let approve = async || {
        let open = shop.json("proposal list --state open").await;
        shop.caller.run(&format!("proposal approve {}", open["proposals"][0]["number"])).await;
    };
    approve().await;
    assert_eq!(review(&shop).await, [].into());

    let refund = json!({"order": "a", "total": 35});
    let recipients = shop.messages().await;
    shop.ingest(recipients.iter().map(|message| track(&message.customer_id, "back", "Refunded", &refund))).await;
    assert_eq!(finding().await, "worse");
    assert_eq!(review(&shop).await, [("Roll back voucher in offer".to_owned(), false)].into());
    approve().await;
    assert_eq!(shop.stats("offer").await["experiments"][0]["winner"], "nothing");
    assert_eq!(review(&shop).await, [].into());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_review_notices_a_variant_whose_messages_mostly_expire() {
    let documents = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Policy, id: busy, applies_to: all, checks: [{suppress_while: {when: customer.traits.busy == true}}]}
---";
    let marketing = "category: marketing\ntopic: news\npurpose: news\nmax_defer: 1d\nholdout: {share: 0.1}";
    let journey = VOUCHER_TEST.replace("category: service", marketing);
    let shop = StatsFixture::open(1, &format!("{REVENUE}{documents}{journey}")).await;
    shop.ingest(consents(0..240)).await;
    let enter = async |customers: std::ops::Range<u64>, is_busy: bool, until: u64| {
        let traits = |number| identify(&format!("c{number}"), "is", &json!({"busy": is_busy}));
        shop.ingest(customers.clone().map(traits).chain(event_for_each(customers, "Looked", &json!({})))).await;
        shop.advance_to(&day(until)).await;
    };
    enter(0..80, true, 4).await;
    assert_eq!(review(&shop).await, [("Most messages of voucher in offer expire".to_owned(), true)].into());
    enter(80..240, false, 5).await;
    assert_eq!(review(&shop).await, [].into());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_note_about_a_silent_trigger_stays_until_the_next_entry() {
    let journey =
        "{kind: Journey, id: offer, category: service, entry: {event: Looked}, steps: [{id: done, exit: done}]}";
    let shop = StatsFixture::open(1, journey).await;
    for on in 2..5 {
        shop.advance_to(&day(on)).await;
        shop.ingest(event_for_each(0..10, "Looked", &json!({"on": on}))).await;
    }
    for date in ["01-10", "04-01", "06-01"] {
        shop.advance_to(&format!("2024-{date}T06:30:00Z")).await;
        assert_eq!(review(&shop).await, [("Nobody enters offer".to_owned(), true)].into(), "{date}");
    }
    assert_eq!(columns(&shop.json("proposal list").await["proposals"], &["state"]), json!([["open"]]));
    shop.ingest(event_for_each(0..1, "Looked", &json!({}))).await;
    assert_eq!(review(&shop).await, [].into());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_holdout_is_reported_once_with_all_its_costs() {
    let useless = OFFER.replace("id: offer", "id: useless").replace("cost: 2", "cost: 20");
    let shop = StatsFixture::open(1, &format!("{REVENUE}{OFFER}---{useless}")).await;
    let recipients = mailing(&shop, 2, Some(json!({"total": 40}))).await;
    shop.advance_to(&day(9)).await;
    let insights = shop.json("insights").await;
    assert_eq!(
        columns(&insights["journeys"], &["finding", "caused_value"]),
        json!([["shared_holdout", null], ["shared_holdout", null]])
    );
    assert_eq!(
        columns(&insights["shared_holdouts"], &["journey", "finding"]),
        json!([["offer + useless", "does_not_pay"]])
    );
    assert_eq!(insights["shared_holdouts"][0]["measured_cost"].as_f64(), Some(22.0 * recipients));
    assert_eq!(
        review(&shop).await,
        ["offer", "useless"].map(|id| (format!("Check the hold-out of {id}"), true)).into()
    );

    shop.caller.apply(&useless.replace("Looked", "Asked").replace("cost: 20", "cost: 900")).await;
    shop.ingest(event_for_each(300..340, "Asked", &json!({}))).await;
    shop.advance_to(&day(16)).await;
    assert_eq!(
        shop.json("insights").await["shared_holdouts"][0]["net_value"],
        Value::Null,
        "most of the cost is for others"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_goal_that_is_added_later_observes_both_sides_alike() {
    let offer = format!("{REVENUE}{OFFER}reentry: {{min_interval: 90d}}");
    let shop = StatsFixture::open(1, &offer.replace("goal: {revenue: true, within: 3d}", "")).await;
    mailing(&shop, 2, None).await;
    shop.caller.apply(&offer).await;
    mailing(&shop, 4, None).await;
    shop.advance_to(&day(11)).await;
    let arms = shop.stats("offer").await["experiments"][0]["basis"]["periods"][0]["arms"].take();
    assert_eq!(arms[0]["units"].as_u64().unwrap() + arms[1]["units"].as_u64().unwrap(), 300);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_measure_starts_again() {
    let measure = |field| format!("{{kind: Measure, id: size, event: Bought, value: event.properties.{field}}}");
    let shop = StatsFixture::open(1, &measure("total")).await;
    shop.ingest(event_for_each(0..3, "Bought", &json!({"total": 40}))).await;
    shop.caller.apply(&measure("items")).await;
    shop.ingest(event_for_each(0..1, "Bought", &json!({"items": 2}))).await;
    assert_eq!(columns(&shop.json("measure size").await["rows"], &["count", "sum"]), json!([[1, 2]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merged_customer_begins_a_duration_once() {
    let shop = StatsFixture::open(4, "{kind: Measure, id: wait, event: Bought, since: Looked, first: true}").await;
    shop.ingest(event_for_each(0..6, "Looked", &json!({}))).await;
    for pair in ["c3 c0", "c4 c1", "c5 c2"] {
        shop.caller.run(&format!("customer merge {pair} --reason duplicate")).await;
    }
    shop.ingest(event_for_each(0..2, "Bought", &json!({}))).await;
    assert_eq!(columns(&shop.json("measure wait").await["rows"], &["started", "not_arrived"]), json!([[3, 1]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_named_groups_of_a_measure_are_exact() {
    let shop = StatsFixture::open(4, "{kind: Measure, id: stores, event: Bought, by: event.properties.store}").await;
    let order = |customer: &str, store: u32| track(customer, &store.to_string(), "Bought", &json!({"store": store}));
    // The shards get to know the stores in different orders.
    for number in 0..8 {
        shop.ingest((0..80).map(|store| order(&format!("c{number}"), (store + 10 * number) % 80))).await;
    }
    let found = shop.json("measure stores").await;
    let groups = found["rows"].as_array().unwrap().iter().filter(|row| row["group"].is_string());
    let (rest, named): (Vec<_>, Vec<_>) = groups.partition(|row| row["group"] == "(other)");
    assert!(named.len() == 50 && named.iter().all(|row| row["count"] == 8) && rest[0]["count"] == 240, "{found}");
    // One shard has no room for a further group, which the others name.
    shop.ingest((80..250).map(|store| order("c0", store))).await;
    for number in 0..10 {
        shop.ingest([order(&format!("c{number}"), 999)]).await;
    }
    let found = shop.json("measure stores").await;
    let is_exact = |row: &Value| row["group"] != "999" || row["count"] == 10;
    assert!(
        found["has_incomplete_groups"] == true && found["rows"].as_array().unwrap().iter().all(is_exact),
        "{found}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_median_is_interpolated_and_new_buckets_restart_the_results() {
    let measure = "{kind: Measure, id: size, event: Bought, value: event.properties.total}";
    let mut shop = StatsFixture::open(1, measure).await;
    let totals = std::iter::repeat_n(15, 26).chain(21..50);
    let order = |(number, total): (usize, u32)| track("c0", &number.to_string(), "Bought", &json!({"total": total}));
    shop.ingest(totals.enumerate().map(order)).await;
    let median = shop.json("measure size").await["rows"][0]["median"].as_f64().unwrap();
    assert!((21.0..23.0).contains(&median), "the median is 22, and the mean of its bucket is 35: {median}");

    shop.caller.apply(&measure.replace("event:", "buckets: [15, 30], event:")).await;
    restart(&mut shop).await;
    shop.ingest([order((100, 20))]).await;
    let buckets = shop.json("measure size").await["rows"][0]["buckets"].take();
    assert_eq!(columns(&buckets, &["up_to", "count"]), json!([[30, 1]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_takes_back_what_another_node_has_counted() {
    let measure = "{kind: Measure, id: first, event: Bought, since: Looked, first: true}\n---";
    let shop = StatsFixture::open(3, &format!("{REVENUE}{measure}{}", OFFER.replace("share: 0.5", "share: 0"))).await;
    shop.ingest(event_for_each(0..12, "Looked", &json!({}))).await;
    shop.advance_to(&day(2)).await;
    shop.ingest(event_for_each(0..6, "Bought", &json!({"order": "a", "total": 100}))).await;
    shop.advance_to(&day(3)).await;
    shop.ingest((6..12).map(|it| track(&format!("c{it}"), "copy", "Bought", &json!({"order": "a", "total": 100}))))
        .await;
    for number in 0..6 {
        shop.caller.run(&format!("customer merge c{} c{number} --reason duplicate", number + 6)).await;
    }
    let days_with_goals = async || {
        let mut days = columns(&shop.stats("offer --by day").await["rows"], &["goals", "goal_value"]);
        days.as_array_mut().unwrap().retain(|day| *day != json!([0, 0]));
        days
    };
    eventually("the merges", async || (days_with_goals().await == json!([[12, 600]])).then_some(())).await;
    assert_eq!(insight(&shop, "").await["credited"], json!({"goals": 6, "value": 600}));
    let measured = shop.json("measure first").await["rows"].take();
    assert_eq!(columns(&measured, &["count", "started", "not_arrived"]), json!([[6, 6, 0]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_currency_can_change_only_until_revenue_is_counted() {
    let offer = OFFER.replace("share: 0.5", "share: 0");
    let shop = StatsFixture::open(1, &format!("{}{offer}", REVENUE.replace("EUR", "ERU"))).await;
    shop.caller.apply(REVENUE).await;
    shop.ingest(event_for_each(0..1, "Looked", &json!({}))).await;
    shop.ingest(event_for_each(0..1, "Bought", &json!({"total": 100}))).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, REVENUE.replace("EUR", "SEK")).unwrap();
    for deletion in ["journey offer", "revenue default"] {
        shop.caller.run(&format!("delete {deletion}")).await;
        let refusal = shop.caller.try_run(&format!("apply -f {}", file.path().display())).await.unwrap_err();
        assert!(refusal.contains("keep `currency: EUR`, and add SEK to `rates`"), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_time_zone_applies_from_the_next_midnight() {
    let shop = StatsFixture::open(1, &format!("{REVENUE}{}", OFFER.replace("share: 0.5", "share: 0"))).await;
    shop.ingest(event_for_each(0..1, "Looked", &json!({}))).await;
    // It is 23:30 on 1 January in Kolkata, and 03:00 on the next day in Tokyo.
    shop.ingest(event_for_each(0..1, "Bought", &json!({"order": "a", "total": 100}))).await;
    shop.caller.run("cluster settings --fallback-time-zone Asia/Tokyo").await;
    shop.advance_to("2024-01-02T16:00:00Z").await;
    shop.ingest([track("c0", "back", "Refunded", &json!({"order": "a", "total": 30}))]).await;
    shop.ingest([track("c0", "again", "Bought", &json!({"order": "b", "total": 10}))]).await;
    assert_eq!(
        columns(&shop.stats("offer --by day").await["rows"], &["start_time", "goal_value"]),
        json!([["2023-12-31T15:00:00Z", 70], ["2024-01-02T15:00:00Z", 10]])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_moves_an_order_and_its_refund_to_the_last_message_of_either_id() {
    let offer = |id: &str| OFFER.replace("share: 0.5", "share: 0").replace("offer", id).replace("Looked", id);
    let shop = StatsFixture::open(1, &format!("{REVENUE}{}---{}", offer("first"), offer("second"))).await;
    for (on, customer, name) in [(2, "c0", "first"), (3, "c1", "second"), (4, "c0", "Bought")] {
        shop.ingest([track(customer, name, name, &json!({"order": "a", "total": 100}))]).await;
        shop.advance_to(&day(on)).await;
    }
    shop.caller.run("customer merge c1 c0 --reason duplicate").await;
    shop.ingest([track("c0", "back", "Refunded", &json!({"order": "a", "total": 40}))]).await;
    let journeys = shop.json("insights").await["journeys"].take();
    let credited =
        |id| journeys.as_array().unwrap().iter().find(|it| it["journey"] == id).unwrap()["credited"]["value"].as_f64();
    assert_eq!(json!(["first", "second"].map(|id| credited(id).unwrap_or(0.0))), json!([0.0, 60.0]), "{journeys}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broadcast_keeps_its_verdict_when_a_price_changes() {
    let shop = StatsFixture::open(1, REVENUE.trim_end_matches("---\n")).await;
    shop.ingest(event_for_each(0..300, "Joined", &json!({}))).await;
    shop.caller.apply(&OFFER.replace("{event: Looked}", &format!("{{schedule: {{at: '{}'}}}}", day(2)))).await;
    mailing(&shop, 2, Some(json!({"total": 40}))).await;
    shop.advance_to(&day(16)).await;
    let before = insight(&shop, "").await;
    assert_eq!(before["finding"], "pays_off");
    shop.caller.apply("{kind: Channel, id: bell, type: inbox, cost: 0.5}").await;
    assert_eq!(insight(&shop, "").await["net_value"], before["net_value"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_order_is_remembered_through_a_merge_and_an_edit_and_is_exported() {
    let segment = "{kind: Segment, id: once, rule: {aggregate: {event: Bought, fn: sum, property: total, \
                   where: event.properties.shelf == 'tea', is: {gte: 60, lte: 70}}}}";
    let mut shop = StatsFixture::open(1, segment).await;
    let order = |id, total: u32| track(id, &total.to_string(), "Bought", &json!({"shelf": "tea", "total": total}));
    shop.ingest([order("c0", 60), order("c1", 60), order("c1", 5)]).await;
    shop.advance_to("2025-04-01T00:00:00Z").await;
    restart(&mut shop).await;
    shop.caller.run("customer merge c1 c0 --reason duplicate").await;
    shop.caller.apply(&segment.replace(" == ", "==")).await;
    shop.ingest([track("c0", "seen", "Seen", &json!({}))]).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("c0.json");
    shop.caller.run(&format!("customer export c0 {}", file.display())).await;
    let exported: Value = std::fs::read_to_string(file).unwrap().parse().unwrap();
    let remembered = exported["remembered_events"].as_array().unwrap();
    assert_eq!(remembered.iter().map(|event| &event["values"]["value"]).collect::<Vec<_>>(), [60, 5], "{exported}");
    assert!(exported["customer"]["segments"].to_string().contains("once"), "{exported}");
}
