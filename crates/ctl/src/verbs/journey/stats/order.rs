//! Puts rows into the order of their journey's steps. The API returns them sorted by step id.

use std::collections::BTreeMap;

use baton_wire::pb::v1 as pb;

use crate::ClusterConnection;
use crate::verbs::outline::steps;

/// The step ids of the journeys that have been looked up.
pub(super) struct StepOrder {
    /// The version of the documents, or 0 for the newest.
    version: u64,
    steps: BTreeMap<String, Vec<String>>,
}

impl StepOrder {
    pub(super) fn for_version(version: u64) -> Self {
        Self { version, steps: BTreeMap::new() }
    }

    pub(super) async fn sort_sums(&mut self, connection: &ClusterConnection, rows: &mut [pb::StepStats]) {
        for row in &*rows {
            self.look_up(connection, &row.journey).await;
        }
        rows.sort_by_cached_key(|row| (row.journey.clone(), row.version, self.step_rank(&row.journey, &row.step)));
    }

    /// The sort is stable, so the rows of a step stay in the order of time.
    pub(super) async fn sort_details(&mut self, connection: &ClusterConnection, rows: &mut [pb::Figures]) {
        for row in &*rows {
            if !row.step.is_empty() {
                self.look_up(connection, &row.journey).await;
            }
        }
        rows.sort_by_cached_key(|row| {
            let rank = self.step_rank(&row.journey, &row.step);
            (row.journey.clone(), row.version, row.split.clone(), row.variant.clone(), rank)
        });
    }

    /// If the lookup fails, the journey's rows keep their order.
    async fn look_up(&mut self, connection: &ClusterConnection, journey: &str) {
        if !self.steps.contains_key(journey) {
            let ids = steps(connection, journey, self.version).await.unwrap_or_default();
            self.steps.insert(journey.to_owned(), ids);
        }
    }

    /// The row of the whole journey comes first, and steps that have been removed come last.
    fn step_rank(&self, journey: &str, step: &str) -> Option<usize> {
        let position = self.steps.get(journey).and_then(|ids| ids.iter().position(|id| id == step));
        (!step.is_empty()).then_some(position.unwrap_or(usize::MAX))
    }
}
