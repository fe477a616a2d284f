//! Sums the embeddings of examples, and measures the result by cross-validation.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_64;

use super::{Centroids, Embedding, ExampleSums, ModelIdentity, add};
use crate::classifier::training::f1;
use crate::classifier::{ABSTAIN_MAX, LabellingConfig, TrainingExample};
use crate::fit::FitQuality;
use crate::rounded;

/// About how many examples are embedded. A mean gains nothing from more.
const SAMPLE_SIZE: usize = 2_000;

/// The sample has at least this many examples of each label, if they exist.
const LABEL_SAMPLE_MIN: usize = 10;

const FOLDS: usize = 5;

/// Returns a sample of distinct examples to embed, sorted by their labels.
pub fn sample(examples: &[TrainingExample]) -> Vec<TrainingExample> {
    let mut all: Vec<_> = examples.iter().collect();
    all.sort_by_cached_key(|example| (&example.labels, xxh3_64(example.text.as_bytes())));
    all.dedup();
    let step = all.len().div_ceil(SAMPLE_SIZE);
    let mut seen = BTreeMap::<&String, usize>::new();
    let mut chosen = Vec::new();
    for (index, example) in all.into_iter().enumerate() {
        let rarest =
            example.labels.iter().map(|label| *seen.entry(label).and_modify(|count| *count += 1).or_default()).min();
        if index % step == 0 || rarest.is_some_and(|count| count < LABEL_SAMPLE_MIN) {
            chosen.push(example.clone());
        }
    }
    chosen
}

/// The sums of a [`sample`] and their quality, the overall result first.
pub fn train(
    cases: &[(TrainingExample, Embedding)],
    labelling: &LabellingConfig,
    described: &BTreeMap<String, Embedding>,
    model: ModelIdentity,
) -> (ExampleSums, Vec<FitQuality>) {
    let mut predicted = vec![BTreeSet::new(); cases.len()];
    let mut similarities = Vec::new();
    for fold in 0..FOLDS {
        let others = sums(cases.iter().enumerate().filter(|(index, _)| index % FOLDS != fold).map(|(_, case)| case));
        let centroids = Centroids::new(labelling, described, &others);
        for (index, (example, embedding)) in cases.iter().enumerate().skip(fold).step_by(FOLDS) {
            for given in centroids.label(&example.text, embedding) {
                similarities.extend(
                    given.similarity.filter(|_| !example.labels.is_empty()).map(|similarity| similarity.value as f32),
                );
                predicted[index].insert(given.label);
            }
        }
    }
    similarities.sort_by(f32::total_cmp);
    let floor =
        |percent: usize| (similarities.len() * percent / 100).checked_sub(1).map_or(-1.0, |last| similarities[last]);
    let learned = ExampleSums { model, floors: (0..=ABSTAIN_MAX).map(floor).collect(), ..sums(cases.iter()) };
    let truth: Vec<_> = cases.iter().map(|(example, _)| &example.labels).collect();
    let listed: Vec<_> = cases
        .iter()
        .map(|(example, _)| labelling.label(None, &example.text).into_iter().map(|given| given.label).collect())
        .collect();
    let [mut quality, of_lists] =
        [predicted, listed].map(|given| quality(&learned, &truth, &given, labelling.is_exclusive));
    for (own, list) in quality.iter_mut().zip(of_lists).filter(|(own, list)| list.fit > own.baseline) {
        *own = FitQuality { fit: own.fit, baseline: list.fit, baseline_method: "the word lists".to_owned(), ..list };
    }
    (learned, quality)
}

fn sums<'c>(cases: impl Iterator<Item = &'c (TrainingExample, Embedding)>) -> ExampleSums {
    let mut sums = ExampleSums::default();
    for (example, embedding) in cases {
        add(&mut sums.all, embedding, 1.0);
        if example.labels.is_empty() {
            add(&mut sums.unlabelled, embedding, 1.0);
        }
        for label in &example.labels {
            let (count, sum) = sums.labels.entry(label.clone()).or_default();
            *count += 1;
            add(sum, embedding, 1.0);
        }
    }
    sums
}

fn quality(
    learned: &ExampleSums,
    truth: &[&BTreeSet<String>],
    predicted: &[BTreeSet<String>],
    is_exclusive: bool,
) -> Vec<FitQuality> {
    let cases = truth.len();
    let row = |metric: &str, fit, baseline, method: &str| FitQuality {
        metric: metric.to_owned(),
        fit: rounded(fit),
        baseline: rounded(baseline),
        baseline_method: method.to_owned(),
        cases: cases as u64,
    };
    if is_exclusive {
        let hits = truth.iter().zip(predicted).filter(|(right, given)| **right == *given).count();
        let commonest = truth.chunk_by(PartialEq::eq).map(<[_]>::len).max().unwrap_or(0);
        return vec![row(
            "Accuracy",
            hits as f64 / cases as f64,
            commonest as f64 / cases as f64,
            "the most common label",
        )];
    }
    let of_label = |(label, (count, _)): (&String, &(u64, _))| {
        let with = *count as usize;
        let given: Vec<_> = truth.iter().zip(predicted).filter(|(_, given)| given.contains(label)).collect();
        let hits = given.iter().filter(|(right, _)| right.contains(label)).count();
        row(&format!("F1 of {label}"), f1(hits, with, given.len()), f1(with, with, cases), "labelling every text")
    };
    let by_label: Vec<_> = learned.labels.iter().map(of_label).collect();
    let mean = |of: fn(&FitQuality) -> f64| by_label.iter().map(of).sum::<f64>() / by_label.len().max(1) as f64;
    [row("Mean F1", mean(|label| label.fit), mean(|label| label.baseline), "that of each label")]
        .into_iter()
        .chain(by_label)
        .collect()
}
