//! Labels for a text from its embedding: the nearest mean of each label's description and examples.
//!
//! Similarities differ between models, so there is no fixed threshold. A label must be nearer than the texts that have
//! no label.

mod training;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::training::{sample, train};
use super::{AssignedLabel, LabellingConfig, words};

/// A description weighs as much as this many examples.
const DESCRIPTION_WEIGHT: f32 = 3.0;

/// If a text can have several labels, each must be nearer than the texts without it by this share of their distance.
const MARGIN: f32 = 0.02;

/// Two embeddings of one text are at least this similar if one model made them, however it was quantised.
const SAME_MODEL_SIMILARITY: f32 = 0.98;

/// The default of [`LabelDescriptions::otherwise`] if a text can have several labels. They name no subject, such as an
/// order, or they would attract the complaints about it.
pub const ORDINARY_TEXTS: [&str; 6] = [
    "Thank you, that is great. I am very happy with it.",
    "I have a question, and would like some information.",
    "Okay, that is fine.",
    "Hello, how are you?",
    "Here are the details.",
    "Yes, tomorrow suits me.",
];

/// A text's vector, of length 1.
pub type Embedding = Vec<f32>;

/// The sentences that define the labels.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LabelDescriptions {
    /// The description of each label.
    pub labels: BTreeMap<String, String>,
    /// Descriptions of texts that should get no label.
    pub otherwise: Vec<String>,
    /// Whether embeddings are used even if words do better on the examples.
    pub is_required: bool,
}

/// Identifies an embedding model. Some servers accept any model name, so this includes the embedding of a fixed text.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct ModelIdentity {
    /// The model's name at the endpoint.
    pub name: String,
    /// The embedding of [`ModelIdentity::PROBE`].
    pub probe: Embedding,
}

/// The sums of the examples' embeddings, which are stored instead of the examples.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct ExampleSums {
    /// The model that embedded them.
    pub model: ModelIdentity,
    /// The number and the sum of each label's examples.
    pub labels: BTreeMap<String, (u64, Vec<f32>)>,
    unlabelled: Vec<f32>,
    all: Vec<f32>,
    /// The minimum similarity of the best label, indexed by the percentage of examples that it leaves unlabelled.
    floors: Vec<f32>,
}

/// Why an embedding gives a label.
#[derive(Debug, Clone, PartialEq)]
pub struct LabelSimilarity {
    /// The cosine between the text and the label.
    pub value: f64,
    /// The nearest alternative. Empty if that is to give no label.
    pub runner_up: String,
    /// The cosine between the text and the runner-up.
    pub runner_up_value: f64,
}

/// The means with which texts are compared.
pub struct Centroids<'c> {
    labelling: &'c LabellingConfig,
    examples: &'c ExampleSums,
    labels: Vec<LabelCentroid<'c>>,
    /// The texts without any label.
    unlabelled: Vec<Embedding>,
}

struct LabelCentroid<'c> {
    name: &'c str,
    mean: Embedding,
    /// The texts without this label, if a text can have several.
    others: Vec<Embedding>,
}

impl LabelDescriptions {
    /// All sentences.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        self.labels.values().chain(&self.otherwise)
    }
}

impl ModelIdentity {
    /// Stored fits depend on this text.
    pub const PROBE: &str = "The parcel arrived on Tuesday.";

    /// Whether the embeddings of both can be compared.
    pub fn is_same(&self, other: &Self) -> bool {
        self.probe.len() == other.probe.len() && dot(&self.probe, &other.probe) >= SAME_MODEL_SIMILARITY
    }
}

