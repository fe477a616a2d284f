//! The rows about subscribers and erased addresses, of format 10.

use baton_customer::{CrossCustomerRequest, CrossCustomerTask, Customer, StoredCustomer, StoredSections};
use baton_model::format::DataFormat;
use baton_model::history::InputNumber;
use baton_model::identity::{IdentityStatus, MergeSettings};
use baton_model::permission::{Preference, StatementBasis};
use baton_model::profile::{Consent, Profile, StatedFact};
use baton_model::text_id::CustomerId;
use baton_storage::records::suppression_list::{self, ListKey, SuppressionChange};
use baton_storage::records::{merges, profile_of};
use jiff::Timestamp;

use crate::{decision_writes, full_customer, golden, stored, text};

#[test]
fn rows_about_subscribers_match_golden_bytes() {
    let customer: CustomerId = "ada".parse().unwrap();
    let at = Timestamp::UNIX_EPOCH;
    let task = CrossCustomerTask::LinkSubscribers {
        emails: vec!["ada@example.org".to_owned()],
        phone: Some("+12025550101".to_owned()),
        number: InputNumber(7),
        at,
    };
    let request = CrossCustomerRequest { other: customer.clone(), customer, task };

    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let erased = vec![SuppressionChange::MarkErased(ListKey(9))];
    let (mut rows, _) =
        suppression_list::apply(&*stored(&directories[0], "addresses-1.txt"), erased, at, DataFormat(10)).unwrap();
    // The merge settings of that layout are only read.
    rows.extend([merges::request_write(&request), crate::row("5a0000 03010000")]);

    let (known, mut decision) = full_customer();
    let mut profile = Profile { identity: IdentityStatus::Provisional, ..Profile::default() };
    let consent = StatedFact::new(Preference::Consent("ads".parse().unwrap(), Consent::Granted), at, "");
    profile.record(StatedFact { authority: StatementBasis::Imported(7), ..consent });
    let sections = StoredSections { profile: profile.clone(), ..StoredSections::default() };
    let subscriber = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.history.clear();
    rows.extend(decision_writes(&subscriber, &decision));

    let written: Vec<String> = rows.iter().map(text).collect();
    assert_eq!(written, golden("subscribers-1.txt", &written));
    let stored = stored(&directories[1], "subscribers-1.txt");
    assert_eq!(merges::requests(&*stored).unwrap(), [request]);
    assert_eq!(profile_of(&*stored, known.id()).unwrap(), profile);
    assert_eq!(merges::settings(&*stored).unwrap(), MergeSettings::default());
    assert!(suppression_list::record(&*stored, ListKey(9)).unwrap().unwrap().is_erased);
}
