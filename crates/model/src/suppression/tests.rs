//! Applies sequences of statements (opt-outs and their reversals) to the suppression record of one phone number, and
//! checks which messages may still be sent. To *lift* an entry is to deactivate it.

use proptest::prelude::*;

use super::bounds::{ENTRIES_MAX, HISTORY_MAX, STATEMENTS_PER_ENTRY};
use super::*;
use crate::ids::EnrolmentId;
use crate::permission::{
    ContactIntent, ContactTarget, CustomerRecipient, Preference, RecipientSuppressions, StatementBasis, may_contact,
};
use crate::profile::{Profile, StatedFact, Subscription};
use crate::send::Category;
use crate::taxonomy::{Channel, Taxonomy};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn scope(name: &str) -> SuppressionScope {
    match name {
        "everything" => SuppressionScope::Everything,
        "marketing" => SuppressionScope::Marketing,
        topic => SuppressionScope::Topic(topic.parse().unwrap()),
    }
}

/// Applies statements in order to an empty record. Each is `ID SECOND ACTION [SCOPE]`. A `SECOND` of `-` means the time
/// of arrival, which starts at second 100.
fn record_after(statements: &[&str]) -> SuppressionRecord {
    let mut record = SuppressionRecord::default();
    for (statement, now) in statements.iter().zip(100..) {
        let words: Vec<&str> = statement.split(' ').collect();
        let action = match words[2] {
            "STOP" | "START" => SuppressionAction::from_keyword(words[2] == "STOP"),
            "subscribe" => SuppressionAction::Lift(vec![SuppressionCause::Unsubscribe], Some(scope(words[3]))),
            action @ ("by" | "undone-by") => {
                let author = OptOutAuthor::new(&words[3].parse().unwrap(), StatementBasis::Live);
                let action = if action == "by" { SuppressionAction::OptOut } else { SuppressionAction::TakeBack };
                action(words.get(4).map_or(SuppressionScope::Marketing, |name| scope(name)), author)
            }
            "merged" => {
                let [alias, primary] =
                    [3, 4].map(|at| OptOutAuthor::new(&words[at].parse().unwrap(), StatementBasis::Live));
                SuppressionAction::Attribute(SuppressionScope::Marketing, Some(alias), primary)
            }
            "lift" => SuppressionAction::Lift(SuppressionCause::ALL.to_vec(), None),
            cause => SuppressionAction::Suppress(
                SuppressionCause::ALL.into_iter().find(|it| it.name() == cause).unwrap(),
                scope(words[3]),
            ),
        };
        let address = CanonicalAddress { kind: ChannelKind::Sms, text: "+4915100000001".to_owned() };
        let id = words[0].to_owned();
        let time = words[1].parse().ok().map(at);
        record.apply(
            &SuppressionStatement { address, action, at: time, id, by: String::new(), detail: String::new() },
            at(now),
        );
    }
    record
}

/// Returns which of four messages may be sent: `receipt` (transactional), `service` (no topic), `news` and `offers`
/// (marketing). The customer subscribed to both topics at second 0, or to `news` at `subscribed_at`.
fn allowed_messages(record: &SuppressionRecord, subscribed_at: Option<i64>) -> String {
    let messages = [
        ("receipt", Category::Transactional, Some("news")),
        ("service", Category::Service, None),
        ("news", Category::Marketing, Some("news")),
        ("offers", Category::Marketing, Some("offers")),
    ];
    let is_allowed = |(name, category, topic): &(&str, Category, Option<&str>)| {
        let mut profile = Profile::default();
        for topic in ["news", "offers"] {
            let at = at(subscribed_at.filter(|_| topic == *name && topic == "news").unwrap_or(0));
            profile.record(StatedFact::new(
                Preference::Subscription(topic.parse().unwrap(), Subscription::Subscribed),
                at,
                "",
            ));
        }
        let contact =
            ContactIntent { category: *category, purpose: None, topic: topic.map(|topic| topic.parse().unwrap()) };
        let recipient = ContactTarget {
            channel: &Channel::placeholder(ChannelKind::Sms),
            person: Some(CustomerRecipient { id: &"ada".parse().unwrap(), profile: &profile }),
            suppressions: &RecipientSuppressions { own: vec![record.clone()], ..RecipientSuppressions::default() },
        };
        may_contact(&contact, recipient, &Taxonomy::default(), &mut Vec::new()).is_ok()
    };
    messages.into_iter().filter(is_allowed).map(|(name, ..)| name).collect::<Vec<_>>().join(" ")
}

