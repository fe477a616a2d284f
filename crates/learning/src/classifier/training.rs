//! Learns a classifier. Each label is a linear support vector machine with the squared hinge loss, solved by dual
//! coordinate descent (Hsieh and others, 2008). That takes a few passes over sparse vectors, and has no learning rate
//! to choose.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::features::{FeatureVocabulary, SparseVector, words};
use super::{LabellingConfig, LearnedLabel, LinearClassifier};
use crate::fit::FitQuality;
use crate::{rounded, to_f64};

/// The minimum number of examples for each label.
pub const EXAMPLES_MIN: u64 = 5;

/// The highest [`LabellingConfig::abstain`].
pub const ABSTAIN_MAX: usize = 50;

/// The most weights of all labels together.
const WEIGHTS_MAX: usize = 4_000_000;
/// The most weights of one label.
const FEATURES_MAX: usize = 200_000;

/// One in this many examples is set aside to choose the thresholds and the cost, and to measure the quality.
const TEST_ONE_IN: usize = 5;

/// The costs of an error that are tried: a low one suits noisy labels, and a high one clean labels.
const COSTS: [f32; 2] = [0.05, 0.5];

const PASSES_MAX: u64 = 12;

/// The passes end when no example's gradient is larger.
const CONVERGED: f32 = 0.05;

/// A text with its labels, which may be none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrainingExample {
    /// Its labels.
    pub labels: BTreeSet<String>,
    /// The text.
    pub text: String,
}

/// An example and its words.
type TokenisedExample<'e> = (&'e TrainingExample, &'e [String]);

/// Which examples are missing for a classifier.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TooFewExamples {
    /// There is nothing to learn.
    #[error("no example has a label")]
    NoLabels,
    /// A label is too rare or too common.
    #[error(
        "each label needs {EXAMPLES_MIN} different examples with it and as many without it, but `{label}` has \
         {with} and {without}"
    )]
    ForLabel {
        /// Its name.
        label: String,
        /// The number of examples that have it.
        with: u64,
        /// The number of the others.
        without: u64,
    },
}

/// Trains a classifier, and returns it with its quality, the overall result first.
pub fn train(
    mut examples: Vec<TrainingExample>,
    labelling: &LabellingConfig,
) -> Result<(LinearClassifier, Vec<FitQuality>), TooFewExamples> {
    // This order gives each label its share of the test examples. A repeated example would be tested on itself.
    examples.sort_by_cached_key(|example| (example.labels.clone(), xxh3_64(example.text.as_bytes())));
    examples.dedup();
    let counts = counts(&examples)?;
    let texts: Vec<_> = examples.iter().map(|example| words(&example.text)).collect();
    let all: Vec<TokenisedExample<'_>> = examples.iter().zip(texts.iter().map(Vec::as_slice)).collect();
    let part = |is_test| -> Vec<_> {
        all.iter()
            .enumerate()
            .filter(|(position, _)| (position % TEST_ONE_IN == 0) == is_test)
            .map(|(_, case)| *case)
            .collect()
    };
    let training = part(false);
    let test = part(true);
    let [low, high] = COSTS.map(|cost| {
        let mut candidate = fit(&training, &counts, cost);
        let quality = tune_and_evaluate(&mut candidate, &test, labelling);
        (cost, candidate, quality)
    });
    let (cost, candidate, quality) = if low.2[0].fit > high.2[0].fit { low } else { high };
    let mut classifier = LinearClassifier { floors: candidate.floors, ..fit(&all, &counts, cost) };
    classifier
        .labels
        .iter_mut()
        .zip(candidate.labels)
        .for_each(|(label, candidate)| label.threshold = candidate.threshold);
    Ok((classifier, quality))
}

/// Returns why a person should review a classifier of this quality before it is used, if there is a reason.
pub fn review_reason(quality: &[FitQuality]) -> Option<String> {
    let (overall, labels) = quality.split_first()?;
    if !is_clearly_better(overall, overall.baseline) {
        return Some("is not clearly better than its baseline".to_owned());
    }
    let worse = labels.iter().find(|label| label.fit < label.baseline)?;
    Some(format!("has a lower {} than {}", worse.metric, worse.baseline_method))
}

/// Whether a result exceeds another by twice the largest standard error of a share.
pub fn is_clearly_better(quality: &FitQuality, other: f64) -> bool {
    quality.fit - other > to_f64(quality.cases).sqrt().recip()
}

/// The number of examples of each label, if they are enough.
fn counts(examples: &[TrainingExample]) -> Result<BTreeMap<&str, u64>, TooFewExamples> {
    let mut counts = BTreeMap::new();
    for label in examples.iter().flat_map(|example| &example.labels) {
        *counts.entry(label.as_str()).or_default() += 1;
    }
    for (label, count) in &counts {
        let others = examples.len() as u64 - count;
        if others.min(*count) < EXAMPLES_MIN {
            return Err(TooFewExamples::ForLabel { label: (*label).to_owned(), with: *count, without: others });
        }
    }
    if counts.is_empty() { Err(TooFewExamples::NoLabels) } else { Ok(counts) }
}

