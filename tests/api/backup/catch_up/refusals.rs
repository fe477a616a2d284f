//! What is refused during a catch-up, because it would have a wrong result.

use baton_wire::pb::v1 as pb;
use tests::curl::curl;

use super::{BACKUP, DOCUMENTS, EARLY_FAILURE, RESTORE, at, backups, known, node, release, restore, restored, sent};
use crate::backup::{back_up, refusal, run};
use crate::harness::{accepted, apply, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_command_about_a_customer_waits_for_the_end() {
    let old = node(1, BACKUP).await;
    let new = node(1, RESTORE).await;
    let steps = "[{id: ask, approval: {who: care, timeout: 3d}}, {id: tell, message: {channel: app, template: hello}}]";
    let refund =
        format!("{{kind: Journey, id: refund, category: transactional, entry: {{event: Asked}}, steps: {steps}}}");
    apply(&old, &format!("{DOCUMENTS}---\n{refund}")).await;
    accepted(old.connection(), vec![known("ada", "09:00"), at("09:00", "ada", "Asked")]).await;
    back_up(&old, &backups(&old), &[]).await;
    restore(&old, &new).await;

    let listed = run(&new, &["approval", "list"]).await.1;
    let approve = ["approval", "approve", "ada", listed["approvals"][0]["id"].as_str().unwrap()];
    for words in [&approve[..], &["customer", "pause", "ada", "--reason", "careful"], &["customer", "resume", "ada"]] {
        let error = refusal(&new, words).await;
        assert!(error.contains("try again when the catch-up has finished"), "{words:?}: {error}");
    }
    release(&new, "2026-01-01T11:00:00Z").await;
    assert_eq!(run(&new, &approve).await.0, 0);
    eventually("it is sent", async || (sent(&new) == ["ada: Hello"]).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_backup_is_taken_while_stored_events_are_applied() {
    let (_old, new) = restored(&[]).await;
    // Each event of one customer takes a commit of its own.
    for batch in 0..500 {
        let event = |number| pb::Event { message_id: format!("{batch}-{number}"), ..at("10:00", "ada", "Looked") };
        accepted(new.connection(), (0..10).map(event).collect()).await;
    }
    let _finishing = new.spawn_command(&["cluster", "release", "--failed-at", EARLY_FAILURE, "--yes"]);
    let is_applying =
        async || run(&new, &["cluster", "health"]).await.1.to_string().contains("applying the events of the catch-up");
    eventually("a shard is applying", async || is_applying().await.then_some(())).await;
    let error = refusal(&new, &["backup", backups(&new).to_str().unwrap()]).await;
    assert!(error.contains("applying the events of a catch-up"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_console_does_not_finish_it() {
    let (_old, new) = restored(&[]).await;
    let url = |page: &str| format!("http://{}/console/{page}", new.http());
    let page = curl(&[&url("cluster")], &[]).await.body;
    assert!(page.contains("release --failed-at"), "{page}");

    let token = page.split_once("name=\"token\" value=\"").unwrap().1.split('"').next().unwrap();
    let form = format!("id=everything&token={token}");
    curl(&[&url("release"), "--data", &form], &[]).await;
    assert_eq!(run(&new, &["cluster", "catch-up"]).await.0, 0);
}
