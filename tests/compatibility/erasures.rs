//! The rows and tags that erasures added to format 8.

use std::collections::BTreeMap;

use baton_customer::{Customer, CustomerHead, HistoryInput, HistoryRow, SectionSet, StoredCustomer, StoredSections};
use baton_model::access::{ApiKey, KeyHash, Keyring, Role};
use baton_model::erasure::{
    ErasureId, ExportedTombstone, HashedAddress, RetainedOptOut, RetainedState, RetentionExpiry, Tombstone,
};
use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ReplicaId, Run, ShardId, Slot};
use baton_model::suppression::{AddressLink, SuppressionCause, SuppressionScope};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::KeyspaceName;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use baton_storage::records::scrubs::{
    self, NodeScrubReport, ScrubId, ScrubRun, ScrubSchedule, ScrubStage, ShardScrubReport,
};
use baton_storage::records::suppression_list::{self as list, ListKey, SuppressionChange};
use baton_storage::records::sweep::{self, SweepPass};
use baton_storage::records::{self, erasures, receipts};
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::{added, attempt_without_provider, new_section_rows, row, stored, text};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// A tombstone with every optional part.
fn full_tombstone() -> Tombstone {
    let complaint =
        RetainedOptOut { cause: SuppressionCause::Complaint, scope: SuppressionScope::Marketing, at: at(1) };
    Tombstone {
        id: ErasureId { slot: Slot(0xabc), hash: 0x0011_2233_4455_6677_8899_aabb_ccdd_eeff },
        erased_at: at(3),
        by: "dpo".parse().unwrap(),
        reason: "ticket 7".to_owned(),
        allowed: Some((at(5), "eve".parse().unwrap())),
        suppressed_at: Some(at(4)),
        kept: RetainedState {
            runs_floor: Run(300),
            denied: [("ads".parse().unwrap(), at(1))].into(),
            unsubscribed: [("offers".parse().unwrap(), at(2))].into(),
        },
        addresses: vec![
            HashedAddress { key: 1, national: Some(2), is_current: true, opt_outs: vec![complaint] },
            HashedAddress { key: 3, national: None, is_current: false, opt_outs: Vec::new() },
        ],
        tokens: vec![4],
        expiry: Some(RetentionExpiry { cutoff: at(2), is_first: true }),
    }
}

#[test]
fn tombstones_and_returns_match_golden_bytes() {
    let full = full_tombstone();
    let ben = CustomerId::new("ben").unwrap();
    let kept = RetainedState::default();
    let addresses = Vec::new();
    let tokens = Vec::new();
    let bare = Tombstone { allowed: None, suppressed_at: None, kept, addresses, tokens, expiry: None, ..full.clone() };
    let input = HistoryRow { input: HistoryInput::Returned(full.kept.clone()), ..attempt_without_provider() };
    let mut written = added(|decision| decision.history = vec![input.clone()]);
    written.extend([erasures::tombstone_write(&full), erasures::pending_write(&ben, &bare)].iter().map(text));
    assert_eq!(written, golden("erasures-1.txt", &written));
    assert_eq!(Some(erasures::encode(&full)), row(&written[1]).value, "a backup has the value of the row");

    let directory = tempfile::tempdir().unwrap();
    let customer = full_customer().0;
    let read = stored(&directory, "erasures-1.txt");
    assert_eq!(records::inputs(read.as_ref(), customer.id(), u64::MAX, usize::MAX).unwrap(), [input]);
    assert_eq!(erasures::tombstone(read.as_ref(), full.id).unwrap(), Some(full));
    assert_eq!(erasures::pending(read.as_ref()).unwrap(), [(ben, bare)].into());
}

#[test]
fn an_exported_erasure_with_links_matches_golden_bytes() {
    let full = full_tombstone();
    let link = AddressLink { kind: ChannelKind::Email, key: 1, until: at(1), linked_at: None };
    let exported = ExportedTombstone {
        tombstone: full.clone(),
        id_links: vec![link],
        address_links: [(3, vec![AddressLink { linked_at: Some(at(3)), ..link }])].into(),
        linked: full.addresses[..1].to_vec(),
    };
    let record = erasures::encode_exported(&exported);
    let written = vec![text(&RowWrite { key: "record".into(), value: Some(record.clone()) })];
    assert_eq!(written, golden("exported-erasure-2.txt", &written));
    assert_eq!(erasures::decode_exported(&record).unwrap(), exported);
    let without_links = ExportedTombstone::from(full.clone());
    assert_eq!(erasures::encode_exported(&without_links), erasures::encode(&full));
    assert_eq!(erasures::decode_exported(&erasures::encode(&full)).unwrap(), without_links);
}

