//! Labels for a text: a linear model over TF-IDF, with one label against the rest.

#![expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, reason = "counts and weights are small")]

pub mod embedding;
mod features;
#[cfg(test)]
mod tests;
mod training;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::features::words;
use self::features::{Vocabulary, occurrences};
pub use self::training::{ABSTAIN_MAX, EXAMPLES_MIN, Example, doubt, is_clearly_better, train};

/// The most words that are named as the reason for a label.
const REASONS_MAX: usize = 3;

/// What was learned from examples. It has hashes of words, and no text.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Classifier {
    vocabulary: Vocabulary,
    /// For each feature, one weight for each label.
    weights: Vec<i8>,
    /// By name.
    pub labels: Vec<Label>,
    /// The least margin of the best label, by the per cent of the test examples that get no label with it.
    floors: Vec<f32>,
}

/// One label of a [`Classifier`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Label {
    /// Its name.
    pub name: String,
    /// The number of its examples.
    pub examples: u64,
    /// What one unit of its weights is worth.
    scale: f32,
    bias: f32,
    /// The least margin, if a text can have several labels.
    threshold: f32,
}

/// What the author of a classifier has decided.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Labelling {
    /// The labels, each with the phrases that give it as long as it has not been learned. Empty if the examples name the labels.
    pub phrases: BTreeMap<String, Vec<Vec<String>>>,
    /// A text gets at most one label.
    pub is_exclusive: bool,
    /// With one label at most: the per cent of texts like the examples that get none, because the classifier is least sure of them.
    pub abstain: usize,
    /// Present if texts are compared by their embeddings.
    pub descriptions: Option<embedding::Descriptions>,
}

/// A label that a text gets.
#[derive(Debug, Clone, PartialEq)]
pub struct Given {
    /// The label.
    pub label: String,
    /// The words of the text that weighed most.
    pub words: Vec<String>,
    /// Present if its embedding gave the label.
    pub similarity: Option<embedding::Similarity>,
}

impl Labelling {
    /// The labels of a text. Phrases decide only about the labels that `learned` does not have, and those come first: it would
    /// mistake their texts for one of its own labels.
    pub fn label(&self, learned: Option<&Classifier>, text: &str) -> Vec<Given> {
        let words = words(text);
        let is_learned = |name: &str| learned.is_some_and(|it| it.labels.iter().any(|label| label.name == name));
        let mut given: Vec<_> = self.by_phrases(&words).filter(|it| !is_learned(&it.label)).collect();
        given.extend(learned.into_iter().flat_map(|learned| learned.label(self, &words)));
        given.truncate(if self.is_exclusive { 1 } else { usize::MAX });
        given
    }

    fn by_phrases(&self, words: &[String]) -> impl Iterator<Item = Given> {
        self.phrases.iter().filter_map(|(label, phrases)| {
            let found = phrases.iter().filter(|phrase| words.windows(phrase.len().max(1)).any(|some| some == *phrase));
            let words: Vec<_> = found.take(REASONS_MAX).map(|phrase| phrase.join(" ")).collect();
            (!words.is_empty()).then(|| Given { label: label.clone(), words, similarity: None })
        })
    }
}

impl Classifier {
    fn label(&self, labelling: &Labelling, words: &[String]) -> Vec<Given> {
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
        let given = |index: usize| Given {
            label: self.labels[index].name.clone(),
            words: self.reasons(index, words, &vector),
            similarity: None,
        };
        chosen.into_iter().map(given).collect()
    }

    /// For each label, how far a text is on its side.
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
            let value = vector.binary_search_by_key(&feature, |(known, _)| *known).map_or(0.0, |place| vector[place].1);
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
