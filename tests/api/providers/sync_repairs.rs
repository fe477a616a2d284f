//! Operators preview, pause and resync a list, and neither they nor the brake hold back an opt-out.

use serde_json::{Value, json};
use tests::ad_platform::{AdPlatform, hashed};
use tests::waiting::eventually;

use super::stage::Stage;
use super::syncs::{BY_EMAIL, consent, fans, holds, set, settings, start, status, to_meta};

async fn output(stage: &Stage, command: &str) -> Value {
    stage.operator.does(&format!("{command} -o json")).await.parse().unwrap()
}

async fn health_names(stage: &Stage, problem: &str) {
    eventually(problem, async || {
        stage.operator.tries("cluster health").await.err().filter(|error| error.contains(problem))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_brake_holds_back_an_edit_but_no_opt_out() {
    let meta = AdPlatform::start(|_, _, _| {}).await;
    let mut stage = start(&meta).await;
    stage.ingest(fans("a b c withdraws erased suppressed")).await;
    status(&stage, json!({"state": "synced", "size": 6})).await;

    let typo = to_meta("fields: {email: customer.traits.emial}");
    let request = json!({"files": [{"name": "a", "text": typo}], "detailed": true}).to_string();
    let warnings = stage.operator.post("/baton.v1.DefinitionService/Validate", &request).await.body;
    assert!(warnings.contains("did you mean `email`"), "{warnings}");
    stage.operator.applies(&typo).await;
    status(&stage, json!({"state": "braked", "error": "6 of 6"})).await;
    stage.crash().await;
    health_names(&stage, "is braked").await;
    stage.ingest(vec![consent("withdraws", "denied")]).await;
    stage.operator.does("customer erase erased --reason asked").await;
    stage.operator.does("suppression add suppressed@example.org").await;
    holds(&meta, "a b c").await;

    stage.operator.applies(&to_meta(BY_EMAIL)).await;
    status(&stage, json!({"state": "synced", "size": 3})).await;
    stage.operator.applies(&to_meta(BY_EMAIL).replace(": ads", ": new")).await;
    status(&stage, json!({"state": "braked", "error": "3 of 3"})).await;
    stage.operator.applies(&to_meta(BY_EMAIL)).await;
    status(&stage, json!({"state": "synced", "size": 3})).await;
    assert!(stage.operator.tries("sync confirm fans").await.unwrap_err().contains("holds no removals"));
    stage.operator.applies(&to_meta(BY_EMAIL).replace("customer.traits.fan == true", "customer.id == 'a'")).await;
    status(&stage, json!({"state": "braked", "error": "2 of 3"})).await;
    holds(&meta, "a b c").await;
    stage.operator.does("sync confirm fans").await;
    holds(&meta, "a").await;

    stage.operator.applies(&to_meta("brake: false, fields: {email: customer.traits.emial}")).await;
    holds(&meta, "").await;
    status(&stage, json!({"state": "failing", "error": "misspelt trait"})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_sync_is_previewed_and_a_resync_fills_an_emptied_list() {
    let meta = AdPlatform::start(|_, _, _| {}).await;
    let stage = start(&meta).await;
    stage.ingest(fans("stays leaves withdraws")).await;
    status(&stage, json!({"state": "synced", "size": 3})).await;
    stage.operator.does("sync pause fans").await;
    stage.ingest([fans("joins"), vec![set("leaves", &json!({"fan": false}))]].concat()).await;
    stage.ingest(vec![consent("withdraws", "denied")]).await;
    holds(&meta, "stays leaves").await;
    status(&stage, json!({"state": "paused", "pending": 2})).await;
    let preview = &output(&stage, "sync preview fans").await["lists"][0];
    assert_eq!(preview["additions"], json!({"count": 1, "examples": ["joins@example.org"]}));
    assert_eq!(preview["removals"], json!({"count": 1, "examples": ["leaves@example.org"]}));

    stage.operator.does("sync resume fans").await;
    holds(&meta, "stays joins").await;
    meta.uploads.lock().unwrap().clear();
    stage.operator.does("sync resync fans").await;
    holds(&meta, "stays joins").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_does_not_wait_for_the_next_pass_and_other_changes_count_as_lag() {
    let meta = AdPlatform::start(|_, _, _| {}).await;
    let stage = Stage::start(1, &[], &settings(&meta)).await;
    stage.ingest([fans("ada ben"), vec![set("ben", &json!({"phone": "+4915112345678"}))]].concat()).await;
    let sync = to_meta("fields: {email: customer.traits.email, phone: customer.traits.phone}");
    stage.operator.applies(&sync.replace("every: 1s", "every: 1h")).await;
    status(&stage, json!({"state": "synced", "size": 3})).await;
    assert!(meta.members().contains(&hashed("4915112345678")));
    stage.ingest([fans("late"), vec![consent("ben", "denied")]].concat()).await;
    holds(&meta, "ada").await;
    let lag = async || status(&stage, json!({"state": "syncing", "pending": 1})).await["lag_seconds"].as_u64();
    eventually("the wait counts", async || lag().await.filter(|seconds| *seconds > 0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_receipt_of_an_erasure_waits_for_a_removal_that_meta_refuses() {
    let meta = AdPlatform::with_floor(2, |_, _, _| {}).await;
    let stage = start(&meta).await;
    stage.ingest(fans("ada ben")).await;
    status(&stage, json!({"size": 2})).await;
    stage.operator.does("customer erase ada --reason asked").await;
    status(&stage, json!({"state": "failing", "error": "Delete the audience"})).await;
    let receipt = async || {
        stage.operator.does("cluster scrub --wait").await;
        output(&stage, "erasure show ada").await.to_string()
    };
    let waiting = receipt().await;
    assert!(waiting.contains("too small") && !waiting.contains("removal_time"), "{waiting}");
    health_names(&stage, "too small").await;

    stage.ingest(fans("cleo")).await;
    holds(&meta, "ben cleo").await;
    eventually("the receipt", async || receipt().await.contains("removal_time").then_some(())).await;
}