#[test]
fn concealed_address_matches_golden_bytes() {
    // The second address is not listed, and gets no row.
    let changes = vec![SuppressionChange::Conceal(ListKey(1)), SuppressionChange::Conceal(ListKey(9))];
    let sent = list::encode_changes(&changes);
    assert_eq!(list::decode_changes(&sent).unwrap(), changes);
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (mut rows, _) =
        list::apply(stored(&directories[0], "suppression-list-1.txt").as_ref(), changes, at(0), DataFormat(10))
            .unwrap();
    rows.push(RowWrite { key: "changes".into(), value: Some(sent) });
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden("concealed-1.txt", &written));

    let record = list::record(stored(&directories[1], "concealed-1.txt").as_ref(), ListKey(1)).unwrap().unwrap();
    assert_eq!((record.address, record.entries.iter().filter(|entry| entry.is_active).count()), (None, 5));
}

#[test]
fn privacy_role_matches_golden_bytes() {
    let key = ApiKey {
        name: "dpo".parse().unwrap(),
        roles: vec![Role::Privacy],
        hash: KeyHash(vec![1; 32]),
        previous: None,
        issued_at: at(10),
        expires_at: None,
        rate: None,
        last_used: None,
        browser: None,
    };
    let mut keyring = Keyring::default();
    keyring.create(key).unwrap();
    let written = [text(&records::keyring_write(&keyring))];
    assert_eq!(written.as_slice(), golden("privacy-role-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::keyring(stored(&directory, "privacy-role-1.txt").as_ref()).unwrap(), keyring);
}

#[test]
fn scrubs_and_receipts_match_golden_bytes() {
    let id = ScrubId(77);
    let tombstone = full_tombstone();
    let rewritten = BTreeMap::from([(NodeId(2), ReplicaId(9))]);
    let waits_for = vec!["shard 1".to_owned()];
    let in_stage = |fixture| {
        let last = ScrubRun {
            id,
            started_at: at(6),
            stage: fixture,
            rewritten: rewritten.clone(),
            waits_for: waits_for.clone(),
        };
        ScrubSchedule { erase_days: 3, oldest_erasure: Some(at(3)), last: Some(last) }
    };
    let all = [ScrubStage::Sweeping, ScrubStage::Rewriting, ScrubStage::Confirming(at(7)), ScrubStage::Finished(at(7))]
        .map(in_stage);
    let shard =
        ShardScrubReport { swept: id, waiting: Some(at(1)), covered: Some(at(2)), obstacle: Some("a".to_owned()) };
    let shards = [(ShardId(1), shard)].into();
    let rewritten = Some((id, ReplicaId(9)));
    let report = NodeScrubReport { shards, rewritten, obstacle: Some("b".to_owned()) };
    let mut rows: Vec<_> = all.iter().map(scrubs::scrubs_write).collect();
    rows.extend([sweep::swept_write(id), RowWrite { key: "report".into(), value: Some(report.encode()) }]);
    rows.push(receipts::waiting_write(&tombstone));
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let store = StorageEngine::Fjall.open(directories[0].path(), 1 << 20).unwrap();
    let shard = store.open(&KeyspaceName::new("shard").unwrap()).unwrap();
    shard.write(&[erasures::tombstone_write(&tombstone)]).unwrap();
    for pass in [SweepPass::Cover(id), SweepPass::Confirm(id, at(7))] {
        shard.write(&rows).unwrap();
        rows.extend(pass.page(&*shard, None).unwrap().writes);
    }
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden("scrubs-1.txt", &written));

    let read = stored(&directories[1], "scrubs-1.txt");
    assert_eq!(
        (&scrubs::scrubs(read.as_ref()).unwrap(), sweep::last_swept_scrub(read.as_ref()).unwrap()),
        (&all[3], id)
    );
    assert_eq!(receipts::removed_at(read.as_ref(), &tombstone).unwrap(), Some(at(7)));
    assert_eq!(NodeScrubReport::decode(&report.encode()), Ok(report));
}

#[test]
fn time_of_the_last_activity_matches_golden_bytes() {
    let (known, mut decision) = full_customer();
    let head = CustomerHead { silent_since: Some(at(7)), ..*known.sections().head };
    let sections = StoredSections { head, ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::HEAD;
    decision.history = Vec::new();
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("last-activity-1.txt", &written));

    let directory = tempfile::tempdir().unwrap();
    let loaded = records::load_customer(stored(&directory, "last-activity-1.txt").as_ref(), known.id());
    assert_eq!(loaded.unwrap().unwrap().sections().head.last_active(), at(7));
}
