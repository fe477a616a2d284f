//! Customers one after the other without their past, which is most of their rows.

use std::ops::{Bound, ControlFlow};

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};

use super::ReadError;
use super::customer::{Reading, has_customer};
use super::key::{self, CustomerPart, Kind};

/// So many rows of a customer's past are stepped over. Behind them it is quicker to seek the next customer.
const STEPS_MAX: usize = 32;

/// Calls `each` with the sections of the customers behind `after`, in order of their ids. Says whether it came to the end.
pub fn each_without_past(
    records: &dyn Records,
    after: Option<&CustomerId>,
    mut each: impl FnMut(Customer) -> ControlFlow<()>,
) -> Result<bool, ReadError> {
    let behind = |customer: Option<&CustomerId>| {
        let all = KeyRange::prefix(key::prefix(Kind::Customer));
        let start = customer.map_or(all.start, |customer| Bound::Included(key::end_of_customer(customer)));
        records.range(KeyRange { start, end: all.end })
    };
    let mut rows = behind(after);
    let mut next = rows.next().transpose()?;
    while let Some(first) = &next {
        let (id, prefix_len) = key::customer_of(&first.key)?;
        let (prefix, mut reading, mut steps) = (first.key.slice(..prefix_len), Reading::default(), 0);
        while let Some(row) = next.take_if(|row| row.key.starts_with(&prefix)) {
            match key::customer_part(&row.key, prefix_len)? {
                part @ CustomerPart::Section(_) => reading.take_row(part, &row)?,
                _ if steps == STEPS_MAX => rows = behind(Some(&id)),
                _ => steps += 1,
            }
            next = rows.next().transpose()?;
        }
        if (reading.found || has_customer(records, &id)?) && each(reading.finish(id)).is_break() {
            return Ok(next.is_none());
        }
    }
    Ok(true)
}
