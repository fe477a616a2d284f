//! `identify` and `alias` merge a visitor into a known customer.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::{VISITOR, aliases, check, each, get, sign_in, start};
use crate::erasure::{CustomerFixture, FRIDAY, MONDAY, did, subscription, text, with_default_email, with_email};
use crate::harness::{identify, track};

fn anonymous(anonymous_id: &str, name: &str) -> pb::Event {
    pb::Event { anonymous_id: anonymous_id.to_owned(), ..track("", name, name, &json!({})) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitors_journey_continues_after_they_sign_in_and_a_crash() {
    let mut fixture = start().await;
    fixture.ingest([anonymous("v7", "Browsed"), anonymous("v7", "Wished")]).await;
    let before = get(&fixture, VISITOR).await["enrolments"].clone();
    fixture.ingest([sign_in("ada", "v7")]).await;
    fixture.node.kill().await;
    fixture.node.start_again().await;
    fixture.operator().until_settled().await;

    let ada = get(&fixture, VISITOR).await;
    assert_eq!((text(&ada["customer_id"]), &ada["enrolments"]), ("ada", &before));
    let repeated = fixture.node.connection().client().ingest(vec![anonymous("v7", "Browsed")]).await;
    assert!(matches!(repeated[..], [Answer::Duplicate]), "{repeated:?}");
    fixture.ingest([anonymous("v7", "Later")]).await;
    assert!(fixture.run("customer timeline ada").await.contains("Later (as anonymous:v7)"));
    fixture.advance(FRIDAY).await;
    assert_eq!(fixture.sent(), ["ada: News", "ada: Reminder"]);
    let (_, metrics) = fixture.operator().get(fixture.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_merge_age_seconds 0"), "{metrics}");
    check(&fixture).await;

    // The alias keeps its own history for as long as decision records, and stays an alias.
    let own = format!("customer timeline {VISITOR} --before-merge");
    assert!(fixture.run(&own).await.contains("Wished"));
    fixture.advance("2026-08-01T00:00:00Z").await;
    assert!(!fixture.operator().try_run(&own).await.unwrap_or_default().contains("Wished"));
    assert!(fixture.run(&format!("customer timeline {VISITOR}")).await.contains("Wished"));
    check(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn visitors_are_not_merged_while_merging_is_paused() {
    let fixture = CustomerFixture::configured(2, MONDAY, "").await;

    fixture.run("cluster settings --merge paused").await;
    fixture.ingest([anonymous("v8", "Browsed"), sign_in("ada", "v8")]).await;
    assert!(fixture.exists("anonymous:v8").await && aliases(&fixture, "ada").await.is_empty());
    fixture.run("cluster settings --merge on").await;
    fixture.settle().await;
    fixture.ingest([sign_in("ben", "v8")]).await;
    assert_eq!(aliases(&fixture, "ben").await, ["anonymous:v8"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholders_and_blocked_ids_are_reported_and_not_merged() {
    let fixture = start().await;
    fixture.run("cluster settings --merge-blocked-ids kiosk,qa").await;
    fixture.ingest([did(VISITOR, "Browsed")]).await;
    fixture.ingest([sign_in("null", "v7"), sign_in("Kiosk", "v7"), sign_in("ada", "undefined")]).await;
    assert_eq!(get(&fixture, VISITOR).await["customer_id"], VISITOR);
    assert!(fixture.run("customer timeline null").await.contains("was not merged (illegal_id)"));
    assert!(fixture.run("cluster health").await.contains("a merge was refused (illegal_id)"));
    let (_, metrics) = fixture.operator().get(fixture.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_refused_merges_total{reason=\"illegal_id\"} 3"), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_browser_stays_with_the_first_customer_and_cannot_change_where_or_whether_they_get_messages() {
    let fixture = start().await;
    fixture.ingest([sign_in("ada", "v7"), subscription("ada", "news", "unsubscribed")]).await;
    fixture.ingest([sign_in("ben", "v7"), did("ben", "Joined")]).await;
    assert!(fixture.run("customer timeline ben").await.contains("was not merged (already_merged)"));
    assert_eq!(fixture.sent(), ["ben: Hello"]);

    let traits = json!({"email": "ben@example.org", "colour": "red"});
    fixture.ingest([identify(VISITOR, "changed", &traits), subscription(VISITOR, "news", "subscribed")]).await;
    fixture.run(&format!(r#"event send {VISITOR} Opened -c device={{"token":"bens","type":"ios"}}"#)).await;
    let ada = get(&fixture, "ada").await;
    assert_eq!(
        (&ada["traits"], ada["devices"].is_null()),
        (&json!({"email": "ada@example.org", "colour": "red"}), true)
    );
    assert_eq!(each(&ada["subscriptions"], "value"), ["unsubscribed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_gets_twenty_visitors_a_day_and_keeps_all_its_events() {
    let fixture = start().await;
    for batch in 0..5 {
        fixture.ingest((0..60).map(|number| sign_in("tester", &format!("v{batch}-{number}")))).await;
    }
    assert_eq!(aliases(&fixture, "tester").await.len(), 20);
    assert_eq!(fixture.history("tester").await.iter().filter(|id| id.starts_with("sign-in")).count(), 300);
    assert!(fixture.run("cluster health").await.contains("too_many_ids"));
    fixture.advance(FRIDAY).await;
    fixture.ingest([sign_in("tester", "later")]).await;
    assert_eq!(aliases(&fixture, "tester").await.len(), 21);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_ends_when_the_account_satisfies_it() {
    let fixture = start().await;
    fixture.ingest([identify("ada", "pro", &json!({"plan": "pro"})), did(VISITOR, "Compared")]).await;
    fixture.ingest([sign_in("ada", "v7")]).await;
    assert_eq!(fixture.sent(), ["ada: Hello"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_under_either_id_ends_the_cart_journey_whether_it_comes_before_or_after_the_merge() {
    let fixture = start().await;
    let carts = ["anonymous:a", "anonymous:b", "cem", "anonymous:d"];
    fixture.ingest([did("dana", "Ordered")]).await;
    fixture.ingest(carts.map(|id| did(id, "Added"))).await;
    fixture.ingest([did("ada", "Ordered"), sign_in("ben", "b"), did("anonymous:c", "Ordered")]).await;
    fixture.ingest([sign_in("ada", "a"), did("ben", "Ordered"), sign_in("cem", "c"), sign_in("dana", "d")]).await;
    fixture.advance(FRIDAY).await;
    // Dana's order is older than her cart.
    assert_eq!(fixture.sent(), ["dana: Reminder"]);
    check(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_keeps_their_variant_and_counts_once() {
    let fixture = start().await;
    let people: Vec<_> = (0..12).map(|number| (format!("u{number}"), format!("anonymous:v{number}"))).collect();
    let variants = async |ids: Vec<&String>| {
        let mut steps = Vec::new();
        for id in ids {
            steps.push(get(&fixture, id).await["enrolments"][0]["step"].clone());
        }
        steps
    };
    fixture.ingest(people.iter().map(|(_, visitor)| did(visitor, "Tried"))).await;
    let as_visitors = variants(people.iter().map(|(_, visitor)| visitor).collect()).await;
    fixture.advance("2026-03-02T12:00:00Z").await;
    let statistics = fixture.run("journey stats trial").await;
    fixture.ingest(people.iter().map(|(user, visitor)| sign_in(user, visitor))).await;
    assert_eq!(fixture.run("journey stats trial").await, statistics);

    fixture.ingest(people.iter().map(|(user, _)| track(user, "again", "Tried", &json!({})))).await;
    assert_eq!(variants(people.iter().map(|(user, _)| user).collect()).await, as_visitors);
    assert!(as_visitors.contains(&json!("a")) && as_visitors.contains(&json!("b")));
    assert_eq!(check(&fixture).await, 24);
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_unite_and_a_sign_out_removes_only_its_own() {
    let fixture = start().await;
    let open =
        |id: &str, token: &str| format!(r#"event send {id} Opened -c device={{"token":"{token}","type":"ios"}}"#);
    fixture.run(&open("ada", "phone")).await;
    fixture.run(&open(VISITOR, "tablet")).await;
    fixture.ingest([sign_in("ada", "v7")]).await;
    fixture.run(&open("ada", "tablet")).await;
    fixture.settle().await;
    assert_eq!(each(&get(&fixture, "ada").await["devices"], "token").len(), 2);
    fixture.ingest([track("ada", "out", "Device Removed", &json!({"token": "tablet"}))]).await;
    assert_eq!(each(&get(&fixture, "ada").await["devices"], "token"), ["phone"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_history_moves_in_pieces() {
    let fixture = start().await;
    let padding = json!({"text": "x".repeat(2_000)});
    fixture.ingest((0..400).map(|number| track(VISITOR, &format!("e{number}"), "Seen", &padding))).await;
    fixture.ingest([sign_in("ada", "v7")]).await;
    assert_eq!(fixture.history("ada").await.iter().filter(|id| id.starts_with('e')).count(), 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_any_id_erases_the_person_and_leaves_no_bytes() {
    const IDS: [&str; 3] = ["Kq7Zx2Vw9Jm4Rb", "Wb6Sd0Qe4Uk9Xa", "fy3hn8tc5ld1gp"];
    let fixture = start().await;
    let [user, old, browser] = IDS;
    let visitor = format!("anonymous:{browser}");
    fixture.ingest([with_default_email("gwen"), with_email(old, "old@example.org"), did(&visitor, "Browsed")]).await;
    fixture.ingest([sign_in(old, browser), with_default_email(user), subscription(user, "news", "unsubscribed")]).await;
    fixture.run(&format!("customer merge {old} {user} --reason test")).await;
    fixture.erase(&visitor).await;
    for id in [user, old, &visitor] {
        fixture.assert_rejects(id).await;
    }
    fixture.advance(FRIDAY).await;
    assert!(fixture.sent().is_empty());
    assert_eq!(check(&fixture).await, 1);
    fixture.run("cluster scrub --wait").await;
    assert!(tests::forensics::files_with(fixture.file("data").as_ref(), &IDS).is_empty());

    fixture.run(&format!("customer allow {old}")).await;
    fixture.ingest([with_default_email(old)]).await;
    assert_eq!(each(&get(&fixture, old).await["subscriptions"], "value"), ["unsubscribed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_of_analytics_libraries_merge_and_a_user_whose_ids_are_equal_is_no_visitor() {
    let fixture = start().await;
    let call = |call: serde_json::Value| baton_wire::segment::event(call.as_object().unwrap().clone()).unwrap();
    fixture.ingest([call(json!({"messageId": "1", "anonymousId": "v7", "event": "Browsed"}))]).await;
    fixture.ingest([call(json!({"messageId": "2", "type": "alias", "userId": "ada", "previousId": "v7"}))]).await;
    assert_eq!(each(&get(&fixture, "ada").await["enrolments"], "journey"), ["cart"]);
    fixture.ingest([pb::Event { anonymous_id: "sam".to_owned(), ..did("sam", "Browsed") }]).await;
    assert!(fixture.exists("sam").await && !fixture.exists("anonymous:sam").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_history_of_the_visitor_does_not_displace_the_events_of_the_account() {
    let fixture = start().await;
    let padding = json!({"text": "x".repeat(30_000)});
    let seen = |customer, number| track(customer, &format!("e{number}"), "Seen", &padding);
    for first in (0..280).step_by(40) {
        fixture.ingest((first..first + 40).map(|number| seen(VISITOR, number))).await;
    }
    fixture.ingest([did("ada", "Ordered"), sign_in("ada", "v7")]).await;
    fixture.ingest((280..285).map(|number| seen("ada", number))).await;
    let history = fixture.history("ada").await;
    assert!(["Ordered", "e279"].iter().all(|id| history.iter().any(|kept| kept == id)), "{history:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_an_anonymous_id_without_its_prefix_names_the_visitor() {
    let fixture = start().await;
    fixture.ingest([anonymous("v7", "Browsed")]).await;
    std::fs::write(fixture.file("ids.csv"), "customer_id\nv7\nv8\n").unwrap();
    for ids in ["v7".to_owned(), format!("--file {}", fixture.file("ids.csv"))] {
        let output = fixture.run(&format!("customer erase {ids} --reason test")).await;
        assert!(output.contains("the visitor anonymous:v7 exists") && !output.contains("anonymous:v8"), "{output}");
    }
}
