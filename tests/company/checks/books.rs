//! Every report of Baton agrees with the providers' records and with the company's ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use jiff::Timestamp;
use serde_json::{Value, json};
use tests::duckdb;

use crate::company::{Company, ExportLocation, items, text};
use crate::providers::Delivery;

pub(crate) async fn balance(company: &Company) {
    let statistics = company.call("JourneyService/Stats", json!({})).await;
    let insights = company.call("InsightService/GetInsights", json!({"days": 100})).await;
    check_counts(company, &statistics, &insights).await;
    check_newsletter_reports(company).await;
    check_welcome_codes(company).await;
    check_message_ids(company);
    check_revenue(company, &statistics, &insights);
    check_revenue_in_duckdb(company, &statistics).await;
}

async fn check_counts(company: &Company, statistics: &Value, insights: &Value) {
    let deliveries = company.providers.deliveries();
    let by_journey = count(deliveries.iter().map(Delivery::journey));
    let by_channel = count(deliveries.iter().map(|delivery| delivery.channel.as_str()));
    println!("sent: {by_journey:?}");
    assert_eq!(sent_by("journey", &statistics["rows"]), by_journey, "statistics");
    assert_eq!(sent_by("journey", &insights["journeys"]), by_journey, "Insights");
    assert_eq!(sent_by("channel", &insights["channels"]), by_channel, "Insights");
    for (journey, sent) in &by_journey {
        let own = company.call("JourneyService/Stats", json!({"journey": journey})).await;
        assert_eq!(own["rows"][0]["sent"], *sent, "the statistics of {journey}");
    }
    let before_any_reply = company.call("JourneyService/Stats", json!({"journey": "baton:reply", "version": 1})).await;
    assert_eq!(items(&before_any_reply["rows"]).count(), 0);
    for id in ["january", "february", "march", "sale"] {
        let progress = &company.call("BroadcastService/List", json!({"id": id})).await["broadcasts"][0]["progress"];
        assert_eq!([&progress["sent"], &progress["waiting"]], [by_journey.get(id).unwrap_or(&0), &0], "{id}");
    }
}

/// Ada clicks in every newsletter, only a machine opens Ben's, and one address bounces in January.
async fn check_newsletter_reports(company: &Company) {
    for id in ["january", "february", "march"] {
        let emails = company.providers.deliveries_of(id);
        let sent_to = |customer: &str| emails.iter().filter(|email| email.customer == customer).count();
        let report = company.call("BroadcastService/GetReport", json!({"id": id})).await;
        let count = |list: &Value, name: &str| {
            items(list).find(|it| it["name"] == name).map_or_else(|| json!(0), |it| it["count"].clone())
        };
        let counted = ["opened_by_people", "opened_by_machines", "bounced"].map(|name| count(&report["rates"], name));
        assert_eq!(counted, ["ada", "ben", "bouncing"].map(sent_to), "{id}: {report}");
        assert_eq!(report["mailbox_providers"][0]["sent"], emails.len(), "{id}: {report}");
        assert_eq!(
            count(&report["figures"]["still_not_sent"], "bounced_before"),
            1 - sent_to("bouncing"),
            "{id}: {report}"
        );
    }
}

/// Each welcome names the customer's own first order, and has a code that nobody else got.
async fn check_welcome_codes(company: &Company) {
    let welcomes = company.providers.deliveries_of("welcome");
    let mut codes = BTreeSet::new();
    for Delivery { customer, text, .. } in &welcomes {
        assert!(text.contains(&format!("order 1 was {customer}-")), "{text}");
        assert!(codes.insert(text.split(' ').find(|word| word.starts_with("TEA-")).unwrap()), "{text}");
    }
    let pools = company.call("CodeService/List", json!({})).await;
    assert!(!codes.is_empty() && pools["pools"][0]["given"] == codes.len(), "{pools}");
}

/// The feed and the export name the very messages that the providers have accepted, each with its journey.
fn check_message_ids(company: &Company) {
    let mut deliveries = company.providers.deliveries();
    let is_accepted = |row: &&Value| row["fate"].as_str().is_some_and(|fate| fate.starts_with("accepted"));
    let decisions = exported(company, "decisions");
    let accepted = decisions.iter().filter(is_accepted);
    assert_same_messages("the export", &deliveries, accepted.clone(), "message_id");
    assert_eq!(accepted.count(), deliveries.len(), "the export has each message once");

    // The feed tells no consumer about a sign-up before it is confirmed.
    deliveries.retain(|delivery| delivery.journey() != "sign-up");
    let messages = company.changes.iter().filter(|change| change["type"] == "message").map(|change| &change["message"]);
    assert_same_messages("the feed", &deliveries, messages.filter(|message| message["state"] == "accepted"), "id");
}

