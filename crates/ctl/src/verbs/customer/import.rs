//! `baton customer import`

use std::fs::File;
use std::path::PathBuf;

use baton_files::contacts::{
    ContactFile, ContactImport, ContactImportReport, ContactSettings, ContactStatus, ImportLimits, RowOutcome,
    SkippedRows, SourceRow,
};
use baton_files::{ColumnMapping, FileOptions, InputFile};
use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::progress_bar::ImportProgressBar;
use crate::verbs::by::by;
use crate::verbs::columns::{self, questions};
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// The most skipped rows that are listed. `--skipped` writes all of them.
const PROBLEMS_MAX: usize = 20;

/// Import contacts from files.
#[derive(Debug, clap::Args)]
pub struct ImportContactsArgs {
    /// CSV, JSON or .xlsx files, or ZIP archives of CSV files; `-` reads standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Show how the files are understood and what would change, without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Field for a column, such as `customer_id=No`, `traits.points=Points:number`, `topic.offers=Offers` or
    /// `ignore=Notes`
    #[arg(long = "map", value_name = "FIELD=COLUMN", value_parser = ColumnMapping::for_item)]
    columns: Vec<ColumnMapping>,
    /// Status of all rows: `subscribed`, `not-subscribed`, `unsubscribed`, `complained` or `bounced`; a stricter status
    /// in the file wins
    #[arg(long)]
    status: Option<ContactStatus>,
    /// Meaning of a value in a status column, such as `left=unsubscribed`
    #[arg(long = "meaning", value_name = "VALUE=STATUS", value_parser = meaning)]
    meanings: Vec<(String, ContactStatus)>,
    /// Purpose that the subscribers have consented to [default: the only purpose]
    #[arg(long = "purpose", value_name = "ID")]
    purposes: Vec<String>,
    /// Topic to subscribe them to [default: the only opt-in topic, unless a column is mapped to a topic]
    #[arg(long = "topic", value_name = "ID")]
    topics: Vec<String>,
    /// Where they agreed, stored with their consent [default: the name of the file]
    #[arg(long, value_name = "TEXT")]
    source: Option<String>,
    /// CSV file to write the skipped rows to, with their problems
    #[arg(long, value_name = "FILE")]
    skipped: Option<PathBuf>,
    #[command(flatten)]
    file_options: FileOptions,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// A skipped row: the index of its file, its line and its problem.
type Problem = (usize, u64, String);

impl ImportContactsArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let target = self.skipped.as_ref().and_then(|path| path.canonicalize().ok());
        if target.is_some() && self.files.iter().any(|path| path.canonicalize().ok() == target) {
            return Err(CliError::usage(
                "--skipped would overwrite a file that is being imported",
                "choose another name",
            ));
        }
        let mut import = self.open(columns::topics(connection).await?)?;
        let client = connection.client();
        let names = async || {
            client
                .ask(pb::ListEventNamesRequest::default(), async |node, request| {
                    node.insights().list_event_names(request).await
                })
                .await
        };
        let search =
            async |request| client.ask(request, async |node, request| node.customers().search(request).await).await;
        import.keep_text_traits(names, search).await?;
        let unwritable = |error| CliError::file(&self.skipped.clone().unwrap_or_default(), &error);
        let skipped = self.skipped.as_ref().map(|path| SkippedRows::new(&import, File::create(path)?));
        let mut skipped = skipped.transpose().map_err(unwritable)?;
        let mut written = Ok(());
        let mut problems = Vec::new();
        let mut watch = ImportProgressBar::for_rows(import.rows);
        let observe = |row: &SourceRow, outcome, problem: &str| {
            watch.advance();
            if outcome != RowOutcome::Skipped {
                return;
            }
            problems.push((row.file, row.cells.line, one_line(problem, 300)));
            problems.sort();
            problems.truncate(PROBLEMS_MAX);
            if let Some(skipped) = skipped.as_mut().filter(|_| written.is_ok()) {
                written = skipped.write(row, problem);
            }
        };
        let request = pb::ImportContactsRequest {
            purposes: self.purposes.clone(),
            topics: self.topics.clone(),
            source: self.source.clone().unwrap_or_default(),
            dry_run: self.dry_run,
            by: self.by.clone(),
            ..Default::default()
        };
        let send = async |request| {
            let response =
                connection.client().ask(request, async |node, request| node.contacts().import(request).await).await;
            response.map_err(|status| match status.code() {
                tonic::Code::InvalidArgument => CliError::new(
                    CliExit::Refused,
                    status.message(),
                    "name published purposes and topics with --purpose, --topic and --map, or use `--status not-subscribed` to import no consent",
                ),
                _ => status.into(),
            })
        };
        let report = import.run(&request, send, observe).await;
        watch.finish();
        written.map_err(unwritable)?;
        let report = report?;
        let output = CommandOutput::new(self.json(&import, &report, &problems), self.text(&import, &report, &problems));
        Ok(CommandOutput { exit: if problems.is_empty() { CliExit::Success } else { CliExit::Incomplete }, ..output })
    }

    fn open(&self, topics: Vec<String>) -> Result<ContactImport, CliError> {
        let files = self.files.iter().map(|path| InputFile::open(path).map_err(|error| CliError::file(path, &error)));
        let settings = ContactSettings {
            columns: self.columns.clone(),
            meanings: self.meanings.clone(),
            status: self.status,
            day_order: None,
            topics,
            file: self.file_options.clone(),
        };
        let import = ContactImport::open(&files.collect::<Result<Vec<_>, _>>()?, &settings, ImportLimits::NONE)?;
        let refuse = |message: String, advice| Err(columns::refusal(&message, &import.columns(), advice));
        if let Some(column) = import.undecided_column() {
            let note: String =
                import.files.iter().find_map(ContactFile::vendor).map_or_default(|it| format!(". {}", it.1));
            return refuse(
                format!("the meaning of column `{}` is not known; nothing was imported{note}", one_line(column, 200)),
                "give each of these columns a field with --map",
            );
        }
        if !import.has_addresses() {
            return refuse(
                "no column has email addresses or phone numbers".to_owned(),
                "name it with --map email=COLUMN or --map phone=COLUMN",
            );
        }
        if let Some(file) = import.files.iter().find(|file| !file.has_status()) {
            let note = file.vendor().unwrap_or_default().1;
            return refuse(
                format!("{} does not say who is subscribed. {note}", file.name),
                "add --map status=COLUMN for a column in which yes means subscribed, `--status subscribed` if all have agreed to marketing, or `--status not-subscribed`",
            );
        }
        if let unknown @ [_, ..] = &import.unknown_values()[..] {
            return refuse(
                format!("unknown status: `{}`", one_line(&unknown.join("`, `"), 500)),
                "explain each value, as in --meaning left=unsubscribed, or give its column another field with --map",
            );
        }
        Ok(import)
    }

    fn text(&self, import: &ContactImport, report: &ContactImportReport, problems: &[Problem]) -> String {
        let ContactImportReport { created, updated, unchanged, suppressed, lifts_kept, purposes, topics, .. } = report;
        let mut lines: Vec<_> = import
            .files
            .iter()
            .filter_map(|file| Some(format!("{}: exported by {}", file.name, file.vendor()?.0)))
            .collect();
        lines.push(columns::table(&import.columns()) + "\n");
        lines.extend(
            import.values.iter().filter_map(|(value, status)| Some(format!("`{value}` means {}", (*status)?.name()))),
        );
        lines.extend(import.notes().iter().map(|note| format!("note: {note}")));
        lines.push(format!("\n{:>9}  Rows", import.rows));
        let outcomes = RowOutcome::ALL.iter().filter(|(outcome, ..)| report.rows(*outcome) > 0);
        lines.extend(outcomes.map(|(outcome, _, label)| format!("{:>9}  {label}", report.rows(*outcome))));
        lines.push(format!("\ncustomers: {created} new, {updated} updated, {unchanged} unchanged"));
        lines.extend((!purposes.is_empty()).then(|| format!("consent to: {}", purposes.join(", "))));
        lines.extend((!topics.is_empty()).then(|| format!("subscribed to: {}", topics.join(", "))));
        lines.extend((*suppressed > 0).then(|| format!("suppression list: {suppressed} new")));
        lines.extend(
            (!self.dry_run).then(|| {
                format!("recorded as the import `{}`, which `baton suppression undo` takes back", import.name)
            }),
        );
        lines.extend(questions(&import.columns()).iter().map(|question| format!("warning: {question}")));
        lines.extend((report.tags_removed > 0).then(|| format!("removed {}", counted(report.tags_removed, "tag"))));
        lines.extend(
            (*lifts_kept > 0)
                .then(|| format!("{} had been lifted in Baton, and did not return", counted(*lifts_kept, "opt-out"))),
        );
        lines.extend(
            problems
                .iter()
                .map(|(file, line, problem)| format!("{}, line {line}: {problem}", import.files[*file].name)),
        );
        if !problems.is_empty() && self.skipped.is_none() {
            lines.push("add --skipped FILE to get all skipped rows".to_owned());
        }
        lines.extend(self.dry_run.then(|| "dry run: nothing was changed".to_owned()));
        lines.join("\n")
    }

    fn json(&self, import: &ContactImport, report: &ContactImportReport, problems: &[Problem]) -> Value {
        let files: Value = import
            .files
            .iter()
            .map(|file| json!({"name": file.name, "vendor": file.vendor().map(|it| it.0)}))
            .collect();
        let columns: Value = import.columns().into_iter().map(|column| (column.name, column.field)).collect();
        let outcomes: Value =
            RowOutcome::ALL.into_iter().map(|(outcome, name, _)| (name, report.rows(outcome))).collect();
        let problems: Value = problems
            .iter()
            .map(|(file, line, message)| json!({"file": import.files[*file].name, "line": line, "message": message}))
            .collect();
        json!({
            "name": import.name, "dry_run": self.dry_run, "files": files, "columns": columns, "notes": import.notes(),
            "rows": import.rows, "outcomes": outcomes, "problems": problems,
            "created": report.created, "updated": report.updated, "unchanged": report.unchanged,
            "suppressed": report.suppressed, "lifts_kept": report.lifts_kept,
            "tags_removed": report.tags_removed, "questions": questions(&import.columns()),
            "purposes": report.purposes, "topics": report.topics,
        })
    }
}

fn meaning(text: &str) -> Result<(String, ContactStatus), String> {
    let (value, status) = text.rsplit_once('=').ok_or("expected VALUE=STATUS, such as `left=unsubscribed`")?;
    Ok((value.to_owned(), status.parse::<ContactStatus>().map_err(|error| error.to_string())?))
}
