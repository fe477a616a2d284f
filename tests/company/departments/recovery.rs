//! The platform team loses the whole cluster twice, and follows the runbook: with the archive, and then with a backup.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::SignedDuration;
use serde_json::json;
use tests::curl::curl;

use super::{analytics, marketing, platform};
use crate::company::Company;

const PICKUP: &str = "{kind: Journey, id: pickup, category: transactional, entry: {event: Parcel Arrived},
    steps: [{id: send, message: {channel: sms, template: note}}]}";

/// Ada answers STOP, and Cleo unsubscribes.
pub(crate) async fn restore_the_archive(company: &mut Company) {
    company.publish(PICKUP).await;
    company.cli.run("cluster archive --new-base").await;
    company.cli.until_archived().await;
    recover(company, "archive", "4915112345600", "cleo").await;
    assert_opt_outs_hold(company, "april", &["ada"], &["cleo"]).await;
}

/// Ben answers STOP, and Dev unsubscribes. An order of Eva's is newer than the backup, and nobody sends it again.
pub(crate) async fn restore_a_backup(company: &mut Company) {
    company.publish("{kind: Template, id: unused, subject: Unused, text: It affects no customer.}").await;
    company.cli.run(&format!("backup {}", company.file("nightly"))).await;
    company.track("eva", "Order Completed", json!({"order_id": "lost", "total": 0})).await;
    let lost_receipt = company.providers.leave_out_last_delivery();
    assert_eq!((lost_receipt.journey(), lost_receipt.customer.as_str()), ("receipt", "eva"));
    recover(company, "nightly", "4915112345601", "dev").await;
    assert_opt_outs_hold(company, "may", &["ada", "ben"], &["cleo", "dev"]).await;

    // The provider would discard this receipt if it had the id of the lost one.
    let receipts = company.providers.deliveries_of("receipt").len();
    company.track("eva", "Order Completed", json!({"order_id": "next", "total": 0})).await;
    company.ledger.orders += 1;
    assert_eq!(company.providers.deliveries_of("receipt").len(), receipts + 1);
}

/// Destroys the cluster and restores it, while two providers keep retrying their opt-outs.
async fn recover(company: &mut Company, location: &str, stopping_number: &str, leaving_reader: &str) {
    let failed_at = company.now + SignedDuration::from_mins(1);
    company.replace_the_cluster().await;
    let reply = json!({"from": stopping_number, "messageId": location, "text": "STOP", "receivedAt": failed_at});
    let stop = json!({"results": [reply]}).to_string();
    let newsletter = company.providers.last("march", leaving_reader);
    let opt_outs = [
        ("/providers/texts?password=open", ["--json", &stop]),
        (newsletter.link(), ["--data", "List-Unsubscribe=One-Click"]),
    ];
    let post = async |(path, arguments): &(&str, [&str; 2])| {
        curl(&[&company.public_url(path), arguments[0], arguments[1]], b"").await.status
    };
    for opt_out in &opt_outs {
        assert_eq!(post(opt_out).await, 503);
    }
    let retry = async |opt_out| {
        loop {
            match post(opt_out).await {
                503 => tokio::time::sleep(Duration::from_millis(100)).await,
                status => return assert_eq!(status, 200, "{opt_out:?}"),
            }
        }
    };
    let restore = format!("restore {}", company.file(location));
    let admin = platform::admin(company);
    tokio::join!(admin.run(&restore), retry(&opt_outs[0]), retry(&opt_outs[1]));

    company.cli.run(&format!("cluster release --failed-at {failed_at} --yes")).await;
    company.cli.run("feed reset warehouse").await;
    company.cli.run("sync resync retarget").await;
    analytics::begin_another_export(company, failed_at).await;
}

/// Sends an SMS and a newsletter, which must reach everyone except for these.
async fn assert_opt_outs_hold(company: &mut Company, newsletter: &str, stopped: &[&str], unsubscribed: &[&str]) {
    let earlier = company.providers.deliveries().len();
    let texted = ["ada", "ben", "eva"];
    company.ingest(texted.map(|customer| company.event(customer, "Parcel Arrived", &json!({}))).into()).await;
    company.publish(&marketing::newsletter(company, newsletter)).await;
    company.advance_hours(3).await;
    marketing::wait_for_the_broadcast(company, newsletter).await;

    let deliveries = company.providers.deliveries().split_off(earlier);
    let reached = |journey: &str| -> BTreeSet<&str> {
        let of_journey = deliveries.iter().filter(|delivery| delivery.journey() == journey);
        of_journey.map(|delivery| delivery.customer.as_str()).collect()
    };
    assert_eq!(reached("pickup"), texted.into_iter().filter(|customer| !stopped.contains(customer)).collect());
    let readers = reached(newsletter);
    let has_opted_out = |reader: &&str| unsubscribed.contains(reader) || ["leaving", "erased"].contains(reader);
    assert!(readers.len() >= 3 && !readers.iter().any(has_opted_out), "{readers:?}");
}
