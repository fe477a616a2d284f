//! `identify` and `alias` merge a visitor into a known customer.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::{VISITOR, aliases, check, each, get, sign_in, start};
use crate::erasure::{FRIDAY, MONDAY, Stage, did, known, subscription, text, with_email};
use crate::harness::{identify, track};

fn anonymous(anonymous_id: &str, name: &str) -> pb::Event {
    pb::Event { anonymous_id: anonymous_id.to_owned(), ..track("", name, name, &json!({})) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitors_journey_continues_after_they_sign_in_and_a_crash() {
    let mut stage = start().await;
    stage.ingest([anonymous("v7", "Browsed"), anonymous("v7", "Wished")]).await;
    let before = get(&stage, VISITOR).await["enrolments"].clone();
    stage.ingest([sign_in("ada", "v7")]).await;
    stage.node.kill().await;
    stage.node.start_again().await;
    stage.operator().until_settled().await;

    let ada = get(&stage, VISITOR).await;
    assert_eq!((text(&ada["customer_id"]), &ada["enrolments"]), ("ada", &before));
    let repeated = stage.node.connection().client().ingest(vec![anonymous("v7", "Browsed")]).await;
    assert!(matches!(repeated[..], [Answer::Duplicate]), "{repeated:?}");
    stage.ingest([anonymous("v7", "Later")]).await;
    assert!(stage.does("customer timeline ada").await.contains("Later (as anonymous:v7)"));
    stage.advance(FRIDAY).await;
    assert_eq!(stage.sent(), ["ada: News", "ada: Reminder"]);
    let (_, metrics) = stage.operator().get(stage.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_merge_age_seconds 0"), "{metrics}");
    check(&stage).await;

    // The alias keeps its own history for as long as decision records, and stays an alias.
    let own = format!("customer timeline {VISITOR} --before-merge");
    assert!(stage.does(&own).await.contains("Wished"));
    stage.advance("2026-08-01T00:00:00Z").await;
    assert!(!stage.operator().tries(&own).await.unwrap_or_default().contains("Wished"));
    assert!(stage.does(&format!("customer timeline {VISITOR}")).await.contains("Wished"));
    check(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_has_not_opted_in_keeps_plain_ids_and_one_that_is_paused_merges_nobody() {
    let stage = Stage::configured(2, MONDAY, "").await;
    stage.ingest([anonymous("v7", "Browsed"), sign_in("ada", "v7")]).await;
    assert!(stage.exists("v7").await && !stage.exists(VISITOR).await);
    stage.does("cluster settings --merge paused").await;
    stage.ingest([anonymous("v8", "Browsed"), sign_in("ada", "v8")]).await;
    assert!(stage.exists("anonymous:v8").await && aliases(&stage, "ada").await.is_empty());
    stage.does("cluster settings --merge on").await;
    stage.settle().await;
    stage.ingest([sign_in("ben", "v8")]).await;
    assert_eq!(aliases(&stage, "ben").await, ["anonymous:v8"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholders_and_blocked_ids_merge_nobody_and_are_reported() {
    let stage = start().await;
    stage.does("cluster settings --merge-blocked-ids kiosk,qa").await;
    stage.ingest([did(VISITOR, "Browsed")]).await;
    stage.ingest([sign_in("null", "v7"), sign_in("Kiosk", "v7"), sign_in("ada", "undefined")]).await;
    assert_eq!(get(&stage, VISITOR).await["customer_id"], VISITOR);
    assert!(stage.does("customer timeline null").await.contains("was not merged (illegal_id)"));
    assert!(stage.does("cluster health").await.contains("a merge was refused (illegal_id)"));
    let (_, metrics) = stage.operator().get(stage.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_refused_merges_total{reason=\"illegal_id\"} 3"), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shared_browser_stays_with_the_first_customer_and_cannot_change_where_or_whether_they_get_messages() {
    let stage = start().await;
    stage.ingest([sign_in("ada", "v7"), subscription("ada", "news", "unsubscribed")]).await;
    stage.ingest([sign_in("ben", "v7"), did("ben", "Joined")]).await;
    assert!(stage.does("customer timeline ben").await.contains("was not merged (already_merged)"));
    assert_eq!(stage.sent(), ["ben: Hello"]);

    let traits = json!({"email": "ben@example.org", "colour": "red"});
    stage.ingest([identify(VISITOR, "changed", &traits), subscription(VISITOR, "news", "subscribed")]).await;
    stage.does(&format!(r#"event send {VISITOR} Opened -c device={{"token":"bens","type":"ios"}}"#)).await;
    let ada = get(&stage, "ada").await;
    assert_eq!(
        (&ada["traits"], ada["devices"].is_null()),
        (&json!({"email": "ada@example.org", "colour": "red"}), true)
    );
    assert_eq!(each(&ada["subscriptions"], "value"), ["unsubscribed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_gets_twenty_visitors_a_day_and_keeps_all_its_events() {
    let stage = start().await;
    for batch in 0..5 {
        stage.ingest((0..60).map(|number| sign_in("tester", &format!("v{batch}-{number}")))).await;
    }
    assert_eq!(aliases(&stage, "tester").await.len(), 20);
    assert_eq!(stage.history("tester").await.iter().filter(|id| id.starts_with("sign-in")).count(), 300);
    assert!(stage.does("cluster health").await.contains("too_many_ids"));
    stage.advance(FRIDAY).await;
    stage.ingest([sign_in("tester", "later")]).await;
    assert_eq!(aliases(&stage, "tester").await.len(), 21);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_ends_when_the_account_satisfies_it() {
    let stage = start().await;
    stage.ingest([identify("ada", "pro", &json!({"plan": "pro"})), did(VISITOR, "Compared")]).await;
    stage.ingest([sign_in("ada", "v7")]).await;
    assert_eq!(stage.sent(), ["ada: Hello"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_under_either_id_ends_the_cart_journey_whether_it_comes_before_or_after_the_merge() {
    let stage = start().await;
    let carts = ["anonymous:a", "anonymous:b", "cem", "anonymous:d"];
    stage.ingest([did("dana", "Ordered")]).await;
    stage.ingest(carts.map(|id| did(id, "Added"))).await;
    stage.ingest([did("ada", "Ordered"), sign_in("ben", "b"), did("anonymous:c", "Ordered")]).await;
    stage.ingest([sign_in("ada", "a"), did("ben", "Ordered"), sign_in("cem", "c"), sign_in("dana", "d")]).await;
    stage.advance(FRIDAY).await;
    // Dana's order is older than her cart.
    assert_eq!(stage.sent(), ["dana: Reminder"]);
    check(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_keeps_their_variant_and_counts_once() {
    let stage = start().await;
    let people: Vec<_> = (0..12).map(|number| (format!("u{number}"), format!("anonymous:v{number}"))).collect();
    let variants = async |ids: Vec<&String>| {
        let mut steps = Vec::new();
        for id in ids {
            steps.push(get(&stage, id).await["enrolments"][0]["step"].clone());
        }
        steps
    };
    stage.ingest(people.iter().map(|(_, visitor)| did(visitor, "Tried"))).await;
    let as_visitors = variants(people.iter().map(|(_, visitor)| visitor).collect()).await;
    stage.advance("2026-03-02T12:00:00Z").await;
    let statistics = stage.does("journey stats trial").await;
    stage.ingest(people.iter().map(|(user, visitor)| sign_in(user, visitor))).await;
    assert_eq!(stage.does("journey stats trial").await, statistics);

    stage.ingest(people.iter().map(|(user, _)| track(user, "again", "Tried", &json!({})))).await;
    assert_eq!(variants(people.iter().map(|(user, _)| user).collect()).await, as_visitors);
    assert!(as_visitors.contains(&json!("a")) && as_visitors.contains(&json!("b")));
    assert_eq!(check(&stage).await, 24);
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_unite_and_a_sign_out_removes_only_its_own() {
    let stage = start().await;
    let open =
        |id: &str, token: &str| format!(r#"event send {id} Opened -c device={{"token":"{token}","type":"ios"}}"#);
    stage.does(&open("ada", "phone")).await;
    stage.does(&open(VISITOR, "tablet")).await;
    stage.ingest([sign_in("ada", "v7")]).await;
    stage.does(&open("ada", "tablet")).await;
    stage.settle().await;
    assert_eq!(each(&get(&stage, "ada").await["devices"], "token").len(), 2);
    stage.ingest([track("ada", "out", "Device Removed", &json!({"token": "tablet"}))]).await;
    assert_eq!(each(&get(&stage, "ada").await["devices"], "token"), ["phone"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_history_moves_in_pieces() {
    let stage = start().await;
    let padding = json!({"text": "x".repeat(2_000)});
    stage.ingest((0..400).map(|number| track(VISITOR, &format!("e{number}"), "Seen", &padding))).await;
    stage.ingest([sign_in("ada", "v7")]).await;
    assert_eq!(stage.history("ada").await.iter().filter(|id| id.starts_with('e')).count(), 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_any_id_erases_the_person_and_leaves_no_bytes() {
    const IDS: [&str; 3] = ["Kq7Zx2Vw9Jm4Rb", "Wb6Sd0Qe4Uk9Xa", "fy3hn8tc5ld1gp"];
    let stage = start().await;
    let [user, old, browser] = IDS;
    let visitor = format!("anonymous:{browser}");
    stage.ingest([known("gwen"), with_email(old, "old@example.org"), did(&visitor, "Browsed")]).await;
    stage.ingest([sign_in(old, browser), known(user), subscription(user, "news", "unsubscribed")]).await;
    stage.does(&format!("customer merge {old} {user} --reason test")).await;
    stage.erase(&visitor).await;
    for id in [user, old, &visitor] {
        stage.assert_rejects(id).await;
    }
    stage.advance(FRIDAY).await;
    assert!(stage.sent().is_empty());
    assert_eq!(check(&stage).await, 1);
    stage.does("cluster scrub --wait").await;
    assert!(tests::forensics::files_with(stage.file("data").as_ref(), &IDS).is_empty());

    stage.does(&format!("customer allow {old}")).await;
    stage.ingest([known(old)]).await;
    assert_eq!(each(&get(&stage, old).await["subscriptions"], "value"), ["unsubscribed"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_of_analytics_libraries_merge_and_a_user_whose_ids_are_equal_is_no_visitor() {
    let stage = start().await;
    let call = |call: serde_json::Value| baton_wire::segment::event(call.as_object().unwrap().clone()).unwrap();
    stage.ingest([call(json!({"messageId": "1", "anonymousId": "v7", "event": "Browsed"}))]).await;
    stage.ingest([call(json!({"messageId": "2", "type": "alias", "userId": "ada", "previousId": "v7"}))]).await;
    assert_eq!(each(&get(&stage, "ada").await["enrolments"], "journey"), ["cart"]);
    stage.ingest([pb::Event { anonymous_id: "sam".to_owned(), ..did("sam", "Browsed") }]).await;
    assert!(stage.exists("sam").await && !stage.exists("anonymous:sam").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_history_of_the_visitor_does_not_displace_the_events_of_the_account() {
    let stage = start().await;
    let padding = json!({"text": "x".repeat(30_000)});
    let seen = |customer, number| track(customer, &format!("e{number}"), "Seen", &padding);
    for first in (0..280).step_by(40) {
        stage.ingest((first..first + 40).map(|number| seen(VISITOR, number))).await;
    }
    stage.ingest([did("ada", "Ordered"), sign_in("ada", "v7")]).await;
    stage.ingest((280..285).map(|number| seen("ada", number))).await;
    let history = stage.history("ada").await;
    assert!(["Ordered", "e279"].iter().all(|id| history.iter().any(|kept| kept == id)), "{history:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn erasing_an_anonymous_id_without_its_prefix_names_the_visitor() {
    let stage = start().await;
    stage.ingest([anonymous("v7", "Browsed")]).await;
    std::fs::write(stage.file("ids.csv"), "customer_id\nv7\nv8\n").unwrap();
    for ids in ["v7".to_owned(), format!("--file {}", stage.file("ids.csv"))] {
        let said = stage.does(&format!("customer erase {ids} --reason test")).await;
        assert!(said.contains("the visitor anonymous:v7 exists") && !said.contains("anonymous:v8"), "{said}");
    }
}
