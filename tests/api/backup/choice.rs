//! Which backup a restore takes when the nightly job has also run against the new cluster.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use tests::caller::TestCaller;

use super::{back_up, backup_path, node, refusal, run};
use crate::harness::{NodeProcess, baton};

#[tokio::test(flavor = "multi_thread")]
async fn backups_of_the_target_neither_hide_nor_displace_the_real_one() {
    let (old, backups) = node().await;
    let real = back_up(&old, &backups, &[]).await;
    let all = backups.to_str().unwrap();
    // It is configured with the id of the old cluster.
    let target = NodeProcess::start().await;
    let empty = back_up(&target, &backups, &["--keep", "1"]).await;
    let output = refusal(&target, &["restore", empty["place"].as_str().unwrap()]).await;
    assert!(output.contains("is a backup of this cluster before its restore"), "{output}");

    // This restore stops after the shards.
    let output = refusal(&target, &["restore", all, "--except-key", "typo"]).await;
    assert!(output.contains("`typo`: the backup has no API key with that name"), "{output}");
    let unfinished = back_up(&target, &backups, &["--keep", "1"]).await;
    assert_eq!([&real, &empty, &unfinished].map(|backup| backup_path(backup).exists()), [true, false, true]);

    assert_eq!(target.restore(all).await["place"], real["place"]);
    assert_eq!(run(&target, &["customer", "get", "ada"]).await.0, 0);

    let whole = back_up(&target, &backups, &["--supplement"]).await;
    assert!(
        backup_path(&whole).join("manifest.json").exists()
            && !backup_path(&whole).starts_with(backup_path(&unfinished))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_does_not_choose_between_clusters() {
    let (old, backups) = node().await;
    let real = back_up(&old, &backups, &[]).await;
    let all = backups.to_str().unwrap();
    let mut config = LocalClusterConfig::temporary(baton(), 1);
    config.shard_count = 1;
    let cluster = LocalCluster::start(config).await.unwrap();
    let other = TestCaller::new(cluster.node(1).socket());
    other.run("event send zoe --trait plan=pro").await;
    other.run(&format!("backup {all}")).await;

    let target = NodeProcess::start().await;
    let real = real["place"].as_str().unwrap();
    let output = refusal(&target, &["restore", all]).await;
    assert!(output.contains("has backups of 2 different clusters") && output.contains(real), "{output}");
    target.restore(real).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_predecessor_without_customers_is_not_mistaken_for_the_target() {
    let old = NodeProcess::start().await;
    let backups = old.sink().with_file_name("backups");
    back_up(&old, &backups, &[]).await;
    let all = backups.to_str().unwrap();
    assert!(refusal(&old, &["restore", all]).await.contains("is a backup of this cluster"));
    NodeProcess::start().await.restore(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_backup_is_the_newest_even_if_a_clock_was_ahead() {
    let (node, backups) = node().await;
    std::fs::rename(backup_path(&back_up(&node, &backups, &[]).await), backups.join("2999-01-01T00-00-00Z")).unwrap();
    let new = back_up(&node, &backups, &["--keep", "1"]).await;
    assert!(backup_path(&new).exists() && new["deleted"][0] == "2999-01-01T00-00-00Z", "{new}");
}
