//! The *design* of an experiment: a hash of the parts of a journey or policy that it tests. A verdict uses only the
//! results of the current design.
//!
//! The hashes are stored, so their computation must not change.

use baton_governance::PolicyTrial;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::PolicyId;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::digest::DocumentDigest;
use crate::journey::Journey;
use crate::step::StepKind;
use crate::step::split::SplitStep;
use crate::text::node::{YamlNode, YamlValue};

/// Fields of steps and goals that only affect wording, delivery or reports. Templates are separate documents.
const COSMETIC_FIELDS: [&str; 4] = ["name", "vars", "providers", "outcome"];

/// Fields that decide how many customers get each variant. They change what a journey does, but not what a variant
/// does.
const ALLOCATION_FIELDS: [&str; 6] = ["weight", "winner", "keep_control", "coverage", "learn", "guardrails"];

/// Hashes of a journey's behaviour, costs and goal. `whole` is for the hold-out. `variants` is for A/B tests, and
/// excludes the audience and the allocation of variants.
#[derive(Debug, Clone, Copy, Default)]
pub struct ExperimentDesigns {
    whole: u64,
    variants: u64,
}

impl ExperimentDesigns {
    pub(crate) fn new(document: &YamlNode, journey: &Journey, taxonomy: &Taxonomy) -> Self {
        let fields = |names: &[&str]| names.iter().filter_map(|name| document.get(name)).cloned().collect::<Vec<_>>();
        let mut base = DocumentDigest::from_nodes(&fields(&["entry", "reentry", "exit", "limits"]));
        base = base.with(journey.revenue().map_or_default(|revenue| revenue.digest));
        for step in &journey.steps {
            let StepKind::Message(message) = &step.kind else { continue };
            for channel in message.channels.iter().filter_map(|id| taxonomy.channels.get(id)) {
                base = base
                    .with(DocumentDigest(channel.cost.0.into()))
                    .with(DocumentDigest(channel.is_cost_per_part.unwrap_or(false).into()));
            }
        }
        let mut parts = fields(&["steps", "goal"]);
        remove(parts.iter_mut(), &COSMETIC_FIELDS);
        let whole = base.with(DocumentDigest::from_nodes(parts.iter().chain(document.get("audience"))));
        remove(parts.iter_mut(), &ALLOCATION_FIELDS);
        Self { whole: whole.upper_half(), variants: base.with(DocumentDigest::from_nodes(&parts)).upper_half() }
    }
}

impl Journey {
    /// The design of the A/B test of a split, or else of the hold-out.
    pub fn design(&self, split: Option<&SplitStep>) -> u64 {
        // A new share moves returning customers to the other side. A split keeps their variants.
        let share = if self.allows_reentry() { self.holdout.share.to_bits() } else { 0 };
        let (digest, name, seed) = match split {
            Some(split) => (self.designs.variants, &split.experiment, &split.seed),
            None => (self.designs.whole ^ share, &self.holdout.experiment, &self.holdout.seed),
        };
        let kind = if split.is_some() { "split" } else { "holdout" };
        [self.id.as_str(), kind, name, seed].iter().fold(digest, |hash, text| xxh3_64_with_seed(text.as_bytes(), hash))
    }

    /// Whether an experiment with this design keeps its arms apart. A roll-out ends that.
    pub fn is_testing(&self, design: u64) -> bool {
        (self.holdout.share > 0.0 && self.design(None) == design)
            || self.splits().any(|(_, split)| split.winner.is_none() && self.design(Some(split)) == design)
    }
}

/// The design of the trial of a policy.
pub fn trial_design(policy: &PolicyId, trial: &PolicyTrial) -> u64 {
    [policy.as_str(), "trial", &trial.design_key()]
        .iter()
        .fold(0, |hash, text| xxh3_64_with_seed(text.as_bytes(), hash))
}

/// Removes the fields with these names, at any depth.
fn remove<'n>(nodes: impl Iterator<Item = &'n mut YamlNode>, names: &[&str]) {
    let mut open: Vec<_> = nodes.collect();
    while let Some(node) = open.pop() {
        match &mut node.data {
            YamlValue::List(items) => open.extend(items),
            YamlValue::Map(fields) => {
                fields.retain(|field| !names.contains(&field.name.as_str()));
                open.extend(fields.iter_mut().map(|field| &mut field.value));
            }
            _ => {}
        }
    }
}
