//! Experiments compare like with like: the same window for every arm, and only within equal weights.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::ops::Range;

use baton_testkit::seeded::SimRng;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::harness::track;
use crate::statistics::{StatsFixture, columns};

/// The variant `slow` waits before it sends.
const OFFER: &str = "
kind: Journey
id: offer
category: service
entry: {event: Looked}
goal: {event: Bought, within: 7d, value: event.properties.total}
steps:
  - {id: think, delay: {for: 1h}}
  - id: pace
    split:
      experiment: pace
      variants: [{id: fast, weight: 0.5, then: tell}, {id: slow, weight: 0.5, then: wait}]
  - {id: wait, delay: {for: 5d}}
  - {id: tell, message: {channel: bell, template: note}}
";

/// One event of each of these customers.
pub(crate) fn event_for_each(customers: Range<u64>, name: &str, properties: &Value) -> Vec<pb::Event> {
    customers.map(|number| track(&format!("c{number}"), &format!("{name} {properties}"), name, properties)).collect()
}

/// Their consent to the purpose `news`.
pub(crate) fn consents(customers: Range<u64>) -> Vec<pb::Event> {
    event_for_each(customers, "Consent Changed", &json!({"purpose": "news", "status": "granted"}))
}

async fn arms(shop: &StatsFixture, fields: &[&str]) -> Value {
    columns(&shop.stats("offer").await["experiments"][0]["arms"], fields)
}

