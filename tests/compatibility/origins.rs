//! The origins of events and the proofs of statements, of format 11.

use std::sync::Arc;

use baton_customer::{Customer, EventArrival, HistoryInput, HistoryRow, SectionSet, StoredCustomer, StoredSections};
use baton_model::event::{EventKind, EventOrigin};
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::identity::IdentityStatus;
use baton_model::permission::Preference;
use baton_model::profile::{Consent, Profile, StatedFact};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_storage::records;
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::{event, full_customer};
use crate::{added, attempt_without_provider, new_section_rows, stored};

#[test]
fn each_origin_matches_golden_bytes() {
    let row = |(number, origin): (u64, EventOrigin)| {
        let event =
            Arc::new(StoredEvent { origin: Some(origin), ..StoredEvent::clone(&event(number, EventKind::Alias)) });
        let input = HistoryInput::Event { event, traits: Fields::new(), arrival: EventArrival::Normal };
        HistoryRow { number: InputNumber(number), input, ..attempt_without_provider() }
    };
    let mut rows: Vec<_> = (1..).zip(EventOrigin::ALL).map(row).collect();
    let written = added(|decision| decision.history.clone_from(&rows));
    assert_eq!(written, golden("origins-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let keyspace = stored(&directory, "origins-1.txt");
    rows.reverse();
    assert_eq!(records::inputs(keyspace.as_ref(), full_customer().0.id(), u64::MAX, usize::MAX).unwrap(), rows);
}

#[test]
fn proofs_that_differ_from_their_sources_match_golden_bytes() {
    let mut profile = Profile { identity: IdentityStatus::Proven, ..Profile::default() };
    for (purpose, source, confirmed_on) in
        [("a", "double opt-in by email", None), ("b", "link", Some(ChannelKind::Sms))]
    {
        let consent = Preference::Consent(purpose.parse().unwrap(), Consent::Granted);
        profile.record(StatedFact { confirmed_on, ..StatedFact::new(consent, Timestamp::UNIX_EPOCH, source) });
    }
    let (known, mut decision) = full_customer();
    let sections = StoredSections { profile: profile.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::PROFILE;
    decision.history = Vec::new();
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("proofs-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    assert_eq!(records::profile_of(stored(&directory, "proofs-1.txt").as_ref(), known.id()).unwrap(), profile);
}
