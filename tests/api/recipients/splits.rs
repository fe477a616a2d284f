//! What recipients and operators see of a split.

use std::collections::BTreeSet;

use futures::future::join_all;
use serde_json::{Value, json};
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, TIMEOUT, archive_settings, event, traits};

const SEGMENT: &str = "---\n{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}";

async fn json_of(shop: &RecipientFixture, words: &str) -> Value {
    shop.operator.run(&format!("{words} -o json")).await.parse().unwrap()
}

async fn shard_ids(shop: &RecipientFixture) -> Vec<Value> {
    json_of(shop, "cluster status").await["shards"]
        .as_array()
        .unwrap()
        .iter()
        .map(|shard| shard["id"].clone())
        .collect()
}

/// Every `step`th of 300 customers is in the segment.
async fn set_plans(shop: &RecipientFixture, step: usize) {
    let plan = |number: usize| {
        traits(&format!("c{number}"), &json!({"plan": if number.is_multiple_of(step) { "pro" } else { "free" }}))
    };
    shop.ingest((0..300).map(plan).collect::<Vec<_>>()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_counts_and_backups_are_complete_after_splits() {
    let mut shop = RecipientFixture::start(SEGMENT).await;
    set_plans(&shop, 1).await;
    for number in 0..12 {
        shop.operator.run(&format!("customer erase gone{number} --reason asked")).await;
    }
    let mut erasures = shop.call("Customer/ListErasures", &json!({"page_size": 1})).await;

    let preview = shop.operator.run("cluster split --to-count 7 --dry-run").await;
    assert!(preview.contains("4 splits would copy") && preview.contains("shards 9, 10"), "{preview}");
    assert_eq!(shop.operator.run("cluster operations").await, "no operations");
    shop.operator.run("cluster split --to-count 7").await;
    let directory = tempfile::tempdir().unwrap();
    let backup = format!("backup {} --keep 1", directory.path().display());
    eventually("the splits end", async || {
        let is_done = shard_ids(&shop).await.len() == 7;
        let (checked, ..) =
            tokio::join!(json_of(&shop, "cluster check"), shop.operator.run(&backup), set_plans(&shop, 2));
        assert_eq!(checked["customers"], 300);
        set_plans(&shop, 3).await;
        is_done.then_some(())
    })
    .await;
    assert_eq!(shard_ids(&shop).await, [4, 5, 6, 7, 8, 9, 10]);
    assert!(shop.operator.run("cluster audit").await.contains("shard 0 into shards 3 and 4"));
    assert!(shop.operator.run("cluster split 0").await.contains("an earlier request has done this"));

    let mut ids = Vec::new();
    loop {
        ids.extend(erasures["erasures"].as_array().into_iter().flatten().map(|erasure| erasure["id"].to_string()));
        let Some(token) = erasures["next_page_token"].as_str().filter(|token| !token.is_empty()) else { break };
        erasures = shop.call("Customer/ListErasures", &json!({"page_size": 1, "page_token": token})).await;
    }
    assert_eq!((ids.len(), BTreeSet::from_iter(&ids).len()), (12, 12));
    shop.operator.run("cluster scrub --wait").await;

    shop.operator.run(&backup).await;
    for is_restored in [false, true] {
        if is_restored {
            // As many shards as the backup has, but with other slots.
            shop.replace(7).await;
            shop.operator.restore(directory.path().to_str().unwrap()).await;
        }
        assert_eq!(json_of(&shop, "segment list").await["segments"][0]["members"], 100);
        assert_eq!(json_of(&shop, "cluster check").await["customers"], 300);
        assert!(
            join_all((0..300).map(async |number| shop.customer(&format!("c{number}")).await))
                .await
                .iter()
                .all(Option::is_some)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_throttled_split_can_be_cancelled_and_continues_after_a_crash() {
    let mut shop = RecipientFixture::start("").await;
    let noise = |seed: u64| {
        let mut rng = fastrand::Rng::with_seed(seed);
        (0..1_000).map(|_| rng.u64(..).to_string()).collect::<String>()
    };
    for first in (0..1_500).step_by(100) {
        let large = |number| event(&format!("c{number}"), "Uploaded", &json!({"text": noise(number)}));
        shop.ingest((first..first + 100).map(large).collect::<Vec<_>>()).await;
    }
    shop.operator.run("cluster throttle --snapshot-mib-per-second 1").await;
    let until_copying = async |shop: &RecipientFixture| {
        eventually("the copy begins", async || {
            shop.operator.run("cluster operations").await.contains("copying").then_some(())
        })
        .await;
    };
    shop.operator.run("cluster split 1").await;
    until_copying(&shop).await;
    let request = json!({"shard": 1, "to": 1, "by": "ada"}).to_string();
    let refused = shop.operator.post("/baton.admin.v1.ClusterService/MoveReplica", &request).await.json();
    let already_started = (&json!(tonic::Code::AlreadyExists as i32), &json!("ALREADY_STARTED"));
    assert_eq!((&refused["code"], &refused["details"][0]["reason"]), already_started);
    assert!(shop.operator.run("cluster cancel 1").await.contains("cancelled"));
    shop.operator.run("cluster split 1").await;
    until_copying(&shop).await;
    shop.crash().await;
    shop.operator.run("cluster throttle --snapshot-mib-per-second 0").await;
    shop.operator.run("cluster watch 2").await;
    shop.crash().await;
    assert_eq!(shard_ids(&shop).await, [0, 2, 5, 6]);
    assert_eq!(json_of(&shop, "cluster check").await["customers"], 1_500);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hanging_provider_delays_a_split_and_loses_no_message() {
    let shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    shop.respond_with(TIMEOUT);
    shop.ingest([event("ada", "receipt-email", &json!({"mark": "slow"}))]).await;
    shop.operator.run("cluster split --to-count 6 --wait").await;
    shop.respond_with(200);
    assert_eq!(shop.received("ada", "slow").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_archive_keeps_up_with_a_series_of_splits() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), SEGMENT).await;
    shop.operator.until_archived().await;
    shop.operator.run("cluster split --to-count 1000").await;
    shop.operator.run("cluster watch 1 2").await;
    set_plans(&shop, 3).await;
    shop.restore("").await;
    shop.operator.release().await;
    assert_eq!(json_of(&shop, "segment list").await["segments"][0]["members"], 100);
}
