//! `baton suppression import`

use std::io::Read;
use std::path::PathBuf;

use baton_wire::instant;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::FORMULA_STARTS;

use jiff::Timestamp;

use serde_json::{Value, json};
use xxhash_rust::xxh3::Xxh3;

use super::{By, CAUSES, TYPES, new_id};
use crate::import::{self, FileOptions, ImportedItem, Mapping, OpenError, Options};

use crate::{Answer, Connection, Exit, Failure};

/// What the column with the addresses is usually called.
const ADDRESS_COLUMNS: [&str; 8] =
    ["address", "email", "email address", "email_address", "EmailAddress", "phone", "phone number", "phone_number"];

/// The most problems that are listed; the others are counted.
const PROBLEMS_LISTED_MAX: usize = 20;

/// Add the rows of a file.
#[derive(Debug, clap::Args)]
pub struct ImportEntries {
    /// CSV, JSON or .xlsx file, optionally compressed with gzip
    ///
    /// The columns `type`, `cause`, `scope`, `time`, `id` and `detail` are read if present.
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
    /// Cause for rows without one
    #[arg(long, value_parser = CAUSES, default_value = "manual")]
    cause: String,
    /// Scope for rows without one: `everything`, `marketing` or `topic:ID` [default: marketing for an unsubscribe,
    /// otherwise everything]
    #[arg(long)]
    scope: Option<String>,
    #[command(flatten)]
    file_options: FileOptions,
    #[command(flatten)]
    by: By,
}

/// What an import has done so far.
#[derive(Default)]
struct Tally {
    accepted: u64,
    changed: u64,
    rejected: u64,
    /// The first ones, by line.
    problems: Vec<(u64, String)>,
}

impl ImportEntries {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let (file, name) = (self.open()?, self.name());
        let (mut tally, mut batch) = (Tally::default(), Vec::new());
        for item in file.items().map_err(|error| Failure::file(&self.file, &error))? {
            match item {
                // The zero after the point would become a digit of somebody else's number.
                Ok(item) => match item.float_id() {
                    Some(message) => tally.reject(item.line, message),
                    None => batch.push((item.line, self.entry(&item))),
                },
                Err(error) => tally.reject(error.line, error.message),
            }
            if batch.len() == PAGE_SIZE_MAX {
                self.send(connection, &name, std::mem::take(&mut batch), &mut tally).await?;
            }
        }
        self.send(connection, &name, batch, &mut tally).await?;
        Ok(tally.answer())
    }

    /// Opens the file with its column of addresses, and that of times if it has one.
    fn open(&self) -> Result<import::Import, Failure> {
        let advice = "use --address to name the address column, and --time to name the time column";
        let refused = |message: String| Failure::new(Exit::Refused, message, advice);
        let mut found = Vec::from_iter(self.address.as_deref());
        for column in ADDRESS_COLUMNS.into_iter().filter(|_| self.address.is_none()) {
            // JSON has no heading: only a row tells whether it has the field.
            if self.open_with(column, None)?.is_ok_and(|file| has_an_item(&file)) {
                found.push(column);
            }
        }
        let address =
            *found.first().ok_or_else(|| refused("no row has an `address`, `email` or `phone` value".to_owned()))?;
        if let Some(phone) = found.iter().find(|other| other.starts_with("phone") && !address.starts_with("phone")) {
            return Err(refused(format!("the file has both `{address}` and `{phone}`: import it once per column")));
        }
        match self.open_with(address, Some(self.time.as_deref().unwrap_or("time")))? {
            Err(_) if self.time.is_none() => self.open_with(address, None)?.map_err(refused),
            opened => opened.map_err(refused),
        }
    }

    /// The inner error says that the file lacks a column.
    fn open_with(&self, address: &str, time: Option<&str>) -> Result<Result<import::Import, String>, Failure> {
        let time = time.map(|column| Mapping::of_item(&format!("time={column}:time"))).transpose();
        let columns = time.map_err(|error| Failure::usage(error, "pass a column to --time"))?.into_iter().collect();
        let options = Options { columns, constants: Vec::new(), file: self.file_options.clone() };
        match import::Import::of_items(&self.file, address, options) {
            Err(OpenError::File(error)) => Err(Failure::file(&self.file, &error)),
            opened => Ok(opened.map_err(|error| error.to_string())),
        }
    }

    /// Importing the same file again does not bring back what was lifted since.
    fn name(&self) -> String {
        let name: String = self.file.file_name().unwrap_or_default().to_string_lossy().chars().take(48).collect();
        let checksum = || {
            let (mut file, mut hasher) = (std::fs::File::open(&self.file).ok()?, Xxh3::new());
            let mut buffer = vec![0; 1 << 16];
            while let length @ 1.. = file.read(&mut buffer).ok()? {
                hasher.update(&buffer[..length]);
            }
            Some(format!("{:016x}", hasher.digest()))
        };
        // A pipe can be read only once.
        format!("{name} ({})", self.file.is_file().then(checksum).flatten().unwrap_or_else(new_id))
    }

    fn entry(&self, item: &ImportedItem) -> pb::Suppression {
        let cell =
            |name: &str| item.fields.get(name).and_then(Value::as_str).map(unquoted).filter(|text| !text.is_empty());
        let time = cell("time").and_then(|time| time.parse::<Timestamp>().ok());
        pb::Suppression {
            address: unquoted(&item.id),
            channel_type: cell("type").or_else(|| self.channel_type.clone()).unwrap_or_default(),
            cause: cell("cause").map_or_else(|| self.cause.clone(), |cause| usual_cause(&cause)),
            scope: cell("scope").or_else(|| self.scope.clone()).unwrap_or_default(),
            time: time.map(instant::to_pb),
            id: cell("id").unwrap_or_default(),
            detail: cell("detail").or_else(|| cell("reason")).unwrap_or_default().chars().take(200).collect(),
            ..Default::default()
        }
    }

    async fn send(
        &self,
        connection: &Connection,
        name: &str,
        batch: Vec<(u64, pb::Suppression)>,
        tally: &mut Tally,
    ) -> Result<(), Failure> {
        let (lines, suppressions): (Vec<u64>, _) = batch.into_iter().unzip();
        let request =
            pb::ImportSuppressionsRequest { workspace: 0, suppressions, by: self.by.by.clone(), name: name.to_owned() };
        let imported =
            connection.client().ask(request, async |node, request| node.suppressions().import(request).await).await?;
        tally.accepted += lines.len().saturating_sub(imported.rejected.len()) as u64;
        tally.changed += u64::from(imported.changed);
        for pb::RejectedSuppression { index, message } in imported.rejected {
            tally.reject(lines.get(index as usize).copied().unwrap_or_default(), message);
        }
        Ok(())
    }
}

