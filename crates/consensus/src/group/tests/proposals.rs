//! Tests the outcomes of proposals on a single node.
//!
//! A `LeaderWriter` waits for leadership, opens an *epoch* and numbers its batches. The group's *gate* accepts only the
//! next batch of the latest epoch.

use std::sync::Arc;

use baton_model::ids::Seq;
use baton_ports::replica::{self, ReplicaPort, read_rows};
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry, RowWrite};
use baton_storage::engine::StorageEngine;
use bytes::Bytes;
use futures::StreamExt;

use super::node::{LeaderWriter, TestDisks, activation, batch, rows, wait_until_leading};
use crate::group::error::GroupProposeError;
use crate::group::leadership::GroupLeadership;

#[tokio::test]
async fn a_proposal_is_applied_and_acknowledged() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "1").await;
    writer.put("b", "2").await;
    writer.put("a", "3").await;
    assert_eq!(rows(&writer.group).await, "a=3 b=2");
    writer.group.ensure_linearizable().await.unwrap();
    assert_eq!(*writer.group.applied().borrow(), writer.group.status().last_log_index);
    node.shutdown().await;
}

#[tokio::test]
async fn pipelined_proposals_keep_their_order() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let mut proposals = Vec::new();
    for number in 0..500 {
        let entry = writer.next_batch("last", &number.to_string());
        proposals.push(writer.group.submit(&entry).unwrap());
    }
    for proposal in proposals {
        assert_eq!(proposal.await, Ok(ApplyOutcome::Accepted), "the gate would refuse a batch that is out of order");
    }
    assert_eq!(rows(&writer.group).await, "last=499");
    node.shutdown().await;
}

#[tokio::test]
async fn a_batch_of_an_older_epoch_is_refused() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    writer.put("a", "old").await;
    let late = writer.next_batch("a", "late");
    let epoch = writer.group.activate(&activation()).await.unwrap();
    assert!(epoch > writer.epoch, "epochs increase");
    assert_eq!(writer.group.propose(&late).await, Ok(ApplyOutcome::Refused));
    assert_eq!(writer.group.propose(&batch(epoch, 2, &[("a", Some("gap"))])).await, Ok(ApplyOutcome::Refused));
    assert_eq!(rows(&writer.group).await, "a=old");
    assert_eq!(
        writer.group.propose(&batch(epoch, 1, &[("a", None), ("b", Some("new"))])).await,
        Ok(ApplyOutcome::Accepted)
    );
    assert_eq!(rows(&writer.group).await, "b=new");
    node.shutdown().await;
}

#[tokio::test]
async fn a_reserved_key_is_rejected_before_it_is_appended() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let before = writer.group.status().last_log_index;
    for key in [&b""[..], b"\0", b"\0\x01"] {
        let GroupEntry::Batch(mut batch) = writer.next_batch("a", "1") else { panic!("expected a batch") };
        batch.writes.push(RowWrite { key: Bytes::copy_from_slice(key), value: None });
        let refused = writer.group.propose(&GroupEntry::Batch(batch)).await.unwrap_err();
        assert_eq!(refused, GroupProposeError::ReservedKey { key: Bytes::copy_from_slice(key) });
        assert!(refused.is_certainly_not_applied());
    }
    assert_eq!(writer.group.status().last_log_index, before);
    node.shutdown().await;
}

#[tokio::test]
async fn a_stopped_group_rejects_proposals_and_reads() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let group = writer.group.clone();
    let entry = writer.next_batch("a", "1");
    drop(writer);
    node.shutdown().await;
    assert!(matches!(group.propose(&entry).await, Err(GroupProposeError::Stopped { .. })));
    assert_eq!(*group.leadership().borrow(), GroupLeadership::Stopped);
    assert!(group.ensure_linearizable().await.is_err());
    assert!(group.read(|_| Ok(())).await.is_err());
}

#[tokio::test]
async fn groups_of_a_node_do_not_see_each_other() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut one = LeaderWriter::new(node.start_group(1).await).await;
    let mut two = LeaderWriter::new(node.start_group(2).await).await;
    one.put("a", "1").await;
    two.put("a", "2").await;
    assert_eq!((rows(&one.group).await, rows(&two.group).await), ("a=1".to_owned(), "a=2".to_owned()));
    assert_eq!(node.groups.all().iter().map(|group| group.id().0).collect::<Vec<_>>(), [1, 2]);
    let error = node.try_start_group(1).await.err().unwrap();
    assert_eq!(error.to_string(), "group 1 is already running on this node");
    node.shutdown().await;
}

#[tokio::test]
async fn a_restarted_leader_gets_a_new_term() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let first = wait_until_leading(&node.start_group(1).await).await;
    node.shutdown().await;
    let node = disks.start();
    let second = wait_until_leading(&node.start_group(1).await).await;
    assert!(second > first, "a restarted leader is elected anew");
    node.shutdown().await;
}

/// Through the port (the trait that shard actors use), entries are appended in call order, even if their futures are
/// awaited in reverse.
#[tokio::test]
async fn the_port_keeps_the_order_of_calls() {
    let disks = TestDisks::new(StorageEngine::Fjall);
    let node = disks.start();
    let mut writer = LeaderWriter::new(node.start_group(1).await).await;
    let port: Arc<dyn ReplicaPort> = Arc::new(writer.group.clone());
    let mut proposals: Vec<_> =
        (0..50).map(|number| port.propose(writer.next_batch("last", &number.to_string()))).collect();
    proposals.reverse();
    for proposal in proposals {
        assert_eq!(proposal.await, Ok(ApplyOutcome::Accepted));
    }
    port.confirm_leadership().await.unwrap();
    let found = read_rows(port.clone(), |records| records.get(b"last").unwrap()).await.unwrap();
    assert_eq!(found.as_deref(), Some(&b"49"[..]));
    assert_eq!((port.gate().epoch, port.gate().seq), (writer.epoch, Seq(50)));
    let mut leadership = port.leadership();
    assert!(matches!(leadership.next().await, Some(replica::ReplicaLeadership::Leading { .. })));
    node.shutdown().await;
    let last = leadership.collect::<Vec<_>>().await.pop();
    assert_eq!(last, Some(replica::ReplicaLeadership::Following { leader: None }), "the stream ends with this state");
    let refused = port.propose(writer.next_batch("late", "x")).await;
    assert!(matches!(refused, Err(replica::ProposeError::Stopped { .. })));
}
