//! `baton customer import`

use std::collections::BTreeMap;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use jiff::ToSpan as _;
use jiff::civil::{DateTime, date};
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;

use super::{LIST, OnboardingFixture, recipients};

/// The file, header and row of a contact. The status is an index into: subscribed, unsubscribed, bounced, never
/// subscribed.
fn export_row(vendor: &str, email: &str, status: usize, time: DateTime) -> [String; 3] {
    let day = time.strftime("%d-%m-%Y");
    let time = time.strftime("%F %T");
    let column = |values: [&'static str; 4]| values[status];
    match vendor {
        "Mailchimp" => [
            format!(
                "{}_email_audience_export_1a.csv",
                column(["subscribed", "unsubscribed", "cleaned", "nonsubscribed"])
            ),
            format!(
                "Email Address,First Name,Address,MEMBER_RATING,OPTIN_TIME,{},LEID,EUID,TAGS",
                column(["LAST_CHANGED", "UNSUB_TIME", "CLEAN_TIME", "LAST_CHANGED"])
            ),
            format!(r#"{email},Ada,1 Main St,2,{time},{time},1,e,"""VIP"",""Tea, green""""#),
        ],
        "Klaviyo" => [
            "klaviyo.csv".to_owned(),
            "Email,Klaviyo ID,Email Marketing Consent,Email Marketing Consent Timestamp,Email Suppressions".to_owned(),
            format!(
                "{email},01H,{},{time},{}",
                column(["SUBSCRIBED", "UNSUBSCRIBED", "SUBSCRIBED", "NEVER_SUBSCRIBED"]),
                column(["[]", "[UNSUBSCRIBE]", "[HARD_BOUNCE]", ""])
            ),
        ],
        "Brevo" => [
            "brevo.csv".to_owned(),
            "CONTACT ID;EMAIL;ADDED_TIME;MODIFIED_TIME;_SUBSCRIBED;_BLOCKLISTED".to_owned(),
            format!(
                "1;{email};{day};{day};{}",
                column(["['email_marketing'];", ";['email_marketing']", ";['email_marketing']", "['sms_marketing'];"])
            ),
        ],
        _ => [
            "subscribers.csv".to_owned(),
            "uuid,email,name,attributes,status,created_at,updated_at".to_owned(),
            format!(
                r#"u,{email},Ada,"{{""city"": ""Bonn""}}",{},{time}.123456 +0000 UTC,{time} +0100 CET"#,
                column(["enabled", "blocklisted", "blocklisted", "disabled"])
            ),
        ],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_list_of_each_vendor_moves_in_silently_and_its_subscribers_get_the_newsletter() {
    let count: u16 = if std::env::var_os("BATON_FULL").is_some() { 2_000 } else { 200 };
    let shop = OnboardingFixture::start().await;
    shop.caller.run(concat!("apply -f ", env!("CARGO_MANIFEST_DIR"), "/../journeys")).await;
    let mut subscribers = Vec::new();
    for vendor in ["Mailchimp", "Klaviyo", "Brevo", "listmonk"] {
        let mut files = BTreeMap::new();
        for number in 0..count {
            let email = format!("{vendor}{number}@example.org");
            let time = date(2022, 3, 1).at(9, 0, 0, 0) + (i32::from(number) * 1_460 / i32::from(count)).days();
            let [name, header, row] = export_row(vendor, &email, usize::from(number % 4), time);
            files.entry(name).or_insert_with(|| vec![header]).push(row);
            subscribers.extend((number % 4 == 0).then(|| email.to_lowercase()));
        }
        let paths: Vec<_> = files.iter().map(|(name, rows)| shop.file(name, rows.join("\r\n"))).collect();
        let command = format!("customer import {}", paths.join(" "));
        let mut forecast = shop.json(&format!("{command} --dry-run")).await;
        forecast["dry_run"] = false.into();
        assert_eq!(shop.json(&command).await, forecast);
        assert_eq!(
            json!([forecast["files"][0]["vendor"], forecast["created"], forecast["suppressed"]]),
            json!([vendor, count, count / 2]),
            "{forecast}"
        );
        let rerun = shop.json(&command).await;
        assert_eq!(json!([rerun["unchanged"], rerun["suppressed"]]), json!([count, 0]), "{rerun}");
    }
    let ada = shop.json("customer get mailchimp0@example.org").await;
    assert_eq!(ada["traits"]["tags"], json!(["VIP", "Tea, green"]));
    assert!(ada["consents"].to_string().contains("2022-03-01T09:00:00Z"), "{ada}");
    assert_eq!(shop.sent_by("03T12:00").await.len(), 0);
    subscribers.sort();
    assert_eq!(recipients(&shop.newsletter("hello").await), subscribers);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_reverses_no_opt_out_and_replaces_no_address() {
    let shop = OnboardingFixture::start().await;
    for (id, mailbox) in [
        ("left", "left"),
        ("moved", "new"),
        ("one", "shared"),
        ("two", "shared"),
        ("erased", "erased"),
        ("known", "Known"),
    ] {
        shop.caller.run(&format!("event send {id} --trait email={mailbox}@x.org")).await;
    }
    shop.event(json!({
        "customer_id": "left",
        "name": "Subscription Changed",
        "properties": {"topic": "news", "status": "unsubscribed"},
    }))
    .await;
    shop.caller.run("suppression add listed@x.org --cause unsubscribe").await;
    shop.caller.run("customer erase erased --reason asked").await;
    shop.sent_by("03T12:00").await;
    let rows =
        [",left", ",listed", "moved,old", ",shared", "erased,erased", ",KNOWN", ",later", ",no address", "other,new"]
            .map(|row| format!("{row}@x.org,2026-03-03 11:00"));
    let file = shop.file("list.csv", format!("Customer ID,Email,Opt-in\n{}", rows.join("\n")));
    assert!(
        shop.caller
            .try_run(&format!("customer import {file}"))
            .await
            .unwrap_err()
            .contains("does not say who is subscribed")
    );
    let report = shop.json(&format!("customer import {file} --status subscribed --skipped {file}.skipped")).await;
    let lines: Vec<_> = report["problems"].as_array().unwrap().iter().map(|problem| &problem["line"]).collect();
    assert_eq!(
        json!([lines, report["outcomes"]["opt_out_kept"], report["updated"]]),
        json!([[4, 5, 6, 9, 10], 2, 1]),
        "{report}"
    );
    assert_eq!(std::fs::read_to_string(file + ".skipped").unwrap().lines().count(), 6);

    // An opt-out that is imported afterwards wins too, although it is older.
    shop.caller
        .run(&format!("suppression import {}", shop.file("left.csv", "email,unsubscribed at\nlater@x.org,2020-01-01")))
        .await;
    assert_eq!(recipients(&shop.newsletter("hello").await), ["Known@x.org"]);
    assert!(shop.caller.run("cluster audit").await.contains("customer import"));
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_imports_into_all_shards_and_follows_aliases() {
    let cluster = LocalCluster::start(LocalClusterConfig::temporary(baton(), 3)).await.unwrap();
    let caller = TestCaller::new(cluster.node(2).endpoint());
    caller.apply(LIST).await;
    for id in ["c0", "primary"] {
        caller.run(&format!("event send {id} --trait email=c0@x.org")).await;
    }
    caller.run("customer merge c0 primary --reason same").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let rows: Vec<_> = (0..100).map(|number| format!("c{number},c{number}@x.org,subscribed,Bonn")).collect();
    std::fs::write(&file, format!("user id,email,status,city\n{}", rows.join("\n"))).unwrap();
    let command = format!("customer import {}", file.path().display());
    caller.run(&command).await;
    assert!(caller.run(&command).await.contains("0 new, 0 updated, 100 unchanged"));
    assert!(caller.run("customer get primary").await.contains("Bonn"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_export_follows_customers_and_keeps_their_corrections() {
    let shop = OnboardingFixture::start().await;
    let import = async |rows: &str| {
        let path = shop.file("list.csv", format!("email,newsletter,name\n{rows}"));
        let saved: jiff::Timestamp = "2026-03-01T00:00:00Z".parse().unwrap();
        std::fs::File::open(&path).unwrap().set_modified(saved.try_into().unwrap()).unwrap();
        shop.json(&format!("customer import {path}")).await
    };
    for id in ["a", "b"] {
        shop.caller.run(&format!("event send {id} --trait email={id}@x.org")).await;
    }
    import("a@x.org,yes,A\nb@x.org,yes,B\nc@x.org,yes,C\nd@x.org,yes,D").await;
    for change in ["a --trait email=a@new.org", "b --trait email=b@new.org", "d@x.org --trait name=Corrected"] {
        shop.caller.run(&format!("event send {change}")).await;
    }
    shop.sent_by("03T12:00").await;

    let report = import("a@x.org,yes,A\nb@x.org,unsubscribed,B\nc@x.org,no,C\nd@x.org,yes,D").await;
    assert_eq!(
        json!([report["created"], report["updated"], report["outcomes"]["unsubscribed"]]),
        json!([0, 0, 2]),
        "{report}"
    );
    assert_eq!(recipients(&shop.newsletter("hello").await), ["a@new.org", "d@x.org"]);
    shop.caller.run("customer erase a --reason asked").await;
    let report = import("a@x.org,yes,A").await;
    assert!(report["created"] == 0 && report.to_string().contains("was erased"), "{report}");
}
