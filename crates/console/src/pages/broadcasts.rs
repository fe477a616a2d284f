//! The table of all broadcasts with their results: the unfinished ones first, and then the newest.

use std::cmp::Reverse;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::journey::sending;
use super::library;
use crate::api::{ConsoleApi, display_name};
use crate::components::campaigns::{RESULT_COLUMNS, day_and_audience, result_cells, time_of_day};
use crate::components::scan::table_with_numbers;
use crate::page_url::PageUrl;

pub(super) async fn table(api: &ConsoleApi, journeys: &[pb::Definition]) -> Result<Html, Status> {
    let mut client = api.broadcasts();
    let (listed, segments) =
        futures::try_join!(client.list(pb::ListBroadcastsRequest::default()), api.documents("Segment"))?;
    let pb::ListBroadcastsResponse { mut broadcasts, zone, currency } = listed.into_inner();
    if broadcasts.is_empty() {
        return Ok(library::empty("Broadcast"));
    }
    broadcasts.sort_by_key(|it| (sending::has_ended(it), Reverse(it.send_time.map(|time| time.seconds))));
    let rows = html! { @for broadcast in &broadcasts { tr {
        td {
            a href=(PageUrl::journey(&broadcast.id)) {
                b { bdi { (display_name(journeys, "Journey", &broadcast.id)) } }
            }
            small {
                bdi { (day_and_audience(broadcast, &zone, &segments)) }
                @if let Some(time) = time_of_day(broadcast, &zone).filter(|_| !sending::has_ended(broadcast)) {
                    " · " (time)
                }
            }
        }
        td { (sending::pill(broadcast)) }
        @if let Some(progress) = broadcast.progress { (result_cells(progress.sent, &broadcast.rates, &currency)) }
        @else { td.num.soft colspan=(RESULT_COLUMNS.len()) { "Statistics are currently unavailable" } }
    } } };
    let heading = [&["Broadcast", "State"][..], &RESULT_COLUMNS].concat();
    Ok(html! { div.results { (table_with_numbers(&heading, 2..heading.len(), &rows)) } })
}
