//! Suggests a field and a type for each column that the user has not mapped.

use std::collections::BTreeMap;

use super::permission::{PermissionHint, PermissionValue, words};
use super::row::list;
use super::vendor::{GENERIC, fold};
use super::{ColumnQuestion, ContactColumn, ContactField, ContactFile, ContactStatus};
use crate::cell::{CellType, email};
use crate::{ColumnMapping, RowFormat};

/// The digits under a header with one of these parts are a phone number.
const PHONE_PARTS: [&str; 7] = ["phone", "mobil", "cell", "telef", "handy", "msisdn", "whatsapp"];

/// The digits under a header with one of these words, or with one of these parts, are no quantity.
const CODE_WORDS: [&str; 17] = [
    "id",
    "ids",
    "uid",
    "no",
    "nr",
    "number",
    "ref",
    "reference",
    "sku",
    "tel",
    "fax",
    "sms",
    "plz",
    "cp",
    "cap",
    "name",
    "version",
];
const CODE_PARTS: [&str; 7] = ["zip", "postal", "postleit", "code", "nummer", "address", "userid"];

impl ContactFile {
    pub(super) fn map_columns(&mut self, mappings: &[ColumnMapping]) -> Result<(), String> {
        let mut chosen = BTreeMap::new();
        for mapping in mappings {
            let field = ContactField::try_from(mapping.field())?;
            chosen.extend(self.find(&mapping.source).map(|index| (index, (field, mapping.cell_type))));
        }
        let chosen_address = [ContactField::Email, ContactField::Phone].into_iter().find_map(|wanted| {
            chosen.iter().find(|(_, (field, _))| *field == wanted).map(|(index, _)| (*index, wanted.clone()))
        });
        let address = chosen_address.or_else(|| self.suggest_address());
        let is_phone_list = matches!(address, Some((_, ContactField::Phone)));
        let has_id = chosen.values().any(|(field, _)| *field == ContactField::CustomerId);
        let vendor_decides = !is_phone_list && self.has_permission_of_vendor();
        for index in 0..self.columns.len() {
            let column = &self.columns[index];
            let (mut suggested, question) = self.suggest(column, vendor_decides, is_phone_list);
            match (&suggested, &address) {
                (_, Some((position, field))) if *position == index => suggested = field.clone(),
                (ContactField::Email, _) => suggested = ContactField::Ignore,
                (ContactField::CustomerId, _) if has_id || self.position(&ContactField::CustomerId).is_some() => {
                    suggested = ContactField::trait_for(&column.name);
                }
                _ => {}
            }
            if matches!(suggested, ContactField::Trait(_)) && !chosen.contains_key(&index) {
                self.infer_type(index, question);
            }
            let (field, reading) = chosen.remove(&index).unwrap_or((suggested, None));
            self.import.options.columns[index].cell_type = match field {
                ContactField::Email => Some(CellType::Email),
                ContactField::CustomerId => reading.or(Some(CellType::Id)),
                _ if field.is_time() => Some(CellType::Time(match reading {
                    Some(CellType::Time(order) | CellType::Date(order)) => order,
                    _ => None,
                })),
                _ => reading,
            };
            self.columns[index].field = field;
        }
        Ok(())
    }

    fn suggest_address(&self) -> Option<(usize, ContactField)> {
        let mostly = |column: &ContactColumn, is_address: fn(&str) -> bool| {
            2 * column.examples.iter().filter(|value| is_address(value)).count() > column.examples.len()
        };
        let position = |is_match: &dyn Fn(&ContactColumn) -> bool| self.columns.iter().position(is_match);
        let named = position(&|column| self.known_field(&column.name) == Some(ContactField::Email));
        let email = named.or_else(|| position(&|column| mostly(column, |value| email::parse(value).is_some())));
        let phone = || {
            position(&|column| {
                let name = fold(&column.name);
                let is_named =
                    ["sms", "tel"].contains(&name.as_str()) || PHONE_PARTS.iter().any(|part| name.contains(part));
                mostly(column, is_phone) && (is_named || mostly(column, |value| value.starts_with('+')))
            })
        };
        email.map(|index| (index, ContactField::Email)).or_else(|| Some((phone()?, ContactField::Phone)))
    }

    /// Whether the export has the product's own permission columns, or says by its name who is subscribed.
    fn has_permission_of_vendor(&self) -> bool {
        let is_own =
            |column: &ContactColumn| self.vendor.field(&column.name).is_some_and(|field| field.is_permission());
        // A product that exports only opt-outs leaves the agreement to another column.
        let states_agreement = self.default_status.is_some()
            || self.columns.iter().any(|column| self.vendor.field(&column.name) == Some(ContactField::Status));
        self.vendor().is_some()
            && (self.vendor.status_of_file(&self.name).is_some()
                || (states_agreement && self.columns.iter().any(is_own)))
    }

    fn known_field(&self, header: &str) -> Option<ContactField> {
        self.vendor.field(header).or_else(|| GENERIC.field(header))
    }

