//! Parses one row of a file into a contact.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use baton_model::profile::ALL_TOPICS;
use baton_model::tags::TAGS_TRAIT;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::{Map, Value};

use super::permission::{PermissionValue, is_about_leaving};
use super::suggestion::is_phone;
use super::vendor::contains;
use super::{ContactColumn, ContactField, ContactFile, ContactStatus, RowCells, RowOutcome};
use crate::cell::{CellError, CellType, boolean, email, is_non_text_null_marker, text, unwrap_cell};
use crate::ids;

#[derive(Debug, Default)]
pub(super) struct ContactRow {
    /// Empty in a list of phone numbers.
    email: String,
    pub(super) customer_id: String,
    /// The id with its leading apostrophe, under which an import before data format 10 may have stored the customer.
    former_customer_id: String,
    /// The answer about each topic that has a column.
    topics: BTreeMap<String, bool>,
    declined_channels: BTreeSet<&'static str>,
    /// Whether they have agreed to SMS, if the file has a separate column for that.
    accepts_sms: Option<bool>,
    /// A status column says no.
    has_declined: bool,
    statuses: BTreeSet<ContactStatus>,
    traits: Map<String, Value>,
    consent_time: Option<Timestamp>,
    opt_out_time: Option<Timestamp>,
    update_time: Option<Timestamp>,
}

impl ContactRow {
    pub(super) fn status(&self) -> ContactStatus {
        self.statuses.last().copied().unwrap_or(ContactStatus::NotSubscribed)
    }

    /// The outcome as far as the file determines it.
    pub(super) fn outcome(&self) -> RowOutcome {
        match self.status() {
            ContactStatus::Subscribed => RowOutcome::Subscribed,
            ContactStatus::NotSubscribed => RowOutcome::NotSubscribed,
            ContactStatus::Unsubscribed | ContactStatus::Complained => RowOutcome::Unsubscribed,
            ContactStatus::Bounced => RowOutcome::Bounced,
        }
    }

    /// The same for an import into a list for SMS.
    pub(super) fn sms_outcome(&self) -> RowOutcome {
        match self.accepts_sms.filter(|_| self.status().cause().is_none()) {
            None => self.outcome(),
            Some(true) => RowOutcome::Subscribed,
            Some(false) => RowOutcome::NotSubscribed,
        }
    }

    /// Whether the row says no to anything.
    pub(super) fn has_refusal(&self) -> bool {
        self.status().cause().is_some() || self.has_declined || self.topics.values().any(|is_wanted| !is_wanted)
    }

    pub(super) fn is_other_customer(&self, other: &Self) -> bool {
        !self.customer_id.is_empty() && !other.customer_id.is_empty() && self.customer_id != other.customer_id
    }

    /// Adds a later row with the same address. Tags and statuses add up, and the newer row's traits win.
    pub(super) fn absorb(&mut self, mut other: Self) {
        if self.is_other_customer(&other) {
            other.traits.clear();
        }
        if self.customer_id.is_empty() {
            self.customer_id = other.customer_id;
            self.former_customer_id = other.former_customer_id;
        }
        if other.update_time < self.update_time {
            std::mem::swap(&mut self.traits, &mut other.traits);
        }
        for (name, value) in other.traits {
            self.set_trait(name, value);
        }
        self.statuses.extend(other.statuses);
        for (topic, is_wanted) in other.topics {
            *self.topics.entry(topic).or_insert(true) &= is_wanted;
        }
        self.declined_channels.extend(other.declined_channels);
        self.accepts_sms = self.accepts_sms.into_iter().chain(other.accepts_sms).min();
        self.has_declined |= other.has_declined;
        self.consent_time = self.consent_time.max(other.consent_time);
        self.opt_out_time = self.opt_out_time.max(other.opt_out_time);
        self.update_time = self.update_time.max(other.update_time);
    }

    pub(super) fn into_pb(self) -> pb::Contact {
        let topics = |answer: bool| self.topics.iter().filter(move |(_, it)| **it == answer).map(|(id, _)| id.clone());
        let causes = self.statuses.iter().filter_map(|status| Some(status.cause()?.name().to_owned()));
        pb::Contact {
            subscribed: self.outcome() == RowOutcome::Subscribed,
            sms_subscribed: self.accepts_sms.map(|_| self.sms_outcome() == RowOutcome::Subscribed),
            former_customer_id: if self.customer_id.is_empty() { String::new() } else { self.former_customer_id },
            declined_channels: self.declined_channels.into_iter().map(str::to_owned).collect(),
            opt_outs: causes.chain(topics(false).map(|id| format!("topic:{id}"))).collect(),
            topics: topics(true).collect(),
            email: self.email,
            customer_id: self.customer_id,
            traits_json: Value::Object(self.traits).to_string(),
            consent_time: self.consent_time.map(instant::to_pb),
            opt_out_time: self.opt_out_time.map(instant::to_pb),
            update_time: self.update_time.map(instant::to_pb),
            declined: self.has_declined,
            ..Default::default()
        }
    }

