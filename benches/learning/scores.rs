//! A score predicts who does not order within 90 days. It is fitted on the orders before a day, and judged by those
//! after it.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use anyhow::Context;
use baton_wire::pb::v1 as pb;
use futures::{StreamExt, TryStreamExt};
use jiff::civil::Date;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tests::events::track;

use crate::splits::share;
use crate::{Fixture, START, rows};

const HORIZON_DAYS: i64 = 90;

const DOCUMENTS: &str = "
{kind: Score, id: lapsing, predicts: {not: Ordered, within: 90d}, signals: [{history: Ordered}], learn: {every: 365d}}
---
{kind: Segment, id: fading, rule: {score: {id: lapsing, at_least: 60}}}
";

/// Each customer's orders, in days from the day of the fit.
type Orders = BTreeMap<String, Vec<i64>>;

pub async fn run(binary: &Path, data: &Path, [cdnow_day, retail_day]: [Date; 2]) -> anyhow::Result<String> {
    let mut cdnow = Orders::new();
    let mut retail = Orders::new();
    let add = |orders: &mut Orders, customer: &str, day: &str, fitted_on: Date| {
        let days = (day.parse::<Date>()? - fitted_on).get_days();
        orders.entry(customer.to_owned()).or_default().push(days.into());
        anyhow::Ok(())
    };
    for row in rows(&data.join("cdnow/CDNOW_master.txt"))? {
        let fields: Vec<_> = row[0].split_whitespace().collect();
        add(&mut cdnow, fields[0], fields[1], cdnow_day)?;
    }
    for row in rows(&data.join("online-retail/orders.csv"))? {
        add(&mut retail, &row[1], &row[2][..10], retail_day)?;
    }
    let cdnow = judge(binary, cdnow).await?;
    let retail = judge(binary, retail).await?;
    Ok(format!("CDNOW, no order within 90 days: {cdnow}\nOnline Retail, no order within 90 days: {retail}"))
}

/// How long a fit of so many customers takes while events flow.
pub async fn time(binary: &Path, customers: u32) -> anyhow::Result<String> {
    let history =
        |number: u32| (1..=number % 4 + 1).map(|order| -i64::from((number / 4 + 1) * order * 37 % 360) - 1).collect();
    let shop = import(binary, &(0..customers).map(|number| (format!("c{number}"), history(number))).collect()).await?;
    let began = Instant::now();
    let mut events = 0;
    let flow = async {
        loop {
            let visit = |number: u32| {
                track(&format!("c{}", number % customers), &format!("visit {number}"), "Visited", &json!({}))
            };
            shop.ingest((events..events + 500).map(visit).collect()).await?;
            events += 500;
            tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        }
    };
    let fitted = tokio::select! { fitted = shop.json("model fit lapsing") => fitted, failed = flow => failed }?;
    anyhow::ensure!(fitted["result"] == "proposed", "{fitted}");
    Ok(format!("A score is fitted on {customers} customers in {:.0?}, while {events} events arrive", began.elapsed()))
}

async fn import(binary: &Path, orders: &Orders) -> anyhow::Result<Fixture> {
    let shop = Fixture::open(binary, DOCUMENTS).await?;
    let start = START.parse::<Timestamp>()?;
    for some in orders.iter().collect::<Vec<_>>().chunks(10_000) {
        let earlier = some.iter().flat_map(|(id, days)| {
            days.iter().enumerate().filter(|(_, day)| **day < 0).map(move |(number, day)| pb::Event {
                timestamp: (start + SignedDuration::from_hours(24 * day + 12)).to_string(),
                historical: true,
                ..track(id, &format!("order {number}"), "Ordered", &json!({}))
            })
        });
        shop.ingest(earlier.collect()).await?;
    }
    Ok(shop)
}

async fn judge(binary: &Path, mut orders: Orders) -> anyhow::Result<String> {
    orders.retain(|_, days| days.iter().any(|day| *day < 0));
    let shop = import(binary, &orders).await?;
    let proposed = shop.json("model fit lapsing").await?;
    shop.json(&format!("proposal approve {}", proposed["proposal"])).await?;
    let client = &shop.client;
    let scores: Vec<i64> =
        futures::stream::iter(orders.keys()).map(|id| score(client, id)).buffered(16).try_collect().await?;
    let lapsed: Vec<_> = orders.values().map(|days| !days.iter().any(|day| (0..HORIZON_DAYS).contains(day))).collect();
    let silence: Vec<_> =
        orders.values().filter_map(|days| days.iter().filter(|day| **day < 0).map(|day| -day).min()).collect();
    let rule: Vec<_> = silence.iter().map(|days| i64::from(*days > 60)).collect();
    Ok(format!(
        "AUC {:.3} (60-day rule {:.3}, days since the last order {:.3}); mean chance {:.1} %, actual {:.1} %",
        auc(&scores, &lapsed),
        auc(&rule, &lapsed),
        auc(&silence, &lapsed),
        share(scores.iter().sum::<i64>().try_into()?, scores.len()),
        100.0 * share(lapsed.iter().filter(|it| **it).count(), lapsed.len()),
    ))
}

async fn score(client: &baton_client::Client, id: &str) -> anyhow::Result<i64> {
    let subject = Some(pb::explain_request::Subject::Segment("fading".to_owned()));
    let request = pb::ExplainRequest { customer_id: id.to_owned(), subject, ..Default::default() };
    let explained = client.ask(request, async |node, request| node.customers().explain(request).await).await?;
    let value = baton_wire::json::from_pb(&explained)["checks"][0]["explain"]["operands"][0]["value"].take();
    value.to_string().trim_matches('"').parse().with_context(|| format!("{value} is no score"))
}

/// The probability that a customer who lapsed ranks above one who did not. Ties count half.
fn auc(ranks: &[i64], lapsed: &[bool]) -> f64 {
    let mut stayed: Vec<_> = ranks.iter().zip(lapsed).filter(|(_, lapsed)| !**lapsed).map(|(rank, _)| *rank).collect();
    stayed.sort_unstable();
    let halves = |rank: i64| stayed.partition_point(|it| *it < rank) + stayed.partition_point(|it| *it <= rank);
    let wins = ranks.iter().zip(lapsed).filter(|(_, lapsed)| **lapsed).map(|(rank, _)| halves(*rank)).sum();
    share(wins, 2 * stayed.len() * (ranks.len() - stayed.len()))
}
