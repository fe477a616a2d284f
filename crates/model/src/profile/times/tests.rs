//! Tests that the newest update of each profile trait wins, in any order of arrival. In `TraitTimes`, `most` is the
//! timestamp that most traits share, and `others` has the exceptions.

use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + second).unwrap()
}

fn fields(json: &str) -> Fields {
    serde_json::from_str(json).unwrap()
}

/// Applies a JSON object of traits with the timestamp `second`. Null removes a trait.
fn update(profile: &mut Profile, second: i64, json: &str) {
    profile.update_traits(&fields(json), at(second));
}

fn permutations<T: Copy>(items: &[T]) -> Vec<Vec<T>> {
    let Some((first, rest)) = items.split_first() else { return vec![Vec::new()] };
    let insertions = |order: Vec<T>| {
        (0..=order.len()).map(move |index| {
            let mut order = order.clone();
            order.insert(index, *first);
            order
        })
    };
    permutations(rest).into_iter().flat_map(insertions).collect()
}

#[test]
fn the_order_of_arrival_does_not_matter() {
    let updates = [
        (1, r#"{"a": 1, "b": 1, "c": 1}"#),
        (2, r#"{"a": null, "d": 2}"#),
        (3, r#"{"a": 3, "b": null}"#),
        (4, r#"{"c": 1, "e": null}"#),
        (5, r#"{"b": 5, "d": null}"#),
        (6, r#"{"d": null}"#),
    ];
    for order in permutations(&updates) {
        let mut profile = Profile::default();
        for (second, json) in &order {
            update(&mut profile, *second, json);
        }
        assert_eq!(profile.traits, fields(r#"{"a": 3, "b": 5, "c": 1}"#), "{order:?}");
        let TraitTimes { most, others } = &profile.trait_times;
        let times = ["a", "b", "c", "d", "e"].map(|name| others.get(name).or(*most));
        assert_eq!(times, [3, 5, 4, 6, 4].map(|second| Some(at(second))), "{order:?}");
    }
}

#[test]
fn traits_set_together_share_one_timestamp() {
    let mut profile = Profile::default();
    update(&mut profile, 1, r#"{"a": 1, "b": 1, "c": 1}"#);
    assert_eq!((profile.trait_times.most, profile.trait_times.others.encoded().weight()), (Some(at(1)), 0));
    update(&mut profile, 2, r#"{"a": 2}"#);
    assert_eq!((profile.trait_times.most, profile.trait_times.others.get("a")), (Some(at(1)), Some(at(2))));
    update(&mut profile, 3, r#"{"a": 3, "b": 3}"#);
    assert_eq!((profile.trait_times.most, profile.trait_times.others.get("c")), (Some(at(3)), Some(at(1))));
}

#[test]
fn later_arrival_wins_a_timestamp_tie() {
    let mut profile = Profile::default();
    update(&mut profile, 1, r#"{"a": 1}"#);
    update(&mut profile, 1, r#"{"a": 2}"#);
    assert_eq!(profile.traits, fields(r#"{"a": 2}"#));
}

#[test]
fn traits_that_were_stored_without_a_time_get_one() {
    let mut profile = Profile { traits: fields(r#"{"a": 1, "b": 1}"#), ..Profile::default() };
    assert!(profile.lacks_trait_times());
    profile.backfill_trait_times(at(5));
    assert!(!profile.lacks_trait_times());
    update(&mut profile, 4, r#"{"a": 2, "c": 2}"#);
    update(&mut profile, 6, r#"{"b": 2}"#);
    assert_eq!(profile.traits, fields(r#"{"a": 1, "b": 2, "c": 2}"#));
}

#[test]
fn only_the_newest_removals_are_remembered() {
    let mut profile = Profile::default();
    update(&mut profile, 0, r#"{"kept": 1}"#);
    for second in 1..1_000 {
        update(&mut profile, second, &format!(r#"{{"removed-{second}": null}}"#));
    }
    assert!(profile.trait_times.others.encoded().weight() <= REMOVED_BYTES_MAX + 200);
    update(&mut profile, 998, r#"{"removed-999": 1, "removed-1": 1}"#);
    assert_eq!(profile.traits, fields(r#"{"kept": 1, "removed-1": 1}"#));
}