    fn set_trait(&mut self, name: String, value: Value) {
        match (self.traits.get_mut(&name), value) {
            (Some(Value::Array(tags)), Value::Array(more)) if name == TAGS_TRAIT => {
                for tag in more {
                    if !tags.contains(&tag) {
                        tags.push(tag);
                    }
                }
            }
            (_, value) => drop(self.traits.insert(name, value)),
        }
    }
}

impl RowCells {
    /// The text of a cell. It is empty if the cell has no value.
    pub fn text(&self, column: usize) -> Cow<'_, str> {
        self.values.get(column).map_or_default(text)
    }
}

impl ContactFile {
    /// The values in a row's status columns that must have a [meaning](Self::meaning), each with its column.
    pub fn status_values(&self, row: &RowCells) -> Vec<(usize, String)> {
        let columns = self.columns.iter().zip(&row.values).enumerate().filter(|(_, (column, _))| {
            matches!(column.field, ContactField::Status | ContactField::Unsubscribed | ContactField::Topic(_))
        });
        let values = columns.flat_map(|(index, (_, cell))| list(cell).into_iter().map(move |value| (index, value)));
        values
            .filter(|(_, value)| !is_non_text_null_marker(value) && !contains(&self.vendor.sms_values, value))
            .collect()
    }

    /// All statuses that the file gives a row.
    pub fn statuses(&self, row: &RowCells) -> BTreeSet<ContactStatus> {
        if !self.fits(row) {
            let words = row
                .values
                .iter()
                .filter_map(|cell| self.meaning(&text(cell)))
                .filter(|status| status.cause().is_some());
            return words.chain(self.default_status).chain(self.least_status).collect();
        }
        let mut statuses = BTreeSet::new();
        for (index, value) in self.status_values(row) {
            statuses.extend(match (&self.columns[index].field, self.meaning(&value)) {
                (ContactField::Unsubscribed, Some(ContactStatus::Subscribed)) => Some(ContactStatus::Unsubscribed),
                (ContactField::Unsubscribed, Some(ContactStatus::NotSubscribed)) => None,
                (ContactField::Topic(id), _) => {
                    let has_left = id == ALL_TOPICS && self.wants_topic(&self.columns[index], &value) == Some(false);
                    has_left.then_some(ContactStatus::Unsubscribed)
                }
                (_, status) => status,
            });
        }
        for (column, cell) in self.columns.iter().zip(&row.values) {
            statuses.extend(match column.field {
                ContactField::Reason => self.meaning(&text(cell)).filter(|status| status.cause().is_some()),
                ContactField::UnsubscribeTime if has_time(cell) => Some(ContactStatus::Unsubscribed),
                ContactField::BounceTime if has_time(cell) => Some(ContactStatus::Bounced),
                _ => None,
            });
        }
        if statuses.is_empty() {
            // Subscribers have a date of consent, if the export has such dates.
            let mut dates = self.cells_of(row, &ContactField::ConsentTime).peekable();
            let lacks_date = dates.peek().is_some() && !dates.any(has_time);
            statuses.extend((lacks_date && self.vendor.consent_needs_time).then_some(ContactStatus::NotSubscribed));
            statuses.extend(self.default_status.filter(|status| *status != ContactStatus::Subscribed || !lacks_date));
        }
        statuses.extend(self.least_status);
        statuses
    }

    /// When a row's opt-out was made, if the row says so legibly.
    pub fn opt_out_time(&self, row: &RowCells) -> Option<Timestamp> {
        let columns = (0..self.columns.len()).filter(|index| {
            matches!(
                self.columns[*index].field,
                ContactField::StatusTime | ContactField::UnsubscribeTime | ContactField::BounceTime
            )
        });
        columns.filter_map(|index| self.time(row, index).ok()?).max()
    }

    /// The time in a column that is mapped to one.
    pub fn time(&self, row: &RowCells, column: usize) -> Result<Option<Timestamp>, CellError> {
        if !has_time(&row.values[column]) {
            return Ok(None);
        }
        Ok(self.value(row, column)?.and_then(|time| time.as_str()?.parse().ok()))
    }

    /// The email address, phone number or id in a column.
    pub fn identifier(&self, row: &RowCells, column: usize) -> Result<Option<String>, CellError> {
        let Some(mut mapping) = self.import.options.columns.get(column).cloned() else { return Ok(None) };
        mapping.cell_type = mapping.cell_type.filter(|reading| *reading == CellType::Verbatim).or(Some(CellType::Id));
        mapping.inferred_type = None;
        let value = self.import.read(&mapping, &row.values[column], &|| self.import.column_evidence(column))?;
        let value = value.map(|value| text(&value).into_owned());
        value.iter().try_for_each(|id| ids::check_decoded(id))?;
        Ok(value)
    }

