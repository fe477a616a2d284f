//! Live updates as server-sent events. A page is rendered periodically and sent when it has changed. The browser then
//! replaces its `data-region` elements.

use std::convert::Infallible;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use crate::components::text::without_direction_controls;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::pages::{self, PageResponse};
use crate::visitor::{ConsoleVisitor, HttpCaller};

/// The pause between two renderings.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// How soon a stream ends after its user has logged out, or their API key was revoked.
const ADMISSION_INTERVAL: Duration = Duration::from_millis(250);

/// A stream ends after this. The browser then opens another one.
const STREAM_DURATION: Duration = Duration::from_mins(5);

/// Limits the streams of one process to a quarter of its port's connections. Further pages get no live updates.
static STREAM_PERMITS: Semaphore = Semaphore::const_new(64);

pub(crate) fn watch(caller: HttpCaller, visitor: ConsoleVisitor, address: PageUrl) -> Result<Response, ConsoleError> {
    let permit = STREAM_PERMITS
        .try_acquire()
        .map_err(|_| ConsoleError::new(StatusCode::TOO_MANY_REQUESTS, "too many pages are receiving live updates"))?;
    let stopped = visitor.api.node.stopped();
    let logged_out = async move {
        while caller.admit().is_ok() {
            sleep(ADMISSION_INTERVAL).await;
        }
    };
    let end = Instant::now() + STREAM_DURATION;
    let changes =
        stream::unfold((visitor, address, String::new(), permit), move |(visitor, address, last, permit)| async move {
            while Instant::now() < end {
                sleep(POLL_INTERVAL).await;
                let PageResponse::Page(page) = pages::show(&visitor, &address).await.ok()? else { return None };
                let rendered =
                    without_direction_controls(frame::heading(&page).into_string() + &page.body.into_string());
                if rendered != last {
                    // JSON encoding makes the page a single line, whichever line breaks it contains.
                    let event = Event::default().data(serde_json::Value::from(rendered.as_str()).to_string());
                    return Some((Ok::<_, Infallible>(event), (visitor, address, rendered, permit)));
                }
            }
            None
        });
    let changes = changes.take_until(stopped).take_until(logged_out);
    Ok(([("x-accel-buffering", "no")], Sse::new(changes).keep_alive(KeepAlive::default())).into_response())
}
