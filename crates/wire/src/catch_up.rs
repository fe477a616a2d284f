//! The wait for a restore and the catch-up after it, as health and the command line report them.

use baton_model::plural::agreeing;

use crate::health::Finding;
use crate::instant;
use crate::pb::admin::v1 as admin;

/// Why a cluster that is known to need a restore serves no customers.
pub(crate) fn of_restore_wait(cluster: &admin::Cluster) -> Option<Finding> {
    let text = "the cluster is waiting for its restore, and asks services, providers and recipients to try again: run \
                `baton restore`, or wait for it to finish. If this is a new cluster, publish documents";
    matches!(cluster.restore_wait(), admin::RestoreWait::Begun | admin::RestoreWait::Requested)
        .then(|| Finding { text: text.to_owned(), since: None })
}

/// Why a cluster that may just be new serves no customers. It is only a warning, because scripts wait for a new cluster
/// to be healthy before they publish.
pub(crate) fn of_possible_restore(cluster: &admin::Cluster) -> Option<String> {
    let text = "the cluster has an archive but no documents, so it is waiting for a restore, and asks services, \
                providers and recipients to try again: run `baton restore`. If this is a new cluster, publish documents";
    (cluster.restore_wait() == admin::RestoreWait::Possible).then(|| text.to_owned())
}

/// Why a restored cluster sends nothing yet.
pub fn finding(cluster: &admin::Cluster) -> Option<Finding> {
    if let Some(source) =
        cluster.restore_source.as_ref().filter(|source| source.rehearsal || cluster.catch_up.is_some())
    {
        let text = if source.rehearsal {
            "this cluster is a rehearsal of a restore: it never uses a provider, a broker or an archive"
        } else {
            "the cluster is catching up after its restore: it stores events but sends no messages. Run \
             `baton cluster release --failed-at TIME`, with the time at which the old cluster failed"
        };
        return Some(Finding {
            text: text.to_owned(),
            since: cluster.catch_up.and_then(|catch_up| catch_up.start_time),
        });
    }
    if let Some(admin::CatchUp { backup_time, start_time }) = cluster.catch_up {
        let text = format!(
            "the cluster is catching up from a backup taken at {}: it stores events but sends no messages. Run \
             `baton cluster release --failed-at TIME`, with the time at which the old cluster failed. If it sent \
             nothing after the backup, run `baton cluster kill-switch --everything --off` instead",
            backup_time.and_then(|time| instant::from_pb(time).ok()).unwrap_or_default()
        );
        return Some(Finding { text, since: start_time });
    }
    let shards: Vec<_> = cluster
        .shards
        .iter()
        .filter(|shard| shard.catching_up && shard.rebuild.is_none())
        .map(|shard| shard.id.to_string())
        .collect();
    let text = format!(
        "{} {} {} applying the events of the catch-up, and will send no messages until that is done",
        agreeing(shards.len(), "shard", "shards"),
        shards.join(", "),
        agreeing(shards.len(), "is", "are")
    );
    (!shards.is_empty()).then_some(Finding { text, since: None })
}

/// Why a rebuilt shard sends nothing yet.
pub fn of_rebuild(shard: &admin::Shard) -> Option<Finding> {
    let admin::CatchUp { backup_time, start_time } = shard.rebuild?;
    let text = format!(
        "shard {0} was rebuilt, and stores events but sends no messages. Send the events since {1} again, preview the \
         result with `baton cluster catch-up`, then run `baton cluster release {0}`",
        shard.id,
        backup_time.and_then(|time| instant::from_pb(time).ok()).unwrap_or_default()
    );
    Some(Finding { text, since: start_time })
}