#[test]
fn the_newest_statement_wins_and_a_redelivered_one_changes_nothing() {
    let all = "receipt service news offers";
    let table: [(&[&str], &str); 16] = [
        (&["a 10 STOP", "b 10 START"], ""),
        (&["a 10 START", "b 10 STOP"], ""),
        (&["a - STOP"], ""),
        (&["a - STOP", "b - START"], all),
        (&["a - START", "b - STOP", "a - START"], ""),
        (&["a - STOP", "b - START", "a - STOP"], all),
        (&["a 20 STOP", "b 10 START"], ""),
        (&["a 20 START", "b 10 STOP"], all),
        (&["a 10 bounce everything", "b - START"], all),
        (&["a 10 manual everything", "b - START"], ""),
        (&["a 10 complaint everything", "b 20 subscribe news"], ""),
        (&["a 10 bounce everything", "b - lift", "a 10 bounce everything"], all),
        (&["a 10 unsubscribe news"], "receipt service offers"),
        (&["a 10 unsubscribe marketing", "b 20 subscribe news"], "receipt service news"),
        (&["a 20 unsubscribe marketing", "b 10 subscribe news"], "receipt service"),
        (&["a 10 subscribe news", "b 10 unsubscribe marketing"], "receipt service"),
    ];
    for (statements, expected) in table {
        assert_eq!(allowed_messages(&record_after(statements), None), expected, "{statements:?}");
    }
}

#[test]
fn an_unproven_subscription_overrides_only_the_customers_own_older_unsubscribe() {
    let table: [(&[&str], &str); 7] = [
        (&["a 10 by ada"], "receipt service news"),
        (&["a 30 by ada"], "receipt service"),
        (&["a 10 by ben"], "receipt service"),
        (&["a 10 by ada", "b 5 by ben"], "receipt service"),
        (&["a 5 unsubscribe marketing", "b 10 by ada"], "receipt service"),
        (&["a 5 by ben", "b 6 subscribe marketing", "c 10 by ada"], "receipt service news"),
        (&["a 10 STOP"], ""),
    ];
    for (statements, expected) in table {
        assert_eq!(allowed_messages(&record_after(statements), Some(20)), expected, "{statements:?}");
    }
}

#[test]
fn an_author_takes_back_no_opt_out_of_another_in_any_order() {
    let table: [(&[&str], &str); 9] = [
        (&["a 10 by ben", "m - merged ben ada", "b 30 undone-by ada"], "receipt service news offers"),
        (&["a 10 by ben", "m - merged ben ada", "c 5 by cleo", "b 30 undone-by ada"], "receipt service"),
        (&["a 10 by ben", "c 20 by cleo", "b 30 undone-by ben", "d 40 undone-by cleo"], "receipt service news offers"),
        (&["a 10 by ben", "b 30 undone-by ben"], "receipt service news offers"),
        (&["a 10 by ben", "b 30 undone-by ben news"], "receipt service news"),
        (&["a 10 by ben", "b 30 undone-by ben", "c 20 by cleo"], "receipt service"),
        (&["a 10 by ben", "c 20 by cleo", "b 30 undone-by ben"], "receipt service"),
        (&["c 5 by cleo", "a 10 by ben news", "b 30 undone-by ben news"], "receipt service"),
        (&["a 10 by ben", "b 30 undone-by ben", "c 20 by ben"], "receipt service news offers"),
    ];
    for (statements, expected) in table {
        assert_eq!(allowed_messages(&record_after(statements), None), expected, "{statements:?}");
    }
}

