//! `baton suppression import`

mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use self::rows::SuppressionFile;
use baton_files::{FileOptions, InputFile};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use serde_json::json;

use super::{CAUSES, OperatorArgs, TYPES};

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// The most problems that are listed; the others are counted.
const PROBLEMS_LISTED_MAX: usize = 20;

/// Add the rows of a file.
#[derive(Debug, clap::Args)]
pub struct SuppressionImportArgs {
    /// CSV, JSON or .xlsx file, optionally compressed with gzip
    ///
    /// The columns `type`, `cause`, `scope`, `time`, `id` and `detail` are read if present, and so are the reason
    /// and status columns of other products. Rows that the file marks as not opted out are left out.
    file: PathBuf,
    /// Column that contains the addresses [default: `address`, `email` or `phone`]
    #[arg(long, value_name = "COLUMN")]
    address: Option<String>,
    /// Column that contains the time of each opt-out [default: `time`, or the current time if there is no such column]
    #[arg(long, value_name = "COLUMN")]
    time: Option<String>,
    /// Channel type for rows without one [default: email if the address contains @, otherwise sms and whatsapp]
    #[arg(long = "type", value_name = "TYPE", value_parser = TYPES)]
    channel_type: Option<String>,
    /// Cause for rows without one [default: manual]
    #[arg(long, value_parser = CAUSES)]
    cause: Option<String>,
    /// Scope for rows without one: `everything`, `marketing`, `topic:ID` or `purpose:ID` [default: marketing for an
    /// unsubscribe, otherwise everything]
    #[arg(long)]
    scope: Option<String>,
    /// Also suppress the rows that the file marks as not opted out
    #[arg(long)]
    all_rows: bool,
    /// Show how the file is understood and what would change, without changing anything
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    file_options: FileOptions,
    #[command(flatten)]
    by: OperatorArgs,
}

/// What an import has done so far.
#[derive(Default)]
struct SuppressionTally {
    accepted: u64,
    changed: u64,
    rejected: u64,
    lifts_kept: u64,
    /// Rows that are not opt-outs.
    left_out: u64,
    /// The accepted entries of each cause.
    causes: BTreeMap<String, u64>,
    warnings: BTreeSet<String>,
    /// The first problems, each with its line number.
    problems: Vec<(u64, String)>,
}

impl SuppressionImportArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let unreadable = |error| CliError::file(&self.file, &error);
        let stored = InputFile::open(&self.file).map_err(unreadable)?;
        let name = InputFile::import_name(std::slice::from_ref(&stored)).map_err(unreadable)?;
        let source = SuppressionFile::open(stored, &self, crate::verbs::columns::topics(connection).await?)?;
        let mut tally = SuppressionTally::default();
        let mut batch = Vec::new();
        for row in source.file.rows().map_err(unreadable)? {
            let (line, entries) = match row {
                Ok(row) => (row.line, source.entries(&row)),
                Err(error) => (error.line, Err(error.message)),
            };
            match entries {
                Ok(entries) if entries.is_empty() => tally.left_out += 1,
                Ok(entries) => batch.extend(entries.into_iter().map(|entry| (line, entry))),
                Err(message) => tally.reject(line, message),
            }
            if batch.len() >= PAGE_SIZE_MAX {
                self.send(connection, &name, batch.drain(..PAGE_SIZE_MAX).collect(), &mut tally).await?;
            }
        }
        self.send(connection, &name, batch, &mut tally).await?;
        Ok(tally.into_output(&name, source.explanation(), self.dry_run))
    }

    async fn send(
        &self,
        connection: &ClusterConnection,
        name: &str,
        batch: Vec<(u64, pb::Suppression)>,
        tally: &mut SuppressionTally,
    ) -> Result<(), CliError> {
        let suppressions = batch.iter().map(|(_, entry)| entry.clone()).collect();
        let request = pb::ImportSuppressionsRequest {
            workspace: 0,
            suppressions,
            by: self.by.by.clone(),
            name: name.to_owned(),
            dry_run: self.dry_run,
        };
        let imported =
            connection.client().ask(request, async |node, request| node.suppressions().import(request).await).await?;
        tally.changed += u64::from(imported.changed);
        tally.lifts_kept += u64::from(imported.lifts_kept);
        tally.warnings.extend(imported.warnings.into_iter().take(PROBLEMS_LISTED_MAX - tally.warnings.len()));
        for (index, (line, entry)) in (0..).zip(batch) {
            if let Some(rejected) = imported.rejected.iter().find(|rejected| rejected.index == index) {
                tally.reject(line, rejected.message.clone());
            } else {
                tally.accepted += 1;
                *tally.causes.entry(entry.cause).or_default() += 1;
            }
        }
        Ok(())
    }
}

impl SuppressionTally {
    fn reject(&mut self, line: u64, message: String) {
        self.rejected += 1;
        self.problems.push((line, message));
        self.problems.sort();
        self.problems.truncate(PROBLEMS_LISTED_MAX);
    }

    fn into_output(self, name: &str, explanation: Vec<String>, dry_run: bool) -> CommandOutput {
        let Self { accepted, changed, rejected, lifts_kept, left_out, causes, warnings, problems } = self;
        let mut lines = vec![format!("{accepted} accepted ({changed} new), {rejected} rejected")];
        lines.extend(problems.iter().map(|(line, message)| format!("line {line}: {message}")));
        lines.extend(explanation);
        lines.extend(causes.iter().map(|(cause, count)| format!("{count} with the cause `{cause}`")));
        lines.extend((left_out > 0).then(|| format!("{left_out} left out as not opted out; --all-rows includes them")));
        lines.extend(
            (lifts_kept > 0)
                .then(|| format!("{lifts_kept} lifted in Baton; only a row with a later time suppresses them again")),
        );
        lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
        if dry_run {
            lines.push("dry run: nothing was changed".to_owned());
        } else if changed > 0 {
            lines.push(format!(
                "to take it back: baton suppression undo '{}' --reason TEXT",
                name.replace('\'', r"'\''")
            ));
        }
        let problems: Vec<_> =
            problems.iter().map(|(line, message)| json!({"line": line, "message": message})).collect();
        let value = json!({
            "name": name, "accepted": accepted, "changed": changed, "rejected": rejected, "problems": problems,
            "causes": causes, "left_out": left_out, "lifts_kept": lifts_kept, "warnings": warnings,
        });
        CommandOutput {
            exit: if rejected > 0 { CliExit::Refused } else { CliExit::Success },
            ..CommandOutput::new(value, lines.join("\n"))
        }
    }
}
