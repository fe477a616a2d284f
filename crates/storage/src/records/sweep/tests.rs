//! Tests a shard's sweep, its part in a scrub (the removal of erased customers from disk), on a real store. The sweep
//! must delete only rows that name a missing customer. `Confirm` must issue a receipt (the proof that the bytes are
//! gone) only for erasures that the same scrub's `Cover` pass has marked.

use std::sync::Arc;

use baton_customer::HistoryRow;
use baton_model::address::LookupAddress;
use baton_model::erasure::{ErasureId, RetainedState, Tombstone};
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, Slot};
use baton_model::profile::Profile;
use baton_model::time::from_millis;
use baton_ports::record_store::{Keyspace, KeyspaceName, RecordStore};

use super::*;
use crate::engine::fjall::FjallStore;
use crate::records::erasures::tombstone_write;
use crate::records::tests::generator::{Choices, Generate};
use crate::records::{AdoptionProgress, adoption_write, head, profile, provider_id_write, stored_address_write};

fn open_shard(directory: &tempfile::TempDir) -> Arc<dyn Keyspace> {
    RecordStore::open(&FjallStore::open(directory.path(), 1 << 20).unwrap(), &KeyspaceName::new("shard").unwrap())
        .unwrap()
}

/// Runs `pass` to its end, and applies the writes of each page.
fn run_pass(pass: SweepPass, rows: &dyn Keyspace) {
    let mut after = None;
    loop {
        let page = pass.page(rows, after).unwrap();
        rows.write(&page.writes).unwrap();
        let Some(next) = page.next else { return };
        after = Some(next);
    }
}

/// Returns the record of an erased customer whose id and erasure time are derived from `number`.
fn tombstone(number: i64) -> Tombstone {
    let id = ErasureId { slot: Slot(7), hash: number.unsigned_abs().into() };
    Tombstone { id, erased_at: from_millis(number), ..Tombstone::generate(&mut Choices::new(&[])) }
}

#[test]
fn only_erasures_that_were_complete_before_the_sweep_get_a_receipt() {
    let directory = tempfile::tempdir().unwrap();
    let rows = open_shard(&directory);
    let at = from_millis(9_000);
    let queue = |number| rows.write(&[receipts::waiting_write(&tombstone(number))]).unwrap();
    // Erasure 1 is that of an inactive customer, and has left no tombstone.
    let stored: Vec<_> = (0..=2_500).filter(|number| *number != 1).map(|it| tombstone_write(&tombstone(it))).collect();
    rows.write(&stored).unwrap();
    let removed_at = |number| receipts::removed_at(&*rows, &tombstone(number)).unwrap();
    (0..2_500).for_each(queue);
    run_pass(SweepPass::Cover(ScrubId(1)), &*rows);
    // The second scrub replaces the first. After its sweep, one erasure is repeated and one is new.
    run_pass(SweepPass::Cover(ScrubId(2)), &*rows);
    [5, 2_500].into_iter().for_each(queue);
    assert_eq!((report(&*rows).unwrap().covered, removed_at(0)), (Some(from_millis(0)), None));

    run_pass(SweepPass::Confirm(ScrubId(2), at), &*rows);
    assert_eq!([0, 2_499, 1, 5, 2_500].map(removed_at), [Some(at), Some(at), None, None, None]);
    let expected = ShardScrubReport { waiting: Some(from_millis(5)), ..ShardScrubReport::default() };
    assert_eq!(report(&*rows).unwrap(), expected);

    // Confirm with a different scrub id, as after restoring a backup that was taken during another cluster's scrub.
    run_pass(SweepPass::Cover(ScrubId(3)), &*rows);
    run_pass(SweepPass::Confirm(ScrubId(4), at), &*rows);
    assert_eq!((report(&*rows).unwrap(), removed_at(2_500)), (expected, None));
}

#[test]
fn rows_and_cursors_that_name_a_missing_customer_are_found_and_no_others() {
    let directory = tempfile::tempdir().unwrap();
    let rows = open_shard(&directory);
    let [finn, gwen] = ["finn", "gwen"].map(|id| CustomerId::new(id).unwrap());
    let with_email = |email: &str| {
        let traits = [("email".into(), email.into())].into_iter().collect();
        Profile { traits, ..Profile::default() }
    };
    let address = |customer, email| {
        stored_address_write(customer, &LookupAddress::all_from_traits(&with_email(email).traits).next().unwrap())
    };
    let id = |customer: &CustomerId| {
        provider_id_write("sms", customer.as_str(), Timestamp::UNIX_EPOCH, &(customer.clone(), SendId(1)))
    };
    let set_email = |customer, email| RowWrite {
        key: crate::records::legacy::section_key(customer, profile::SECTION),
        value: Some(profile::write(&with_email(email))),
    };
    let head = RowWrite { key: crate::records::legacy::section_key(&gwen, head::SECTION), value: Some(Bytes::new()) };
    let kept = [head, set_email(&gwen, "new@example.org"), address(&gwen, "new@example.org"), id(&gwen)];
    let stale = [address(&finn, "finn@example.org"), address(&finn, "old@example.org"), id(&finn)];
    rows.write(&[&kept[..], &stale].concat()).unwrap();

    run_pass(SweepPass::Rows(RowKind::Address), &*rows);
    run_pass(SweepPass::Rows(RowKind::ProviderId), &*rows);
    let exists = |row: &RowWrite| rows.get(&row.key).unwrap().is_some();
    assert!(kept.iter().all(exists) && !stale.iter().any(exists));

    // Finn is created again after the pass has read his rows, but before it deletes them.
    let returned = set_email(&finn, "finn@example.org");
    rows.write(std::slice::from_ref(&returned)).unwrap();
    let repairs = SweepPass::Rows(RowKind::Address).repairs(&*rows, &stale[..2]).unwrap();
    assert_eq!(repairs.iter().map(|row| &row.key).collect::<Vec<_>>(), [&stale[0].key]);
    rows.write(&[RowWrite { value: None, ..returned }]).unwrap();

    for (last, expected) in [(&gwen, false), (&finn, true)] {
        let reached = Some((DefinitionsVersion(1), last.clone()));
        rows.write(&[adoption_write(&AdoptionProgress { reached, ..AdoptionProgress::default() })]).unwrap();
        assert_eq!(cursor_names_erased_customer(&*rows).unwrap(), expected);
    }
}

#[test]
fn a_provider_id_from_before_an_erasure_is_deleted_although_the_customer_has_returned() {
    let directory = tempfile::tempdir().unwrap();
    let rows = open_shard(&directory);
    let finn = CustomerId::new("finn").unwrap();
    let at = Timestamp::UNIX_EPOCH;
    let first = HistoryRow {
        number: InputNumber(1),
        at,
        version: DefinitionsVersion(1),
        format: None,
        input: HistoryInput::Returned(RetainedState::default()),
    };
    let id = provider_id_write("sms", "SM1", at, &(finn.clone(), SendId(1)));
    rows.write(&[write(key::input(&finn, 1), &first), id.clone()]).unwrap();
    run_pass(SweepPass::Rows(RowKind::ProviderId), &*rows);
    assert_eq!(rows.get(&id.key).unwrap(), None);
}
