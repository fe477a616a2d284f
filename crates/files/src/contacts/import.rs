//! Imports files in two passes. The first finds repeated addresses and unknown statuses, before anything is changed.
//! The second sends batches. Memory holds a hash of each address, and a row only until its last repetition.

use std::collections::{BTreeMap, HashMap};
use std::io;

use baton_model::profile::ALL_TOPICS;
use baton_model::tags::TAGS_TRAIT;
use baton_wire::pb::v1 as pb;
use futures::stream::{FuturesOrdered, StreamExt as _};
use xxhash_rust::xxh3::xxh3_64;

use super::permission::is_about_leaving;
use super::report::SentRow;
use super::row::ContactRow;
use super::{
    ContactColumn, ContactField, ContactFile, ContactImportReport, ContactSettings, ContactStatus, RowCells,
    RowOutcome, SourceRow,
};
use crate::cell::CellType;
use crate::{ColumnQuestion, ColumnSummary, ImportOpenError, ImportRowError, InputFile};

const BATCH_ROWS: usize = 500;

/// A batch also ends at this many bytes of traits, well below the limit of a request.
const BATCH_BYTES: usize = 512 << 10;

/// Keeps the cluster busy while the next batch is read.
const BATCHES_IN_FLIGHT: usize = 3;

/// The most rows that wait for a repetition. Beyond it, rows are sent separately, and an opt-out still wins.
const WAITING_MAX: usize = 50_000;

/// The most known values of status columns that are listed, and the most unknown ones.
const VALUES_MAX: usize = 20;

/// The size limits of an import.
#[derive(Debug, Clone, Copy)]
pub struct ImportLimits {
    /// The rows of all files.
    pub rows: u64,
    /// The expanded size of archives and workbooks.
    pub bytes: u64,
}

impl ImportLimits {
    /// No limits, as on the command line.
    pub const NONE: Self = Self { rows: u64::MAX, bytes: u64::MAX };
}

/// Files of contacts, after the first pass.
pub struct ContactImport {
    /// Its name in the audit log.
    pub name: String,
    /// The files, including those in ZIP archives.
    pub files: Vec<ContactFile>,
    /// The number of rows.
    pub rows: u64,
    /// The values of the status columns in lower case, with their meanings.
    pub values: BTreeMap<String, Option<ContactStatus>>,
    /// How often each repeated address occurs, by its hash.
    repetitions: HashMap<u64, usize>,
}

/// The rows of one request.
#[derive(Default)]
struct Batch {
    contacts: Vec<pb::Contact>,
    rows: Vec<SentRow>,
    bytes: usize,
}

/// Combines the rows of each address.
struct Combiner {
    repetitions_left: HashMap<u64, usize>,
    waiting: HashMap<u64, (SourceRow, ContactRow)>,
    /// Maps the hash of each customer id to the hash of its address.
    addresses: HashMap<u64, u64>,
}

impl ContactImport {
    /// Opens files and archives, and reads them once.
    pub fn open(
        stored: &[InputFile],
        settings: &ContactSettings,
        limits: ImportLimits,
    ) -> Result<Self, ImportOpenError> {
        let refuse = |name: &str, error: ImportOpenError| ImportOpenError::Refused(format!("{name}: {error}"));
        let mut files = Vec::new();
        for outer in stored {
            for file in
                outer.unpack(limits.bytes / stored.len() as u64).map_err(|error| refuse(&outer.name, error.into()))?
            {
                files.push(ContactFile::open(file.clone(), settings).map_err(|error| refuse(&file.name, error))?);
            }
        }
        files.iter_mut().for_each(ContactFile::assume_utc);
        let mut import = Self {
            name: InputFile::import_name(stored)?,
            files,
            rows: 0,
            values: BTreeMap::new(),
            repetitions: HashMap::new(),
        };
        if let Some(mapping) =
            settings.columns.iter().find(|it| import.files.iter().all(|file| file.find(&it.source).is_none()))
        {
            let names: Vec<_> = import.columns().into_iter().map(|column| column.name).collect();
            return Err(ImportOpenError::Refused(format!(
                "column `{}` not found; the header has {}",
                mapping.source,
                names.join(", ")
            )));
        }
        import.first_pass(limits.rows)?;
        Ok(import)
    }

