//! The entries in the rows of a file: from Baton's own columns, or from the statuses of another product's export.

use std::collections::BTreeSet;

use baton_files::contacts::{ContactField, ContactFile, ContactSettings, ContactStatus, PermissionHint, RowCells};
use baton_files::{ColumnMapping, ColumnQuestion, ColumnSummary, ImportOpenError, InputFile};
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use super::SuppressionImportArgs;
use crate::verbs::columns;
use crate::verbs::suppression::TYPES;
use crate::{CliError, CliExit};

const DETAIL_CHARS_MAX: usize = 200;

/// The columns that `suppression export` writes, beside `address` and `time`. `reason` is another name for `detail`.
const OWN_COLUMNS: [&str; 6] = ["type", "cause", "scope", "id", "detail", "reason"];

pub(super) struct SuppressionFile<'o> {
    pub(super) file: ContactFile,
    options: &'o SuppressionImportArgs,
    address: usize,
    time: Option<usize>,
    own_columns: [Option<usize>; OWN_COLUMNS.len()],
    /// The file lists contacts, of which only some have opted out.
    is_contact_list: bool,
}

impl<'o> SuppressionFile<'o> {
    pub(super) fn open(
        stored: InputFile,
        options: &'o SuppressionImportArgs,
        topics: Vec<String>,
    ) -> Result<Self, CliError> {
        let time = ColumnMapping::for_item(&format!("status_time={}", options.time.as_deref().unwrap_or("time")))
            .map_err(|error| refused(error.to_string()))?;
        let mut columns = vec![time.clone()];
        columns.extend(
            options.address.iter().filter_map(|column| ColumnMapping::for_item(&format!("email={column}")).ok()),
        );
        let mut file = ContactFile::open(
            stored,
            &ContactSettings { columns, topics, file: options.file_options.clone(), ..ContactSettings::default() },
        )?;
        let named = |name: &str| {
            file.find(name).ok_or_else(|| {
                let names: Vec<_> = file.columns.iter().map(|column| column.name.as_str()).collect();
                refused(format!("column `{name}` not found; the header has {}", names.join(", ")))
            })
        };
        let address = options.address.as_deref().map_or_else(|| address_column(&file), named)?;
        let time = if options.time.is_some() { Some(named(&time.source)?) } else { file.find("time") };
        if time.is_none() {
            file.assume_utc();
        }
        let mut own_columns = OWN_COLUMNS.map(|name| file.find(name));
        // Other products have the kind of opt-out under that header.
        let is_channel_type = |value: &String| TYPES.contains(&value.to_lowercase().as_str());
        own_columns[0].take_if(|column| !file.columns[*column].examples.iter().any(is_channel_type));
        let is_contact_list = !options.all_rows && is_contact_list(&file, options.cause.is_some())?;
        let may_refuse = |question| {
            matches!(question, Some(ColumnQuestion::Permission(PermissionHint::Topics | PermissionHint::Refusal)))
        };
        if let Some(column) = file.columns.iter().find(|column| is_contact_list && may_refuse(column.question)) {
            return Err(CliError::new(
                CliExit::Refused,
                format!("column `{}` may have opt-outs that would be left out; nothing was imported", column.name),
                "use `baton customer import --status not-subscribed`, which asks about it, or remove the column",
            ));
        }
        Ok(Self { file, options, address, time, own_columns, is_contact_list })
    }

    /// One entry for each cause of a row.
    pub(super) fn entries(&self, row: &RowCells) -> Result<Vec<pb::Suppression>, String> {
        let cells = self.own_columns.map(|column| Some(row.text(column?).into_owned()).filter(|text| !text.is_empty()));
        let [channel_type, cause, scope, id, detail, reason] = cells;
        let causes = self.causes(row, cause);
        if causes.is_empty() {
            return Ok(Vec::new());
        }
        let address = self
            .file
            .recipient(row, self.address)
            .map_err(|error| error.to_string())?
            .ok_or("the row has no address")?;
        let time = match self.time {
            Some(column) => self.file.time(row, column).map_err(|error| error.to_string())?,
            None => self.file.opt_out_time(row),
        };
        let entry = pb::Suppression {
            address,
            channel_type: channel_type
                .map(|name| name.to_lowercase())
                .or_else(|| self.options.channel_type.clone())
                .unwrap_or_default(),
            scope: scope.or_else(|| self.options.scope.clone()).unwrap_or_default(),
            time: time.map(instant::to_pb),
            id: id.unwrap_or_default(),
            detail: detail.or(reason).unwrap_or_default().chars().take(DETAIL_CHARS_MAX).collect(),
            ..Default::default()
        };
        Ok(causes.into_iter().map(|cause| pb::Suppression { cause, ..entry.clone() }).collect())
    }

    /// How the columns are understood.
    pub(super) fn explanation(&self) -> Vec<String> {
        let summary = |index: usize| {
            let own = self.own_columns.iter().position(|own| *own == Some(index)).map(|position| OWN_COLUMNS[position]);
            let field = match self.file.columns[index].field {
                _ if index == self.address => "address",
                _ if self.own_columns[0] == Some(index) => "type",
                ContactField::Status | ContactField::Unsubscribed | ContactField::Reason => "cause",
                ContactField::UnsubscribeTime | ContactField::BounceTime => "cause and time",
                ContactField::StatusTime => "time",
                _ => own.unwrap_or("ignore"),
            };
            ColumnSummary { field: field.to_owned(), inferred_type: None, ..self.file.summary(index) }
        };
        let table = columns::table(&(0..self.file.columns.len()).map(summary).collect::<Vec<_>>());
        self.file.vendor().map(|(name, _)| format!("exported by {name}")).into_iter().chain([table]).collect()
    }

