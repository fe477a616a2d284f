//! The rows and tags that merges added to format 8.

use std::sync::Arc;

use baton_customer::{
    AliasSeal, CrossCustomerRequest, CrossCustomerTask, Customer, CustomerIdentity, Decision, HistoryInput, HistoryRow,
    MergeBatch, MergeCause, MergeClaim, MergeStep, RefusedMerge, SectionSet, StoredCustomer, StoredSections,
};
use baton_model::history::InputNumber;
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_storage::records::{self, merges};
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::{attempt_without_provider, section_rows, stored, text};

#[test]
fn aliases_steps_and_requests_match_golden_bytes() {
    let (full, base) = full_customer();
    let id = full.id().clone();
    let other = CustomerId::new("ben").unwrap();
    let at = Timestamp::from_second(9).unwrap();
    let cause = MergeCause::Operator { by: "eve".parse().unwrap(), reason: "why".to_owned() };
    let claim = MergeClaim { secondary: other.clone(), number: InputNumber(4), at, cause: cause.clone() };
    let state = Some(Arc::new(full.handover(at)));
    let identity = CustomerIdentity {
        seal: Some(AliasSeal {
            into: other.clone(),
            confirmed_at: Some(at),
            claim: claim.clone(),
            state: state.clone(),
        }),
        aliases: vec![MergeClaim { cause: MergeCause::Event { is_live: true }, ..claim.clone() }],
        claims: vec![claim.clone()],
        refused: vec![RefusedMerge { secondary: other.clone(), at, reason: ReasonCode::Busy }],
        declined: vec![7],
        claimed_by: Some((other.clone(), at)),
    };
    let piece =
        MergeBatch { secondary: other.clone(), is_first: true, events: Vec::new(), rendered: Vec::new(), state };
    let steps = [
        MergeStep::Claim { secondary: other.clone(), cause },
        MergeStep::Refuse { secondary: other.clone(), claim: Some(InputNumber(4)), reason: ReasonCode::Erased },
        MergeStep::Seal { into: other.clone(), claim: claim.clone(), is_forced: true },
        MergeStep::Absorb(piece),
    ];
    let absorbed = base.history.iter().find_map(|row| match &row.input {
        HistoryInput::Event { event, traits, .. } => {
            Some(HistoryInput::Absorbed { event: event.clone(), traits: traits.clone() })
        }
        _ => None,
    });
    let inputs = steps.into_iter().map(|step| HistoryInput::Merge(Arc::new(step))).chain(absorbed);
    let mut history: Vec<_> = (1..)
        .map(InputNumber)
        .zip(inputs)
        .map(|(number, input)| HistoryRow { number, input, ..attempt_without_provider() })
        .collect();
    let tasks = [
        CrossCustomerTask::Merge(claim.clone()),
        CrossCustomerTask::Resume(claim.clone()),
        CrossCustomerTask::Seal(claim),
    ];
    let requests = tasks.map(|task| CrossCustomerRequest { customer: id.clone(), other: other.clone(), task }).to_vec();
    let settings =
        MergeSettings { mode: MergeMode::Paused, blocked_ids: vec!["kiosk".to_owned()], was_never_off: false };

    let sections = StoredSections { identity: identity.clone(), ..StoredSections::default() };
    let customer = Customer::restore(id.clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    let (records, memberships, approvals, timers, outbox) = Default::default();
    let decision = Decision {
        sections: SectionSet::IDENTITY,
        history: history.clone(),
        requests: requests.clone(),
        records,
        memberships,
        approvals,
        timers,
        outbox,
        ..base
    };
    let rows = section_rows(&customer, &decision);
    let written: Vec<_> = rows.iter().chain([&merges::settings_write(&settings)]).map(text).collect();
    assert_eq!(written, golden("merges-1.txt", &written));

    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "merges-1.txt");
    history.reverse();
    assert_eq!(records::inputs(read.as_ref(), &id, u64::MAX, usize::MAX).unwrap(), history);
    assert_eq!(records::identity_of(read.as_ref(), &id).unwrap(), identity);
    assert_eq!(records::merged_into(read.as_ref(), &id).unwrap(), Some((other, true)));
    assert_eq!(
        (merges::requests(read.as_ref()).unwrap(), merges::settings(read.as_ref()).unwrap()),
        (requests, settings)
    );
}
