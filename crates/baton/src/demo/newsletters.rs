//! A generated month of weekly newsletters, with which a kept demo fills the console's Home and reports.
//!
//! The purchases have no newsletters, so the reactions and the orders of this month are invented. The month begins only
//! once the demo's report is complete, so that the report is about real purchases alone.

use anyhow::{Context, ensure};
use baton_client::Answer;
use baton_ctl::CliError;
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::MessageOutcome::{Bounced, Clicked, Opened, Unsubscribed};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64;

use super::cluster::DemoCluster;
use super::customers::{Shopper, Shoppers};

const COMMON_DOCUMENTS: &str = include_str!("newsletters.yaml");
const ISSUE_DOCUMENTS: &str = include_str!("issue.yaml");

/// The length of the month, which is the default period of Home.
pub(super) const DAYS: i32 = 30;

/// The fourth issue has three to be compared with, and its window closes within the month. The last stays scheduled.
const ISSUES: [Issue; 5] = [
    Issue { id: "new-releases", name: "New releases", day: 0, appeal: 10 },
    Issue { id: "staff-picks", name: "Staff picks", day: 7, appeal: 8 },
    Issue { id: "live-albums", name: "Live albums", day: 14, appeal: 11 },
    Issue { id: "box-sets", name: "Box sets", day: 20, appeal: 16 },
    Issue { id: "autumn-preview", name: "Autumn preview", day: 34, appeal: 10 },
];

/// The links of an issue. The first is listed three times, because it is clicked most often.
const LINKS: [&str; 6] = ["new", "new", "new", "jazz", "jazz", "live"];

/// An issue goes out at 10:00 local time. Its reports come this many days later, when every time zone has it.
const REPORTS_AFTER_DAYS: i32 = 2;

/// The reports that are sent at the same time.
const CONCURRENT_REPORTS: usize = 32;

struct Issue {
    id: &'static str,
    name: &'static str,
    /// The day of the month on which it goes out, from 0.
    day: i32,
    /// The percentage of its recipients who click. Half of them order.
    appeal: u64,
}

/// Publishes the issues, and runs the month that follows the replay.
pub(super) async fn run(cluster: &DemoCluster, shoppers: &Shoppers) -> anyhow::Result<()> {
    let today = cluster.now().await?.to_zoned_datetime(TimeZone::UTC).start_of_day()?.timestamp();
    // The first issue is two days away, so that its time has not passed in any time zone.
    let midnight = |day: i32| today + SignedDuration::from_hours(24) * (day + 2);
    let issue_documents = |issue: &Issue| {
        let time = midnight(issue.day).strftime("%FT10:00").to_string();
        ISSUE_DOCUMENTS.replace("ISSUE_ID", issue.id).replace("ISSUE_NAME", issue.name).replace("ISSUE_TIME", &time)
    };
    let text = [vec![COMMON_DOCUMENTS.to_owned()], ISSUES.iter().map(issue_documents).collect()].concat().join("---\n");
    cluster.publish(vec![pb::DocumentFile { name: "newsletters.yaml".to_owned(), text }]).await?;
    for day in 0..DAYS {
        let now = midnight(day) + SignedDuration::from_hours(20);
        cluster.advance(now).await?;
        for issue in &ISSUES {
            if day == issue.day + REPORTS_AFTER_DAYS {
                let reports = shoppers.values().map(|shopper| report_reaction(cluster, issue, shopper));
                stream::iter(reports).buffer_unordered(CONCURRENT_REPORTS).try_collect::<()>().await?;
            }
        }
        let orders = ISSUES.iter().flat_map(|issue| shoppers.values().filter_map(move |it| order(issue, it, day, now)));
        let answers = cluster.connection.client().ingest(orders.collect()).await;
        ensure!(
            answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)),
            "a generated order was not accepted"
        );
    }
    Ok(())
}

/// Reports what a customer did with an issue, as a provider would.
async fn report_reaction(cluster: &DemoCluster, issue: &Issue, shopper: &Shopper) -> anyhow::Result<()> {
    let (outcome, machine) = match draw(issue, shopper, "reaction", 1_000) {
        share if share < issue.appeal * 10 => (Clicked, false),
        ..400 => (Opened, false),
        400..600 => (Opened, true),
        600..603 => (Unsubscribed, false),
        603..606 => (Bounced, false),
        _ => return Ok(()),
    };
    let client = cluster.connection.client();
    let customer_id = shopper.id.clone();
    let request = pb::ListMessagesRequest {
        customer_id: customer_id.clone(),
        journey: issue.id.to_owned(),
        ..Default::default()
    };
    let listed = client.ask(request, async |node, request| node.messages().list(request).await).await;
    let mut messages = listed.map_err(CliError::from)?.messages.into_iter();
    let Some(message) = messages.find(|message| message.state == "accepted") else { return Ok(()) };
    let link = LINKS[usize::try_from(draw(issue, shopper, "link", LINKS.len() as u64))?];
    let request = pb::ReportOutcomeRequest {
        customer_id,
        message_id: message.id,
        outcome: outcome.into(),
        detail: if outcome == Clicked { format!("https://shop.example/{link}") } else { String::new() },
        machine,
        ..Default::default()
    };
    let reported = client.ask(request, async |node, request| node.messages().report_outcome(request).await).await;
    reported.map(drop).map_err(CliError::from).context("cannot report a generated reaction")
}

/// Returns the order that a customer places on this day because of an issue, if any. Earlier days have more orders.
fn order(issue: &Issue, shopper: &Shopper, day: i32, now: Timestamp) -> Option<pb::Event> {
    let delay = draw(issue, shopper, "delay", 6).min(draw(issue, shopper, "patience", 6));
    let is_due = u64::try_from(day - issue.day) == Ok(delay);
    if !is_due || draw(issue, shopper, "reaction", 1_000) >= issue.appeal * 5 {
        return None;
    }
    let id = format!("generated-{}-{}", issue.id, shopper.id);
    let properties = json!({"order_id": id, "quantity": 1, "total": 12 + draw(issue, shopper, "total", 50)});
    Some(pb::Event {
        customer_id: shopper.id.clone(),
        message_id: id,
        r#type: pb::EventType::Track.into(),
        name: "Order Completed".to_owned(),
        timestamp: now.to_string(),
        properties: properties.as_object().map(to_struct),
        ..Default::default()
    })
}

/// Returns a number below `bound` that looks random, and is the same on every run.
fn draw(issue: &Issue, shopper: &Shopper, purpose: &str, bound: u64) -> u64 {
    xxh3_64(format!("{} {} {purpose}", issue.id, shopper.id).as_bytes()) % bound
}
