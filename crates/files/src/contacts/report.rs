//! What became of the rows of an import.

use std::collections::BTreeMap;
use std::io::{self, Write};

use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::as_text;

use super::{ContactField, ContactImport, ContactStatus, RowCells};

/// A row of one of an import's files.
#[derive(Debug, Clone)]
pub struct SourceRow {
    /// The index of the file.
    pub file: usize,
    /// Its line and its content.
    pub cells: RowCells,
}

/// A row in a request, with its outcome as far as the file determines it.
pub(super) struct SentRow {
    pub(super) row: SourceRow,
    pub(super) outcome: RowOutcome,
    /// Replaces `outcome` if the import is for SMS.
    pub(super) sms_outcome: RowOutcome,
}

/// What became of a row. Each row has exactly one outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowOutcome {
    /// It has a problem.
    Skipped,
    /// It was added to an earlier row with the same address.
    Combined,
    /// The file says that the contact has unsubscribed or complained.
    Unsubscribed,
    /// The file says that the address has bounced.
    Bounced,
    /// Only its traits were imported.
    NotSubscribed,
    /// The file says that the contact is subscribed, but Baton has an opt-out.
    OptOutKept,
    /// The contact gets marketing.
    Subscribed,
}

impl RowOutcome {
    /// Each outcome with its name in JSON and its label.
    pub const ALL: [(Self, &str, &str); 7] = [
        (Self::Skipped, "skipped", "Skipped because of a problem"),
        (Self::Combined, "combined", "Repeated address, combined"),
        (Self::Unsubscribed, "unsubscribed", "Unsubscribed in the file"),
        (Self::Bounced, "bounced", "Bounced in the file"),
        (Self::NotSubscribed, "not_subscribed", "Details only, without consent"),
        (Self::OptOutKept, "opt_out_kept", "Already unsubscribed or bounced in Baton"),
        (Self::Subscribed, "subscribed", "Subscribed"),
    ];
}

/// What an import has done, or would do.
#[derive(Debug, Default)]
pub struct ContactImportReport {
    outcomes: BTreeMap<RowOutcome, u64>,
    /// New customers.
    pub created: u64,
    /// Known customers whose profile changes.
    pub updated: u64,
    /// Known customers whose profile stays as it is.
    pub unchanged: u64,
    /// New entries of the suppression list.
    pub suppressed: u64,
    /// Opt-outs of the file that were lifted in Baton, and stay lifted.
    pub lifts_kept: u64,
    /// Tags that known customers lose.
    pub tags_removed: u64,
    /// What the subscribers consent to.
    pub purposes: Vec<String>,
    /// What they are subscribed to.
    pub topics: Vec<String>,
}

impl ContactImportReport {
    /// The number of rows with an outcome.
    pub fn rows(&self, outcome: RowOutcome) -> u64 {
        self.outcomes.get(&outcome).copied().unwrap_or_default()
    }

    pub(super) fn count(&mut self, outcome: RowOutcome) {
        *self.outcomes.entry(outcome).or_default() += 1;
    }

    pub(super) fn add(
        &mut self,
        sent: &[SentRow],
        response: pb::ImportContactsResponse,
        observe: &mut impl FnMut(&SourceRow, RowOutcome, &str),
    ) {
        for (SentRow { row, outcome, sms_outcome }, result) in sent.iter().zip(&response.results) {
            match result.change() {
                pb::ContactChange::Created => self.created += 1,
                pb::ContactChange::Updated => self.updated += 1,
                pb::ContactChange::Unchanged => self.unchanged += 1,
                _ => {}
            }
            self.tags_removed += u64::from(result.tags_removed);
            let outcome = match if response.is_for_sms { sms_outcome } else { outcome } {
                _ if !result.problem.is_empty() => RowOutcome::Skipped,
                RowOutcome::Subscribed if result.opted_out => RowOutcome::OptOutKept,
                RowOutcome::NotSubscribed if result.opted_out => RowOutcome::Unsubscribed,
                stated => *stated,
            };
            self.count(outcome);
            observe(row, outcome, &result.problem);
        }
        self.suppressed += u64::from(response.suppressed);
        self.lifts_kept += u64::from(response.lifts_kept);
        if !response.purposes.is_empty() {
            self.purposes = response.purposes;
            self.topics = response.topics;
        }
    }
}

/// Writes skipped rows as a CSV file that can be corrected and imported.
pub struct SkippedRows<'i, W: Write> {
    import: &'i ContactImport,
    columns: Vec<&'i str>,
    writer: csv::Writer<W>,
}

impl<'i, W: Write> SkippedRows<'i, W> {
    /// A row's status can come from the name of its file, so it gets a column.
    const OWN_COLUMNS: [&'static str; 4] = ["baton_file", "baton_line", "baton_problem", "baton_status"];

    /// Writes the header, after the byte order mark that Excel needs.
    pub fn new(import: &'i ContactImport, mut out: W) -> io::Result<Self> {
        out.write_all("\u{feff}".as_bytes())?;
        let mut columns = Vec::new();
        for column in import.files.iter().flat_map(|file| &file.columns).filter(|column| !column.is_nested) {
            let name = column.name.as_str();
            columns.extend((!columns.contains(&name) && !Self::OWN_COLUMNS.contains(&name)).then_some(name));
        }
        let mut writer = csv::WriterBuilder::new().flexible(true).quote_style(csv::QuoteStyle::Always).from_writer(out);
        writer.write_record(Self::OWN_COLUMNS.iter().chain(&columns).map(|name| as_text((*name).to_owned())))?;
        writer.flush()?;
        Ok(Self { import, columns, writer })
    }

    /// Writes one row.
    pub fn write(&mut self, SourceRow { file, cells }: &SourceRow, problem: &str) -> io::Result<()> {
        let file = &self.import.files[*file];
        // A row's own status columns still apply, so they need no help.
        let neutral = file.position(&ContactField::Status).map(|_| ContactStatus::Subscribed);
        let status = match file.statuses(cells).pop_last().or(neutral) {
            // In the export of some products, the word means less.
            Some(status @ ContactStatus::Subscribed) if file.meaning(status.name()) != Some(status) => "yes",
            status => status.map_or("", ContactStatus::name),
        };
        let own = [file.name.clone(), cells.line.to_string(), problem.to_owned(), status.to_owned()];
        let original =
            self.columns.iter().map(|name| file.find(name).map_or_default(|column| cells.text(column).into_owned()));
        let width = file.columns.iter().filter(|column| !column.is_nested).count();
        let surplus = (width..cells.values.len())
            .filter(|_| cells.problem.is_some())
            .map(|column| cells.text(column).into_owned());
        self.writer.write_record(own.into_iter().chain(original).chain(surplus).map(as_text))?;
        self.writer.flush()
    }

    /// What the rows are written to.
    pub fn output(&self) -> &W {
        self.writer.get_ref()
    }
}
