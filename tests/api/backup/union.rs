//! A restore joins the opt-outs, erasures and revoked keys of every copy, and the archives look after themselves.

use std::fs;
use std::path::Path;

use serde_json::json;
use tests::waiting::now;

use super::archive::{archiving, empty, files, operator};
use super::encryption::RECIPIENTS;
use super::{back_up, refusal, run, visit};
use crate::harness::{NodeProcess, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn an_old_backup_leads_to_the_archives_of_its_successors_even_after_its_own_has_expired() {
    let directory = tempfile::tempdir().unwrap();
    let [backups, first, second, third, moved] =
        ["backups", "first", "second", "third", "moved"].map(|name| directory.path().join(name));
    let mut node = archiving(&first, "").await;
    for (number, name) in (1..).zip(["ada", "ben", "cleo"]) {
        visit(&node, name, number).await;
        operator(&node).run(&format!("key create {name} --role ingest")).await;
    }
    back_up(&node, &backups, &[]).await;

    // Each of two clusters learns something of its own, and is then lost.
    let mut archives = Vec::new();
    for (name, location, settings) in [("ada", &second, "keep_days = 0"), ("ben", &third, "")] {
        for command in
            ["suppression add NAME@example.org --reason asked", "customer erase NAME --reason asked", "key revoke NAME"]
        {
            operator(&node).run(&command.replace("NAME", name)).await;
        }
        let archive = operator(&node).until_archived().await;
        node.kill().await;
        node = empty(location, settings).await;
        operator(&node).run(&format!("restore {archive}")).await;
        operator(&node).release().await;
        archives.push(archive);
        let has_expired =
            async || ["base", "log"].iter().all(|data| !Path::new(&archives[0]).join(data).exists()).then_some(());
        eventually("the first archive has expired", has_expired).await;
    }
    eventually("the second archive names the third", async || names_successor(&archives[1], &third).then_some(()))
        .await;
    operator(&node).run("suppression add cleo@example.org --reason asked").await;
    let newest = operator(&node).until_archived().await;
    node.kill().await;
    assert!(!files(archives[1].as_ref(), ".rows").is_empty());

    let new = NodeProcess::start().await;
    assert!(refusal(&new, &["restore", &archives[0]]).await.contains("has expired"));
    fs::rename(&third, &moved).unwrap();
    let restore = ["restore", backups.to_str().unwrap()];
    let error = refusal(&new, &restore).await;
    assert!(error.contains(&newest) && error.contains("--skip-unreadable-erasures"), "{error}");
    let restored = run(&new, &[&restore[..], &["--erasures", moved.to_str().unwrap()]].concat()).await.1;
    assert_eq!((&restored["erased"], &restored["keys"]), (&json!(2), &json!({"cleo": "cleo"})));
    let listed = operator(&new).run("suppression list").await;
    assert!(["ada", "ben", "cleo"].iter().all(|name| listed.contains(&format!("{name}@example.org"))), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_restore_replaces_no_archive_and_a_second_release_needs_force() {
    let directory = tempfile::tempdir().unwrap();
    let [backups, location] = ["backups", "archive"].map(|name| directory.path().join(name));
    let mut old = archiving(&location, "").await;
    back_up(&old, &backups, &[]).await;
    visit(&old, "ada", 1).await;
    operator(&old).run("key create leaked --role ingest").await;
    let archive = operator(&old).until_archived().await;
    old.kill().await;

    let mut abandoned = empty(&location, "").await;
    let output = operator(&abandoned).run(&format!("restore {}", backups.display())).await;
    let has_more = format!("{archive} has the customers and events up to");
    assert!(output.contains(&has_more) && output.contains("restored API keys: leaked"), "{output}");
    operator(&abandoned).run("key revoke leaked").await;
    let of_abandoned = operator(&abandoned).until_archived().await;
    abandoned.kill().await;

    let (first, second) = tokio::join!(NodeProcess::start(), NodeProcess::start());
    let error = refusal(&first, &["restore", location.to_str().unwrap()]).await;
    assert!(error.contains(&archive) && error.contains("was waiting for its release"), "{error}");
    assert_eq!(run(&first, &["restore", &archive]).await.1["keys"], json!({}));
    let output = operator(&second).run(&format!("restore {of_abandoned}")).await;
    assert!(output.contains(&has_more), "{output}");
    operator(&first).release().await;
    assert_eq!(run(&first, &["customer", "get", "ada"]).await.0, 0);
    let error = refusal(&second, &["cluster", "release", "--failed-at", &now().to_string(), "--yes"]).await;
    assert!(error.contains("has already replaced"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_the_restore_has_skipped_needs_force_and_never_expires() {
    let directory = tempfile::tempdir().unwrap();
    let [backups, location] = ["backups", "archive"].map(|name| directory.path().join(name));
    let mut old = archiving(&location, &format!("recipients = ['{}']", RECIPIENTS[0])).await;
    back_up(&old, &backups, &[]).await;
    let archive = operator(&old).until_archived().await;
    old.kill().await;

    let new = empty(&location, "keep_days = 0").await;
    let restore = ["restore", backups.to_str().unwrap(), "--skip-unreadable-erasures"];
    let error = refusal(&new, &restore[..2]).await;
    assert!(error.contains(&archive) && error.contains("--identity"), "{error}");
    assert_eq!(run(&new, &restore).await.0, 0);
    let release = format!("cluster release --failed-at {} --yes", now());
    assert!(operator(&new).try_run(&release).await.unwrap_err().contains("the restore has skipped"));
    operator(&new).run(&format!("{release} --force")).await;

    let warns =
        async || operator(&new).try_run("cluster health").await.ok().filter(|it| it.contains("does not expire"));
    eventually("health names the archive", warns).await;
    // By now, an archive that was read would have expired.
    for _ in 0..3 {
        operator(&new).until_archived().await;
    }
    assert_eq!(run(&new, &["backup", "verify", &archive]).await.0, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_base_with_a_missing_file_is_written_again() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = archiving(directory.path(), "").await;
    let archive = operator(&node).until_archived().await;
    node.kill().await;
    fs::remove_file(&files(&Path::new(&archive).join("base"), ".rows")[0]).unwrap();
    let verify = ["backup", "verify", &archive];
    assert_eq!(run(&node, &verify).await.0, 7);

    node.start_again().await;
    eventually("the archive is intact", async || (run(&node, &verify).await.0 == 0).then_some(())).await;
    eventually("the cluster is healthy", async || operator(&node).try_run("cluster health").await.ok()).await;
}

fn names_successor(archive: &str, location: &Path) -> bool {
    let address = location.join("archive-").display().to_string();
    let marks = ["successor-1.json", "successor-2.json"].map(|name| fs::read_to_string(Path::new(archive).join(name)));
    marks.iter().flatten().any(|mark| mark.contains(&address))
}
