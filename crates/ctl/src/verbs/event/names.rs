//! `baton event names`

use baton_model::printable::one_line;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::display::format_time;
use crate::table::non_empty_table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// The maximum length of a name.
const NAME_CHARS_MAX: usize = 256;

pub(super) async fn run(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let call = async |node: baton_client::Node, request| node.insights().list_event_names(request).await;
    let listed = connection.client().ask(pb::ListEventNamesRequest::default(), call).await?;
    let rows = listed.names.iter().map(|name| {
        let [event, field] = [&name.event, &name.field].map(|text| one_line(text, NAME_CHARS_MAX));
        [event, field, name.types.join(", "), name.count.to_string(), format_time(name.last_time)]
    });
    let (traits, events): (Vec<_>, Vec<_>) = rows.partition(|[event, ..]| event.is_empty());
    let parts = [
        non_empty_table(["EVENT", "PROPERTY", "TYPES", "COUNT", "LAST SEEN"], events.into_iter()),
        non_empty_table(["TRAIT", "TYPES", "COUNT", "LAST SEEN"], traits.into_iter().map(|[_, rest @ ..]| rest)),
        Some(listed.start_time.map_or_else(
            || "no event has been counted yet".to_owned(),
            |at| format!("counted since {}", format_time(Some(at))),
        )),
        listed.drop_time.map(|at| format!("names that last arrived by {} may be missing", format_time(Some(at)))),
    ];
    Ok(CommandOutput::new(json::from_pb(&listed), parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")))
}
