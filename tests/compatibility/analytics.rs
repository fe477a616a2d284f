//! Golden-byte tests for the rows that experiments, measures, attribution, budgets, proposals, drafts, syncs and
//! learning added to format 8.

use std::sync::Arc;

use baton_customer::{AnalyticsState, HoldoutSide, Stopwatch, TrialStratum};
use baton_model::budget::BudgetAccount;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::money::Money;
use baton_model::value::EncodedFields;
use baton_ports::record_store::KeyspaceName;
use baton_stats::{
    AssignmentWeighting, AttributionModel, BucketBound, CounterDelta, CounterKey, CounterKind, CounterValue,
    StatsCalendar, StatsDepth, StatsJournalEntry, StatsScope, StatsSubject,
};
use baton_storage::engine::StorageEngine;
use baton_storage::records::{self, StatsReader, SubjectFilter, budgets, proposals};
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{decode, encode};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::golden::golden;
use crate::statistics::{read_enrolments, with_experiments, with_only};
use crate::{stored, text};

#[test]
fn trials_and_stopwatches_match_golden_bytes() {
    let mut enrolments = with_experiments();
    let segments = vec!["vip".parse().unwrap()];
    enrolments.open_goals[0].context = Some(EncodedFields::default());
    let trial = enrolments.experiments.assignments[0].trial.as_mut().unwrap();
    trial.value = 2.5;
    trial.segments = segments.clone();
    let weighting = Arc::new(AssignmentWeighting::Fit { number: 2, group: segments.first().cloned() });
    trial.stratum =
        Some(TrialStratum { version: DefinitionsVersion(4), weighting, until: Some(Timestamp::UNIX_EPOCH) });
    let side = HoldoutSide { held_out: true, trial: trial.clone() };
    enrolments.experiments.policies.insert(("few".parse().unwrap(), "trial few".to_owned()), side);
    let stopwatch = Stopwatch { started_at: Timestamp::UNIX_EPOCH, is_completed: true };
    enrolments.analytics = AnalyticsState {
        cohorts: vec![(EnrolmentId(7), segments)],
        stopwatches: [(("reopened".parse().unwrap(), "t-1".parse().ok()), stopwatch)].into(),
        clicks: vec![(SendId(9), "https://shop.example/new".to_owned())],
        ..AnalyticsState::default()
    };
    let (customer, decision) = with_only(&enrolments);
    let written = crate::new_section_rows(&customer, &decision);
    assert_eq!(written, golden("experiments-2.txt", &written));
    assert_eq!(read_enrolments("experiments-2.txt"), enrolments);
}

#[test]
fn statistics_of_measures_segments_and_channels_match_golden_bytes() {
    let cart = StatsScope::Journey("cart".parse().unwrap());
    let vip = || "vip".parse().unwrap();
    let of_journey = [
        CounterKind::Squares { held_out: true },
        CounterKind::Stayed(BucketBound(60_000)),
        CounterKind::Clicked("https://shop.example/new".to_owned()),
        CounterKind::Credited(AttributionModel::FirstTouch),
        CounterKind::Credited(AttributionModel::LastTouch),
        CounterKind::Credited(AttributionModel::EqualShares),
        CounterKind::SendingCost,
        CounterKind::StepCost,
        CounterKind::HeldBy("news".parse().unwrap()),
    ];
    let sliced = |measure| CounterKey { segment: Some(vip()), channel: "sms".parse().ok(), ..CounterKey::new(measure) };
    let weighted = |weighting| CounterKey { weighting: Some(Arc::new(weighting)), ..sliced(CounterKind::Spent) };
    let observed = CounterKind::Observed { group: "pro".to_owned(), up_to: BucketBound::UNBOUNDED };
    let of_measure = [observed, CounterKind::Started, CounterKind::Completed];
    let counters = (of_journey.map(|measure| (cart.clone(), sliced(measure))).into_iter())
        .chain(of_measure.map(|measure| (StatsScope::Measure("effort".parse().unwrap()), CounterKey::new(measure))))
        .chain(
            [CounterKind::Joined, CounterKind::Departed]
                .map(|measure| (StatsScope::Segment(vip()), CounterKey::new(measure))),
        )
        .chain([
            (cart.clone(), weighted(AssignmentWeighting::Fit { number: 2, group: Some(vip()) })),
            (
                StatsScope::Policy("few".parse().unwrap()),
                weighted(AssignmentWeighting::Trial { design: "a".to_owned(), waived: 5_000 }),
            ),
        ]);
    check_statistics(counters, "analytics-1.txt");
}

