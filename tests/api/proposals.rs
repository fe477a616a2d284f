//! A proposal needs a second person, publishes exactly what it shows, and outlasts crashes and restores.

use std::path::Path;
use std::process::Command;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{baton, eventually, start_secured, track};
use crate::statistics::{StatsFixture, columns};

const PUBLISHED: &str = "# The shop.
{kind: Channel, id: app, type: inbox}
---
# What we say.
kind: Template
id: hello
text: Hello
---
kind: Journey
id: offer
category: service
entry: {event: Looked}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: tell, message: {channel: app, template: hello}}
";

const CHANGED: &str = "kind: Journey
id: offer
category: service
entry: {event: Looked}
running: {policy: follow}
steps:
  - {id: wait, delay: {for: 2d}}
  - {id: tell, message: {channel: app, template: bye}}
---
{kind: Template, id: bye, text: Bye}";

async fn propose(caller: &TestCaller, documents: &str) -> Result<Value, String> {
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(&file, documents).unwrap();
    let words = format!("proposal create {} --title =Later --reason Patience -o json", file.path().display());
    caller.try_run(&words).await.map(|printed| printed.parse().unwrap())
}

fn shell(directory: &Path, caller: &TestCaller, script: &str) {
    let mut shell = Command::new("sh");
    shell
        .args(["-e", "-c", script])
        .current_dir(directory)
        .env("BATON", baton())
        .env("BATON_ENDPOINT", &caller.endpoint);
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_person_approves_it_and_its_patch_gives_the_same_files() {
    for line_end in ["\n", "\r\n"] {
        let shop = StatsFixture::open(1, "").await;
        let directory = tempfile::tempdir().unwrap();
        let caller = &shop.caller;
        let directory = directory.path();
        std::fs::write(directory.join("shop.yaml"), PUBLISHED.replace('\n', line_end)).unwrap();
        shell(directory, caller, "git init -q; $BATON apply shop.yaml");
        shop.ingest([track("ada", "looked", "Looked", &json!({}))]).await;

        let made = propose(caller, &CHANGED.replace('\n', line_end)).await.unwrap();
        assert_eq!(propose(caller, &CHANGED.replace('\n', line_end)).await.unwrap()["number"], 1, "a retry adds none");
        assert_eq!(columns(&made["details"]["preview"]["journeys"], &["journey", "move"]), json!([["offer", 1]]));
        assert!(caller.try_run("get template bye").await.is_err());
        assert!(caller.try_run("proposal approve 1").await.unwrap_err().contains("ask another person"));
        for _ in 0..2 {
            assert!(caller.run("proposal approve 1 --by ben").await.starts_with("published as version 3"));
        }
        assert!(
            caller.try_run("proposal reject 1 --comment no").await.unwrap_err().contains("already approved by ben")
        );
        assert!(caller.run("cluster audit").await.contains("proposal approve 1"));
        assert!(caller.run("proposal show 1").await.contains("Since its approval:"));
        assert!(caller.run("proposal list --csv").await.contains("\n1,approved,'=Later,ada,"));
        let twin = format!("---\n{}---\n", PUBLISHED.rsplit("---\n").next().unwrap().replace("id: offer", "id: twin"));
        std::fs::write(directory.join("shop.yaml"), format!("{twin}{PUBLISHED}").replace('\n', line_end)).unwrap();
        shell(directory, caller, "$BATON proposal show 1 --patch | git apply --unidiff-zero");
        let applied = shop.json(&format!("apply {}", directory.display())).await;
        assert_eq!(applied["changed"].to_string().matches("Journey/").count(), 1, "only the twin is new: {applied}");
        assert!(caller.run("get journey twin").await.contains("for: 1d"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_or_invalid_proposal_is_refused() {
    let mut shop = StatsFixture::open(3, "").await;
    shop.caller.apply(PUBLISHED).await;
    let caller = TestCaller::new(shop.cluster.endpoints().join(","));
    for (documents, output) in [(PUBLISHED, "published as they are"), (&CHANGED.replace("id: bye", "id: by"), "`bye`")]
    {
        let refusal = propose(&caller, documents).await.unwrap_err();
        assert!(refusal.contains(output), "{refusal}");
    }
    let large = format!("{CHANGED}\n# {}\n", "x".repeat(130 * 1024));
    assert!(propose(&caller, &large).await.unwrap_err().contains("128 KiB"));
    for documents in [CHANGED, &CHANGED.replace("2d", "3d"), "{kind: Template, id: note, text: Another}"] {
        propose(&caller, documents).await.unwrap();
    }
    assert_eq!(shop.json("proposal show 1").await["details"]["competing"], json!([2]));
    assert!(caller.try_run("proposal reject 2").await.unwrap_err().contains("comment: is required"));
    caller.run("proposal approve 1 --by ben").await;
    caller.run("delete template note").await;

    let backups = tempfile::tempdir().unwrap();
    caller.run(&format!("backup {}", backups.path().display())).await;
    let mut config = LocalClusterConfig::new(baton(), 1);
    // With the real clock, the daily review would add a note about a trigger that has been silent for years.
    let settings = "clock.test_start = '2024-01-01T18:10:00Z'\ncluster.fallback_time_zone = 'Asia/Kolkata'";
    config.every_node.settings = settings.parse().unwrap();
    let restored = LocalCluster::start(config).await.unwrap();
    let successor = TestCaller::new(restored.node(1).endpoint());
    successor.restore(backups.path().to_str().unwrap()).await;
    shop.cluster.node_mut(1).kill().await.unwrap();
    for caller in [caller, successor] {
        let listed: Value =
            eventually("a leader", async || caller.try_run("proposal list -o json").await.ok()).await.parse().unwrap();
        assert_eq!(columns(&listed["proposals"], &["state"]), json!([["outdated"], ["outdated"], ["approved"]]));
        for number in [2, 3] {
            let refusal = caller.try_run(&format!("proposal approve {number} --by ben")).await.unwrap_err();
            assert!(refusal.contains("it is outdated"), "{refusal}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_from_before_a_deletion_does_not_undo_it() {
    let shop = StatsFixture::empty(1).await;
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    let caller = &shop.caller;
    let path = file.path().display();
    std::fs::write(&file, CHANGED).unwrap();
    caller.apply(PUBLISHED).await;
    propose(caller, CHANGED).await.unwrap();
    caller.run("delete journey offer").await;
    assert!(caller.try_run("proposal approve 1 --by ben").await.unwrap_err().contains("it is outdated"));
    for verb in ["apply", "proposal create --title Later --reason Patience"] {
        let refusal = caller.try_run(&format!("{verb} {path} --edited 1")).await.unwrap_err();
        assert!(refusal.contains("`Journey/offer` was changed in version 2"), "{refusal}");
    }
    caller.run(&format!("apply {path} --edited 2")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_is_one_person_and_a_proposer_sees_no_customer() {
    let (_cluster, admin) = start_secured("").await;
    admin.apply(PUBLISHED).await;
    admin.client().ingest(vec![track("cleo", "looked", "Looked", &json!({}))]).await;
    let author = admin.with_key("create mara --role author").await;
    let assistant = admin.with_key("create assistant --role proposer").await;
    propose(&author, CHANGED).await.unwrap();
    assert!(author.try_run("proposal approve 1 --by ben").await.unwrap_err().contains("made by key mara, too"));
    assert_eq!(propose(&assistant, CHANGED).await.unwrap()["author"], "ada (key assistant)");
    for words in ["proposal approve 1", "customer get cleo", "journey simulate cleo"] {
        let refusal = assistant.try_run(words).await.unwrap_err();
        assert!(refusal.contains("requires the role"), "{words}: {refusal}");
    }
    let stats = "journey stats offer --by step -o json";
    assert!(author.run(stats).await.contains("cleo") && !assistant.run(stats).await.contains("cleo"));
    author.run("proposal approve 2").await;
}
