//! The rows of the suppression list, of format 8, and the changes that nodes send each other.

use baton_model::format::DataFormat;
use baton_model::ids::{EnrolmentId, ShardId};
use baton_model::permission::StatementBasis;
use baton_model::suppression::{
    AddressLink, CanonicalAddress, ImportId, OptOutAuthor, OwnStatement, SuppressionAction, SuppressionCause,
    SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::suppression_list::{
    self as rows, BroadcastClaim, ListKey, SuppressionChange, SuppressionEffect, TokenOwner,
};
use jiff::Timestamp;

use crate::golden::golden;
use crate::{stored, text};

#[test]
fn entries_and_token_owners_match_golden_bytes() {
    let at: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
    let address = CanonicalAddress { kind: ChannelKind::Sms, text: "+49301".to_owned() };
    let state = |action| {
        let id = "SM1".to_owned();
        let by = "twilio".to_owned();
        let detail = "why".to_owned();
        let statement = SuppressionStatement { address: address.clone(), action, at: Some(at), id, by, detail };
        SuppressionChange::State { key: ListKey(1), national: Some(ListKey(2)), statement }
    };
    let scopes =
        [SuppressionScope::Everything, SuppressionScope::Marketing, SuppressionScope::Topic("offers".parse().unwrap())]
            .into_iter()
            .cycle();
    let mut changes: Vec<_> = SuppressionCause::ALL
        .into_iter()
        .zip(scopes)
        .map(|(cause, scope)| state(SuppressionAction::Suppress(cause, scope)))
        .collect();
    let owner = TokenOwner { customer: "ana".parse().unwrap(), at };
    changes
        .push(state(SuppressionAction::Lift(vec![SuppressionCause::Unsubscribe], Some(SuppressionScope::Everything))));
    changes.extend([SuppressionChange::Claim(ListKey(3), owner.clone()), rows::copied_write(Some(ShardId(4))).into()]);
    let sent = RowWrite { key: "changes".into(), value: Some(rows::encode_changes(&changes)) };

    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (written, _) =
        rows::apply(stored(&directories[0], "items-1.txt").as_ref(), changes, at, DataFormat(10)).unwrap();
    let written: Vec<_> = written.iter().chain([&sent]).map(text).collect();
    assert_eq!(written, golden("suppression-list-1.txt", &written));
    let read = stored(&directories[1], "suppression-list-1.txt");
    let record = rows::record(read.as_ref(), ListKey(1)).unwrap().unwrap();
    let active: Vec<_> = record.entries.iter().filter(|entry| entry.is_active).map(|entry| entry.cause).collect();
    assert_eq!((record.address, active), (Some(address), SuppressionCause::ALL.to_vec()));
    assert_eq!(rows::with_national_digits(read.as_ref(), ListKey(2)).unwrap(), [ListKey(1)]);
    assert_eq!(rows::token_owner(read.as_ref(), ListKey(3)).unwrap(), Some(owner));
    assert!(rows::is_copied(read.as_ref(), Some(ShardId(4))).unwrap());
}

#[test]
fn an_entry_says_since_when_it_was_active() {
    let state = |second| {
        let address = CanonicalAddress { kind: ChannelKind::Sms, text: "+49301".to_owned() };
        let at = Timestamp::from_second(second).ok();
        let statement = SuppressionStatement {
            address,
            action: SuppressionAction::from_keyword(true),
            at,
            id: String::new(),
            by: String::new(),
            detail: String::new(),
        };
        SuppressionChange::State { key: ListKey(1), national: None, statement }
    };
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let empty = stored(&directories[0], "items-1.txt");
    let (written, _) = rows::apply(empty.as_ref(), vec![state(1), state(2)], Timestamp::MAX, DataFormat(10)).unwrap();
    let written: Vec<_> = written.iter().map(text).collect();
    assert_eq!(written, golden("suppression-list-2.txt", &written));
    let record = rows::record(stored(&directories[1], "suppression-list-2.txt").as_ref(), ListKey(1)).unwrap().unwrap();
    assert_eq!(record.entries[0].active_since, Timestamp::from_second(1).ok());
}

#[test]
fn each_kind_of_statement_matches_golden_bytes() {
    let [alias, author] = ["v7", "ada"].map(|id| OptOutAuthor::new(&id.parse().unwrap(), StatementBasis::Unticked));
    let scope = SuppressionScope::Purpose("ads".parse().unwrap());
    let state = |action| {
        let address = CanonicalAddress { kind: ChannelKind::Email, text: "ada@example.org".to_owned() };
        let [id, by, detail] = ["1", "Consent Changed", "shop"].map(str::to_owned);
        let statement = SuppressionStatement { address, action, at: None, id, by, detail };
        SuppressionChange::State { key: ListKey(1), national: None, statement }
    };
    let changes = vec![
        state(SuppressionAction::OptOut(scope.clone(), alias)),
        state(SuppressionAction::Attribute(scope.clone(), Some(alias), author)),
        state(SuppressionAction::TakeBack(scope.clone(), author)),
        state(SuppressionAction::Retain(SuppressionCause::Stop, SuppressionScope::Everything)),
        state(SuppressionAction::Lift(vec![SuppressionCause::Stop], None)),
        SuppressionChange::MarkErased(ListKey(1)),
    ];
    let sent = RowWrite { key: "changes".into(), value: Some(rows::encode_changes(&changes)) };
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let empty = stored(&directories[0], "items-1.txt");
    let (written, _) = rows::apply(empty.as_ref(), changes, Timestamp::UNIX_EPOCH, DataFormat(11)).unwrap();
    let written: Vec<_> = written.iter().chain([&sent]).map(text).collect();
    assert_eq!(written, golden("suppression-list-5.txt", &written));
    let record = rows::record(stored(&directories[1], "suppression-list-5.txt").as_ref(), ListKey(1)).unwrap().unwrap();
    assert_eq!((&record.entries[1].scope, record.entries[1].author, record.is_erased), (&scope, Some(author), true));
    assert_eq!((record.statements.len(), record.entries.iter().any(|entry| entry.is_active)), (5, false));
}

#[test]
fn the_record_of_an_id_matches_golden_bytes() {
    let own =
        |scope, opt_out| SuppressionChange::Own(ListKey(1), OwnStatement { scope, at: Timestamp::UNIX_EPOCH, opt_out });
    let scopes = [SuppressionScope::Marketing, SuppressionScope::Purpose("ads".parse().unwrap())];
    let mut changes = Vec::from(scopes.map(|scope| own(scope, Some(StatementBasis::Live))));
    let links = vec![AddressLink { kind: ChannelKind::Sms, key: 2, until: Timestamp::UNIX_EPOCH, linked_at: None }];
    changes.extend([own(SuppressionScope::Marketing, None), rows::id_links_change(ListKey(1), links.clone())]);
    let sent = RowWrite { key: "changes".into(), value: Some(rows::encode_changes(&changes)) };
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let empty = stored(&directories[0], "items-1.txt");
    // The leader may be the last to learn of the new format.
    let (written, _) = rows::apply(empty.as_ref(), changes, Timestamp::UNIX_EPOCH, DataFormat(10)).unwrap();
    let written: Vec<_> = written.iter().chain([&sent]).map(text).collect();
    assert_eq!(written, golden("own-opt-outs-5.txt", &written));
    let record = rows::own_record(stored(&directories[1], "own-opt-outs-5.txt").as_ref(), ListKey(1)).unwrap().unwrap();
    assert_eq!(Vec::from_iter(record.entries.iter().map(|entry| entry.is_active)), [false, true]);
    assert_eq!(record.links, links);
}

#[test]
fn the_claim_of_a_broadcast_matches_golden_bytes() {
    let claim = |broadcast, customer, enrolment| {
        let claim = BroadcastClaim { broadcast, customer: ListKey(customer), enrolment: EnrolmentId(enrolment) };
        SuppressionChange::ClaimBroadcast(ListKey(1), claim)
    };
    let changes = vec![claim(7, 2, 3), claim(7, 4, 5)];
    let sent = RowWrite { key: "changes".into(), value: Some(rows::encode_changes(&changes)) };
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let empty = stored(&directories[0], "items-1.txt");
    let (written, effects) = rows::apply(empty.as_ref(), changes, Timestamp::UNIX_EPOCH, DataFormat(11)).unwrap();
    let returned = RowWrite { key: "effects".into(), value: Some(rows::encode_effects(&effects)) };
    let written: Vec<_> = written.iter().chain([&sent, &returned]).map(text).collect();
    assert_eq!(written, golden("broadcast-claims-1.txt", &written));

    let claimed = stored(&directories[1], "broadcast-claims-1.txt");
    let is_taken = |changes| {
        let (_, effects) = rows::apply(claimed.as_ref(), changes, Timestamp::UNIX_EPOCH, DataFormat(11)).unwrap();
        effects.last() == Some(&SuppressionEffect::BroadcastTaken)
    };
    let after_others =
        |count: u64| (100..100 + count).map(|other| claim(other, 2, 3)).chain([claim(7, 4, 5)]).collect();
    assert!(is_taken(after_others(31)) && !is_taken(after_others(32)));
    // The same customer after a cancellation, and the same enrolment after a merge.
    assert!(!is_taken(vec![claim(7, 2, 5)]) && !is_taken(vec![claim(7, 4, 3)]));
}

#[test]
fn imported_entry_matches_golden_bytes() {
    let statement = SuppressionStatement {
        address: CanonicalAddress { kind: ChannelKind::Email, text: "ada@example.org".to_owned() },
        action: SuppressionAction::Suppress(SuppressionCause::Bounce, SuppressionScope::Everything),
        at: None,
        id: "list.csv".to_owned(),
        by: "ada".to_owned(),
        detail: String::new(),
    };
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let import = SuppressionChange::Import {
        key: ListKey(1),
        national: None,
        statement,
        import: ImportId::from_name("list.csv").0,
    };
    let (writes, _) = rows::apply(
        stored(&directories[0], "items-1.txt").as_ref(),
        vec![import],
        Timestamp::UNIX_EPOCH,
        DataFormat(10),
    )
    .unwrap();
    let written: Vec<_> = writes.iter().map(text).collect();
    assert_eq!(written, golden("suppression-list-3.txt", &written));
    let mut record =
        rows::record(stored(&directories[1], "suppression-list-3.txt").as_ref(), ListKey(1)).unwrap().unwrap();
    assert!(record.undo_import(ImportId::from_name("list.csv")));
}

#[test]
fn the_address_of_an_erased_message_matches_golden_bytes() {
    let written = [text(&rows::erased_message_write(ListKey(1), (ChannelKind::Sms, ListKey(2))))];
    assert_eq!(golden("erased-message-1.txt", &written), written);
    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "erased-message-1.txt");
    assert_eq!(rows::erased_message_address(read.as_ref(), ListKey(1)).unwrap(), Some((ChannelKind::Sms, ListKey(2))));
}