fn assert_same_messages<'r>(report: &str, deliveries: &[Delivery], rows: impl Iterator<Item = &'r Value>, id: &str) {
    let delivered: BTreeSet<_> = deliveries.iter().map(|delivery| (delivery.journey(), delivery.id.as_str())).collect();
    let reported: BTreeSet<_> = rows.map(|row| (text(&row["journey"]), text(&row[id]))).collect();
    assert!(
        reported == delivered,
        "{report} lacks {:?}, and adds {:?}",
        &delivered - &reported,
        &reported - &delivered
    );
}

fn check_revenue(company: &Company, statistics: &Value, insights: &Value) {
    let ledger = &company.ledger;
    let of_reminders = |rows| items(rows).filter(|row| row["journey"] == "cart-reminder");
    assert_sum(
        "statistics",
        of_reminders(&statistics["rows"]).map(|row| &row["last_touch"]["value"]),
        ledger.reminded_revenue,
    );
    assert_sum(
        "Insights",
        of_reminders(&insights["journeys"]).map(|row| &row["credited"]["value"]),
        ledger.reminded_revenue,
    );
    for table in ["journeys", "channels", "days", "months"] {
        assert_sum(table, items(&insights[table]).map(|row| &row["credited"]["value"]), ledger.reminded_revenue);
    }
    let orders = exported(company, "events").into_iter().filter(|event| event["name"] == "Order Completed");
    let orders: Vec<Value> = orders.map(|event| text(&event["properties"]).parse().unwrap()).collect();
    assert_eq!(orders.len(), ledger.orders, "exported orders");
    assert_sum("the export", orders.iter().map(|order| &order["total"]), ledger.order_total);
}

async fn check_revenue_in_duckdb(company: &Company, statistics: &Value) {
    let queries = duckdb::queries("Reproduce the statistics");
    let sql = queries.iter().find(|sql| sql.contains("FROM contributions")).unwrap();
    let rows = duckdb::query(Path::new(&company.export().directory), sql).await;
    assert_sum("DuckDB", rows.iter().map(|row| &row["last_touch"]), company.ledger.reminded_revenue);
    for journey in items(&statistics["rows"]) {
        let row = rows.iter().find(|row| row["journey"] == journey["journey"]).unwrap_or_default();
        let [found, expected] = [row, journey].map(|row| row["goal_value"].as_f64().unwrap_or_default());
        assert!((found - expected).abs() < 0.005, "DuckDB has {found} for {journey}");
    }
}

fn assert_sum<'a>(report: &str, amounts: impl Iterator<Item = &'a Value>, cents: u32) {
    let sum: f64 = amounts.filter_map(Value::as_f64).sum();
    assert!(
        cents > 0 && (sum * 100.0 - f64::from(cents)).abs() < 0.5,
        "{report}: {sum}, but the ledger has {cents} cents"
    );
}

fn count<'n>(names: impl Iterator<Item = &'n str>) -> BTreeMap<&'n str, u64> {
    let mut counts = BTreeMap::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    counts
}

fn sent_by<'r>(field: &str, rows: &'r Value) -> BTreeMap<&'r str, u64> {
    items(rows).map(|row| (text(&row[field]), row["sent"].as_u64().unwrap())).filter(|(_, sent)| *sent > 0).collect()
}

fn exported(company: &Company, dataset: &str) -> Vec<Value> {
    let mut loaded = Vec::new();
    for ExportLocation { directory, loaded_from } in &company.exports {
        let files = fs::read_dir(format!("{directory}/{dataset}")).unwrap();
        let readers = files.map(|file| BufReader::new(MultiGzDecoder::new(File::open(file.unwrap().path()).unwrap())));
        let rows = readers.flat_map(BufRead::lines).map(|line| line.unwrap().parse::<Value>().unwrap());
        loaded.extend(rows.filter(|row| text(&row["time"]).parse::<Timestamp>().unwrap() >= *loaded_from));
    }
    loaded
}
