//! `baton journey conflicts`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;

use crate::table::non_empty_table;
use crate::verbs::duration::positive_days;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show which journeys compete for recipients.
#[derive(Debug, clap::Args)]
pub struct JourneyConflictsArgs {
    /// Number of days to look ahead and back
    #[arg(long, value_name = "COUNT", value_parser = positive_days, default_value = "30")]
    days: u32,
    /// Print one table as CSV
    #[arg(long, value_name = "TABLE", num_args = 0..=1, default_missing_value = "overlaps")]
    csv: Option<CsvTable>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum CsvTable {
    Overlaps,
    HeldBack,
}

impl JourneyConflictsArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::GetConflictsRequest { days: self.days, ..Default::default() };
        let call = async |node: baton_client::Node, request| node.insights().get_conflicts(request).await;
        let conflicts = connection.client().ask(request, call).await?;
        let text = match self.csv {
            None => format!("{}\n\n{}", format_past(&conflicts), forecast(&conflicts)),
            Some(CsvTable::Overlaps) => csv(&conflicts.overlaps),
            Some(CsvTable::HeldBack) => csv(&conflicts.held_back),
        };
        Ok(CommandOutput::new(json::from_pb(&conflicts), text))
    }
}

fn format_past(conflicts: &pb::Conflicts) -> String {
    let row = |held: &pb::HeldBack| {
        let journey = format_journey(&held.journey, &held.owner);
        let other = format_journey(&held.other_journey, &held.other_owner);
        [journey, held.messages.to_string(), other, held.count.to_string()]
    };
    let table = non_empty_table(["JOURNEY", "MESSAGES", "HELD BACK BY", "TIMES"], conflicts.held_back.iter().map(row));
    let table = table.map_or_else(|| " no journey held back another".to_owned(), |table| format!("\n{table}"));
    format!("In the last {}:{table}", counted(conflicts.days, "day"))
}

/// Formats the pairs of journeys that will share customers, and notes what cannot be forecast.
pub(super) fn forecast(conflicts: &pb::Conflicts) -> String {
    if conflicts.counts_withheld {
        return "no forecast of conflicts: it needs the role `read`".to_owned();
    }
    let row = |overlap: &pb::Overlap| {
        let days = match overlap.days.as_slice() {
            [first, .., last] => format!("{} from {first} to {last}", overlap.days.len()),
            days => days.concat(),
        };
        let journey = format_journey(&overlap.journey, &overlap.owner);
        let other = format_journey(&overlap.other_journey, &overlap.other_owner);
        [journey, other, overlap.shared_customers.to_string(), days, overlap.channels.join(", ")]
    };
    let shared = conflicts.overlaps.iter().filter(|overlap| overlap.shared_customers > 0);
    let table = non_empty_table(
        ["JOURNEY", "OTHER JOURNEY", "SHARED CUSTOMERS", "COMMON DAYS", "COMMON CHANNELS"],
        shared.map(row),
    );
    let table =
        table.map_or_else(|| " no campaigns share recipients on the same day".to_owned(), |table| format!("\n{table}"));
    let mut text = format!("In the next {}:{table}", counted(conflicts.days, "day"));
    if !conflicts.not_forecast.is_empty() {
        text = format!("{text}\nJourneys that events start cannot be forecast: {}", conflicts.not_forecast.join(", "));
    }
    text
}

fn format_journey(journey: &str, owner: &str) -> String {
    if owner.is_empty() { journey.to_owned() } else { format!("{journey} ({owner})") }
}