    /// The columns of all files, each name once.
    pub fn columns(&self) -> Vec<ColumnSummary> {
        let mut columns: Vec<ColumnSummary> = Vec::new();
        for column in self.files.iter().flat_map(|file| (0..file.columns.len()).map(|index| file.summary(index))) {
            match columns.iter_mut().find(|known| known.name == column.name) {
                Some(known) if known.question.is_none() && column.question.is_some() => *known = column,
                Some(_) => {}
                None => columns.push(column),
            }
        }
        columns
    }

    /// Returns a column that the user must map or ignore before the import, because it may have opt-outs or the
    /// addresses that are meant. In a file of nothing but opt-outs, a further one would add nothing.
    pub fn undecided_column(&self) -> Option<&str> {
        let mut columns = self.files.iter().flat_map(|file| file.columns.iter().map(move |column| (file, column)));
        let undecided = columns.find(|(file, column)| match column.question {
            Some(ColumnQuestion::Permission(_)) => file.least_status.and_then(ContactStatus::cause).is_none(),
            question => question == Some(ColumnQuestion::Address),
        });
        undecided.map(|(_, column)| column.name.as_str())
    }

    /// The values of status columns that have no meaning yet.
    pub fn unknown_values(&self) -> Vec<&str> {
        self.values.iter().filter(|(_, status)| status.is_none()).map(|(value, _)| value.as_str()).collect()
    }

    /// Whether any file has a column of a field.
    pub fn has(&self, field: &ContactField) -> bool {
        self.files.iter().any(|file| file.position(field).is_some())
    }

    /// Whether any file has a column of email addresses or phone numbers.
    pub fn has_addresses(&self) -> bool {
        self.files.iter().any(|file| file.address_column().is_some())
    }

    /// Keeps as text the traits that the cluster already holds as text, because its rules may compare them as such. A
    /// date is stored as text too, so `search` finds one customer's value.
    pub async fn keep_text_traits<E>(
        &mut self,
        names: impl AsyncFnOnce() -> Result<pb::ListEventNamesResponse, E>,
        search: impl AsyncFn(pb::SearchCustomersRequest) -> Result<pb::SearchCustomersResponse, E>,
    ) -> Result<(), E> {
        let columns =
            self.files.iter_mut().flat_map(|file| file.columns.iter_mut().zip(&mut file.import.options.columns));
        let typed: Vec<_> = columns.filter(|(_, mapping)| mapping.inferred_type.is_some()).collect();
        if typed.is_empty() {
            return Ok(());
        }
        let names = names().await?.names;
        for (column, mapping) in typed {
            let ContactField::Trait(name) = &column.field else { continue };
            let Some(known) = names.iter().find(|known| known.event.is_empty() && known.field == *name) else {
                continue;
            };
            let has = |wanted: &str| known.types.iter().any(|known| known == wanted);
            let mut is_text = has("string") && !has("number") && !has("boolean");
            let mut request =
                pb::SearchCustomersRequest { trait_name: name.clone(), page_size: 1, ..Default::default() };
            while is_text && matches!(mapping.inferred_type, Some(CellType::Date(_) | CellType::Time(_))) {
                let page = search(request.clone()).await?;
                let value = page.customers.first().and_then(|customer| customer.traits.get(name));
                if value.is_some() || page.next_page_token.is_empty() {
                    is_text = value.is_some_and(|value| !is_stored_date(value));
                    break;
                }
                request.page_token = page.next_page_token;
            }
            if is_text {
                column.question = mapping.inferred_type.take().map(|it| ColumnQuestion::HeldAsText(it.name()));
            }
        }
        Ok(())
    }