impl Tally {
    fn reject(&mut self, line: u64, message: String) {
        self.rejected += 1;
        self.problems.push((line, message));
        self.problems.sort();
        self.problems.truncate(PROBLEMS_LISTED_MAX);
    }

    fn answer(self) -> Answer {
        let Self { accepted, changed, rejected, problems } = self;
        let summary = format!("{accepted} accepted ({changed} new), {rejected} rejected");
        let lines: Vec<String> = std::iter::once(summary)
            .chain(problems.iter().map(|(line, message)| format!("line {line}: {message}")))
            .collect();
        let problems: Vec<_> =
            problems.iter().map(|(line, message)| json!({"line": line, "message": message})).collect();
        let value = json!({"accepted": accepted, "changed": changed, "rejected": rejected, "problems": problems});
        Answer { exit: if rejected > 0 { Exit::Refused } else { Exit::Done }, ..Answer::new(value, lines.join("\n")) }
    }
}

/// Whether one of the first rows can be read, or there is none.
fn has_an_item(file: &import::Import) -> bool {
    let first: Vec<bool> = file.items().into_iter().flatten().take(100).map(|item| item.is_ok()).collect();
    first.is_empty() || first.contains(&true)
}

/// Without the quote that keeps a spreadsheet from running a cell.
fn unquoted(cell: &str) -> String {
    cell.strip_prefix('\'').filter(|rest| rest.starts_with(FORMULA_STARTS)).unwrap_or(cell).trim().to_owned()
}

/// Baton's name for a cause as other providers' exports call it.
fn usual_cause(written: &str) -> String {
    let folded = written.to_ascii_lowercase().replace([' ', '_', '-'], "");
    let known = match folded.as_str() {
        "bounced" | "hardbounce" | "invalid" => "bounce",
        "complained" | "spam" | "spamreport" | "spamcomplaint" => "complaint",
        "unsubscribed" | "optout" => "unsubscribe",
        "stopped" => "stop",
        _ => written,
    };
    known.to_owned()
}
