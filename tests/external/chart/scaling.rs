//! Upgrades that change `replicas`. The tests do Helm's part: they run the job of the hook, and delete the volumes that
//! the other hooks name.

use std::fs;
use std::path::Path;
use std::time::Duration;

use baton_local_cluster::get;
use serde_json::{Value, json};
use tests::waiting::eventually;
use tokio::time::sleep;

use super::pods::{HelmRelease, address, items, text};
use super::{node, render, selects, socket, start, try_upgrade, until_healthy};
use crate::Skipped;
use crate::shell::{require, run};

/// The job runs beside the pods 0 to 4.
const JOB: u8 = 5;

pub(crate) async fn it_scales_out_and_in() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    require(directory.path(), "unshare --map-root-user --mount true").await?;
    let mut release = render(directory.path()).await?;
    let mut first = [0, 1, 2].map(|ordinal| start(&release, ordinal));
    until_healthy(&release).await;
    socket(&release).apply("{kind: Topic, id: news, default: subscribed}").await;

    scale(&mut release, 3, 5).await.unwrap();
    let added = [3, 4].map(|ordinal| start(&release, ordinal));
    until_members(&release, 5).await;
    socket(&release).run("cluster move 0 --from 2 --to 4 --wait").await;
    socket(&release).run("cluster move 1 --from 3 --to 5 --wait").await;

    // One of these replicas can return only to the third pod.
    first[2].kill().await.unwrap();
    let is_missed = async || {
        let refusal = socket(&release).try_run("cluster decommission 4 5 --dry-run").await.err()?;
        refusal.contains("nowhere to go").then_some(())
    };
    eventually("the cluster misses the third pod", is_missed).await;
    let refusal = scale(&mut release, 5, 3).await.unwrap_err();
    assert!(refusal.contains("nowhere to go"), "{refusal}");
    first[2] = start(&release, 2);
    until_members(&release, 5).await;

    // The second attempt finds one of its pods removed, and the third finds both.
    for (replicas, members) in [(4, 4), (3, 3), (3, 3)] {
        scale(&mut release, 5, replicas).await.unwrap();
        assert_eq!(items(&status(&release).await["nodes"]).count(), members);
    }
    for mut pod in added {
        pod.kill().await.unwrap();
    }
    for claim in hooks(&release.objects, "post-upgrade") {
        fs::remove_dir_all(release.root(claim.strip_prefix("data-baton-").unwrap().parse().unwrap())).unwrap();
    }
    until_healthy(&release).await;
    scale(&mut release, 3, 4).await.unwrap();
    let _added = start(&release, 3);
    until_members(&release, 4).await;

    // While a later pod has data, the first three must not initialise another cluster.
    for (ordinal, pod) in (0..).zip(&mut first) {
        pod.kill().await.unwrap();
        fs::remove_dir_all(release.root(ordinal)).unwrap();
    }
    let _first = [0, 1, 2].map(|ordinal| start(&release, ordinal));
    for ordinal in 0..3 {
        eventually("the pod has started", async || get((address(ordinal), 7402).into(), "/livez").await.ok()).await;
    }
    sleep(Duration::from_secs(3)).await;
    assert!(!release.root(0).join("var/lib/baton/node.json").exists());
    Ok("it went from three nodes to five, three and four".to_owned())
}

