//! The daily review proposes what the statistics support, and each proposal can be published.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::experiments::{consents, event_for_each};
use crate::harness::{identify, track};
use crate::statistics::StatsFixture;

const COMMON: &str = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Segment, id: shy, rule: customer.traits.shy == true}
---
";

/// A marketing journey that the event of its name starts, and whose goal is the event `bought` with that name.
fn journey(id: &str, fields: &str, steps: &str) -> String {
    format!(
        "kind: Journey\nid: {id}\ncategory: marketing\ntopic: news\npurpose: news\nentry: {{event: {id}}}\n\
         goal: {{event: bought {id}, within: 7d, value: event.properties.total}}\n{fields}\n# The steps.\nsteps: [{steps}]\n---\n"
    )
}

fn message_step(cost: u64) -> String {
    format!("{{id: tell, message: {{channel: bell, template: note, cost: {cost}}}}}")
}

/// Has each of the first `count` customers buy for about `total` if `buys` says so for their number and their message's
/// step.
async fn respond(shop: &StatsFixture, id: &str, count: u64, total: u64, buys: fn(u64, Option<&str>) -> bool) {
    let messages = shop.json(&format!("message list --journey {id} --limit 0")).await["messages"].take();
    let order = |number: u64| {
        let customer = format!("c{number}");
        let step = messages
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["customer_id"] == customer)
            .and_then(|it| it["step"].as_str());
        buys(number, step).then(|| {
            track(&customer, &format!("bought {id}"), &format!("bought {id}"), &json!({"total": total + number % 3}))
        })
    };
    shop.ingest((0..count).filter_map(order)).await;
}

/// Reviews, and gives the open proposals by their titles.
async fn review(shop: &StatsFixture) -> serde_json::Map<String, Value> {
    shop.caller.run("proposal review").await;
    let open = shop.json("proposal list --state open").await["proposals"].take();
    open.as_array().into_iter().flatten().map(|it| (it["title"].as_str().unwrap().to_owned(), it.clone())).collect()
}

