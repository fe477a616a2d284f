//! The work that waits for a person, with one row for each kind. The menu's badge counts these rows.

use std::time::Duration;

use baton_model::reason::ReasonCode;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::still_not_sent;
use maud::{Html, html};
use tonic::Status;

use crate::api::{ConsoleApi, display_name, with_timeout};
use crate::components::text::{count_with_noun, prose};
use crate::page_url::PageUrl;

/// A render error cannot be dismissed, and its message may not be worth retrying. It leaves the list after this many
/// days.
const RENDER_ERROR_DAYS: u32 = 30;

/// How many requests are read to tell approvals from hand-overs. Any further ones count as approvals.
const REQUESTS_READ_MAX: i32 = 100;

/// How many open conversations are read to find the longest wait.
const CONVERSATIONS_READ_MAX: i32 = 20;

/// The outlines of the icons, in a square of 16 units.
const WARNING_ICON: &str = "M8 2l7 12H1zM8 7v2M8 11.5v.01";
const SPEECH_ICON: &str = "M2 3h12v8H8l-4 3v-3H2z";
const TICK_ICON: &str = "M8 2a6 6 0 1 0 .01 0M5.5 8l2 2 3-4";
const SPARK_ICON: &str = "M8 2l2 4 4 2-4 2-2 4-2-4-4-2 4-2z";

pub(crate) struct ToDo {
    /// The statistics of all time.
    pub(super) stats: Result<pb::StatsResponse, Status>,
    /// The statistics of the last [`RENDER_ERROR_DAYS`]. Empty if there has never been a render error.
    recent: Vec<pb::Figures>,
    /// The first pending requests of journeys, both approvals and hand-overs.
    requests: Vec<pb::Approval>,
    conversations: pb::ListConversationsResponse,
    proposals: Vec<pb::Proposal>,
    /// Whether every call has succeeded.
    is_complete: bool,
}

struct Task {
    title: String,
    detail: Html,
    verb: &'static str,
    address: PageUrl,
    tone: &'static str,
    icon: &'static str,
}

impl ToDo {
    /// Loads the work. A kind whose call fails or takes longer than `timeout` is left out.
    pub(crate) async fn load(api: &ConsoleApi, timeout: Duration) -> Self {
        let open = pb::ListConversationsRequest {
            state: "open".to_owned(),
            page_size: CONVERSATIONS_READ_MAX,
            ..Default::default()
        };
        let mut client = api.conversations();
        let (stats, conversations, proposals) = futures::join!(
            api.stats(with_timeout(timeout, pb::StatsRequest::default())),
            client.list(with_timeout(timeout, open)),
            api.open_proposals(timeout)
        );
        let rows = stats.as_ref().map_or(&[][..], |stats| &stats.rows);
        let (recent, requests) = futures::join!(recent_stats(api, rows, timeout), pending_requests(api, rows, timeout));
        Self {
            is_complete: stats.is_ok() && recent.is_ok() && conversations.is_ok() && proposals.is_ok(),
            stats,
            recent: recent.unwrap_or_default(),
            requests: requests.unwrap_or_default(),
            conversations: conversations.map_or_default(tonic::Response::into_inner),
            proposals: proposals.unwrap_or_default(),
        }
    }

    pub(crate) fn row_count(&self) -> u64 {
        self.tasks(&[]).len() as u64
    }

    pub(crate) fn open_conversations(&self) -> u64 {
        self.conversations.count
    }