    /// What the user should know before they import.
    pub fn notes(&self) -> Vec<String> {
        let mut notes: Vec<_> = self.files.iter().filter_map(|file| Some(file.vendor()?.1.to_owned())).collect();
        notes.dedup();
        let columns = self.files.iter().flat_map(|file| &file.columns);
        let topics = columns.filter(|column| matches!(&column.field, ContactField::Topic(id) if id != ALL_TOPICS));
        notes.extend(topics.map(|ContactColumn { name, .. }| {
            let meaning = if is_about_leaving(name) { "has left" } else { "wants" };
            format!("In the column “{name}”, yes means that the contact {meaning} the topic.")
        }));
        if !self.has(&ContactField::CustomerId) {
            notes.push(
                "Without a column of customer ids, a new customer’s id is their address. If your shop sends events, \
                 add its ids, or have subscribers merged into their accounts."
                    .to_owned(),
            );
        }
        if self.has(&ContactField::Phone)
            || self.columns().iter().any(|column| column.field == "traits.phone" && !column.examples.is_empty())
        {
            notes.push(
                "Consent to a purpose covers all channels. For SMS, import the file again with a separate purpose \
                 and a topic for SMS."
                    .to_owned(),
            );
        }
        notes
    }

    /// Sends the contacts in copies of `request`. `observe` gets the outcome of each row, and why it was skipped.
    pub async fn run<E: From<ImportOpenError>>(
        &self,
        request: &pb::ImportContactsRequest,
        send: impl AsyncFn(pb::ImportContactsRequest) -> Result<pb::ImportContactsResponse, E>,
        mut observe: impl FnMut(&SourceRow, RowOutcome, &str),
    ) -> Result<ContactImportReport, E> {
        let fields = || self.files.iter().flat_map(|file| &file.columns).map(|column| &column.field);
        let topics = fields().filter_map(|field| if let ContactField::Topic(id) = field { Some(id) } else { None });
        let request = pb::ImportContactsRequest {
            name: self.name.clone(),
            add_tags: !self.has(&ContactField::Trait(TAGS_TRAIT.to_owned())),
            answered_topics: topics.filter(|id| *id != ALL_TOPICS).cloned().collect(),
            ..request.clone()
        };
        let mut report = ContactImportReport::default();
        let mut combiner =
            Combiner { repetitions_left: self.repetitions.clone(), waiting: HashMap::new(), addresses: HashMap::new() };
        let mut rows = self.all_rows().map_err(ImportOpenError::from)?.peekable();
        let mut in_flight = FuturesOrdered::new();
        while rows.peek().is_some() || !in_flight.is_empty() {
            let mut batch = Batch::default();
            while batch.rows.len() < BATCH_ROWS
                && batch.bytes < BATCH_BYTES
                && let Some((file, row)) = rows.next()
            {
                let settle = |row: &SourceRow, outcome, problem: &str| {
                    report.count(outcome);
                    observe(row, outcome, problem);
                };
                if let Some((row, contact)) = combiner.add(
                    &self.files[file],
                    SourceRow { file, cells: row.unwrap_or_else(RowCells::from) },
                    settle,
                ) {
                    batch.push(row, contact);
                }
            }
            if !batch.rows.is_empty() {
                let response = send(pb::ImportContactsRequest { contacts: batch.contacts, ..request.clone() });
                in_flight.push_back(async { (batch.rows, response.await) });
            }
            if (in_flight.len() == BATCHES_IN_FLIGHT || rows.peek().is_none())
                && let Some((sent, response)) = in_flight.next().await
            {
                report.add(&sent, response?, &mut observe);
            }
        }
        Ok(report)
    }

    /// Each row with the index of its file.
    fn all_rows(&self) -> io::Result<impl Iterator<Item = (usize, Result<RowCells, ImportRowError>)>> {
        let files: Vec<_> = self.files.iter().map(ContactFile::rows).collect::<Result<_, _>>()?;
        Ok(files.into_iter().enumerate().flat_map(|(file, rows)| rows.map(move |row| (file, row))))
    }

