//! The wait for a restore and the catch-up after it, as health and the command line report them.

use baton_model::plural::agreeing;

use crate::instant;
use crate::pb::admin::v1::{self as admin, Finding, FindingKind};

/// Why a cluster sends nothing, other than a catch-up: it is being restored, was replaced, or cannot rule that out.
pub fn of_restore_wait(cluster: &admin::Cluster) -> Option<Finding> {
    let text = if !cluster.successor.is_empty() {
        format!(
            "a restore has replaced this cluster by cluster {}, so it sends nothing, and asks services, providers and \
             recipients to try again: stop its nodes, and direct all traffic to the new cluster",
            cluster.successor
        )
    } else if cluster.awaits_archive {
        format!(
            "the archive in {} has been unreachable since the nodes were started, so the cluster cannot tell whether \
             it was replaced or runs on old disks, and sends nothing: make the archive reachable. If you are sure that \
             neither is the case, run `baton cluster release --yes`",
            cluster.archive_location
        )
    } else if cluster.restore_wait() == admin::RestoreWait::Begun {
        "the cluster is waiting for its restore, and asks services, providers and recipients to try again: wait for \
         `baton restore` to finish, or run it again"
            .to_owned()
    } else {
        return None;
    };
    Some(Finding::new(FindingKind::MessagesHeld, text, None))
}

/// Why a cluster that may just be new serves no customers. It is only a warning, because scripts wait for a new cluster
/// to be healthy before they publish.
pub(crate) fn of_possible_restore(cluster: &admin::Cluster) -> Option<String> {
    let text = "the cluster has no documents, so it asks services, providers and recipients to try again: publish \
                documents with `baton apply`. If it replaces a lost cluster, run `baton restore` instead";
    (cluster.restore_wait() == admin::RestoreWait::Possible).then(|| text.to_owned())
}

/// The address by which manifests refer to a cluster's archive. Until that is begun, it is that of its location.
pub fn archive_reference(cluster: &admin::Cluster) -> Option<String> {
    let begun = cluster.archive.as_ref().filter(|archive| !archive.address.is_empty());
    let is_rehearsal = cluster.restore_source.as_ref().is_some_and(|source| source.rehearsal);
    let address = begun.map_or(&cluster.archive_location, |archive| &archive.address);
    (!address.is_empty() && !is_rehearsal).then(|| address.clone())
}

/// Why a restored cluster sends nothing yet.
pub fn finding(cluster: &admin::Cluster) -> Option<Finding> {
    let source = cluster.restore_source.clone().unwrap_or_default();
    if source.rehearsal || cluster.catch_up.is_some() {
        let text = if source.rehearsal {
            "this cluster is a rehearsal of a restore: it never uses a provider, a broker or an archive".to_owned()
        } else if source.behind_archive {
            format!(
                "the cluster runs on an earlier copy of its disks, and lacks what the archive {0} has, such as \
                 opt-outs. It stores events but sends no messages: run `baton restore {0}` on a new cluster",
                source.archive
            )
        } else {
            "the cluster is catching up after its restore: it stores events but sends no messages. Run \
             `baton cluster release --failed-at TIME`, with the time at which the old cluster failed"
                .to_owned()
        };
        return Some(Finding::new(
            FindingKind::MessagesHeld,
            text,
            cluster.catch_up.and_then(|catch_up| catch_up.start_time),
        ));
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
    (!shards.is_empty()).then(|| Finding::new(FindingKind::MessagesHeld, text, None))
}

/// Why a cluster sends nothing yet after a rebuild of its system group or suppression list.
pub fn of_system_rebuild(cluster: &admin::Cluster) -> Option<Finding> {
    let text = format!(
        "the cluster was rebuilt, and sends no messages. {} Repeat what is missing, then run \
         `baton cluster release --yes`",
        cluster.system_rebuild.as_ref()?.warning
    );
    Some(Finding::new(FindingKind::MessagesHeld, text, None))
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
    Some(Finding::new(FindingKind::MessagesHeld, text, start_time))
}
