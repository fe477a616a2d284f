//! Text classification with a one-versus-rest linear model over TF-IDF features.

#![expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, reason = "counts and weights are small")]

pub mod embedding;
mod features;
#[cfg(test)]
mod tests;
mod training;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::features::words;
use self::features::{FeatureVocabulary, occurrences};
pub use self::training::{
    ABSTAIN_MAX, EXAMPLES_MIN, TooFewExamples, TrainingExample, is_clearly_better, review_reason, train,
};

/// The most words that are named as the reason for a label.
const REASONS_MAX: usize = 3;

/// A model that was trained on examples. It contains hashes of words, and no text.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LinearClassifier {
    vocabulary: FeatureVocabulary,
    /// For each feature, one weight for each label.
    weights: Vec<i8>,
    /// The labels, sorted by name.
    pub labels: Vec<LearnedLabel>,
    /// The minimum margin of the best label, indexed by the percentage of test examples that it leaves unlabelled.
    floors: Vec<f32>,
}

/// One label of a [`LinearClassifier`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LearnedLabel {
    /// Its name.
    pub name: String,
    /// The number of its examples.
    pub examples: u64,
    /// The factor that converts its quantised weights to real ones.
    scale: f32,
    bias: f32,
    /// The minimum margin for this label, if a text can have several labels.
    threshold: f32,
}

/// The settings from a classifier's document.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LabellingConfig {
    /// The labels, each with the phrases that assign it until it has been learned. Empty if the examples name the
    /// labels.
    pub phrases: BTreeMap<String, Vec<Vec<String>>>,
    /// A text gets at most one label.
    pub is_exclusive: bool,
    /// With exclusive labels: the percentage of typical texts to leave unlabelled, because the classifier is least sure
    /// of them.
    pub abstain: usize,
    /// Present if texts are compared by their embeddings.
    pub descriptions: Option<embedding::LabelDescriptions>,
}

/// A label that a text gets.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignedLabel {
    /// The label.
    pub label: String,
    /// The words of the text that weighed most.
    pub words: Vec<String>,
    /// Present if its embedding gave the label.
    pub similarity: Option<embedding::LabelSimilarity>,
}

impl LabellingConfig {
    /// Returns the labels of a text. Phrases assign only the labels that `learned` lacks. They take precedence, because
    /// the model would mistake such texts for one of its own labels.
    pub fn label(&self, learned: Option<&LinearClassifier>, text: &str) -> Vec<AssignedLabel> {
        let words = words(text);
        let is_learned = |name: &str| learned.is_some_and(|it| it.labels.iter().any(|label| label.name == name));
        let mut given: Vec<_> = self.by_phrases(&words).filter(|it| !is_learned(&it.label)).collect();
        given.extend(learned.into_iter().flat_map(|learned| learned.label(self, &words)));
        given.truncate(if self.is_exclusive { 1 } else { usize::MAX });
        given
    }

    fn by_phrases(&self, words: &[String]) -> impl Iterator<Item = AssignedLabel> {
        self.phrases.iter().filter_map(|(label, phrases)| {
            let found = phrases.iter().filter(|phrase| words.windows(phrase.len().max(1)).any(|some| some == *phrase));
            let words: Vec<_> = found.take(REASONS_MAX).map(|phrase| phrase.join(" ")).collect();
            (!words.is_empty()).then(|| AssignedLabel { label: label.clone(), words, similarity: None })
        })
    }
}

impl LinearClassifier {
    fn label(&self, labelling: &LabellingConfig, words: &[String]) -> Vec<AssignedLabel> {
        let vector = self.vocabulary.vector(words);
        let margins = self.margins(&vector);
        let is_wanted =
            |index: &usize| labelling.phrases.is_empty() || labelling.phrases.contains_key(&self.labels[*index].name);
        let wanted = (0..self.labels.len()).filter(|index| !vector.is_empty() && is_wanted(index));
        let chosen: Vec<_> = if labelling.is_exclusive {
            let floor = self.floors.get(labelling.abstain).copied().unwrap_or(f32::MIN);
            let best = wanted.max_by(|one, other| margins[*one].total_cmp(&margins[*other]));
            best.filter(|best| margins[*best] > floor).into_iter().collect()
        } else {
            wanted.filter(|index| margins[*index] > self.labels[*index].threshold).collect()
        };
        let given = |index: usize| AssignedLabel {
            label: self.labels[index].name.clone(),
            words: self.reasons(index, words, &vector),
            similarity: None,
        };
        chosen.into_iter().map(given).collect()
    }

    /// Returns the text's margin for each label. A higher margin means a better match.
    fn margins(&self, vector: &[(u32, f32)]) -> Vec<f32> {
        let mut sums = vec![0.0; self.labels.len()];
        for (feature, value) in vector {
            let weights = &self.weights[*feature as usize * self.labels.len()..];
            sums.iter_mut().zip(weights).for_each(|(sum, weight)| *sum += value * f32::from(*weight));
        }
        sums.iter().zip(&self.labels).map(|(sum, label)| sum * label.scale + label.bias).collect()
    }

    /// The words whose features add most to the margin of a label.
    fn reasons(&self, label: usize, words: &[String], vector: &[(u32, f32)]) -> Vec<String> {
        let mut sums = BTreeMap::<&String, f32>::new();
        let mut all = occurrences(words);
        all.sort_unstable();
        for same in all.chunk_by(|one, other| one.0 == other.0) {
            let Some(feature) = self.vocabulary.find(same[0].0) else { continue };
            let value = vector.binary_search_by_key(&feature, |(known, _)| *known).map_or(0.0, |index| vector[index].1);
            let part =
                value * f32::from(self.weights[feature as usize * self.labels.len() + label]) / same.len() as f32;
            for (_, word) in same {
                *sums.entry(&words[*word]).or_default() += part;
            }
        }
        let mut sums: Vec<_> = sums.into_iter().filter(|(_, sum)| *sum > 0.0).collect();
        sums.sort_by(|one, other| other.1.total_cmp(&one.1));
        sums.into_iter().take(REASONS_MAX).map(|(word, _)| word.clone()).collect()
    }
}