    fn first_pass(&mut self, rows_max: u64) -> Result<(), ImportOpenError> {
        let mut addresses = Vec::new();
        for file in &self.files {
            for row in file.rows()? {
                self.rows += 1;
                if self.rows > rows_max {
                    return Err(ImportOpenError::Refused(format!(
                        "more than {rows_max} rows: use `baton customer import`"
                    )));
                }
                let row = match row {
                    Ok(row) => row,
                    // The rest of the file could have opt-outs.
                    Err(error) if error.ends_file => {
                        return Err(ImportOpenError::Refused(format!("{}: {error}", file.name)));
                    }
                    Err(error) => RowCells::from(error),
                };
                let Ok(address) = file.address(&row) else { continue };
                addresses.push(xxh3_64(address.as_bytes()));
                for (column, value) in file.status_values(&row).into_iter().filter(|_| row.problem.is_none()) {
                    let meaning = file.meaning(&value);
                    let is_listed = meaning.is_none_or(|status| {
                        status.cause().is_some() || file.columns[column].field == ContactField::Status
                    });
                    if is_listed
                        && self.values.values().filter(|known| known.is_some() == meaning.is_some()).count()
                            < VALUES_MAX
                    {
                        self.values.insert(value.to_lowercase(), meaning);
                    }
                }
            }
        }
        addresses.sort_unstable();
        self.repetitions =
            addresses.chunk_by(u64::eq).filter(|same| same.len() > 1).map(|same| (same[0], same.len())).collect();
        Ok(())
    }
}

/// Whether a value is written as an import stores a time, a date, or a day without a year.
fn is_stored_date(value: &str) -> bool {
    let day = value.strip_prefix("--").map_or_else(|| value.to_owned(), |day| format!("2000-{day}"));
    value.parse::<jiff::Timestamp>().is_ok()
        || day.parse::<jiff::civil::Date>().is_ok_and(|date| date.to_string() == day)
}

impl Batch {
    fn push(&mut self, row: SourceRow, contact: ContactRow) {
        self.rows.push(SentRow { row, outcome: contact.outcome(), sms_outcome: contact.sms_outcome() });
        let contact = contact.into_pb();
        self.bytes += contact.traits_json.len();
        self.contacts.push(contact);
    }
}

impl Combiner {
    /// Returns the contact that is complete with this row, if any. `settle` gets a row that is skipped or combined.
    fn add(
        &mut self,
        file: &ContactFile,
        row: SourceRow,
        mut settle: impl FnMut(&SourceRow, RowOutcome, &str),
    ) -> Option<(SourceRow, ContactRow)> {
        let address = xxh3_64(file.address(&row.cells).unwrap_or_default().as_bytes());
        let mut combined = self.waiting.remove(&address);
        match (file.contact(&row.cells).and_then(|contact| self.check_id(contact, address)), &mut combined) {
            (Ok(contact), None) => combined = Some((row, contact)),
            (Ok(contact), Some((_, first))) if first.is_other_customer(&contact) && !contact.has_refusal() => {
                settle(
                    &row,
                    RowOutcome::Skipped,
                    &format!("an earlier row has this address with the id `{}`", first.customer_id),
                );
            }
            (Ok(contact), Some((_, first))) => {
                first.absorb(contact);
                settle(&row, RowOutcome::Combined, "");
            }
            (Err(problem), _) => settle(&row, RowOutcome::Skipped, &problem),
        }
        if let Some(left) = self.repetitions_left.get_mut(&address) {
            *left = left.saturating_sub(1);
            if *left > 0 && self.waiting.len() < WAITING_MAX {
                self.waiting.extend(combined.take().map(|combined| (address, combined)));
            }
        }
        combined
    }

    /// An id has one address. An opt-out of another address is kept, without the id.
    fn check_id(&mut self, mut contact: ContactRow, address: u64) -> Result<ContactRow, String> {
        let id = &contact.customer_id;
        if !id.is_empty() && *self.addresses.entry(xxh3_64(id.as_bytes())).or_insert(address) != address {
            if !contact.has_refusal() {
                return Err(format!("an earlier row has the id `{id}` with another address"));
            }
            contact.customer_id.clear();
        }
        Ok(contact)
    }
}
