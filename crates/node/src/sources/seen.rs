//! What a node has seen of sources since it started. How far partitions are read is in the rows of their shards.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use baton_model::source::{Leftover, Loss, SourceCounts};
use baton_model::text_id::SourceId;

#[derive(Default)]
pub(crate) struct Seen(Mutex<BTreeMap<SourceId, SeenOfSource>>);

#[derive(Clone, Default)]
pub(crate) struct SeenOfSource {
    /// Of requests.
    pub(crate) counts: SourceCounts,
    pub(crate) leftovers: Vec<Leftover>,
    pub(crate) refused: u64,
    pub(crate) last_refusal: Option<String>,
    /// Why nothing is known of its topic.
    pub(crate) problem: Option<String>,
    /// Those that are read here.
    pub(crate) partitions: BTreeMap<u32, SeenOfPartition>,
}

#[derive(Clone, Default)]
pub(crate) struct SeenOfPartition {
    pub(crate) next: Option<u64>,
    pub(crate) end: Option<u64>,
    pub(crate) loss: Option<Loss>,
    /// Why it is not read on.
    pub(crate) problem: Option<String>,
}

impl Seen {
    /// Looks at a source, or notes something of it.
    pub(crate) fn with<T>(&self, source: &SourceId, look: impl FnOnce(&mut SeenOfSource) -> T) -> T {
        look(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(source.clone()).or_default())
    }
}

impl SeenOfSource {
    /// What keeps its topic from being read. Where nothing is known of the topic, that is why no partition is read.
    pub(crate) fn problems(&self) -> Vec<String> {
        let of_partition =
            |(number, seen): (&u32, &SeenOfPartition)| Some(format!("partition {number}: {}", seen.problem.as_ref()?));
        self.problem
            .clone()
            .map_or_else(|| self.partitions.iter().filter_map(of_partition).collect(), |problem| vec![problem])
    }
}
