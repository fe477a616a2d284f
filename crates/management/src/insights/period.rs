//! Parses the reporting period of a request for Insights.

use baton_rpc::request::{RequestError, invalid_field};
use baton_wire::pb::v1 as pb;
use jiff::civil::Date;

/// The `days` and `last_day` of a request for statistics.
pub(super) fn days_of(request: &pb::GetInsightsRequest, today: Date) -> Result<(u32, String), RequestError> {
    let pb::GetInsightsRequest { days, first_day, last_day, month, .. } = request;
    let (first, last) = if !month.is_empty() {
        if *days > 0 || !first_day.is_empty() || !last_day.is_empty() {
            return Err(invalid_field("month", "cannot be combined with other days: specify either"));
        }
        let invalid =
            |_| invalid_field("month", format!("`{month}` is not a valid month: expected one such as 2024-03"));
        let first: Date = format!("{month}-01").parse().map_err(invalid)?;
        (first, first.last_of_month())
    } else if first_day.is_empty() {
        return Ok((*days, last_day.clone()));
    } else if *days > 0 {
        return Err(invalid_field("first_day", "cannot be combined with `days`: specify either"));
    } else {
        (date("first_day", first_day)?, if last_day.is_empty() { today } else { date("last_day", last_day)? })
    };
    let reversed = |_| invalid_field("first_day", format!("is after the last day: expected {last} or earlier"));
    Ok((u32::try_from((last - first).get_days()).map_err(reversed)? + 1, last.to_string()))
}

fn date(field: &'static str, text: &str) -> Result<Date, RequestError> {
    text.parse()
        .map_err(|_| invalid_field(field, format!("`{text}` is not a valid date: expected a date such as 2024-03-31")))
}