#[test]
fn a_full_record_loses_no_opt_out() {
    let statements: Vec<String> = (0..=ENTRIES_MAX).map(|number| format!("{number} - unsubscribe t{number}")).collect();
    let record = record_after(&statements.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!((record.entries.len(), record.seen.len()), (ENTRIES_MAX + 1, SEEN_MAX));
    assert_eq!(allowed_messages(&record, None), "receipt service");
}

#[test]
fn lifting_what_was_never_suppressed_stores_nothing() {
    assert_eq!(record_after(&["a - lift"]), SuppressionRecord::default());
}

#[test]
fn later_statements_do_not_change_what_applied_to_an_earlier_holder() {
    let table: [(&[&str], bool); 8] = [
        (&["a 10 STOP", "b 30 START", "c 40 STOP"], true),
        (&["a 30 STOP", "b 10 STOP"], true),
        (&["a 10 STOP"], true),
        (&["a 30 STOP"], false),
        (&["a 10 STOP", "b 30 STOP"], true),
        (&["a 10 STOP", "b 30 START", "c 40 START"], true),
        (&["a 10 STOP", "b 15 START"], false),
        (&["a 10 STOP", "b - lift"], false),
    ];
    for (statements, is_stopped) in table {
        assert_eq!(
            allowed_messages(&record_after(statements).as_of(at(20)), None).is_empty(),
            is_stopped,
            "{statements:?}"
        );
    }
}

/// The statements of a start, and then so many others that the record is shortened.
fn long_history(start: &[&str], later: impl Fn(usize) -> String) -> SuppressionRecord {
    let later = (0..3 * HISTORY_MAX).map(|number| format!("{number} - {}", later(number)));
    let record = record_of(&Vec::from_iter(start.iter().map(ToString::to_string).chain(later)));
    assert!(record.statements.len() <= STATEMENTS_PER_ENTRY * record.entries.len() + HISTORY_MAX);
    record
}

#[test]
fn a_shortened_history_keeps_the_opt_out_of_an_earlier_holder_unless_it_was_annulled() {
    let toggle = |number: usize| ["STOP", "START"][number % 2].to_owned();
    let record = long_history(&["a 5 STOP", "b 6 lift", "c 10 STOP", "d 30 START"], toggle);
    assert!(allowed_messages(&record, None).contains("news"));
    let repeated = long_history(&["a 5 STOP", "b 6 START", "c 10 STOP"], |_| "STOP".to_owned());
    assert_eq!(allowed_messages(&repeated.as_of(at(20)), None), "");
    for (second, is_stopped) in [(8, false), (20, true)] {
        assert_eq!(allowed_messages(&record.clone().as_of(at(second)), None).is_empty(), is_stopped, "{second}");
    }
}

#[test]
fn a_shortened_history_does_not_date_an_opt_out_before_an_opt_in_that_it_followed() {
    let toggle = |number: usize| ["START", "STOP"][number % 2].to_owned();
    let record = long_history(&["a 5 STOP", "b 6 START", "c 10 STOP"], toggle).as_of(at(20));
    assert!(record.entry(SuppressionCause::Stop, &SuppressionScope::Everything).unwrap().at >= at(10));
}

#[test]
fn an_older_copy_revives_nothing_in_a_shortened_history() {
    let record = long_history(&["a 10 by ada", "b 20 undone-by ada"], |number| {
        ["by ben", "undone-by ben"][number % 2].to_owned()
    });
    assert!(allowed_messages(&joined([record, record_after(&["a 10 by ada"])]), None).contains("news"));
}

#[test]
fn a_customer_whom_many_journey_runs_have_opted_out_can_still_opt_in() {
    let mut record = SuppressionRecord::default();
    for run in 0..3 * HISTORY_MAX {
        let author = OptOutAuthor::new(&"ada".parse().unwrap(), StatementBasis::Step(EnrolmentId(run as u128)));
        for kind in [StatementKind::OptOut, StatementKind::Lift] {
            record.add(StoredStatement::new(at(10), kind, SuppressionScope::Marketing, Some(author)));
        }
    }
    assert!(allowed_messages(&record, None).contains("news"));
}

#[test]
fn the_opt_outs_of_too_many_customers_lose_their_authors() {
    let record = long_history(&[], |number| format!("by customer-{number}"));
    assert_eq!((allowed_messages(&record, None).as_str(), record.entries[0].author), ("receipt service", None));
}

#[test]
fn in_a_tie_between_two_copies_the_opt_out_wins() {
    for pair in [["a 10 STOP", "b 10 START"], ["a 10 by ben", "b 10 undone-by ben"]] {
        let [opt_out, lift] = pair.map(|statement| record_after(&[statement]));
        for copies in [[opt_out.clone(), lift.clone()], [lift, opt_out]] {
            assert!(!allowed_messages(&joined(copies), None).contains("news"), "{pair:?}");
        }
    }
}

fn joined(copies: impl IntoIterator<Item = SuppressionRecord>) -> SuppressionRecord {
    copies.into_iter().fold(SuppressionRecord::default(), |mut all, copy| {
        all.merge(copy);
        all
    })
}

/// The statements of one copy. There are so few times that many are tied.
fn history() -> impl Strategy<Value = Vec<String>> {
    const ACTIONS: &[&str] = &[
        "STOP",
        "START",
        "lift",
        "bounce everything",
        "unsubscribe marketing",
        "unsubscribe news",
        "subscribe marketing",
        "subscribe news",
        "by ada",
        "by ben",
        "by ben news",
        "undone-by ada",
        "undone-by ben",
        "undone-by ben news",
        "merged ben ada",
    ];
    let statement =
        (0..1_000, proptest::sample::select(&["10", "20", "101", "-"][..]), proptest::sample::select(ACTIONS));
    proptest::collection::vec(statement.prop_map(|(id, time, action)| format!("{id} {time} {action}")), 0..6)
}

fn record_of(history: &[String]) -> SuppressionRecord {
    record_after(&history.iter().map(String::as_str).collect::<Vec<_>>())
}

proptest! {
    #[test]
    fn copies_give_the_same_entries_in_any_order(common in history(), own in [history(), history(), history()]) {
        let [a, b, c] = own.map(|own| record_of(&[common.clone(), own].concat()));
        let expected = joined([a.clone(), b.clone(), c.clone()]).entries;
        prop_assert_eq!(&joined([c.clone(), a.clone(), b.clone(), a.clone()]).entries, &expected);
        prop_assert_eq!(&joined([b, joined([c, a.clone()])]).entries, &expected);
        // An older copy adds nothing.
        prop_assert_eq!(joined([a.clone(), record_of(&common)]).entries, a.entries);
    }

    #[test]
    fn copies_give_the_same_links_in_any_order_and_lose_none(
        all in proptest::collection::vec((1..200_u128, 0..9_i64), 0..400),
    ) {
        let link = |&(key, second): &(u128, i64)| {
            AddressLink { kind: ChannelKind::Email, key, until: at(second / 2), linked_at: Some(at(second)) }
        };
        let copy = |some: &[_]| SuppressionRecord { links: some.iter().map(link).collect(), ..Default::default() };
        let links = joined(all.chunks(50).map(copy)).links;
        prop_assert_eq!(&joined(all.rchunks(7).map(copy)).links, &links);
        prop_assert!(links.len() <= links::LINKS_MAX + 1);
        let unknown = links.iter().find(|it| it.key == AddressLink::UNKNOWN);
        let is_covered = |it: AddressLink| unknown.is_some_and(|by| by.until >= it.until && by.linked_at >= it.linked_at);
        prop_assert!(all.iter().map(link).all(|it| links.contains(&it) || is_covered(it)));
    }

    #[test]
    fn shortening_changes_no_entry_and_releases_no_earlier_holder(histories in [history(), history(), history()]) {
        let record = record_of(&histories.concat());
        let mut short = record.clone();
        short.drop_superseded();
        let active = |record: &SuppressionRecord, second| -> BTreeSet<_> {
            let entries = record.clone().as_of(at(second)).entries;
            entries.into_iter().filter(|it| it.is_active).map(|it| (it.cause, it.scope)).collect()
        };
        prop_assert_eq!(active(&short, 200), active(&record, 200));
        for second in [10, 20, 101, 103, 106, 110] {
            prop_assert!(active(&short, second).is_superset(&active(&record, second)), "{second}");
        }
    }

    #[test]
    fn the_fewest_statements_stop_the_same_messages(history in history()) {
        let record = record_of(&history);
        let mut restated = SuppressionRecord::default();
        restated.restate(record.entries.clone());
        prop_assert_eq!(allowed_messages(&restated, Some(15)), allowed_messages(&record, Some(15)));
        let active = |record: SuppressionRecord| Vec::from_iter(record.entries.into_iter().filter(|it| it.is_active));
        prop_assert_eq!(active(restated), active(record));
    }
}
