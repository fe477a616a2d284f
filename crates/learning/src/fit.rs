//! A fit: the document with the learned parameters of one model. It has counts and weights, and nothing about any one
//! customer.

use std::fmt::Write;

use baton_model::text_id::FitId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::classifier::LinearClassifier;
use crate::classifier::embedding::ExampleSums;
use crate::engagement::EngagementFit;
use crate::recommender::ItemSimilarityModel;
use crate::score::ScoreFit;
use crate::split::SplitFit;

/// What Baton has learned for one model. Baton writes fits itself, and `baton apply` ignores them. The latest one
/// applies to all enrolments.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Fit {
    /// The id of the model: `engagement`, the id of a score, classifier or recommender, or a journey's id and the name
    /// of its experiment, joined by `/`.
    pub id: FitId,
    /// The number of this fit among those of its model, counted from 1.
    pub number: u32,
    /// The latest version of the documents when the fit was made.
    pub based_on: u64,
    /// The number of participants, interactions, customers or examples that it was learned from.
    pub observations: u64,
    /// How well it does on data that it was not learned from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub quality: Vec<FitQuality>,
    /// The weights of an A/B test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<SplitFit>,
    /// When and on which channels customers interact with messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engagement: Option<EngagementFit>,
    /// The points of a score.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<ScoreFit>,
    /// Identifies what a classifier or recommender has learned, which is too large for a document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    /// The model whose embeddings a classifier has learned from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedding_model: Option<String>,
}

/// The part of a fit that is stored beside its document.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FitTable {
    /// The weights of a classifier.
    Classifier(LinearClassifier),
    /// The similar items of a recommender.
    Recommender(ItemSimilarityModel),
    /// A classifier that compares embeddings.
    Embeddings {
        /// The summed embeddings of its examples.
        examples: ExampleSums,
        /// The classifier to use while the embedding endpoint is unavailable, if there were enough examples to train
        /// it.
        fallback: Option<LinearClassifier>,
    },
}

impl FitTable {
    /// Its stored form, which is JSON.
    pub fn encode(&self) -> Vec<u8> {
        // Only map keys that are not strings could fail to serialise, and a table has none.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The inverse of [`FitTable::encode`].
    pub fn decode(stored: &[u8]) -> Option<Self> {
        serde_json::from_slice(stored).ok()
    }
}

/// One result of a fit, beside that of a trivial method on the same data.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FitQuality")]
pub struct FitQuality {
    /// What was measured.
    pub metric: String,
    /// The result of the fit.
    pub fit: f64,
    /// The result of the trivial method.
    pub baseline: f64,
    /// The trivial method.
    pub baseline_method: String,
    /// The number of cases that were measured.
    pub cases: u64,
}

impl FitQuality {
    /// Averages the sums of the fit and of the baseline over the cases. Returns `None` without cases.
    pub(crate) fn from_sums(
        metric: &str,
        baseline_method: &str,
        [fit, baseline]: [f64; 2],
        cases: u64,
    ) -> Option<Self> {
        let mean = |sum: f64| crate::rounded(sum / crate::to_f64(cases));
        let metric = metric.to_owned();
        let baseline_method = baseline_method.to_owned();
        (cases > 0).then(|| Self { metric, fit: mean(fit), baseline: mean(baseline), baseline_method, cases })
    }
}

impl Fit {
    /// Returns the next fit of a split, which keeps the stopped variants and drops the weights.
    #[must_use]
    pub fn without_weights(&self, based_on: u64) -> Self {
        let split = self.split.clone().map(|split| SplitFit { weights: Vec::new(), ..split });
        Self { number: self.number + 1, based_on, observations: 0, quality: Vec::new(), split, ..self.clone() }
    }

    /// The document as YAML, with one line for each record, so that two fits can be compared line by line.
    pub fn to_yaml(&self) -> String {
        let mut text = format!("kind: Fit\nid: {}\n", Value::from(self.id.as_str()));
        if let Ok(Value::Object(mut fields)) = serde_json::to_value(self) {
            fields.remove("id");
            write_fields(&mut text, &fields, "");
        }
        text
    }
}

fn write_fields(text: &mut String, fields: &serde_json::Map<String, Value>, indent: &str) {
    for (name, value) in fields {
        // Writing to a string cannot fail.
        let _ = match value {
            Value::Object(inner) if indent.is_empty() => {
                writeln!(text, "{name}:").map(|()| write_fields(text, inner, "  "))
            }
            Value::Array(items) if items.first().is_some_and(Value::is_object) => writeln!(text, "{indent}{name}:")
                .and_then(|()| items.iter().try_for_each(|item| writeln!(text, "{indent}  - {item}"))),
            _ => writeln!(text, "{indent}{name}: {value}"),
        };
    }
}
