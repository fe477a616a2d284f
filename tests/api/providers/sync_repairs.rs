//! Operators preview, pause and resync a list, and neither they nor the brake hold back an opt-out.

use serde_json::{Value, json};
use tests::ad_platform::{FakeAdPlatform, hashed};
use tests::waiting::eventually;

use super::fixture::ProviderFixture;
use super::syncs::{BY_EMAIL, consent, expect_members, fans, set, settings, start, status, to_meta};

async fn output(fixture: &ProviderFixture, command: &str) -> Value {
    fixture.operator.run(&format!("{command} -o json")).await.parse().unwrap()
}

async fn health_names(fixture: &ProviderFixture, problem: &str) {
    eventually(problem, async || {
        fixture.operator.try_run("cluster health").await.err().filter(|error| error.contains(problem))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_brake_holds_back_an_edit_but_no_opt_out() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let mut fixture = start(&meta).await;
    fixture.ingest(fans("a b c withdraws erased suppressed")).await;
    status(&fixture, json!({"state": "synced", "size": 6})).await;

    let typo = to_meta("fields: {email: customer.traits.emial}");
    let request = json!({"files": [{"name": "a", "text": typo}], "detailed": true}).to_string();
    let warnings = fixture.operator.post("/baton.v1.DefinitionService/Validate", &request).await.body;
    assert!(warnings.contains("did you mean `email`"), "{warnings}");
    fixture.operator.apply(&typo).await;
    status(&fixture, json!({"state": "braked", "error": "6 of 6"})).await;
    fixture.crash().await;
    health_names(&fixture, "is braked").await;
    fixture.ingest(vec![consent("withdraws", "denied")]).await;
    fixture.operator.run("customer erase erased --reason asked").await;
    fixture.operator.run("suppression add suppressed@example.org").await;
    expect_members(&meta, "a b c").await;

    fixture.operator.apply(&to_meta(BY_EMAIL)).await;
    status(&fixture, json!({"state": "synced", "size": 3})).await;
    fixture.operator.apply(&to_meta(BY_EMAIL).replace(": ads", ": new")).await;
    status(&fixture, json!({"state": "braked", "error": "3 of 3"})).await;
    fixture.operator.apply(&to_meta(BY_EMAIL)).await;
    status(&fixture, json!({"state": "synced", "size": 3})).await;
    assert!(fixture.operator.try_run("sync confirm fans").await.unwrap_err().contains("holds no removals"));
    fixture.operator.apply(&to_meta(BY_EMAIL).replace("customer.traits.fan == true", "customer.id == 'a'")).await;
    status(&fixture, json!({"state": "braked", "error": "2 of 3"})).await;
    expect_members(&meta, "a b c").await;
    fixture.operator.run("sync confirm fans").await;
    expect_members(&meta, "a").await;

    fixture.operator.apply(&to_meta("brake: false, fields: {email: customer.traits.emial}")).await;
    expect_members(&meta, "").await;
    status(&fixture, json!({"state": "failing", "error": "misspelt trait"})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_sync_is_previewed_and_a_resync_fills_an_emptied_list() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let fixture = start(&meta).await;
    fixture.ingest(fans("stays leaves withdraws")).await;
    status(&fixture, json!({"state": "synced", "size": 3})).await;
    fixture.operator.run("sync pause fans").await;
    fixture.ingest([fans("joins"), vec![set("leaves", &json!({"fan": false}))]].concat()).await;
    fixture.ingest(vec![consent("withdraws", "denied")]).await;
    expect_members(&meta, "stays leaves").await;
    status(&fixture, json!({"state": "paused", "pending": 2})).await;
    let preview = &output(&fixture, "sync preview fans").await["lists"][0];
    assert_eq!(preview["additions"], json!({"count": 1, "examples": ["joins@example.org"]}));
    assert_eq!(preview["removals"], json!({"count": 1, "examples": ["leaves@example.org"]}));

    fixture.operator.run("sync resume fans").await;
    expect_members(&meta, "stays joins").await;
    meta.uploads.lock().unwrap().clear();
    fixture.operator.run("sync resync fans").await;
    expect_members(&meta, "stays joins").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_does_not_wait_for_the_next_pass_and_other_changes_count_as_lag() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let fixture = ProviderFixture::start(1, &[], &settings(&meta)).await;
    fixture.ingest([fans("ada ben"), vec![set("ben", &json!({"phone": "+4915112345678"}))]].concat()).await;
    let sync = to_meta("fields: {email: customer.traits.email, phone: customer.traits.phone}");
    fixture.operator.apply(&sync.replace("every: 1s", "every: 1h")).await;
    status(&fixture, json!({"state": "synced", "size": 3})).await;
    assert!(meta.members().contains(&hashed("4915112345678")));
    fixture.ingest([fans("late"), vec![consent("ben", "denied")]].concat()).await;
    expect_members(&meta, "ada").await;
    let lag = async || status(&fixture, json!({"state": "syncing", "pending": 1})).await["lag_seconds"].as_u64();
    eventually("the wait counts", async || lag().await.filter(|seconds| *seconds > 0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_receipt_of_an_erasure_waits_for_a_removal_that_meta_refuses() {
    let meta = FakeAdPlatform::with_floor(2, |_, _, _| {}).await;
    let fixture = start(&meta).await;
    fixture.ingest(fans("ada ben")).await;
    status(&fixture, json!({"size": 2})).await;
    fixture.operator.run("customer erase ada --reason asked").await;
    status(&fixture, json!({"state": "failing", "error": "Delete the audience"})).await;
    let receipt = async || {
        fixture.operator.run("cluster scrub --wait").await;
        output(&fixture, "erasure show ada").await.to_string()
    };
    let waiting = receipt().await;
    assert!(waiting.contains("too small") && !waiting.contains("removal_time"), "{waiting}");
    health_names(&fixture, "too small").await;

    fixture.ingest(fans("cleo")).await;
    expect_members(&meta, "ben cleo").await;
    eventually("the receipt", async || receipt().await.contains("removal_time").then_some(())).await;
}
