//! `baton suppression export`

use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::as_text;
use serde_json::json;

use super::{EntryFilter, OperatorArgs};
use crate::display::format_time;
use crate::verbs::paging::Pages;
use crate::{CliError, ClusterConnection, CommandOutput, private_file};

/// Write entries to a file.
#[derive(Debug, clap::Args)]
pub struct SuppressionExportArgs {
    /// CSV file to write; it is readable only by you, and appears only when it is complete
    file: PathBuf,
    #[command(flatten)]
    filter: EntryFilter,
    #[command(flatten)]
    by: OperatorArgs,
}

impl SuppressionExportArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { file, filter, by: OperatorArgs { by } } = self;
        let failed = |error: std::io::Error| CliError::file(&file, &error);
        let mut writer = csv::Writer::from_writer(private_file::temporary_beside(&file).map_err(failed)?);
        writer
            .write_record(["address", "type", "cause", "scope", "time", "id", "by", "detail"])
            .map_err(|error| failed(error.into()))?;
        let mut count = 0_u64;
        let mut erased = 0_u64;
        let mut pages = Pages::new(connection, pb::ExportSuppressionsRequest { filter: Some(filter.request()), by });
        while let Some(page) = pages.try_next().await? {
            for pb::Suppression { address, channel_type, cause, scope, time, id, by, detail, .. } in page.suppressions {
                if address.is_empty() {
                    erased += 1;
                    continue;
                }
                let cells = [address, channel_type, cause, scope, format_time(time), id, by, detail].map(as_text);
                writer.write_record(cells).map_err(|error| failed(error.into()))?;
                count += 1;
            }
        }
        let complete = writer.into_inner().map_err(|error| failed(error.into_error()))?;
        complete.persist(&file).map_err(|error| failed(error.error))?;
        let omitted = (erased > 0).then(|| {
            format!("\nomitted {} without a readable address, because of an erasure", counted(erased, "entry"))
        });
        let text = format!("{} written to {}{}", counted(count, "entry"), file.display(), omitted.unwrap_or_default());
        Ok(CommandOutput::new(json!({"entries": count}), text))
    }
}