    pub(super) fn render(&self, documents: &[pb::Definition]) -> Html {
        let tasks = self.tasks(documents);
        html! {
            h2 { "To do" }
            @if !tasks.is_empty() {
                div.rundown { @for task in &tasks { a href=(task.address) {
                    span class={ "emblem " (task.tone) } {
                        svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(task.icon) {} }
                    }
                    p { b { (task.title) } small { (task.detail) } }
                    span.action { (task.verb) }
                } } }
            } @else if self.is_complete { p.soft { "Nothing is waiting." } }
            @if !self.is_complete {
                p.soft { "This list may be incomplete, because the cluster did not respond in time." }
            }
            p.hint.parted {
                "See all " a href=(PageUrl::new("dead")) { "failures" }
                ", " a href=(PageUrl::new("approvals")) { "approvals" }
                " or " a href=(PageUrl::new("proposals")) { "proposals" }
            }
        }
    }

    fn tasks(&self, documents: &[pb::Definition]) -> Vec<Task> {
        let tasks = [
            self.failed_messages(documents),
            self.missing_codes(documents),
            self.stuck_customers(documents),
            self.waiting_customers(),
            self.approvals(documents),
            self.proposed_changes(),
        ];
        tasks.into_iter().flatten().collect()
    }

    fn rows(&self) -> &[pb::Figures] {
        self.stats.as_ref().map_or(&[], |stats| &stats.rows)
    }

    fn failed_messages(&self, documents: &[pb::Definition]) -> Option<Task> {
        let dead = self.rows().iter().map(|row| (row, row.dead, "dead", "every attempt failed"));
        let unrendered = self.recent.iter().map(|row| (row, render_errors(row), "unrendered", "a value is missing"));
        let failures = dead.chain(unrendered).filter(|(_, count, ..)| *count > 0);
        let (row, _, page, cause) = failures.clone().max_by_key(|(_, count, ..)| *count)?;
        let has_others = failures.clone().count() > 1;
        Some(Task {
            title: format!("{} failed", count_with_noun(failures.map(|(_, count, ..)| count).sum(), "message")),
            detail: html! { @if has_others { "Most in " } (name(documents, &row.journey)) " · " (cause) },
            verb: "Fix",
            address: PageUrl::new(page),
            tone: "bad",
            icon: WARNING_ICON,
        })
    }

    fn missing_codes(&self, documents: &[pb::Definition]) -> Option<Task> {
        let waiting = self.rows().iter().flat_map(|row| row.held_now.iter().map(move |held| (row, held)));
        let waiting = waiting.filter(|(_, held)| held.name == ReasonCode::NoCode.as_str() && held.count > 0);
        let (row, _) = waiting.clone().max_by_key(|(_, held)| held.count)?;
        Some(Task {
            title: counted_state(waiting.map(|(_, held)| held.count).sum(), "message", "waiting for a code"),
            detail: html! { (name(documents, &row.journey)) " · its pool ran out" },
            verb: "Upload",
            address: PageUrl::new("codes"),
            tone: "bad",
            icon: WARNING_ICON,
        })
    }

    /// The customers who are parked, and those whose step cannot be run.
    fn stuck_customers(&self, documents: &[pb::Definition]) -> Option<Task> {
        let parked = self.stats.as_ref().map_or(0, |stats| stats.parked);
        let stuck: u64 = self.rows().iter().map(|row| row.stuck).sum();
        let (detail, address) = if parked > 0 {
            (html! { "Processing has failed and is suspended" }, PageUrl::new("parked"))
        } else {
            let row = self.rows().iter().filter(|row| row.stuck > 0).max_by_key(|row| row.stuck)?;
            (html! { (name(documents, &row.journey)) " · a step cannot be run" }, PageUrl::journey(&row.journey))
        };
        let title = counted_state(parked.max(stuck), "customer", "stuck");
        Some(Task { title, detail, verb: "Inspect", address, tone: "bad", icon: WARNING_ICON })
    }

    fn waiting_customers(&self) -> Option<Task> {
        let pb::ListConversationsResponse { conversations, count, time, next_page_token, .. } = &self.conversations;
        let since = conversations.iter().filter_map(|it| it.state_time).map(|time| time.seconds).min()?;
        // Hand-overs come first in the queue, so a later page can have a longer wait.
        let bound = if next_page_token.is_empty() { "" } else { "at least " };
        Some(Task {
            title: counted_state(*count, "customer", "waiting"),
            detail: html! { "The longest for " (bound) (rough_duration(time.unwrap_or_default().seconds - since)) },
            verb: "Reply",
            address: PageUrl::new("conversations"),
            tone: "wait",
            icon: SPEECH_ICON,
        })
    }

    fn approvals(&self, documents: &[pb::Definition]) -> Option<Task> {
        let (hand_overs, approvals): (Vec<_>, Vec<_>) = self.requests.iter().partition(|it| it.conversation.is_some());
        let asking: u64 = self.rows().iter().map(|row| row.asking).sum();
        let count = Some(asking.saturating_sub(hand_overs.len() as u64)).filter(|count| *count > 0)?;
        Some(Task {
            title: counted_state(count, "approval", "open"),
            detail: html! {
                @if let Some(first) = approvals.first() {
                    (name(documents, &first.journey)) " · for " bdi { (first.who) }
                }
            },
            verb: "Decide",
            address: PageUrl::new("approvals"),
            tone: "wait",
            icon: TICK_ICON,
        })
    }

    fn proposed_changes(&self) -> Option<Task> {
        Some(Task {
            detail: prose(&self.proposals.first()?.title),
            title: counted_state(self.proposals.len() as u64, "proposal", "open"),
            verb: "Review",
            address: PageUrl::new("proposals"),
            tone: "now",
            icon: SPARK_ICON,
        })
    }
}

/// Reads the statistics of the last days, unless the `totals` show that they have no render error.
async fn recent_stats(api: &ConsoleApi, totals: &[pb::Figures], timeout: Duration) -> Result<Vec<pb::Figures>, Status> {
    if totals.iter().all(|row| render_errors(row) == 0) {
        return Ok(Vec::new());
    }
    let request = pb::StatsRequest { days: RENDER_ERROR_DAYS, ..Default::default() };
    Ok(api.stats(with_timeout(timeout, request)).await?.rows)
}

/// Reads the first pending requests, unless the `totals` show that there are none.
async fn pending_requests(
    api: &ConsoleApi,
    totals: &[pb::Figures],
    timeout: Duration,
) -> Result<Vec<pb::Approval>, Status> {
    if totals.iter().all(|row| row.asking == 0) {
        return Ok(Vec::new());
    }
    let request = pb::ListApprovalsRequest { page_size: REQUESTS_READ_MAX, ..Default::default() };
    Ok(api.approvals().list(with_timeout(timeout, request)).await?.into_inner().approvals)
}

fn render_errors(row: &pb::Figures) -> u64 {
    still_not_sent(row, ReasonCode::Render.as_str())
}

fn name(documents: &[pb::Definition], journey: &str) -> Html {
    html! { bdi { (display_name(documents, "Journey", journey)) } }
}

/// `1 approval is open`, `2 approvals are open`
fn counted_state(count: u64, noun: &str, state: &str) -> String {
    format!("{} {} {state}", count_with_noun(count, noun), if count == 1 { "is" } else { "are" })
}

/// Formats a wait in its largest whole unit, such as `5 hours`.
fn rough_duration(seconds: i64) -> String {
    let seconds = u64::try_from(seconds).unwrap_or(0);
    let unit = [("day", 86_400), ("hour", 3_600), ("minute", 60)].into_iter().find(|(_, length)| seconds >= *length);
    unit.map_or_else(|| "a moment".to_owned(), |(noun, length)| count_with_noun(seconds / length, noun))
}