/// Needs the Python libraries in `directory`.
pub(super) async fn hooks_follow_the_replicas(directory: &Path) {
    let running = existing(5);
    let with = |name: &str, object: Value| {
        let mut existing = running.clone();
        existing[name] = object;
        existing
    };
    let stopped = with("baton", json!({"spec": {"replicas": 0}}));
    let old_claim = with("data-baton-5", json!({"kind": "PersistentVolumeClaim"}));
    for (existing, values, expected) in [
        (&running, "replicas=5", Ok("")),
        (&running, "replicas=9", Ok("")),
        (&running, "replicas=3", Ok("data-baton-3 data-baton-4")),
        (&running, "replicas=4,repairRevision=1", Ok("data-baton-4")),
        (&running, "replicas=4,decommissionKey=shop", Err("decommissionKey is `shop`")),
        (&running, "replicas=4,decommissionKey=nobody", Err("decommissionKey is `nobody`")),
        (&stopped, "replicas=5", Ok("")),
        (&stopped, "replicas=4", Ok("data-baton-4")),
        (&old_claim, "replicas=5", Ok("")),
        (&old_claim, "replicas=6", Err("the claim data-baton-5 is left")),
        (&old_claim, "replicas=6,repairRevision=1", Ok("")),
    ] {
        match (try_upgrade(directory, existing, values).await, expected) {
            (Ok(objects), Ok(claims)) => {
                assert_eq!(hooks(&objects, "post-upgrade").join(" "), claims, "{values}");
                assert_eq!(hooks(&objects, "pre-upgrade").is_empty(), claims.is_empty(), "{values}");
            }
            (Err(error), Err(reason)) => assert!(error.contains(reason), "{values}: {error}"),
            (outcome, _) => panic!("{values}: expected {expected:?}, got {:?}", outcome.err()),
        }
    }

    let render = async |values| {
        let objects = try_upgrade(directory, &running, values).await.unwrap();
        HelmRelease { directory: directory.to_owned(), objects, image: None }
    };
    let larger = render("replicas=9").await;
    let smaller = render("replicas=3").await;
    assert_eq!(node(&larger), node(&smaller));
    let validate = "venv/bin/kubernetes-validate --strict --kubernetes-version 1.36 upgrade.yaml";
    assert!(run(directory, validate).await.contains("passed for resource job/baton-decommission"));
    let callers = &smaller.object("NetworkPolicy", "baton")["spec"]["ingress"][1]["from"][0]["podSelector"];
    assert!(selects(&callers["matchLabels"], job(&smaller)));
    assert!(!selects(&smaller.object("Service", "baton")["spec"]["selector"], job(&smaller)));
}

/// Upgrades the release except for its Secrets, and runs the job of a scale-in. Returns the job's errors if it fails.
pub(super) async fn scale(release: &mut HelmRelease, from: u8, to: u8) -> Result<(), String> {
    let upgraded = try_upgrade(&release.directory, &existing(from), &format!("replicas={to}")).await.unwrap();
    release.objects.retain(|object| object["kind"] == "Secret");
    release.objects.extend(upgraded.into_iter().filter(|object| object["kind"] != "Secret"));
    if to >= from {
        return Ok(());
    }
    let output = release.command(job(release), JOB).output().await.unwrap();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

/// The objects of a release whose pods are all ready.
fn existing(replicas: u8) -> Value {
    let seeds = vec!["pod:7401"; replicas.into()].join(",");
    let mut objects = json!({"baton": {"spec": {"replicas": replicas}}, "baton-seeds": {"data": {"seeds": seeds}}});
    for ordinal in 0..replicas {
        objects[format!("baton-{ordinal}")] = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        objects[format!("data-baton-{ordinal}")] = json!({"kind": "PersistentVolumeClaim"});
    }
    objects
}

/// The names of the objects that Helm applies at this point of an upgrade.
fn hooks<'o>(objects: &'o [Value], point: &str) -> Vec<&'o str> {
    let hooks = objects.iter().filter(|object| object["metadata"]["annotations"]["helm.sh/hook"] == point);
    hooks.map(|object| text(&object["metadata"]["name"])).collect()
}

fn job(release: &HelmRelease) -> &Value {
    &release.object("Job", "baton-decommission")["spec"]["template"]
}

async fn status(release: &HelmRelease) -> Value {
    socket(release).run("cluster status -o json").await.parse().unwrap()
}

async fn until_members(release: &HelmRelease, count: usize) {
    let have_joined = async || (items(&status(release).await["nodes"]).count() == count).then_some(());
    eventually("all pods have joined", have_joined).await;
    socket(release).run("cluster health --wait=3m").await;
}