    fn causes(&self, row: &RowCells, own: Option<String>) -> Vec<String> {
        let name = |status: ContactStatus| Some(status.cause()?.name().to_owned());
        if let Some(own) = own {
            let is_stop = own.eq_ignore_ascii_case("stopped");
            return vec![if is_stop {
                "stop".to_owned()
            } else {
                self.file.meaning(&own).and_then(name).unwrap_or(own)
            }];
        }
        let statuses = statuses(&self.file, row);
        // `--cause` overrides only an unsubscribe, because every other cause stops more messages.
        let chosen = |status| self.options.cause.clone().filter(|_| status == ContactStatus::Unsubscribed);
        let mut causes: Vec<_> =
            statuses.iter().filter_map(|status| chosen(*status).or_else(|| name(*status))).collect();
        let is_marked = !statuses.is_empty()
            || self.file.vendor().is_some()
            || self.file.position(&ContactField::Unsubscribed).is_some();
        if causes.is_empty() && (!self.is_contact_list || !is_marked || unknown_status(&self.file, row).is_some()) {
            causes.push(self.options.cause.clone().unwrap_or_else(|| "manual".to_owned()));
        }
        causes
    }
}

fn address_column(file: &ContactFile) -> Result<usize, CliError> {
    let filled = |name| file.find(name).filter(|column| !file.columns[*column].examples.is_empty());
    let phone = filled("phone").or_else(|| filled("phone number"));
    // `Address` can also be a postal one, and any column can have the addresses of staff.
    let is_recipient = |column: &usize| {
        file.columns[*column].examples.iter().any(|value| value.contains('@') || value.starts_with('+'))
    };
    let named = ["email", "email address", "address"].into_iter().find_map(|name| file.find(name));
    let candidates: Vec<_> = file.address_columns(true).map(|index| file.summary(index)).collect();
    let rivals = candidates.iter().filter(|it| named.is_none() || it.name.to_lowercase().contains("mail"));
    if file.vendor().is_none() && rivals.count() > 1 {
        let names: Vec<_> = candidates.iter().map(|it| format!("`{}` ({})", it.name, it.shown_examples())).collect();
        return Err(refused(format!(
            "several columns have addresses: {}; import each that is meant",
            names.join(", ")
        )));
    }
    let email =
        file.find("address").filter(is_recipient).or(named).or(file.address_column().filter(|_| phone.is_none()));
    match (email, phone) {
        // The opt-outs in the exports of these products are about email.
        (Some(email), _) if file.vendor().is_some() => Ok(email),
        (Some(email), Some(phone)) if !file.columns[email].examples.is_empty() => {
            let [email, phone] = [email, phone].map(|column| &file.columns[column].name);
            Err(refused(format!("the file has both `{email}` and `{phone}`: import it once per column")))
        }
        (_, Some(column)) | (Some(column), None) => Ok(column),
        (None, None) if file.columns.len() <= 1 => Ok(0),
        (None, None) => Err(refused("no row has an `address`, `email` or `phone` value".to_owned())),
    }
}

/// Whether the file distinguishes opt-outs from other rows. If it marks no opt-out, all its rows are suppressed, unless
/// it certainly lists contacts and the user has named no cause.
fn is_contact_list(file: &ContactFile, has_cause: bool) -> Result<bool, CliError> {
    if !file.has_status() && file.position(&ContactField::Unsubscribed).is_none() {
        return Ok(false);
    }
    let mut has_opt_outs = false;
    let mut has_others = file.position(&ContactField::Unsubscribed).is_some();
    let is_certain = has_others || file.vendor().is_some();
    let mut unknown = None;
    for row in file.rows().map_err(ImportOpenError::from)?.flatten() {
        let status = statuses(file, &row).pop_last();
        has_opt_outs |= status.is_some_and(|status| status.cause().is_some());
        has_others |= status.is_some_and(|status| status.cause().is_none());
        unknown = unknown.or_else(|| unknown_status(file, &row));
    }
    match unknown {
        Some(value) if has_others && !has_cause => Err(CliError::new(
            CliExit::Refused,
            format!("unknown status `{value}`"),
            "add --cause to suppress the rows with an unknown status, or remove them",
        )),
        _ => Ok(has_others && (has_opt_outs || unknown.is_some() || (is_certain && !has_cause))),
    }
}

/// The products that export a column of yes and no have no other way to mark an opt-out.
fn statuses(file: &ContactFile, row: &RowCells) -> BTreeSet<ContactStatus> {
    let mut statuses = file.statuses(row);
    statuses.extend((file.vendor().is_some() && file.has_declined(row)).then_some(ContactStatus::Unsubscribed));
    statuses
}

fn unknown_status(file: &ContactFile, row: &RowCells) -> Option<String> {
    file.status_values(row).into_iter().map(|(_, value)| value).find(|value| file.meaning(value).is_none())
}

fn refused(message: String) -> CliError {
    CliError::new(
        CliExit::Refused,
        message,
        "use --address to name the address column, and --time to name the time column",
    )
}
