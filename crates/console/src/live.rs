//! Pages that follow the cluster: each is made again and again, and sent when it differs. The browser takes its regions.

use std::convert::Infallible;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use crate::address::Address;
use crate::frame;
use crate::pages::{self, Shown};
use crate::parts::text::without_direction_controls;
use crate::problem::Problem;
use crate::visitor::Visitor;

/// The pause between two looks.
const EVERY: Duration = Duration::from_secs(2);

/// A stream ends after this. The browser opens another one, for which it is let in anew.
const LASTS: Duration = Duration::from_mins(5);

/// The streams of one process: a quarter of the connections of its port. Further pages stand still.
static PLACES: Semaphore = Semaphore::const_new(64);

pub(crate) fn watch(visitor: Visitor, address: Address) -> Result<Response, Problem> {
    let place = PLACES
        .try_acquire()
        .map_err(|_| Problem::new(StatusCode::TOO_MANY_REQUESTS, "too many pages are receiving live updates"))?;
    let stopped = visitor.api.node.stopped();
    let end = Instant::now() + LASTS;
    let changes =
        stream::unfold((visitor, address, String::new(), place), move |(visitor, address, last, place)| async move {
            while Instant::now() < end {
                sleep(EVERY).await;
                let Shown::Page(page) = pages::show(&visitor, &address).await.ok()? else { return None };
                let now = without_direction_controls(frame::heading(&page).into_string() + &page.body.into_string());
                if now != last {
                    // As JSON it is one line, whatever ends the lines of its texts.
                    let event = Event::default().data(serde_json::Value::from(now.as_str()).to_string());
                    return Some((Ok::<_, Infallible>(event), (visitor, address, now, place)));
                }
            }
            None
        });
    Ok(([("x-accel-buffering", "no")], Sse::new(changes.take_until(stopped)).keep_alive(KeepAlive::default()))
        .into_response())
}
