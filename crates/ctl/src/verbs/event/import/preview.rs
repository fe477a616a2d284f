//! `baton event import --preview`

use std::path::Path;

use baton_files::{ImportOptions, ImportPreview, ImportedEvent, PreviewColumn};
use baton_model::plural::counted;
use baton_wire::json;
use serde_json::{Map, Value, json};

use super::PROBLEMS_LISTED_MAX;
use crate::{CliError, CliExit, CommandOutput, table};

/// Reads the file and builds the output of its preview.
pub(super) fn build_output(path: &Path, options: ImportOptions) -> Result<CommandOutput, CliError> {
    let preview =
        ImportPreview::from_file(path, options, PROBLEMS_LISTED_MAX).map_err(|error| CliError::import(path, error))?;
    let problems: Vec<String> = preview.problems.iter().map(ToString::to_string).collect();
    let column = |column: &PreviewColumn| {
        json!({
            "name": column.name,
            "field": column.field,
            "reading": column.cell_type,
            "examples": column.examples,
        })
    };
    let event = |imported: &ImportedEvent| {
        let mut event = event_to_json(imported);
        event.insert("line".to_owned(), imported.line.into());
        event
    };
    let value = json!({
        "form": preview.format,
        "columns": preview.columns.iter().map(column).collect::<Vec<_>>(),
        "events": preview.events.iter().map(event).collect::<Vec<_>>(),
        "good": preview.valid, "bad": preview.invalid, "problems": problems, "doubts": preview.warnings,
    });
    let exit = if preview.invalid > 0 { CliExit::Incomplete } else { CliExit::Success };
    Ok(CommandOutput { exit, ..CommandOutput::new(value, text(&preview, &problems)) })
}

fn text(preview: &ImportPreview, problems: &[String]) -> String {
    let mut parts = vec![format!("format: {}", preview.format)];
    if !preview.columns.is_empty() {
        let row = |column: &PreviewColumn| {
            let field = if column.field.is_empty() { "-" } else { &column.field };
            [column.name.clone(), field.to_owned(), column.cell_type.clone(), column.examples.join(" · ")]
        };
        parts.push(table(["COLUMN", "FIELD", "READ AS", "EXAMPLES"], preview.columns.iter().map(row)));
    }
    let describe =
        |imported: &ImportedEvent| format!("line {}: {}", imported.line, Value::from(event_to_json(imported)));
    let events = preview.events.iter().map(describe);
    parts.push(events.collect::<Vec<_>>().join("\n"));
    let untold = preview.invalid - u64::try_from(problems.len()).unwrap_or(0);
    let untold = (untold > 0).then(|| format!("and {untold} more"));
    parts.push(problems.iter().cloned().chain(untold).collect::<Vec<_>>().join("\n"));
    parts.push(preview.warnings.iter().map(|warning| format!("warning: {warning}")).collect::<Vec<_>>().join("\n"));
    parts.push(if preview.has_customers {
        let good = counted(preview.valid, "valid event");
        let bad = counted(preview.invalid, "invalid row");
        format!("{good} and {bad}; nothing was sent")
    } else {
        "no column is mapped to the customer ID: add --map customer_id=COLUMN".to_owned()
    });
    parts.retain(|part| !part.is_empty());
    parts.join("\n\n")
}

/// Converts an event to JSON, without unset fields and the internal `former_message_id`.
fn event_to_json(imported: &ImportedEvent) -> Map<String, Value> {
    match json::as_set(&imported.event) {
        Value::Object(mut event) => {
            event.remove("former_message_id");
            event
        }
        _ => Map::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preview_shows_columns_events_and_what_is_wrong() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("orders.csv");
        std::fs::write(&path, "id;total;id2;id2\n1;12,50;x;y\n2;many;;\n3;1.250;;\n").unwrap();
        let columns = ["customer_id=id", "properties.total=total:number"].map(|text| text.parse().unwrap()).to_vec();
        let constants = vec!["name=Seen".parse().unwrap()];
        let output = build_output(&path, ImportOptions { columns, constants, ..ImportOptions::default() }).unwrap();
        assert_eq!(output.exit, CliExit::Incomplete);
        let lines: Vec<String> =
            output.text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        for expected in [
            "format: CSV delimited by `;`, with the header on line 1",
            "total properties.total number such as 1.234,50 12,50 · many · 1.250",
            "line 3: `many` in column `total` is not a number",
            "warning: two columns are named `id2`",
            "2 valid events and 1 invalid row; nothing was sent",
        ] {
            assert!(lines.iter().any(|line| line == expected), "`{expected}` is not in\n{}", output.text);
        }
        assert_eq!(output.value["events"][1]["properties"], json!({"total": 1250}));

        let bare = build_output(&path, ImportOptions::default()).unwrap();
        assert_eq!(bare.exit, CliExit::Success);
        assert!(bare.text.ends_with("add --map customer_id=COLUMN"), "{}", bare.text);
    }
}
