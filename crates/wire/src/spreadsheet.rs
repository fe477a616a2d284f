//! Rows of a response as CSV, in which no cell can act as a formula.
//!
//! Each field is a column, in the order of the contract. A nested message gives columns such as `credited.value`, and a
//! list of counts or buckets one for each name or bound, such as `refused.holdout`. Other lists are joined with spaces.

use std::collections::BTreeMap;

use prost::{Message, Name};
use prost_reflect::ReflectMessage;
use serde_json::Value;

use crate::json;
use crate::pb::v1 as pb;

/// The leading characters that make a spreadsheet treat a cell as a formula.
pub const FORMULA_STARTS: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Escapes a cell so that it is not run as a formula. A phone number is unchanged, because it is harmless and other
/// tools need it verbatim.
pub fn as_text(cell: String) -> String {
    let is_number = cell.strip_prefix('+').is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_digit()));
    if cell.trim_start_matches([' ', '\n']).starts_with(FORMULA_STARTS) && !is_number {
        format!("'{cell}")
    } else {
        cell
    }
}

/// One page of a segment's members with the requested traits. The first page has a heading.
pub fn members_csv(request: &pb::ListMembersRequest, members: &[pb::Member]) -> Vec<u8> {
    let names = || request.trait_names.iter().map(String::as_str);
    let more = ["permitted_topics", "permitted_purposes"].into_iter().filter(|_| request.include_permissions);
    let heading = request
        .page_token
        .is_empty()
        .then(|| ["customer_id"].into_iter().chain(names()).chain(more).map(Value::from).collect());
    let row = |member: &pb::Member| -> Vec<Value> {
        let shown = json::from_pb(member);
        let cells = [&shown["customer_id"]].into_iter().chain(names().map(|name| &shown["traits"][name])).cloned();
        cells.chain(permitted_marketing(member).into_iter().filter(|_| request.include_permissions)).collect()
    };
    let cell = |value| match value {
        Value::Null => String::new(),
        Value::String(text) => as_text(text),
        other => other.to_string(),
    };
    // Quotes keep a cell whole in spreadsheets that also split lines at semicolons or tabs.
    let mut writer = csv::WriterBuilder::new().quote_style(csv::QuoteStyle::NonNumeric).from_writer(Vec::new());
    for row in heading.into_iter().chain(members.iter().map(row)) {
        writer
            .write_record(row.into_iter().map(cell))
            .expect("all rows are equally long, and writing to memory cannot fail");
    }
    writer.into_inner().unwrap_or_default()
}

/// The topics and the purposes for which a member may get marketing, each as `ID/CHANNEL`.
fn permitted_marketing(member: &pb::Member) -> [Value; 2] {
    let mut cells = [Vec::new(), Vec::new()];
    for pb::Permission { channel, topics, purposes, .. } in
        member.permissions.iter().filter(|it| !it.purposes.is_empty())
    {
        for (cell, ids) in cells.iter_mut().zip([topics, purposes]) {
            cell.extend(ids.iter().map(|id| format!("{id}/{channel}")));
        }
    }
    cells.map(|cell| cell.join(" ").into())
}

/// The CSV text of the rows, with a heading.
pub fn csv<M: Message + Name + Default>(rows: &[M]) -> String {
    let fields: Vec<_> = json::dynamic(&M::default()).descriptor().fields().collect();
    let cells_of = |row: &M| {
        let row = json::from_pb(row);
        let mut cells = BTreeMap::new();
        for (index, field) in fields.iter().enumerate() {
            add(
                &mut |column, cell| drop(cells.insert((index, column), cell)),
                field.name().to_owned(),
                &row[field.name()],
            );
        }
        cells
    };
    let rows: Vec<_> = rows.iter().map(cells_of).collect();
    let plain = fields.iter().enumerate().filter(|(_, field)| !field.is_list() && json::own_message(field).is_none());
    let mut columns: Vec<_> = plain.map(|(index, field)| (index, field.name().to_owned())).collect();
    for column in rows.iter().flat_map(BTreeMap::keys) {
        if !columns.contains(column) {
            columns.push(column.clone());
        }
    }
    let bound = |name: &str| name.split_once('.').and_then(|(_, bound)| bound.parse().ok()).unwrap_or(f64::MAX);
    columns
        .sort_by(|(index, name), (other, other_name)| index.cmp(other).then(bound(name).total_cmp(&bound(other_name))));

    let heading = columns.iter().map(|(_, name)| name.as_str()).collect::<Vec<_>>();
    let lines =
        rows.iter().map(|row| columns.iter().map(|column| row.get(column).map_or("", String::as_str)).collect());
    let mut writer = csv::Writer::from_writer(Vec::new());
    for line in [heading].into_iter().chain(lines) {
        writer.write_record(line).expect("all lines are equally long, and writing to memory cannot fail");
    }
    String::from_utf8_lossy(&writer.into_inner().unwrap_or_default()).into_owned()
}

fn add(put: &mut impl FnMut(String, String), column: String, value: &Value) {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match value {
        Value::Null => {}
        Value::Bool(_) | Value::Number(_) => put(column, value.to_string()),
        Value::String(cell) => put(column, as_text(cell.clone())),
        Value::Object(fields) => fields.iter().for_each(|(name, value)| add(put, format!("{column}.{name}"), value)),
        Value::Array(items) if items.iter().all(Value::is_object) => {
            for item in items {
                let names: Vec<_> = ["name", "to", "up_to"].iter().filter_map(|key| item.get(key)).map(text).collect();
                let name = if names.is_empty() { "more".to_owned() } else { names.join(" → ") };
                add(put, format!("{column}.{name}"), &item["count"]);
            }
        }
        Value::Array(items) => add(put, column, &items.iter().map(text).collect::<Vec<_>>().join(" ").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pb::v1 as pb;

    #[test]
    fn text_stays_text_and_numbers_stay_numbers() {
        let bucket = |up_to, count| pb::Bucket { up_to, count, ..Default::default() };
        let row = |group: &str, sum, buckets| pb::MeasureResult {
            group: Some(group.to_owned()),
            sum,
            buckets,
            ..Default::default()
        };
        let rows = [
            row("=1+1", -2.5, vec![bucket(Some(10.0), 1), bucket(None, 2)]),
            row("a,\"b\"", 0.5, vec![bucket(Some(2.0), 3)]),
        ];
        let expected = "measure,start_time,group,unit,count,sum,mean,median,started,not_arrived,\
            buckets.2,buckets.10,buckets.more\n\
            ,,'=1+1,,0,-2.5,,,0,0,,1,2\n\
            ,,\"a,\"\"b\"\"\",,0,0.5,,,0,0,3,,\n";
        assert_eq!(csv(&rows), expected);
    }
}
