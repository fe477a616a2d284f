//! `send_time` predicts the hour of a customer's next order in the Online Retail data.
//!
//! Each order becomes a message that the customer opens at the hour of the order. Only the order of a customer's
//! interactions matters, so all customers have their n-th one in the same round.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use jiff::tz::TimeZone;
use serde_json::json;
use tests::events::track;

use crate::splits::share;
use crate::{Fixture, rows};

/// An hour is predicted for customers with so many earlier orders.
const EARLIER_MIN: usize = 5;

const DOCUMENTS: &str = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Journey, id: news, category: marketing, topic: news, purpose: news, entry: {event: Published}, \
 steps: [{id: send, message: {channel: bell, template: note, send_time: {optimise: {within: 23h}}}}]}
";

/// The hours of each customer's orders, each with the number of their earlier ones.
type Orders = BTreeMap<String, Vec<(i64, usize)>>;

pub async fn run(binary: &Path, data: &Path, from: &str) -> anyhow::Result<String> {
    let mut before = Orders::new();
    let mut after = Orders::new();
    let mut rows = rows(&data.join("online-retail/orders.csv"))?;
    rows.sort_by(|one, other| one[2].cmp(&other[2]));
    for row in &rows {
        let earlier = [&before, &after].map(|orders| orders.get(&row[1]).map_or(0, Vec::len)).iter().sum();
        let orders = if row[2].as_str() < from { &mut before } else { &mut after };
        orders.entry(row[1].clone()).or_default().push((row[2][11..13].parse()?, earlier));
    }
    let hits = |orders: &Orders, earlier_min, hour: i64| {
        let counted: Vec<_> = orders.values().flatten().filter(|(_, earlier)| *earlier >= earlier_min).collect();
        share(counted.iter().filter(|(own, _)| (own - hour).abs() <= 1).count(), counted.len())
    };
    let best = (0..24).max_by(|one, other| hits(&before, 0, *one).total_cmp(&hits(&before, 0, *other))).unwrap_or(0);
    let with = predict(binary, &before, &after, true).await?;
    let without = predict(binary, &before, &after, false).await?;
    Ok(format!(
        "Online Retail, next order within an hour of the send time: {with:.3} (without a fit {without:.3}, one hour for everybody {:.3})",
        hits(&after, EARLIER_MIN, best)
    ))
}

/// The share of the later orders that were within an hour of their message.
async fn predict(binary: &Path, before: &Orders, after: &Orders, has_fit: bool) -> anyhow::Result<f64> {
    let shop = Fixture::open(binary, DOCUMENTS).await?;
    let granted = json!({"purpose": "news", "status": "granted"});
    let consents = before.keys().chain(after.keys().filter(|id| !before.contains_key(*id)));
    shop.ingest(consents.map(|id| track(id, "consent", "Consent Changed", &granted)).collect()).await?;
    let mut day = 0;
    play(&shop, before, &mut day).await?;
    if has_fit {
        let proposed = shop.json("model fit engagement").await?;
        shop.json(&format!("proposal approve {}", proposed["proposal"])).await?;
    }
    play(&shop, after, &mut day).await
}

/// Each round takes two days: the messages are sent on the first, and opened on the second.
async fn play(shop: &Fixture, orders: &Orders, day: &mut i64) -> anyhow::Result<f64> {
    let client = &shop.client;
    let mut hits = 0;
    let mut cases = 0;
    for round in 0..orders.values().map(Vec::len).max().unwrap_or(0) {
        let due = || orders.iter().filter_map(|(id, orders)| Some((id, *orders.get(round)?)));
        shop.ingest(due().map(|(id, _)| track(id, &format!("day {day}"), "Published", &json!({}))).collect()).await?;
        *day += 2;
        let now = shop.advance_to_hour(24 * *day).await?;
        for (id, (hour, earlier)) in due() {
            let request = pb::ListMessagesRequest { customer_id: id.clone(), ..Default::default() };
            let listed = client.ask(request, async |node, request| node.messages().list(request).await).await?.messages;
            let sent = |message: &pb::Message| instant::from_pb(message.state_time?).ok();
            let message = listed.into_iter().max_by_key(sent).context("a message is missing")?;
            let chosen = i64::from(TimeZone::UTC.to_datetime(sent(&message).context("it has no time")?).hour());
            cases += usize::from(earlier >= EARLIER_MIN);
            hits += usize::from(earlier >= EARLIER_MIN && (chosen - hour).abs() <= 1);
            let report = pb::ReportOutcomeRequest {
                customer_id: message.customer_id,
                message_id: message.id,
                outcome: pb::MessageOutcome::Opened.into(),
                time: Some(instant::to_pb(now - SignedDuration::from_hours(24 - hour))),
                ..Default::default()
            };
            client.tell(report, async |node, report| node.messages().report_outcome(report).await).await?;
        }
    }
    Ok(share(hits, cases))
}