async fn shop_whose_customers_buy_on_the_third_day(documents: &str) -> StatsFixture {
    let shop = StatsFixture::open(1, documents).await;
    shop.ingest(event_for_each(0..400, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-04T00:00:00Z").await;
    shop.ingest(event_for_each(0..150, "Bought", &json!({"total": 10}))).await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slower_variant_is_not_better_and_is_judged_once_the_windows_have_closed() {
    let shop = shop_whose_customers_buy_on_the_third_day(OFFER).await;
    assert_eq!(arms(&shop, &["finding"]).await, json!([[null], ["too_early"]]));
    shop.advance_to("2024-01-12T00:00:00Z").await;
    shop.ingest(event_for_each(150..400, "Bought", &json!({"total": 10}))).await;
    let arms = arms(&shop, &["finding", "goals"]).await;
    assert_eq!((&arms[1][0], arms[0][1].as_u64().unwrap() + arms[1][1].as_u64().unwrap()), (&json!("unclear"), 150));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_window_or_with_shared_units_there_is_a_warning_and_no_verdict() {
    let endless = OFFER.replace(" within: 7d,", "");
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    let shop = shop_whose_customers_buy_on_the_third_day(&endless).await;
    let shared = OFFER.replace("experiment: pace", "experiment: pace\n      unit: customer.traits.household");
    let late = OFFER.replace("for: 5d", "for: 10d");
    for (text, obstacle, warning) in [
        (late, "late_messages", "after the window"),
        (endless, "no_window", "`within`"),
        (shared, "shared_units", "unit"),
    ] {
        std::fs::write(&file, text.replace("for: 1h", "for: 2h")).unwrap();
        let applied = shop.json(&format!("apply -f {}", file.path().display())).await;
        assert!(applied["warnings"].to_string().contains(warning), "{applied}");
        assert_eq!(arms(&shop, &["finding", "lift"]).await, json!([[null, null], [obstacle, null]]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_weights_keep_results_and_only_a_roll_out_affects_enrolled_customers() {
    let shop = shop_whose_customers_buy_on_the_third_day(OFFER).await;
    let units = async || {
        arms(&shop, &["units"]).await.as_array().unwrap().iter().map(|it| it[0].as_u64().unwrap()).collect::<Vec<_>>()
    };
    let before = units().await;
    shop.ingest(event_for_each(400..500, "Looked", &json!({}))).await;
    shop.caller.apply(&OFFER.replace("fast, weight: 0.5", "fast, weight: 1").replace("weight: 0.5", "weight: 0")).await;
    shop.advance_to("2024-01-04T02:00:00Z").await;
    let pinned = units().await;
    assert!(pinned[0] + pinned[1] == 500 && pinned[1] > before[1] + 30, "{before:?}, then {pinned:?}");

    shop.ingest(event_for_each(500..600, "Looked", &json!({}))).await;
    let printed = shop.caller.run("journey roll-out offer pace slow").await;
    assert!(printed.contains("\n+      winner: slow\n"), "{printed}");
    shop.advance_to("2024-01-04T04:00:00Z").await;
    let rows = shop.stats("offer --by step").await["rows"].take();
    let waiting = rows.as_array().unwrap().iter().find(|row| row["step"] == "wait").unwrap();
    assert_eq!(waiting["entered"], pinned[1] + 100);
    let refusal = shop.caller.try_run("journey roll-out offer pace sloe").await.unwrap_err();
    assert!(refusal.contains("`slow`"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn revenue_or_a_click_can_be_the_outcome() {
    let alike = OFFER.replace("delay: {for: 5d}", "message: {channel: bell, template: note}, next: done")
        + "  - {id: done, exit: done}\n";
    let shop = StatsFixture::open(1, &alike.replace("within: 7d,", "within: 7d, outcome: value,")).await;
    shop.ingest(event_for_each(0..400, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    let order = |(number, message): (usize, pb::Message)| {
        let total = if message.step == "tell" { 10 } else { 30 } + number % 2;
        track(&message.customer_id, "bought", "Bought", &json!({"total": total}))
    };
    shop.ingest(shop.messages().await.into_iter().enumerate().map(order)).await;
    shop.advance_to("2024-01-12T00:00:00Z").await;
    let slow = arms(&shop, &["finding", "lift", "value_lift", "value_margin"]).await[1].take();
    assert_eq!(slow[0], "better", "although everybody converts");
    assert!((slow[2].as_f64().unwrap() - 20.0).abs() < slow[3].as_f64().unwrap(), "{slow}");

    let shop = StatsFixture::open(
        1,
        &alike.replace("event: Bought", "status: clicked").replace(", value: event.properties.total", ""),
    )
    .await;
    shop.ingest(event_for_each(0..4, "Looked", &json!({}))).await;
    shop.advance_to("2024-01-02T00:00:00Z").await;
    for (message, outcome) in shop.messages().await.iter().zip(["clicked", "opened", "clicked"]) {
        shop.caller.run(&format!("message report {} {} {outcome}", message.customer_id, message.id)).await;
    }
    let goals = arms(&shop, &["goals"]).await;
    assert_eq!(goals[0][0].as_u64().unwrap() + goals[1][0].as_u64().unwrap(), 2);
}

const COHORTS: usize = 20;
const JOURNEYS_PER_COHORT: usize = 5;

/// The journeys of the simulation. An edit changes the weights and a delay, and nothing else.
fn generated(is_edited: bool) -> String {
    let mut text =
        "{kind: Topic, id: news, default: subscribed}\n---\n{kind: Purpose, id: news, legal_basis: consent}\n---\n\
        {kind: Policy, id: few, checks: [{frequency_cap: {scope: global, limit: 2, window: rolling 3d}}]}\n"
            .to_owned();
    for number in 0..COHORTS * JOURNEYS_PER_COHORT {
        let mut random = SimRng::new(number as u64);
        let shares = [[0.3, 0.5][random.below(2)], [0.3, 0.5, 0.7][random.below(3)]];
        let share = shares[usize::from(is_edited)];
        let delay = 1 + random.below(46) + usize::from(is_edited);
        let rest = 1.0 - share;
        let running = random.choose(&["pin", "follow"]);
        let (holdout, split) = if random.below(3) == 0 {
            // A smaller share would move customers between the groups.
            (f64::max(share, shares[0]), String::new())
        } else {
            let variants =
                format!("[{{id: a, weight: {share}, then: tell}}, {{id: b, weight: {rest:.1}, then: wait}}]");
            (0.0, format!("{{id: ab, split: {{experiment: e{number}, variants: {variants}}}}}, "))
        };
        write!(
            text,
            "---\n{{kind: Journey, id: j{number}, category: marketing, topic: news, purpose: news, policies: [few], \
             entry: {{event: Looked {}}}, reentry: {{policy: {}}}, holdout: {{share: {holdout}}}, \
             running: {{policy: {running}}}, exit: [{}], \
             goal: {{event: Bought, within: {}d, value: event.properties.total, outcome: {}}}, \
             steps: [{split}{{id: wait, delay: {{for: {delay}h}}}}, \
             {{id: tell, message: {{channel: bell, template: note, on_capped: drop}}}}]}}\n",
            number % COHORTS,
            random.choose(&["never", "after_exit"]),
            random.choose(&["", "{event: Bought, as: goal}"]),
            2 + random.below(3),
            random.choose(&["conversion", "conversion", "value"]),
        )
        .unwrap();
    }
    text
}

/// Customers ignore the messages. Some come back, and those who come later buy more often. The results are read every
/// day.
#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_journeys_without_an_effect_are_seldom_found_to_have_one() {
    const NEW_PER_DAY: usize = 30 * COHORTS;
    let shop = StatsFixture::open(1, &generated(false)).await;
    let mut random = SimRng::new(1);
    shop.ingest(consents(0..6 * NEW_PER_DAY as u64)).await;
    let client = shop.caller.client();
    let mut called = BTreeSet::new();
    let mut judged = BTreeSet::new();
    for day in 0..12 {
        if day == 3 {
            shop.caller.apply(&generated(true)).await;
        }
        let mut events = Vec::new();
        for number in 0..NEW_PER_DAY * (day + 1).min(6) {
            let id = format!("c{number}");
            let first_day = number / NEW_PER_DAY;
            if day == first_day || (day < 6 && random.below(20) == 0) {
                events.push(track(&id, &format!("looked {day}"), &format!("Looked {}", number % COHORTS), &json!({})));
            } else if day - first_day < 6 && random.below(100) < 12 + 3 * first_day {
                events.push(track(&id, &format!("bought {day}"), "Bought", &json!({"total": 10 + random.below(50)})));
            }
        }
        // On a busy machine, one call with all of them takes so long that the client repeats it.
        for some in events.chunks(40) {
            shop.ingest(some.to_vec()).await;
        }
        shop.advance_to(&format!("2024-01-{:02}T17:00:00Z", day + 2)).await;
        for number in 0..COHORTS * JOURNEYS_PER_COHORT {
            let request = pb::StatsRequest { journey: format!("j{number}"), ..Default::default() };
            let stats = client.ask(request, async |node, request| node.journeys().stats(request).await).await.unwrap();
            match stats.experiments[0].arms[1].finding.as_str() {
                "better" | "worse" => drop((called.insert(number), judged.insert(number))),
                "unclear" => drop(judged.insert(number)),
                other => assert_eq!(other, "too_early", "j{number}"),
            }
        }
    }
    println!("{} journeys had a verdict, and {} were ever called better or worse", judged.len(), called.len());
    assert!(judged.len() >= 40 && called.len() * 20 <= judged.len(), "{called:?} of {}", judged.len());
}
