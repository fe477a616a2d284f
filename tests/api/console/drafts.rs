//! `DraftService`, on several nodes and across a crash and a restore.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::CurlResponse;

use crate::harness::{NodeProcess, baton, eventually};
use crate::statistics::StatsFixture;

async fn call(caller: &TestCaller, method: &str, request: Value) -> CurlResponse {
    let path = format!("/baton.v1.DraftService/{method}");
    eventually("a leader", async || {
        Some(caller.post(&path, &request.to_string()).await).filter(|reply| reply.status < 500)
    })
    .await
}

/// An empty text deletes the draft.
async fn save(caller: &TestCaller, revision: &Value, text: &str) -> CurlResponse {
    let files = Vec::from_iter((!text.is_empty()).then(|| json!({"name": "a", "text": text})));
    call(caller, "Save", json!({"name": "Journey/a", "revision": revision, "files": files, "by": "Ada"})).await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_concurrent_saves_wins_and_survives_a_crash() {
    let mut cluster = LocalCluster::start(LocalClusterConfig::temporary(baton(), 3)).await.unwrap();
    let [first, second, third] = [1, 2, 3].map(|node| TestCaller::new(cluster.node(node).endpoint()));
    first.until_settled().await;
    let revision = &save(&first, &json!(0), "not: [valid").await.json()["revision"];
    let mut replies = <[_; 2]>::from(tokio::join!(save(&second, revision, "b"), save(&third, revision, "c")));
    replies.sort_by_key(|reply| reply.status);
    assert_eq!(replies.each_ref().map(|reply| reply.status), [200, 409], "{replies:?}");

    cluster.node_mut(1).kill().await.unwrap();
    let stored = call(&second, "Get", json!({"name": "Journey/a"})).await.json();
    assert_eq!(stored, replies[0].json());
    assert_eq!(
        save(&third, revision, stored["files"][0]["text"].as_str().unwrap()).await.json(),
        stored,
        "a repetition"
    );
    assert_eq!(save(&third, revision, "").await.status, 409);
    assert_eq!(save(&third, &stored["revision"], "").await.status, 200);
    assert_eq!(call(&second, "Get", json!({"name": "Journey/a"})).await.status, 404);
    save(&second, &json!(0), "another").await;
    assert_eq!(save(&third, revision, "late").await.status, 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn drafts_are_bounded_and_backed_up() {
    let nodes = tokio::join!(NodeProcess::start(), NodeProcess::start());
    let backups = tempfile::tempdir().unwrap();
    let [caller, restored] = [&nodes.0, &nodes.1].map(|node| TestCaller::new(node.endpoint().to_owned()));
    let create = async |name: &str, files| {
        call(&caller, "Save", json!({"name": name, "files": vec![json!({"text": "a"}); files], "by": "Ada"})).await
    };
    assert!(create("", 1).await.body.contains("expected 1 to 200 bytes"));
    assert!(create("a", 51).await.body.contains("can have 50 files"));
    for number in 0..200 {
        assert_eq!(create(&number.to_string(), 1).await.status, 200);
    }
    assert!(create("a", 1).await.body.contains("200 drafts exist"));
    caller.apply("{kind: Channel, id: app, type: webhook}").await;
    caller.run(&format!("backup {}", backups.path().display())).await;
    restored.restore(backups.path().to_str().unwrap()).await;
    assert_eq!(call(&restored, "List", json!({})).await.json()["drafts"].as_array().unwrap().len(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_oldest_abandoned_draft_makes_room_for_a_new_one() {
    let shop = StatsFixture::empty(1).await;
    let create = async |name: &str| {
        call(&shop.caller, "Save", json!({"name": name, "files": [{"text": "a"}], "by": "Ada"})).await.status
    };
    shop.advance_to("2040-01-01T00:00:00Z").await;
    create("old").await;
    shop.advance_to("2040-01-30T00:00:00Z").await;
    for number in 1..200 {
        create(&number.to_string()).await;
    }
    assert_eq!(create("new").await, 400);
    shop.advance_to("2040-01-31T00:00:00Z").await;
    assert_eq!([create("new").await, create("another").await], [200, 400]);
    assert_eq!(call(&shop.caller, "Get", json!({"name": "old"})).await.status, 404);
}
