//! A backup reads each shard at a different instant, so a merge can fall between two of them.

use std::fs;
use std::path::{Path, PathBuf};

use baton_model::ids::{Slot, WorkspaceId};
use serde_json::Value;

use super::{VISITOR, aliases, check, get, sign_in, start};
use crate::erasure::{CustomerFixture, FRIDAY, did, text, with_default_email};

fn shard_of(id: &str) -> usize {
    Slot::for_customer(WorkspaceId(0), &id.parse().unwrap()).initial_shard(4).0 as usize
}

async fn back_up(fixture: &CustomerFixture, name: &str) -> PathBuf {
    text(&fixture.json(&format!("backup {}", fixture.file(name))).await["place"]).into()
}

/// Puts one shard of the older backup into the newer one.
fn splice(older: &Path, newer: &Path, shard: usize) {
    let read =
        |backup: &Path| serde_json::from_slice::<Value>(&fs::read(backup.join("manifest.json")).unwrap()).unwrap();
    let part = read(older)["parts"][shard].clone();
    let mut manifest = read(newer);
    fs::copy(older.join(text(&part["file"])), newer.join(text(&part["file"]))).unwrap();
    manifest["parts"][shard] = part;
    manifest.as_object_mut().unwrap().remove("manifest_sha256");
    fs::write(newer.join("manifest.json"), manifest.to_string()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_has_one_side_from_before_a_merge_restores_one_person() {
    let user = ["ada", "ben", "cem", "dana"].into_iter().find(|id| shard_of(id) != shard_of(VISITOR)).unwrap();
    let old = start().await;
    // With its own address, a visitor who was not sealed would get a second reminder.
    old.ingest([with_default_email(user), with_default_email(VISITOR), did(VISITOR, "Browsed")]).await;
    let before = back_up(&old, "before").await;
    old.advance("2026-03-03T09:00:00Z").await;
    old.ingest([sign_in(user, "v7")]).await;

    for (number, stale) in [user, VISITOR].into_iter().enumerate() {
        let backup = back_up(&old, &format!("after-{number}")).await;
        splice(&before, &backup, shard_of(stale));
        for shard_count in [4, 3] {
            let new = CustomerFixture::configured(shard_count, FRIDAY, "").await;
            new.operator().restore(backup.to_str().unwrap()).await;
            new.settle().await;
            assert_eq!(new.sent(), [format!("{user}: Reminder")], "{stale} is stale, {shard_count} shards");
            assert_eq!(get(&new, VISITOR).await["customer_id"], user);
            assert_eq!(aliases(&new, user).await, [VISITOR]);
            check(&new).await;
        }
    }
}