pub(crate) fn check_statistics(counters: impl Iterator<Item = (StatsScope, CounterKey)>, name: &str) {
    let mut entry = StatsJournalEntry::default();
    entry.extend(counters.map(|(scope, counter)| CounterDelta {
        subject: StatsSubject { scope, version: DefinitionsVersion(3) },
        at: Some(Timestamp::UNIX_EPOCH),
        key: counter,
        amount: CounterValue { value: 1.5, ..CounterValue::from_count(2) },
    }));

    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let store = StorageEngine::Fjall.open(directories[0].path(), 1 << 20).unwrap();
    let shard = store.open(&KeyspaceName::new("shard").unwrap()).unwrap();
    let mut rows = vec![records::journal_write(1, &entry)];
    shard.write(&rows).unwrap();
    rows.extend(
        records::fold_journal(&*shard, &StatsCalendar::new(TimeZone::UTC, Timestamp::UNIX_EPOCH)).unwrap().writes,
    );
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden(name, &written));

    let read = stored(&directories[1], name);
    let totals = StatsReader::new(read.as_ref()).unwrap().totals(StatsDepth::Steps, SubjectFilter::All).unwrap();
    assert_eq!(totals, entry.0.into_iter().map(|((subject, _), counts)| (subject, counts)).collect());
}

#[test]
fn budgets_and_proposals_match_golden_bytes() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let store = StorageEngine::Fjall.open(directories[0].path(), 1 << 20).unwrap();
    let empty = store.open(&KeyspaceName::new("system").unwrap()).unwrap();
    let account = BudgetAccount { journey: "cart".parse().unwrap(), period: "2024-03".to_owned() };
    let proposal = pb::Proposal { number: 7, state: "open".to_owned(), base_version: 3, ..Default::default() };
    let details = pb::ProposalDetails { reason: "It pays".to_owned(), ..Default::default() };
    let rows = [
        budgets::drawn_write(&*empty, &account.journey, [(account.period.as_str(), Money(70_000))]).unwrap(),
        proposals::proposal_write(7, Some(encode(&proposal))),
        proposals::proposal_details_write(7, Some(encode(&details))),
    ];
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden("proposals-1.txt", &written));

    let read = stored(&directories[1], "proposals-1.txt");
    assert_eq!(budgets::drawn_amount(read.as_ref(), &account).unwrap(), Money(70_000));
    assert_eq!(decode(&proposals::proposals(read.as_ref()).unwrap()[0]), Ok(proposal));
    assert_eq!(decode(&proposals::proposal_details(read.as_ref(), 7).unwrap().unwrap()), Ok(details));
}

#[test]
fn images_match_golden_bytes() {
    use records::images::{ImageRecord, all, content, writes};

    let image = ImageRecord {
        id: "1a.gif".to_owned(),
        file_name: "tea.gif".to_owned(),
        bytes: 3,
        uploaded_at: "2026-03-02T09:00:00Z".parse().unwrap(),
    };
    let written: Vec<_> = writes(&image, Some(b"GIF".to_vec())).iter().map(text).collect();
    assert_eq!(written, golden("images-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let rows = stored(&directory, "images-1.txt");
    assert_eq!(content(rows.as_ref(), &image.id).unwrap().unwrap(), b"GIF");
    assert_eq!(all(rows.as_ref()).unwrap(), [image]);
}

#[test]
fn drafts_match_golden_bytes() {
    let files = vec![pb::DocumentFile { name: "Journey/cart".to_owned(), text: "id: cart".to_owned() }];
    let draft =
        pb::Draft { name: "Journey/cart".to_owned(), revision: 7, files, base_version: 3, ..Default::default() };
    let written = vec![text(&records::drafts::write(&draft.name, Some(encode(&draft))))];
    assert_eq!(written, golden("drafts-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = records::drafts::read(stored(&directory, "drafts-1.txt").as_ref(), &draft.name).unwrap();
    assert_eq!(decode(&read.unwrap()), Ok(draft));
}

#[test]
fn external_lists_match_golden_bytes() {
    use baton_model::sync::{ExternalList, MemberRequest, MemberResponse};
    use records::syncs::{SyncedListRecord, list_write, lists, member_write, members};

    let at = "2026-03-02T09:00:00Z".parse().unwrap();
    let target = ExternalList { provider: "meta".to_owned(), list: "7".to_owned(), key: "email".to_owned() };
    let sync = "retarget".parse().unwrap();
    let version = DefinitionsVersion(3);
    let list =
        SyncedListRecord { target: target.clone(), sync, version, repeat_after_seconds: 900, behind_since: Some(at) };
    let sent = [
        ("ada", Some(u64::MAX), MemberResponse::Accepted),
        ("ben", None, MemberResponse::Unknown),
        ("zoë", Some(0), MemberResponse::Refused),
    ]
    .map(|(key, state, response)| {
        (
            key.to_owned(),
            MemberRequest {
                state,
                response,
                settles_at: at,
                repeat_at: state.map(|_| at),
                was_never_added: state == Some(0),
            },
        )
    });
    let mut written = vec![text(&list_write(&target, Some(&list)))];
    written.extend(sent.iter().map(|(key, sent)| text(&member_write(&target, key, Some(*sent)))));
    assert_eq!(written, golden("syncs-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let stored = stored(&directory, "syncs-1.txt");
    assert_eq!(lists(stored.as_ref()).unwrap(), [list]);
    assert_eq!(members(stored.as_ref(), &target).map(Result::unwrap).collect::<Vec<_>>(), sent);
}