/// A classifier whose thresholds are still to be chosen.
fn fit(cases: &[TokenisedExample<'_>], counts: &BTreeMap<&str, u64>, cost: f32) -> LinearClassifier {
    let texts: Vec<_> = cases.iter().map(|(_, words)| *words).collect();
    let vocabulary = FeatureVocabulary::from_texts(&texts, (WEIGHTS_MAX / counts.len()).min(FEATURES_MAX));
    let vectors: Vec<_> = texts.iter().map(|words| vocabulary.vector(words)).collect();
    let shuffled = |pass| {
        let mut order: Vec<_> = (0..cases.len()).collect();
        order.sort_by_cached_key(|position| xxh3_64_with_seed(&(*position as u64).to_be_bytes(), pass));
        order
    };
    let orders: Vec<_> = (0..PASSES_MAX).map(shuffled).collect();
    let mut weights = vec![0; vocabulary.len() * counts.len()];
    let mut labels = Vec::new();
    for (index, (name, examples)) in counts.iter().enumerate() {
        let signs: Vec<_> = cases.iter().map(|(it, _)| if it.labels.contains(*name) { 1.0 } else { -1.0 }).collect();
        let (exact, bias) = solve(&vectors, &signs, &orders, vocabulary.len(), cost);
        let scale = exact.iter().fold(f32::EPSILON, |most, weight| weight.abs().max(most)) / f32::from(i8::MAX);
        for (weight, exact) in weights.iter_mut().skip(index).step_by(counts.len()).zip(exact) {
            *weight = (exact / scale).round() as i8;
        }
        labels.push(LearnedLabel { name: (*name).to_owned(), examples: *examples, scale, bias, threshold: 0.0 });
    }
    LinearClassifier { vocabulary, weights, labels, floors: Vec::new() }
}

/// The weights and the bias that separate the vectors by their signs. Each of the `orders` is one pass.
fn solve(
    vectors: &[SparseVector],
    signs: &[f32],
    orders: &[Vec<usize>],
    features: usize,
    cost: f32,
) -> (Vec<f32>, f32) {
    let mut weights = vec![0.0; features];
    let mut bias = 0.0;
    let mut duals = vec![0.0_f32; vectors.len()];
    let ridge = 0.5 / cost;
    for order in orders {
        let mut largest = 0.0_f32;
        for &case in order {
            let margin =
                vectors[case].iter().map(|(feature, value)| weights[*feature as usize] * value).sum::<f32>() + bias;
            let gradient = signs[case] * margin - 1.0 + ridge * duals[case];
            if duals[case] <= 0.0 && gradient >= 0.0 {
                continue;
            }
            largest = largest.max(gradient.abs());
            let curvature = vectors[case].iter().map(|(_, value)| value * value).sum::<f32>() + 1.0 + ridge;
            let change = (-gradient / curvature).max(-duals[case]);
            duals[case] += change;
            bias += change * signs[case];
            for (feature, value) in &vectors[case] {
                weights[*feature as usize] += change * signs[case] * value;
            }
        }
        if largest < CONVERGED {
            break;
        }
    }
    (weights, bias)
}

/// Chooses the thresholds that do best on the test examples, and measures the quality.
fn tune_and_evaluate(
    candidate: &mut LinearClassifier,
    test: &[TokenisedExample<'_>],
    labelling: &LabellingConfig,
) -> Vec<FitQuality> {
    let margins: Vec<_> =
        test.iter().map(|(_, words)| candidate.margins(&candidate.vocabulary.vector(words))).collect();
    let by_phrases: Vec<Vec<_>> =
        test.iter().map(|(_, words)| labelling.by_phrases(words).map(|it| it.label).collect()).collect();
    let quality = |metric: String, [fit, baseline]: [f64; 2], method: &str| FitQuality {
        metric,
        fit: rounded(fit),
        baseline: rounded(baseline),
        baseline_method: method.to_owned(),
        cases: test.len() as u64,
    };
    let mut by_label = Vec::new();
    for (index, label) in candidate.labels.iter_mut().enumerate() {
        let truth = || test.iter().map(|(example, _)| example.labels.contains(&label.name));
        let with = truth().filter(|is_true| *is_true).count();
        let cases: Vec<_> = margins.iter().map(|all| all[index]).zip(truth()).collect();
        let threshold = best_threshold(cases.iter());
        let own = held_out_f1(&cases);
        let listed: Vec<_> = truth().zip(&by_phrases).filter(|(_, given)| given.contains(&label.name)).collect();
        let of_list = f1(listed.iter().filter(|(is_true, _)| *is_true).count(), with, listed.len());
        let of_all = f1(with, with, test.len());
        let (baseline, method) =
            if of_list > of_all { (of_list, "the word list") } else { (of_all, "labelling every text") };
        by_label.push(quality(format!("F1 of {}", label.name), [own, baseline], method));
        label.threshold = threshold;
    }
    let accuracy = choose_floors(candidate, test, &margins);
    if labelling.is_exclusive {
        let share = |hits: usize| hits as f64 / test.len() as f64;
        let commonest = test.chunk_by(|one, other| one.0.labels == other.0.labels).map(<[_]>::len).max().unwrap_or(0);
        let listed = test.iter().zip(&by_phrases).filter(|((it, _), given)| it.labels.first() == given.first()).count();
        let method = if listed > commonest { "the word lists" } else { "the most common label" };
        return vec![quality("Accuracy".to_owned(), [accuracy, share(listed.max(commonest))], method)];
    }
    let mean = |of: fn(&FitQuality) -> f64| by_label.iter().map(of).sum::<f64>() / to_f64(by_label.len() as u64);
    let overall = quality("Mean F1".to_owned(), [mean(|it| it.fit), mean(|it| it.baseline)], "that of each label");
    [overall].into_iter().chain(by_label).collect()
}

/// Returns the F1 score from the true positives (`hits`), the actual positives (`with`) and the predicted positives
/// (`given`).
pub(super) fn f1(hits: usize, with: usize, given: usize) -> f64 {
    2.0 * hits as f64 / (with + given).max(1) as f64
}

/// The threshold with the highest F1 score for these margins, each with whether its example has the label.
fn best_threshold<'c>(cases: impl Iterator<Item = &'c (f32, bool)>) -> f32 {
    let gains: Vec<_> = cases.map(|(margin, is_true)| (*margin, i64::from(*is_true))).collect();
    let with = gains.iter().filter(|(_, gain)| *gain > 0).count();
    best_cut(gains, |hits, given| f1(hits.try_into().unwrap_or(0), with, given)).0
}

/// The F1 score if each half of the cases gets the best threshold of the other half. With its own, even noise would
/// beat the baseline.
fn held_out_f1(cases: &[(f32, bool)]) -> f64 {
    let thresholds = [1, 0].map(|other| best_threshold(cases.iter().skip(other).step_by(2)));
    let given = || cases.iter().zip(thresholds.iter().cycle()).filter(|((margin, _), threshold)| margin > *threshold);
    let with = cases.iter().filter(|(_, is_true)| *is_true).count();
    f1(given().filter(|((_, is_true), _)| *is_true).count(), with, given().count())
}

/// Sets the minimum margins for exclusive labelling, and returns the accuracy at the lowest of them.
fn choose_floors(candidate: &mut LinearClassifier, test: &[TokenisedExample<'_>], margins: &[Vec<f32>]) -> f64 {
    // The gain in correct results from assigning the best label instead of none.
    let gain = |((example, _), margins): (&TokenisedExample<'_>, &Vec<f32>)| {
        let best = margins.iter().zip(&candidate.labels).max_by(|one, other| one.0.total_cmp(other.0))?;
        Some((*best.0, i64::from(example.labels.contains(&best.1.name)) - i64::from(example.labels.is_empty())))
    };
    let gains: Vec<_> = test.iter().zip(margins).filter_map(gain).collect();
    let mut known: Vec<_> = gains.iter().filter(|(_, gain)| *gain >= 0).map(|(margin, _)| *margin).collect();
    known.sort_by(f32::total_cmp);
    let (cut, gained) = best_cut(gains, |gained, _| gained as f64);
    let unlabelled = test.len() - known.len();
    let lowest = if unlabelled > 0 { cut } else { f32::MIN };
    let floor =
        |percent: usize| (known.len() * percent / 100).checked_sub(1).map_or(lowest, |last| known[last].max(lowest));
    candidate.floors = (0..=ABSTAIN_MAX).map(floor).collect();
    (gained + unlabelled as f64) / test.len() as f64
}

/// Returns the margin threshold that maximises `objective`, and that maximum. Each case is `(margin, gain)`.
/// `objective` gets the sum and the number of the gains above a threshold.
fn best_cut(mut cases: Vec<(f32, i64)>, objective: impl Fn(i64, usize) -> f64) -> (f32, f64) {
    cases.sort_by(|one, other| other.0.total_cmp(&one.0));
    let mut best = (cases.first().map_or(0.0, |(margin, _)| margin.max(0.0)), objective(0, 0));
    let mut sum = 0;
    for (position, (margin, gain)) in cases.iter().enumerate() {
        sum += gain;
        let next = cases.get(position + 1).map_or(margin - 0.01, |(next, _)| *next);
        if next < *margin && objective(sum, position + 1) > best.1 {
            best = (margin.midpoint(next), objective(sum, position + 1));
        }
    }
    best
}
