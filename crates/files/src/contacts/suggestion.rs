//! Suggests a field and a type for each column that the user has not mapped.

use std::collections::BTreeMap;

use baton_model::language::Language;
use baton_model::time::zone;

use super::permission::{PermissionHint, PermissionValue, answers_topic, is_about_preferences};
use super::row::list;
use super::vendor::GENERIC;
use super::{ContactColumn, ContactField, ContactFile, ContactStatus};
use crate::cell::CellType;
use crate::column_reader::ColumnSample;
use crate::names::{PHONE_PARTS, fold, words};
use crate::{ColumnMapping, ColumnQuestion};

impl ContactFile {
    pub(super) fn map_columns(&mut self, mappings: &[ColumnMapping], samples: &[ColumnSample]) -> Result<(), String> {
        let mut chosen = BTreeMap::new();
        for mapping in mappings {
            let field = ContactField::try_from(mapping.field())?;
            chosen.extend(self.find(&mapping.source).map(|index| (index, (field, mapping.cell_type))));
        }
        let chosen_address = [ContactField::Email, ContactField::Phone].into_iter().find_map(|wanted| {
            chosen.iter().find(|(_, (field, _))| *field == wanted).map(|(index, _)| (*index, wanted.clone()))
        });
        let candidates: Vec<_> = self.address_columns(false).filter(|index| !chosen.contains_key(index)).collect();
        let address = chosen_address.or_else(|| self.suggest_address(&candidates));
        let is_phone_list = matches!(address, Some((_, ContactField::Phone)));
        let has_id = chosen.values().any(|(field, _)| *field == ContactField::CustomerId);
        let vendor_decides = !is_phone_list && self.has_permission_of_vendor();
        for index in 0..self.columns.len() {
            let column = &self.columns[index];
            let (mut suggested, mut question) = self.suggest(column, vendor_decides, is_phone_list);
            match (&suggested, &address) {
                (_, Some((position, field))) if *position == index => (suggested, question) = (field.clone(), None),
                (_, None) if candidates.contains(&index) => question = Some(ColumnQuestion::Address),
                _ if self.has_nested_columns(index) && is_about_preferences(&column.name) => {
                    (suggested, question) = (ContactField::Ignore, None);
                }
                (ContactField::Email, _) => suggested = ContactField::Ignore,
                (ContactField::CustomerId, _) if has_id || self.position(&ContactField::CustomerId).is_some() => {
                    suggested = ContactField::trait_for(&column.name);
                }
                _ => {}
            }
            let column = &mut self.columns[index];
            (column.field, column.question) =
                chosen.get(&index).map_or((suggested, question), |it| (it.0.clone(), None));
        }
        if !is_phone_list {
            self.use_other_spellings(|index| !chosen.contains_key(&index));
        }
        for (index, sample) in samples.iter().enumerate() {
            self.set_type(index, chosen.get(&index).and_then(|(_, cell_type)| *cell_type), sample);
        }
        Ok(())
    }

    /// Gives a trait that Baton reads to a column that spells it differently, unless another column has it.
    fn use_other_spellings(&mut self, is_open: impl Fn(usize) -> bool) {
        for (field, names) in &GENERIC.other_spellings {
            let is_free = |index: &usize| {
                let ContactColumn { name, field, question, .. } = &self.columns[*index];
                is_open(*index) && question.is_none() && *field == ContactField::trait_for(name)
            };
            let found = names.iter().filter_map(|name| self.find(name)).find(is_free);
            let is_taken = self.columns.iter().any(|column| column.field == *field && !column.examples.is_empty());
            if let Some(index) = found.filter(|_| !is_taken) {
                self.columns[index].field = field.clone();
            }
        }
    }

    /// Sets how a column is read, by its field and by the type that the user has `chosen` for it.
    fn set_type(&mut self, index: usize, chosen: Option<CellType>, sample: &ColumnSample) {
        let ContactColumn { name: header, field, examples, question, .. } = &mut self.columns[index];
        let cell_type = match (&*field, chosen) {
            (ContactField::Email, _) => Some(CellType::Email),
            (ContactField::CustomerId, _) => chosen.or(Some(CellType::Id)),
            (_, Some(CellType::Time(order) | CellType::Date(order))) if field.is_time() => Some(CellType::Time(order)),
            _ if field.is_time() => Some(CellType::Time(None)),
            _ => chosen,
        };
        self.import.options.columns[index].cell_type = cell_type;
        let ContactField::Trait(name) = field else { return };
        self.import.options.columns[index] =
            ColumnMapping { cell_type, ..ColumnMapping::for_column(name.clone(), header) };
        if question.is_some() || cell_type.is_some() {
            return;
        }
        *question = match name.as_str() {
            "timezone" => examples.iter().any(|it| zone(it).is_none()).then_some(ColumnQuestion::UnknownZones),
            "language" | "locale" => examples
                .iter()
                .any(|it| Language::from_locale(it).is_none())
                .then_some(ColumnQuestion::UnknownLanguages),
            _ => self.import.infer_type(index, sample, self.day_order),
        };
    }

    /// Chooses the column of addresses, unless there are several `candidates` and no header decides among them.
    fn suggest_address(&self, candidates: &[usize]) -> Option<(usize, ContactField)> {
        let mostly = |column: &ContactColumn, is_address: fn(&str) -> bool| {
            2 * column.examples.iter().filter(|value| is_address(value)).count() > column.examples.len()
        };
        let position = |is_match: &dyn Fn(&ContactColumn) -> bool| self.columns.iter().position(is_match);
        let named = position(&|column| self.known_field(&column.name) == Some(ContactField::Email));
        if named.is_none() && candidates.len() > 1 {
            return None;
        }
        let email = named.or(candidates.first().copied());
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
        let is_named_after_topic = hint.is_none() && answers_topic(name, &values, &self.topics);
        if hint == Some(PermissionHint::Topics) || is_named_after_topic || (column.is_nested && !values.is_empty()) {
            let hint = hint.filter(|it| *it == PermissionHint::Refusal).unwrap_or(PermissionHint::Topics);
            return (ContactField::trait_for(name), Some(ColumnQuestion::Permission(hint)));
        }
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
}

/// The field that a common header or a column of statuses stands for.
fn suggest_generic(header: &str, hint: Option<PermissionHint>, values: &[PermissionValue]) -> Option<ContactField> {
    use PermissionValue::{Answer, Date, Empty, Number, Status};
    let has_statuses = 2 * values.iter().filter(|value| matches!(value, Answer(_) | Status(_))).count() > values.len();
    let has_only_answers = has_statuses && values.iter().all(|value| matches!(value, Answer(_)));
    let has_dates =
        values.iter().any(|value| *value != Empty) && values.iter().all(|value| matches!(value, Date | Number | Empty));
    let has_opt_outs = has_statuses && values.iter().any(|value| value.is_opt_out());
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
            && (hint == Some(PermissionHint::Words) || values.iter().all(|value| value.is_opt_out())) =>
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
