//! Decides which journeys a release continues, although the old cluster may have sent some of their waiting messages.

use std::collections::BTreeMap;

use baton_model::plural::counted;
use baton_wire::pb::admin::v1 as admin;
use jiff::Timestamp;
use serde_json::json;

use crate::verbs::cluster::catch_up;
use crate::{CliError, ClusterConnection, CommandOutput};

/// What a release would do.
pub(super) struct ReleasePlan {
    pub output: CommandOutput,
    pub continued_journeys: Vec<String>,
    /// What the old cluster may have spent on the dropped messages. Continued messages pay when they are sent.
    pub lost_spending: Vec<admin::LostSpending>,
}

/// The messages of one journey that a release drops unless the journey continues.
#[derive(Default)]
struct WaitingMessages {
    count: u64,
    /// The most of them that the old cluster can have sent.
    duplicates_max: u64,
    is_broadcast: bool,
    /// Whether the channel of one says `at_most_once: true`.
    forbids_duplicates: bool,
    /// The most that the sent ones have taken from the journey's budget.
    spending: Vec<admin::LostSpending>,
}

impl ReleasePlan {
    /// Shows what the release would send, and the most duplicates that continuing each journey can cause. The operator
    /// has `requested` that some continue in any case.
    pub(super) async fn preview(
        connection: &ClusterConnection,
        failed_at: Timestamp,
        requested: &[String],
    ) -> Result<Self, CliError> {
        let mut preview = catch_up::preview(connection, Some(failed_at), Vec::new()).await?;
        let journeys = WaitingMessages::by_journey(&preview);
        if let Some(unknown) = requested.iter().find(|journey| !journeys.contains_key(*journey)) {
            let message = format!("cannot continue `{unknown}`: the release would drop no message of such a journey");
            return Err(CliError::usage(message, "run the command without --continue and --yes to see the journeys"));
        }
        let continued =
            journeys.iter().filter(|(id, waiting)| requested.contains(id) || waiting.continues_by_default());
        let continued_journeys: Vec<_> = continued.map(|(id, _)| id.clone()).collect();
        if !continued_journeys.is_empty() {
            preview = catch_up::preview(connection, Some(failed_at), continued_journeys.clone()).await?;
        }
        let CommandOutput { mut value, text, .. } = catch_up::build_output(&preview);
        let mut lines = vec![text];
        value["continued"] = json!(continued_journeys);
        value["duplicates_max"] = json!({});
        let mut lost_spending = Vec::new();
        for (journey, WaitingMessages { count, duplicates_max, spending, .. }) in journeys {
            value["duplicates_max"][&journey] = duplicates_max.into();
            let sent = format!("the old cluster has sent at most {duplicates_max} of {}", counted(count, "message"));
            if continued_journeys.contains(&journey) {
                lines.push(format!("{journey} continues: {sent}, which would be duplicates"));
                continue;
            }
            lines.push(format!("{journey}: {sent} that would be dropped. To send them all, add --continue {journey}"));
            if !spending.is_empty() {
                let amount: f64 = spending.iter().map(|spent| spent.amount).sum();
                lines.push(format!("{journey}: the release charges up to {amount:.2} for those to its budget"));
            }
            lost_spending.extend(spending);
        }
        Ok(Self { output: CommandOutput::new(value, lines.join("\n")), continued_journeys, lost_spending })
    }
}

impl WaitingMessages {
    fn by_journey(preview: &admin::CatchUpPreview) -> BTreeMap<String, Self> {
        let mut journeys = BTreeMap::<String, Self>::new();
        for step in preview.messages.iter().filter(|step| step.drop > 0) {
            let waiting = journeys.entry(step.journey.clone()).or_default();
            waiting.count += step.drop;
            waiting.is_broadcast = step.broadcast;
            waiting.forbids_duplicates |= step.at_most_once;
            let allowed =
                step.sendable.values().fold(step.attempted + step.unlimited, |sum, it| sum.saturating_add(*it));
            waiting.duplicates_max += step.drop.min(allowed);
            waiting.spending.extend(step.charged.iter().map(|(period, charged)| admin::LostSpending {
                journey: step.journey.clone(),
                period: period.clone(),
                amount: charged.cost * f64::from(u32::try_from(charged.count.min(allowed)).unwrap_or(u32::MAX)),
            }));
        }
        journeys
    }

    /// Continuing harms fewer recipients than dropping if fewer than half of the messages can be duplicates.
    fn continues_by_default(&self) -> bool {
        self.is_broadcast && !self.forbids_duplicates && self.duplicates_max < self.count - self.duplicates_max
    }
}
