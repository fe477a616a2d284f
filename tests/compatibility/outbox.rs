//! Rows of the outbox that name their queue, beside those that do not.

use baton_customer::OutboxChange;
use baton_model::ids::SendId;
use baton_model::queue::{QueueId, QueueSet};
use baton_model::send::Category;
use baton_storage::records;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::{decision_writes, stored, text};

/// The rows of the outbox for those sends. Their categories take turns, beginning with marketing.
fn released(sends: &[u128], with_attachments: &[SendId]) -> Vec<String> {
    let (customer, mut decision) = full_customer();
    decision.outbox = Vec::new();
    decision.with_attachments = with_attachments.to_vec();
    let others = decision_writes(&customer, &decision);
    decision.outbox = sends.iter().map(|send| OutboxChange::Release(SendId(*send))).collect();
    decision_writes(&customer, &decision).iter().filter(|row| !others.contains(row)).map(text).collect()
}

#[test]
fn queues_of_sends_match_golden_bytes() {
    // The last two rows of the file are of layout version 1.
    let written = released(&[1, 2, 3, 4], &[]);
    assert_eq!(written, golden("outbox-2.txt", &[])[..4]);

    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "outbox-2.txt");
    let read = |wanted: QueueSet, limit| -> Vec<(QueueId, Vec<u128>)> {
        let queued = records::queued_sends(keyspace.as_ref(), &wanted, limit).unwrap();
        queued.into_iter().map(|(queue, sends)| (queue, sends.iter().map(|(send, _)| send.0).collect())).collect()
    };
    let [marketing, service, transactional] = [Category::Marketing, Category::Service, Category::Transactional]
        .map(|category| QueueId::Named(category, "email".parse().unwrap()));
    let all =
        [(QueueId::Unnamed, vec![5, 6]), (marketing.clone(), vec![1, 4]), (service, vec![2]), (transactional, vec![3])];
    assert_eq!(read(QueueSet::All, usize::MAX), all);
    let some = QueueSet::Only([QueueId::Unnamed, marketing.clone()].into());
    assert_eq!(read(some, 1), [(QueueId::Unnamed, vec![5]), (marketing, vec![1])]);

    let (customer, _) = full_customer();
    let whose: Vec<_> = (1..=6).map(|send| (SendId(send), customer.id().clone())).collect();
    assert_eq!(records::outbox(keyspace.as_ref(), usize::MAX).unwrap(), whose);
}

#[test]
fn queue_of_attachments_matches_golden_bytes() {
    let written = released(&[1], &[SendId(1)]);
    assert_eq!(written, golden("outbox-3.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let queued = records::queued_sends(stored(&directory, "outbox-3.txt").as_ref(), &QueueSet::All, 1).unwrap();
    assert!(queued.contains_key(&QueueId::Attachments(Category::Marketing, "email".parse().unwrap())));
}