impl<'c> Centroids<'c> {
    /// Computes the centroids. `described` maps the text of each description to its embedding.
    pub fn new(
        labelling: &'c LabellingConfig,
        described: &BTreeMap<String, Embedding>,
        examples: &'c ExampleSums,
    ) -> Self {
        let descriptions = labelling.descriptions.as_ref();
        let mean = |description: Option<&String>, sum: &[f32]| {
            let mut sum = sum.to_vec();
            add(
                &mut sum,
                description.and_then(|text| described.get(text)).map_or(&[], Vec::as_slice),
                DESCRIPTION_WEIGHT,
            );
            normalised(sum)
        };
        let otherwise = |sum: &[f32]| -> Vec<_> {
            match descriptions.map(|all| &all.otherwise[..]) {
                None | Some([]) => mean(None, sum).into_iter().collect(),
                Some(texts) => texts.iter().filter_map(|text| mean(Some(text), sum)).collect(),
            }
        };
        let names = labelling.phrases.keys().chain(examples.labels.keys().filter(|_| labelling.phrases.is_empty()));
        let centroid = |name: &'c String| {
            let own = examples.labels.get(name).map(|(_, sum)| &sum[..]);
            // Examples say nothing about a label that none of them has.
            let mut rest = own.map_or_default(|_| examples.all.clone());
            add(&mut rest, own.unwrap_or_default(), -1.0);
            let others = if labelling.is_exclusive { Vec::new() } else { otherwise(&rest) };
            Some(LabelCentroid {
                name,
                mean: mean(descriptions.and_then(|all| all.labels.get(name)), own.unwrap_or_default())?,
                others,
            })
        };
        Self {
            labelling,
            examples,
            labels: names.filter_map(centroid).collect(),
            unlabelled: otherwise(&examples.unlabelled),
        }
    }

    /// Returns the labels of a text. Labels from matching phrases come first.
    pub fn label(&self, text: &str, embedding: &[f32]) -> Vec<AssignedLabel> {
        let mut given: Vec<_> = self.labelling.by_phrases(&words(text)).collect();
        for (label, similarity) in self.nearest(embedding) {
            match given.iter_mut().find(|known| known.label == label) {
                Some(known) => known.similarity = Some(similarity),
                None => given.push(AssignedLabel {
                    label: label.to_owned(),
                    words: Vec::new(),
                    similarity: Some(similarity),
                }),
            }
        }
        given.truncate(if self.labelling.is_exclusive { 1 } else { usize::MAX });
        given
    }

    fn nearest(&self, embedding: &[f32]) -> Vec<(&str, LabelSimilarity)> {
        let best_of = |means: &[Embedding]| means.iter().map(|mean| dot(mean, embedding)).fold(-1.0, f32::max);
        let mut ranked: Vec<_> = self.labels.iter().map(|label| (label, dot(&label.mean, embedding))).collect();
        ranked.sort_by(|one, other| other.1.total_cmp(&one.1));
        let floor = self.examples.floors.get(self.labelling.abstain).copied().unwrap_or(-1.0);
        let rival = |label: &LabelCentroid<'_>| {
            if !self.labelling.is_exclusive {
                return ("", best_of(&label.others));
            }
            let none = best_of(&self.unlabelled);
            ranked.get(1).filter(|(_, value)| *value > none).map_or(("", none), |(second, value)| (second.name, *value))
        };
        let margin = if self.labelling.is_exclusive { 0.0 } else { MARGIN };
        let winners = ranked.iter().filter_map(|(label, value)| {
            let (runner_up, other) = rival(label);
            (*value > (other + margin * (1.0 - other)).max(floor)).then(|| {
                (
                    label.name,
                    LabelSimilarity {
                        value: crate::rounded((*value).into()),
                        runner_up: runner_up.to_owned(),
                        runner_up_value: crate::rounded(other.into()),
                    },
                )
            })
        });
        winners.collect()
    }
}

/// The vector scaled to length 1. `None` if it has no direction.
pub fn normalised(vector: Vec<f32>) -> Option<Embedding> {
    let length = dot(&vector, &vector).sqrt();
    (length.is_finite() && length > 1e-3).then(|| vector.into_iter().map(|value| value / length).collect())
}

fn dot(one: &[f32], other: &[f32]) -> f32 {
    one.iter().zip(other).map(|(one, other)| one * other).sum()
}

/// Adds `weight` times `vector` to `sum`. An empty vector counts as zero.
fn add(sum: &mut Vec<f32>, vector: &[f32], weight: f32) {
    sum.resize(sum.len().max(vector.len()), 0.0);
    sum.iter_mut().zip(vector).for_each(|(total, value)| *total += weight * value);
}
