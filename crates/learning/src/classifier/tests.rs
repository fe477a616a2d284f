//! Tests labelling by phrase lists, and by classifiers that are trained on small generated examples.

use super::*;

fn examples() -> Vec<TrainingExample> {
    let subjects = [
        ("refund", "I want my money back for the"),
        ("delivery", "when will you ship the"),
        ("", "thanks for the lovely"),
    ];
    let things = ["record", "poster", "shirt", "book", "mug", "lamp", "scarf", "cable", "radio", "chair"];
    let example = |label: &str, start: &str, thing: &str| TrainingExample {
        labels: Some(label.to_owned()).filter(|label| !label.is_empty()).into_iter().collect(),
        text: format!("{start} {thing}"),
    };
    subjects.iter().flat_map(|(label, start)| things.map(|thing| example(label, start, thing))).collect()
}

fn labelling(is_exclusive: bool) -> LabellingConfig {
    let lists = [("delivery", vec![]), ("refund", vec!["lovely"]), ("urgent", vec!["ASAP", "doesn't work"])];
    let phrases = lists.map(|(label, phrases)| (label.to_owned(), phrases.into_iter().map(words).collect()));
    LabellingConfig { phrases: phrases.into(), is_exclusive, abstain: 0, descriptions: None }
}

fn labels(labelling: &LabellingConfig, learned: Option<&LinearClassifier>, text: &str) -> String {
    labelling.label(learned, text).into_iter().map(|given| given.label).collect::<Vec<_>>().join(" ")
}

#[test]
fn phrases_match_whole_words_in_any_case() {
    for (text, expected) in
        [("Fix it, asap!", "urgent"), ("It DOESN’T\nwork", "urgent"), ("wasapple", ""), ("work doesn't", ""), ("", "")]
    {
        assert_eq!(labels(&labelling(false), None, text), expected, "{text}");
    }
}

#[test]
fn examples_replace_the_phrases_of_their_labels_only() {
    for (is_exclusive, both) in [(false, "urgent refund"), (true, "urgent")] {
        let labelling = labelling(is_exclusive);
        let (learned, quality) = train(examples(), &labelling).unwrap();
        assert!(quality[0].fit > 0.99 && quality[0].baseline < 0.6, "{quality:?}");
        let cases = [
            ("I want my money back ASAP", both),
            ("When will you ship my hat?", "delivery"),
            ("thanks for the lovely hat", ""),
            ("", ""),
        ];
        for (text, expected) in cases {
            assert_eq!(labels(&labelling, Some(&learned), text), expected, "{text}");
        }
        assert!(
            labelling.label(Some(&learned), "I want my money back for the hat")[0].words.contains(&"money".to_owned())
        );
        let table = crate::FitTable::Classifier(learned);
        assert_eq!(crate::FitTable::decode(&table.encode()), Some(table));
    }
}

#[test]
fn a_classifier_that_abstains_refuses_other_subjects() {
    let mut known = examples();
    known.retain(|example| !example.labels.is_empty());
    let (learned, _) = train(known, &labelling(true)).unwrap();
    let foreign = "what is the weather like in Lisbon";
    assert_ne!(labels(&labelling(true), Some(&learned), foreign), "");
    assert_eq!(labels(&LabellingConfig { abstain: 25, ..labelling(true) }, Some(&learned), foreign), "");
}

#[test]
fn a_label_with_too_few_examples_is_named() {
    let repeated = vec![examples()[0].clone(); 9].into_iter().chain(examples().split_off(10));
    assert!(train(repeated.collect(), &labelling(false)).unwrap_err().to_string().ends_with("`refund` has 1 and 20"));
}

/// 500 texts of random words. `label` gets the number of each, and may add to the text.
fn generated(seed: u64, label: impl Fn(u64, &mut String) -> Option<&'static str>) -> Vec<TrainingExample> {
    let word = |number: u64| format!("w{} ", xxhash_rust::xxh3::xxh3_64_with_seed(&number.to_be_bytes(), seed) % 200);
    let example = |number: u64| {
        let mut text = (6 * number..6 * number + 6).map(word).collect();
        TrainingExample { labels: label(number, &mut text).map(str::to_owned).into_iter().collect(), text }
    };
    (0..500).map(example).collect()
}

#[test]
fn random_labels_do_not_beat_the_baseline() {
    for seed in 0..6 {
        let noise = generated(seed, |number, _| number.is_multiple_of(7).then_some("refund"));
        let (_, quality) = train(noise, &labelling(false)).unwrap();
        assert_eq!(
            review_reason(&quality).unwrap_or_default(),
            "is not clearly better than its baseline",
            "{quality:?}"
        );
    }
}

#[test]
fn a_good_label_does_not_hide_one_that_is_worse_than_its_word_list() {
    // Each urgent text has a character of its own, which the list knows but examples cannot teach.
    let rare = |number: u64| char::from_u32(0x4e00 + u32::try_from(number).unwrap()).unwrap().to_string();
    let examples = generated(0, |number, text| {
        let (label, word) = match number % 10 {
            0 => ("urgent", rare(number)),
            1 => ("refund", "money back".to_owned()),
            2 => ("delivery", "ship today".to_owned()),
            _ => return None,
        };
        text.push_str(&word);
        Some(label)
    });
    let mut labelling = labelling(false);
    labelling.phrases.insert("urgent".to_owned(), (0..500).map(|number| vec![rare(number)]).collect());
    let (_, quality) = train(examples, &labelling).unwrap();
    assert_eq!(
        review_reason(&quality).unwrap_or_default(),
        "has a lower F1 of urgent than the word list",
        "{quality:?}"
    );
}