    /// The address in a column, without a display name.
    pub fn recipient(&self, row: &RowCells, column: usize) -> Result<Option<String>, CellError> {
        Ok(self.identifier(row, column)?.map(|written| email::parse(&written).unwrap_or(written)))
    }

    /// Whether a row has one cell for each column.
    fn fits(&self, row: &RowCells) -> bool {
        let has_nested = self.columns.last().is_some_and(|column| column.is_nested);
        row.values.len() == self.columns.len() && !(has_nested && row.problem.is_some())
    }

    /// The row's email address, or the digits of its phone number.
    pub(super) fn address(&self, row: &RowCells) -> Result<String, String> {
        let Some(column) = self.phone_column() else { return self.email(row) };
        let cell = row.text(column);
        if !is_phone(&cell) {
            return Err(format!("`{cell}` is not a valid phone number"));
        }
        Ok(cell.chars().filter(char::is_ascii_digit).collect())
    }

    /// Whether a status column says no.
    pub fn has_declined(&self, row: &RowCells) -> bool {
        self.cells_of(row, &ContactField::Status).map(text).any(|status| {
            boolean::parse(&status) == Some(false) && self.meaning(&status) == Some(ContactStatus::NotSubscribed)
        })
    }

    fn phone_column(&self) -> Option<usize> {
        self.address_column().filter(|column| self.columns[*column].field == ContactField::Phone)
    }

    fn email(&self, row: &RowCells) -> Result<String, String> {
        let cell = self.position(&ContactField::Email).map_or_default(|column| row.text(column));
        if let Some(problem) = &row.problem {
            return email::parse(&cell)
                .or_else(|| row.values.iter().find_map(|cell| email::parse(&text(cell))))
                .ok_or_else(|| problem.clone());
        }
        if cell.is_empty() {
            return Err("the row has no email address".to_owned());
        }
        email::parse(&cell).ok_or_else(|| format!("`{cell}` is not a valid email address"))
    }

    /// An opt-out is kept without its unreadable cells, because skipping it could leave the contact subscribed.
    pub(super) fn contact(&self, row: &RowCells) -> Result<ContactRow, String> {
        let mut contact =
            ContactRow { email: self.address(row)?, statuses: self.statuses(row), ..ContactRow::default() };
        if let Some(column) = self.phone_column() {
            contact.email.clear();
            self.read_phone(&mut contact, row, column)?;
        }
        let is_opt_out = contact.status().cause().is_some();
        if let Some(problem) = &row.problem {
            return if is_opt_out { Ok(contact) } else { Err(problem.clone()) };
        }
        for status in self.cells_of(row, &ContactField::Status).map(text) {
            contact.statuses.extend(status.is_empty().then_some(ContactStatus::NotSubscribed));
        }
        contact.has_declined = self.has_declined(row);
        self.read_other_permissions(&mut contact, row);
        if is_opt_out {
            contact.opt_out_time = self.opt_out_time(row);
        }
        for column in 0..self.columns.len() {
            let read = self.read_into(&mut contact, row, column);
            if !contact.has_refusal() {
                read?;
            }
        }
        contact.update_time = contact.update_time.or(self.saved_at);
        Ok(contact)
    }

    fn read_into(&self, contact: &mut ContactRow, row: &RowCells, column: usize) -> Result<(), String> {
        if row.text(column).is_empty() {
            return Ok(());
        }
        match &self.columns[column].field {
            ContactField::CustomerId => {
                contact.customer_id =
                    self.identifier(row, column).map_err(|error| error.to_string())?.unwrap_or_default();
                let written = row.values[column].as_str().map(unwrap_cell).filter(|id| id.starts_with('\''));
                written.unwrap_or_default().clone_into(&mut contact.former_customer_id);
            }
            // Segments may read these columns too.
            ContactField::SmsStatus | ContactField::SmsUnsubscribed | ContactField::WhatsappStatus => {
                if let ContactField::Trait(name) = ContactField::trait_for(&self.columns[column].name) {
                    contact
                        .traits
                        .extend(self.value(row, column).map_err(|error| error.to_string())?.map(|value| (name, value)));
                }
            }
            ContactField::ConsentTime | ContactField::StatusTime => {
                contact.consent_time =
                    contact.consent_time.max(self.time(row, column).map_err(|error| error.to_string())?);
            }
            ContactField::UpdateTime => {
                contact.update_time =
                    contact.update_time.max(self.time(row, column).map_err(|error| error.to_string())?);
            }
            ContactField::Tags => contact.set_trait(TAGS_TRAIT.to_owned(), list(&row.values[column]).into()),
            ContactField::Attributes => {
                let attributes: Map<_, _> = serde_json::from_str(&row.text(column))
                    .map_err(|_| format!("column `{}` is not a JSON object", self.columns[column].name))?;
                for (name, value) in attributes {
                    contact.traits.entry(name).or_insert(value);
                }
            }
            ContactField::Trait(name) if name == TAGS_TRAIT => {
                contact.set_trait(name.clone(), list(&row.values[column]).into());
            }
            ContactField::Phone => self.read_phone(contact, row, column)?,
            ContactField::Trait(name) if name == "phone" => self.read_phone(contact, row, column)?,
            ContactField::Trait(name) => {
                contact.traits.extend(
                    self.value(row, column).map_err(|error| error.to_string())?.map(|value| (name.clone(), value)),
                );
            }
            _ => {}
        }
        Ok(())
    }

