//! An archive in a directory: what it restores, and what happens when it is damaged, unreachable or shared.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::waiting::now;

use super::encryption::{IDENTITIES, RECIPIENTS};
use super::{DOCUMENTS, mode, refusal, run, visit};
use crate::harness::{FILE_SINK, NodeProcess, apply, eventually, read_timeline, result, track};

#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_archive_brings_settings_keys_and_names_to_an_empty_node() {
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().to_str().unwrap();
    let encrypted = format!("recipients = ['{}']", RECIPIENTS[0]);
    let mut old = archiving(directory.path(), &encrypted).await;
    for command in [
        "cluster settings --history-days 99 --silent-days 700 --erase-days 3 --merge paused --merge-blocked-ids kiosk",
        "key create leaked --role ingest",
        "key create nightly --role backup",
        "key revoke leaked",
        "cluster kill-switch --everything --reason incident",
    ] {
        operator(&old).run(command).await;
    }
    visit(&old, "ada", 1).await;
    // This stores the counted names.
    super::back_up(&old, &old.sink().with_file_name("backups"), &[]).await;
    let archive = operator(&old).until_archived().await;
    assert_eq!(mode(archive.as_ref()), 0o700);
    assert!(
        files(archive.as_ref(), "")
            .iter()
            .all(|file| !String::from_utf8_lossy(&fs::read(file).unwrap()).contains("kiosk"))
    );

    let new = empty(directory.path(), &encrypted).await;
    assert!(
        format!("{:?}", result(new.connection(), track("ben", "early", "Visited", &json!({}))).await)
            .contains("no_documents")
    );
    assert!(refusal(&new, &["restore", location]).await.contains("--identity"));
    let identity = new.sink().with_file_name("identity.txt");
    fs::write(&identity, IDENTITIES[0]).unwrap();
    assert_eq!(
        run(&new, &["restore", location, "--identity", identity.to_str().unwrap()]).await.1["keys"],
        json!({"nightly": "nightly"})
    );
    assert_eq!(run(&new, &["cluster", "settings"]).await, run(&old, &["cluster", "settings"]).await);
    assert!(operator(&new).run("event names").await.contains("Visited"));
    assert_eq!(visits(&new).await, 1);

    operator(&new).until_archived().await;
    visit(&old, "ada", 2).await;
    operator(&old).until_archived().await;
    old.kill().await;
    let release = format!("cluster release --failed-at {}", now());
    assert!(operator(&new).run(&release).await.contains("has grown since the restore"));
    assert!(operator(&new).try_run(&format!("{release} --yes")).await.unwrap_err().contains("--force"));
    operator(&new).run(&format!("{release} --yes --force")).await;
    assert!(operator(&new).run("cluster kill-switch").await.contains("incident"));
    assert_ne!(operator(&new).until_archived().await, archive);
    let warning = format!("the archive {archive} has later data");
    let warns = async || operator(&new).try_run("cluster health").await.ok().filter(|text| text.contains(&warning));
    eventually("health says what the forced release has left out", warns).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_is_named_and_later_opt_outs_are_still_restored() {
    let directory = tempfile::tempdir().unwrap();
    let mut old = archiving(directory.path(), "").await;
    visit(&old, "ada", 1).await;
    visit(&old, "ben", 1).await;
    let archive = operator(&old).until_archived().await;
    operator(&old).run("key create leaked --role ingest").await;
    operator(&old).until_archived().await;
    let manifest = files(archive.as_ref(), ".json").pop().unwrap();
    visit(&old, "ada", 2).await;
    result(
        old.connection(),
        track("cleo", "no", "Subscription Changed", &json!({"topic": "*", "status": "unsubscribed"})),
    )
    .await;
    for command in
        ["suppression add ada@example.org --reason asked", "customer erase ben --reason asked", "key revoke leaked"]
    {
        operator(&old).run(command).await;
    }
    operator(&old).until_archived().await;
    old.kill().await;

    let new = NodeProcess::start_gated(FILE_SINK).await;
    let [log, other] = files(archive.as_ref(), ".rows").last_chunk().cloned().unwrap();
    for file in [&log, &manifest] {
        let intact = fs::read(file).unwrap();
        for content in [Some(intact[..intact.len() / 2].to_vec()), Some(fs::read(&other).unwrap()), None] {
            content.map_or_else(|| fs::remove_file(file), |content| fs::write(file, content)).unwrap();
            let (code, verified) = run(&new, &["backup", "verify", &archive]).await;
            let name = file.to_str().unwrap();
            assert!(code == 7 && verified["damaged"][0].as_str().unwrap().contains(name), "{verified}");
            let error = refusal(&new, &["restore", &archive]).await;
            assert!(
                error.contains(name) && error.contains(&verified["restorable_time"].as_str().unwrap()[..19]),
                "{error}"
            );
        }
        fs::write(file, intact).unwrap();
    }
    fs::remove_file(manifest).unwrap();
    let restored = run(&new, &["restore", &archive, "--skip-damaged"]).await.1;
    assert_eq!((&restored["erased"], &restored["keys"], visits(&new).await), (&json!(1), &json!({}), 1));
    assert!(operator(&new).run("suppression list").await.contains("ada@example.org"));
    operator(&new).release().await;
    assert!(read_timeline(new.connection(), "cleo").await.message_ids().eq(["no"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrub_overrides_an_unreachable_archive_and_the_gap_gets_a_base() {
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().join("mount");
    let old = archiving(&location, "keep_days = 0").await;
    visit(&old, "ben", 1).await;
    let archive = operator(&old).until_archived().await;
    let bases = || files(&Path::new(&archive).join("base"), ".rows");
    let first_bases = bases();
    let unmounted = directory.path().join("unmounted");
    while_paused(&old, || fs::rename(&location, &unmounted).and_then(|()| fs::write(&location, "")));
    visit(&old, "ada", 1).await;
    operator(&old).run("customer erase ben --reason asked").await;
    operator(&old).run("cluster scrub --wait=120s").await;
    let health: Value = run(&old, &["cluster", "health"]).await.1;
    assert!(
        health["findings"].to_string().contains("archive") && health["archive"]["age_seconds"].as_u64() > Some(10),
        "{health}"
    );
    assert!(!operator(&old).get(old.http(), "/metrics").await.1.contains("baton_archive_age_seconds 0"));

    while_paused(&old, || fs::remove_file(&location).and_then(|()| fs::rename(&unmounted, &location)));
    assert_eq!(operator(&old).until_archived().await, archive);
    assert!(old.log().contains("purged before it was archived"));
    let new = NodeProcess::start_gated(FILE_SINK).await;
    operator(&old).run("cluster archive --new-base").await;
    eventually("the first bases expire", async || first_bases.iter().all(|base| !base.exists()).then_some(())).await;
    drop(old);
    operator(&new).restore(&archive).await;
    assert_eq!(visits(&new).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_restore_takes_the_successor() {
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().display();
    let mut node = archiving(directory.path(), "").await;
    for number in 1..=2 {
        visit(&node, "ada", number).await;
        operator(&node).until_archived().await;
        node.kill().await;
        node = empty(directory.path(), "").await;
        operator(&node).run(&format!("restore {location}")).await;
        operator(&node).release().await;
    }
    operator(&node).until_archived().await;
    let backups = tempfile::tempdir().unwrap();
    super::back_up(&node, backups.path(), &[]).await;
    node.kill().await;
    node = empty(directory.path(), "").await;
    operator(&node).restore(backups.path().to_str().unwrap()).await;
    assert_eq!(visits(&node).await, 2);
    let current = operator(&node).until_archived().await;
    let listed = run(&node, &["backup", "list", &location.to_string()]).await.1;
    assert_eq!([0, 1, 2, 3].map(|index| &listed["archives"][index]["current"]), [true, false, false, false]);
    assert_eq!(run(&node, &["backup", "verify", &location.to_string()]).await.1["place"], current);
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_reads_the_archive_beside_a_backup() {
    let directory = tempfile::tempdir().unwrap();
    let node = archiving(directory.path(), "").await;
    super::back_up(&node, directory.path(), &[]).await;
    let verify = ["backup", "verify", directory.path().to_str().unwrap()];
    assert_eq!(run(&node, &verify).await.0, 0);
    let archive = operator(&node).until_archived().await;
    fs::remove_file(&files(&Path::new(&archive).join("base"), ".rows")[0]).unwrap();
    let (code, verified) = run(&node, &verify).await;
    assert_eq!((code, &verified["place"]), (7, &json!(archive)));

    fs::write(Path::new(verified["results"][0]["place"].as_str().unwrap()).join("manifest.json"), "{").unwrap();
    let (code, verified) = run(&node, &verify).await;
    let damaged = [0, 1].map(|index| verified["results"][index]["damaged"].to_string());
    assert!(code == 7 && damaged[0].contains("manifest.json") && damaged[1].contains(".rows"), "{verified}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_location_that_has_disappeared_is_reported_and_only_an_operator_begins_another_archive() {
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().join("mount/archive");
    let mut node = archiving(&location, "").await;
    let first = operator(&node).until_archived().await;
    node.stop().await;
    fs::remove_dir_all(directory.path().join("mount")).unwrap();
    node.start_again().await;
    visit(&node, "ada", 1).await;
    let is_reported = async || {
        operator(&node).try_run("cluster health").await.err().filter(|health| health.contains("has disappeared"))
    };
    eventually("health reports it", is_reported).await;
    assert!(!directory.path().join("mount").exists());

    operator(&node).run("cluster archive --new-base").await;
    assert_ne!(operator(&node).until_archived().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_archive_writes_rarely_and_its_moment_still_advances() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = archiving(directory.path(), "").await;
    let written = || files(directory.path(), "").len();
    eventually("five rounds in a row write nothing", async || {
        let before = written();
        for _ in 0..5 {
            operator(&node).until_archived().await;
        }
        (written() == before).then_some(())
    })
    .await;
    visit(&node, "ada", 1).await;
    let archive = operator(&node).until_archived().await;
    node.kill().await;
    let new = NodeProcess::start_gated(FILE_SINK).await;
    operator(&new).restore(&archive).await;
    assert_eq!(visits(&new).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_cluster_begins_its_own_archive() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = archiving(directory.path(), "").await;
    node.stop().await;
    let copy = NodeProcess::directory();
    let mut command = std::process::Command::new("cp");
    command.arg("-a").args(["data", "node.toml"].map(|name| node.sink().with_file_name(name))).arg(copy.path());
    assert!(command.status().unwrap().success());
    node.start_again().await;
    visit(&node, "ada", 1).await;
    let archive = operator(&node).until_archived().await;
    let copy = NodeProcess::open_gated(copy).await;
    visit(&copy, "ben", 1).await;
    assert_ne!(operator(&copy).until_archived().await, archive);
    assert_eq!(operator(&node).until_archived().await, archive);
    assert_eq!(run(&node, &["backup", "verify", &archive]).await.0, 0);

    let health = async || operator(&copy).try_run("cluster health").await;
    let advice = format!("run `baton restore {archive}` on a new cluster");
    let names_the_archive = async || health().await.err().filter(|text| text.contains(&advice));
    eventually("health says what the copy lacks", names_the_archive).await;
    visit(&node, "ada", 2).await;
    let is_unhealthy = async || health().await.err().filter(|text| text.contains("stop one of the two"));
    eventually("health says that both clusters run", is_unhealthy).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_archive_is_not_ahead_of_a_backup_of_survivors() {
    let directory = tempfile::tempdir().unwrap();
    let mut old = archiving(directory.path(), "").await;
    visit(&old, "ada", 1).await;
    operator(&old).until_archived().await;
    let survivors = old.sink().with_file_name("survivors").display().to_string();
    let id = run(&old, &["cluster", "status"]).await.1["id"].take();
    operator(&old).run(&format!("backup {survivors} --survivors-of {}", id.as_str().unwrap())).await;
    old.kill().await;

    let new = empty(directory.path(), "").await;
    operator(&new).run(&format!("restore {survivors}")).await;
    let released = operator(&new).release().await;
    assert!(!released.contains("has grown"), "{released}");
    operator(&new).until_archived().await;
    let health = eventually("it is healthy", async || operator(&new).try_run("cluster health").await.ok()).await;
    assert!(!health.contains("later data"), "{health}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_role_takes_a_backup_that_can_be_restored() {
    let directory = tempfile::tempdir().unwrap();
    let backups = directory.path().to_str().unwrap();
    let (_cluster, admin) = crate::harness::start_secured_and_gated("").await;
    admin.apply(DOCUMENTS).await;
    let job = admin.with_key("create nightly --role backup").await;
    job.run(&format!("backup {backups}")).await;
    job.run(&format!("backup {backups} --supplement")).await;
    assert!(job.try_run("key list").await.is_err());
    let restored = NodeProcess::start_gated(FILE_SINK).await.restore(backups).await;
    assert_eq!(restored["keys"]["nightly"], "nightly", "{restored}");
}

pub(super) async fn empty(location: &Path, settings: &str) -> NodeProcess {
    NodeProcess::start_gated(&format!(
        "{FILE_SINK}\n[archive]\nlocation = '{}'\ninterval_seconds = 1\n{settings}",
        location.display()
    ))
    .await
}

/// A node whose archive has its first base, so that all further changes are in the log.
pub(super) async fn archiving(location: &Path, settings: &str) -> NodeProcess {
    let node = empty(location, settings).await;
    apply(&node, DOCUMENTS).await;
    operator(&node).until_archived().await;
    node
}

pub(super) fn operator(node: &NodeProcess) -> TestCaller {
    TestCaller::new(format!("unix:{}", node.sink().with_file_name("data/admin.sock").display()))
}

async fn visits(node: &NodeProcess) -> usize {
    read_timeline(node.connection(), "ada").await.message_ids().count()
}

/// Changes the location in one step, as the node sees it.
fn while_paused(node: &NodeProcess, change: impl FnOnce() -> std::io::Result<()>) {
    signal(node, "STOP");
    change().unwrap();
    signal(node, "CONT");
}

pub(super) fn signal(node: &NodeProcess, name: &str) {
    let command = format!("kill -{name} {}", node.process_id());
    assert!(std::process::Command::new("sh").args(["-c", &command]).status().unwrap().success());
}

/// The complete files below a directory whose names have that ending, in order.
pub(super) fn files(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> =
        paths.flat_map(|path| if path.is_dir() { files(&path, ending) } else { vec![path] }).collect();
    all.retain(|path| path.to_str().is_some_and(|name| name.ends_with(ending) && !name.contains('#')));
    all.sort();
    all
}