/// Approves a proposal, and gives the lines that it has added.
async fn approve(shop: &StatsFixture, proposal: &Value) -> BTreeSet<String> {
    shop.caller.run(&format!("proposal approve {}", proposal["number"])).await;
    let patch = shop.caller.run(&format!("proposal show {} --patch", proposal["number"])).await;
    patch
        .lines()
        .filter_map(|line| line.strip_prefix('+'))
        .filter(|line| !line.starts_with("++"))
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn winners_poor_segments_and_missing_holdouts_are_proposed() {
    let offers = "{id: which, split: {experiment: EXPERIMENT, \
        variants: [{id: letter, weight: 0.5, then: letter}, {id: voucher, weight: 0.5, then: tell}]}}, \
        {id: letter, message: {channel: bell, template: note}, next: done}, TELL, {id: done, exit: done}";
    let documents = [
        journey("cheap", "", &offers.replace("EXPERIMENT", "cheap").replace("TELL", &message_step(1))),
        journey("dear", "", &offers.replace("EXPERIMENT", "dear").replace("TELL", &message_step(20))),
        journey(
            "mixed",
            "holdout: {share: 0.5}\ncompare: [shy]\naudience:\n  all: [customer.id != 'x']",
            &message_step(0),
        ),
    ];
    let shop = StatsFixture::open(1, &format!("{COMMON}{}", documents.concat())).await;
    shop.ingest(consents(0..600)).await;
    shop.ingest((0..600).map(|number| identify(&format!("c{number}"), "is", &json!({"shy": number < 300})))).await;
    shop.ingest(
        [
            event_for_each(0..300, "cheap", &json!({})),
            event_for_each(0..300, "dear", &json!({})),
            event_for_each(0..600, "mixed", &json!({})),
        ]
        .concat(),
    )
    .await;
    shop.advance_to("2024-01-01T18:10:00Z").await;
    for id in ["cheap", "dear"] {
        respond(&shop, id, 300, 20, |number, step| number % 10 < if step == Some("tell") { 8 } else { 3 }).await;
    }
    respond(&shop, "mixed", 600, 20, |number, step| {
        number % 10 < [[4, 7], [9, 1]][usize::from(number < 300)][usize::from(step.is_some())]
    })
    .await;
    let unproven = ["Add a 10% hold-out to cheap", "Add a 10% hold-out to dear"];
    assert_eq!(review(&shop).await.keys().collect::<Vec<_>>(), unproven, "windows are still open");

    shop.advance_to("2024-01-10T00:00:00Z").await;
    let open = review(&shop).await;
    let titles =
        [&unproven[..], &["Exclude shy from mixed", "Roll out letter in dear", "Roll out voucher in cheap"]].concat();
    assert_eq!(open.keys().collect::<Vec<_>>(), titles, "the voucher of `dear` costs more than it earns");
    assert!(open[titles[4]]["finding"]["monthly_gain"]["estimate"].as_f64().unwrap() > 500.0, "{open:?}");
    assert!(approve(&shop, &open[titles[4]]).await.first().unwrap().contains("winner: voucher, keep_control: 0.1"));
    assert_eq!(approve(&shop, &open[titles[1]]).await, ["holdout: {share: 0.1}".to_owned()].into());
    let audience = approve(&shop, &open[titles[2]]).await;
    assert!(audience.len() == 1 && audience.first().unwrap().contains("shy"), "{audience:?}");
    assert!(shop.caller.run("get journey mixed").await.contains("# The steps.\nsteps"));
    assert_eq!(
        review(&shop).await.keys().collect::<Vec<_>>(),
        [unproven[0], titles[3]],
        "an outdated one is proposed again"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn budget_moves_to_what_pays_and_journeys_that_do_not_are_ended() {
    let documents = [
        journey(
            "strong",
            "holdout: {share: 0.5}\nbudget: {amount: 170, per: calendar month}\nmax_defer: 30d",
            &message_step(1),
        ),
        journey("weak", "holdout: {share: 0.5}\nbudget: {amount: 5000, per: calendar month}", &message_step(20)),
        journey("forgotten", "", &message_step(0)),
    ];
    let shop = StatsFixture::open(1, &format!("{COMMON}{}", documents.concat())).await;
    shop.ingest(consents(0..600)).await;
    shop.ingest([event_for_each(0..400, "strong", &json!({})), event_for_each(0..400, "weak", &json!({}))].concat())
        .await;
    shop.advance_to("2024-01-01T18:10:00Z").await;
    respond(&shop, "strong", 400, 50, |number, step| number % 10 < if step.is_some() { 9 } else { 3 }).await;
    respond(&shop, "weak", 400, 20, |number, _| number % 2 == 0).await;
    assert_eq!(shop.json("insights").await["journeys"][1]["finding"], "too_early", "the windows are open");
    shop.advance_to("2024-01-10T00:00:00Z").await;
    let findings = crate::statistics::columns(&shop.json("insights").await["journeys"], &["journey", "finding"]);
    assert_eq!(findings, json!([["strong", "pays_off"], ["weak", "does_not_pay"]]));

    shop.ingest(event_for_each(400..404, "strong", &json!({}))).await;
    let lately = shop.json("insights --days 5").await["journeys"][0]["caused_value"]["estimate"].take();
    assert!(lately.as_f64().unwrap_or(0.0) < 4.0 * 52.0, "only the entries of the period have caused it: {lately}");

    let open = review(&shop).await;
    assert_eq!(open.keys().collect::<Vec<_>>(), ["End weak", "Move 1000 of budget from weak to strong"]);
    let amounts = ["1170", "4000"].map(|amount| format!("budget: {{amount: {amount}, per: calendar month}}"));
    assert_eq!(approve(&shop, &open["Move 1000 of budget from weak to strong"]).await, amounts.into());
    assert_eq!(
        approve(&shop, &review(&shop).await["End weak"]).await,
        ["valid: {until: 2024-01-10}".to_owned()].into()
    );
    shop.advance_to("2024-04-05T00:00:00Z").await;
    assert_eq!(review(&shop).await.keys().collect::<Vec<_>>(), ["Nobody enters forgotten"]);

    shop.ingest(event_for_each(0..1, "forgotten", &json!({}))).await;
    shop.advance_to("2024-04-05T00:10:00Z").await;
    assert!(review(&shop).await.is_empty(), "a journey that is used again needs no note");
    shop.advance_to("2024-07-20T00:00:00Z").await;
    assert!(review(&shop).await.contains_key("Nobody enters forgotten"), "a withdrawn finding can return");
}
