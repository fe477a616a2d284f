//! Shows how an upload understands its columns, and what it needs to know about them.

use baton_files::contacts::PermissionHint;
use baton_files::{ColumnQuestion, ColumnSummary, ImportOpenError};
use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;

use super::paging::PAGE_SIZE;
use crate::{CliError, CliExit, ClusterConnection};

/// The table of columns, fields and examples.
pub(super) fn table(columns: &[ColumnSummary]) -> String {
    let row = |column: &ColumnSummary| {
        let field = column.inferred_type.map_or_else(|| column.field.clone(), |it| format!("{}:{it}", column.field));
        [one_line(&column.name, 100), one_line(&field, 100), one_line(&column.shown_examples(), 70)]
    };
    crate::table::table(["COLUMN", "FIELD", "EXAMPLES"], columns.iter().map(row))
}

/// Each open question about a column, with the options that answer it.
pub(super) fn questions(columns: &[ColumnSummary]) -> Vec<String> {
    let text = |column: &ColumnSummary| {
        let question = column.question?;
        let text = format!("column `{}` {}: {}", column.name, question.explanation(), advice(column, question));
        Some(one_line(&text, 1_000))
    };
    columns.iter().filter_map(text).collect()
}

/// The ids of the published topics, by which a column about one of them is recognised.
pub(super) async fn topics(connection: &ClusterConnection) -> Result<Vec<String>, CliError> {
    let request = pb::ListDefinitionsRequest { kind: "Topic".to_owned(), page_size: PAGE_SIZE, ..Default::default() };
    let listed = connection.client().ask(request, async |node, request| node.definitions().list(request).await).await?;
    Ok(listed.definitions.into_iter().map(|topic| topic.id).collect())
}

/// Refuses an upload, and shows its columns and their questions.
pub(super) fn refusal(message: &str, columns: &[ColumnSummary], advice: &str) -> CliError {
    CliError::new(
        CliExit::Refused,
        format!("{message}\n\n{}\n{}", table(columns), questions(columns).join("\n")),
        advice,
    )
}

impl From<ImportOpenError> for CliError {
    fn from(error: ImportOpenError) -> Self {
        match &error {
            ImportOpenError::Ambiguous(columns) => refusal(
                &format!("{error}; nothing was sent"),
                columns,
                "to keep a column as it is, use the type `text`. Do so if these events were imported before without a \
                 `message_id`, because another type makes them new events",
            ),
            _ => Self::new(CliExit::Refused, error.to_string(), ""),
        }
    }
}

fn advice(ColumnSummary { name, field, examples, .. }: &ColumnSummary, question: ColumnQuestion) -> String {
    let map = |field: &str, suffix: &str| format!("--map '{field}={}{suffix}'", name.replace('\'', r"'\''"));
    let typed = |cell_type: &str| map(field, &format!(":{cell_type}"));
    let or_neither =
        |chosen: String| format!("use {chosen}, or the field `{field}` or `ignore` if it is no permission");
    let has_dates = examples.iter().any(|value| value.bytes().filter(u8::is_ascii_digit).count() > 3);
    match question {
        ColumnQuestion::Permission(PermissionHint::Agreement) if has_dates => {
            or_neither(format!("{} if all rows have agreed", map("consent_time", "")))
        }
        ColumnQuestion::Permission(PermissionHint::Agreement) => or_neither(map("status", "")),
        ColumnQuestion::Permission(PermissionHint::Refusal) if has_dates => or_neither(map("unsubscribe_time", "")),
        ColumnQuestion::Permission(PermissionHint::Refusal) => or_neither(map("unsubscribed", "")),
        ColumnQuestion::Permission(PermissionHint::Topics) => {
            or_neither(format!("{} if it has a yes or no for one topic", map("topic.ID", "")))
        }
        ColumnQuestion::Permission(_) | ColumnQuestion::UnusedPermission => {
            "use --map with the field `status` if yes means subscribed, `unsubscribed` if it means the opposite, \
             `topic.ID` if it is about one topic, or `ignore`"
                .to_owned()
        }
        ColumnQuestion::Address => format!("use {} if it is the one", map("email", "")),
        ColumnQuestion::DayOrder(kind) => {
            format!("use {} or {}", typed(&format!("{kind}-dmy")), typed(&format!("{kind}-mdy")))
        }
        ColumnQuestion::DecimalSign => format!("use {} or {}", typed("number-point"), typed("number-comma")),
        ColumnQuestion::PartlyNumbers => {
            format!("use {} to refuse the rows with text, or {} if all are text", typed("number"), typed("text"))
        }
        ColumnQuestion::HeldAsText(kind) => format!("use {} to convert it", typed(kind)),
        ColumnQuestion::UnknownZones | ColumnQuestion::UnknownLanguages => {
            "replace them in the file, and import it again".to_owned()
        }
    }
}