    fn suggest(
        &self,
        column: &ContactColumn,
        vendor_decides: bool,
        is_phone_list: bool,
    ) -> (ContactField, Option<ColumnQuestion>) {
        let name = &column.name;
        if let Some(field) = self.vendor().and_then(|_| self.vendor.field(name)) {
            return (field, None);
        }
        let values = self.example_values(column);
        let hint = PermissionHint::of(name, &values);
        let mentions = |channel: &str| fold(name).contains(channel);
        let is_sms =
            mentions("sms") || mentions("phone") || words(name).iter().any(|word| word == "text" || word == "texts");
        let is_other_channel = (is_sms || mentions("whatsapp") || mentions("push")) && !mentions("mail");
        let has_dates = values.contains(&PermissionValue::Date);
        let field = match hint.filter(|_| is_other_channel) {
            Some(PermissionHint::Agreement) if has_dates => None,
            Some(PermissionHint::Agreement) if is_phone_list && is_sms => Some(ContactField::Status),
            Some(PermissionHint::Agreement) if is_sms => Some(ContactField::SmsStatus),
            Some(PermissionHint::Agreement) if !is_phone_list => Some(ContactField::WhatsappStatus),
            Some(PermissionHint::Refusal) if is_sms => Some(ContactField::SmsUnsubscribed),
            _ if is_other_channel => GENERIC.field(name),
            _ => suggest_generic(name, hint, &values),
        };
        let own_trait = || ContactField::trait_for(name);
        match field {
            Some(field) if vendor_decides && field.is_permission() && name != "baton_status" => {
                (own_trait(), Some(ColumnQuestion::UnusedPermission))
            }
            Some(field) => (field, None),
            None if is_other_channel && has_dates && hint == Some(PermissionHint::Agreement) => (own_trait(), None),
            None if vendor_decides => (own_trait(), hint.map(|_| ColumnQuestion::UnusedPermission)),
            None => (own_trait(), hint.map(ColumnQuestion::Permission)),
        }
    }

    fn example_values(&self, column: &ContactColumn) -> Vec<PermissionValue> {
        let mut values = Vec::new();
        for example in &column.examples {
            match self.permission_value(example) {
                PermissionValue::Other => {
                    values.extend(list(&example.as_str().into()).iter().map(|item| self.permission_value(item)));
                }
                value => values.push(value),
            }
        }
        values
    }

    fn infer_type(&mut self, index: usize, question: Option<ColumnQuestion>) {
        let column = &mut self.columns[index];
        let folded = fold(&column.name);
        let is_code = !folded.starts_with("numberof")
            && !folded.starts_with("noof")
            && !folded.contains("cancel")
            && (words(&column.name).iter().any(|word| CODE_WORDS.contains(&word.as_str()))
                || CODE_PARTS.iter().chain(&PHONE_PARTS).any(|part| folded.contains(part)));
        // JSON has its own numbers, so digits in a string are meant as text.
        let keeps_digits = is_code || matches!(self.import.table, RowFormat::Json);
        column.question = question;
        match column
            .inference
            .result(self.day_order, self.import.assumes_decimal_point())
            .filter(|_| question.is_none())
        {
            None => {}
            Some((CellType::Number(_), _)) if keeps_digits => {}
            Some((CellType::Date(_), _)) if column.inference.lacks_years() && !folded.contains("birth") => {}
            Some((cell_type, false)) => column.inferred_type = Some(cell_type),
            Some((CellType::Number(_), true)) => column.question = Some(ColumnQuestion::DecimalSign),
            Some((CellType::Date(_), true)) => column.question = Some(ColumnQuestion::DayOrder("date")),
            Some((_, true)) => column.question = Some(ColumnQuestion::DayOrder("time")),
        }
    }
}

/// The field that a common header or a column of statuses stands for.
fn suggest_generic(header: &str, hint: Option<PermissionHint>, values: &[PermissionValue]) -> Option<ContactField> {
    use PermissionValue::{Answer, Date, Empty, Number, Status};
    let has_statuses = 2 * values.iter().filter(|value| matches!(value, Answer(_) | Status(_))).count() > values.len();
    let has_only_answers = has_statuses && values.iter().all(|value| matches!(value, Answer(_)));
    let has_dates =
        values.iter().any(|value| *value != Empty) && values.iter().all(|value| matches!(value, Date | Number | Empty));
    let has_opt_outs = has_statuses && values.iter().any(|value| PermissionHint::Words.may_be_no(*value));
    let has_subscribers = values.iter().any(|value| matches!(value, Answer(true) | Status(ContactStatus::Subscribed)));
    match GENERIC.field(header) {
        None if has_only_answers && hint == Some(PermissionHint::Refusal) && GENERIC.names_opt_out(header) => {
            Some(ContactField::Unsubscribed)
        }
        // Headers such as `Opt-in` and `Unsubscribed` are used both for yes/no values and for dates.
        Some(ContactField::ConsentTime) if has_statuses => Some(ContactField::Status),
        Some(ContactField::Unsubscribed) if has_dates => Some(ContactField::UnsubscribeTime),
        Some(ContactField::Status) if has_dates && values.contains(&Date) => Some(ContactField::ConsentTime),
        None if has_opt_outs && has_subscribers && hint != Some(PermissionHint::Refusal) => Some(ContactField::Status),
        None if has_opt_outs
            && (hint == Some(PermissionHint::Words)
                || values.iter().all(|value| PermissionHint::Words.may_be_no(*value))) =>
        {
            Some(ContactField::Reason)
        }
        field => field,
    }
}

/// Whether a cell has the digits and the signs of a phone number.
pub(super) fn is_phone(cell: &str) -> bool {
    cell.chars().all(|sign| sign.is_ascii_digit() || sign.is_whitespace() || "'+-()./".contains(sign))
        && (7..=17).contains(&cell.bytes().filter(u8::is_ascii_digit).count())
}