    fn read_phone(&self, contact: &mut ContactRow, row: &RowCells, column: usize) -> Result<(), String> {
        if self.phone_column().is_none_or(|address| address == column) {
            contact.traits.extend(
                self.identifier(row, column)
                    .map_err(|error| error.to_string())?
                    .map(|phone| ("phone".to_owned(), phone.into())),
            );
        }
        Ok(())
    }

    fn cells_of<'r>(&self, row: &'r RowCells, field: &ContactField) -> impl Iterator<Item = &'r Value> {
        self.columns.iter().zip(&row.values).filter(move |(column, _)| column.field == *field).map(|(_, cell)| cell)
    }

    fn value(&self, row: &RowCells, column: usize) -> Result<Option<Value>, CellError> {
        let proofs = || self.import.column_evidence(column).or_order(self.day_order);
        self.import.read(&self.import.options.columns[column], &row.values[column], &proofs)
    }

    /// Reads the columns about other channels, and about topics.
    fn read_other_permissions(&self, contact: &mut ContactRow, row: &RowCells) {
        for (column, cell) in self.columns.iter().zip(&row.values) {
            let value = || self.permission_value(&text(cell));
            let has_not_agreed = || !text(cell).is_empty() && !value().is_agreement();
            let has_refused = || !matches!(value(), PermissionValue::Answer(false) | PermissionValue::Empty);
            contact.declined_channels.extend(match column.field {
                ContactField::SmsStatus if has_not_agreed() => Some("sms"),
                ContactField::WhatsappStatus if has_not_agreed() => Some("whatsapp"),
                ContactField::SmsUnsubscribed if has_refused() => Some("sms"),
                ContactField::Unsubscribed
                    if list(cell).iter().any(|value| contains(&self.vendor.sms_values, value)) =>
                {
                    Some("sms")
                }
                _ => None,
            });
            if let ContactField::Topic(id) = &column.field
                && id != ALL_TOPICS
            {
                for is_wanted in list(cell).iter().filter_map(|answer| self.wants_topic(column, answer)) {
                    *contact.topics.entry(id.clone()).or_insert(true) &= is_wanted;
                }
            }
        }
        contact.accepts_sms = if contact.declined_channels.contains("sms") {
            Some(false)
        } else {
            let may_subscribe = self.least_status.is_none_or(|status| status == ContactStatus::Subscribed);
            self.cells_of(row, &ContactField::SmsStatus).map(|cell| may_subscribe && !text(cell).is_empty()).min()
        };
    }

    /// Returns the answer that a value in the column of a topic gives. A word such as `pending` gives none, and neither
    /// does a no in a column about leaving.
    fn wants_topic(&self, column: &ContactColumn, value: &str) -> Option<bool> {
        let meaning = self.meaning(value)?;
        let answer = boolean::parse(value);
        match meaning {
            _ if meaning.cause().is_some() => Some(false),
            _ if is_about_leaving(&column.name) => (answer == Some(true)).then_some(false),
            ContactStatus::Subscribed => Some(true),
            _ => answer.filter(|is_yes| !is_yes),
        }
    }
}

/// The items of `["a", "b"]`, `"a","b"`, `['a', 'b']`, `a, b`, `a; b` or `a|b`.
pub(super) fn list(cell: &Value) -> Vec<String> {
    let cell = text(cell);
    let items = cell.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(&cell).trim();
    if items.starts_with('"')
        && let Ok(quoted) = serde_json::from_str(&format!("[{items}]"))
    {
        return quoted;
    }
    let items = items.split([',', ';', '|']).map(|item| item.trim().trim_matches(['\'', '"']));
    items.filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// Some databases write a date of zeros for none.
pub(super) fn has_time(cell: &Value) -> bool {
    let cell = text(cell);
    !is_non_text_null_marker(&cell)
        && boolean::parse(&cell) != Some(false)
        && !cell.eq_ignore_ascii_case("never")
        && cell.contains(|sign: char| sign.is_alphanumeric() && sign != '0')
}
