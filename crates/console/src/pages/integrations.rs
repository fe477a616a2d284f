//! The sources that events come from, the providers that messages go to, and the syncs of external lists.

use baton_model::number::format_duration;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::stats::headline_row;
use crate::components::text::{count_with_noun, decimal, number, prose, spaced};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The most errors shown for a source. The API returns as many for a provider.
const ERRORS_MAX: usize = 5;

pub(super) async fn show(PageContext { visitor, .. }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let list = async |source: &str| {
        let request = pb::ListSourcesRequest { workspace: 0, source: source.to_owned() };
        visitor.api.sources().list(request).await.map(tonic::Response::into_inner)
    };
    let mut messages = visitor.api.messages();
    let mut syncs = visitor.api.syncs();
    let (providers, sources, syncs) = futures::join!(
        messages.list_providers(pb::ListProvidersRequest::default()),
        list(""),
        syncs.list(pb::ListSyncsRequest::default())
    );
    let pb::ListSourcesResponse { mut sources, missing_nodes } = sources?;
    for source in sources.iter_mut().filter(|source| source.set_aside > 0) {
        source.leftovers = list(&source.id).await?.sources.pop().unwrap_or_default().leftovers;
    }
    let body = html! { div #integrations.halves data-region {
        section {
            h2 { "Providers" }
            @match providers.map(tonic::Response::into_inner) {
                Ok(all) if all.providers.is_empty() => p.sheet.soft { "No provider is configured. Add one under " code { "delivery.providers" } "." },
                Ok(all) => { (incomplete(all.missing_nodes.len())) @for one in &all.providers { (provider(one)) } },
                Err(status) => (ConsoleError::from(status).alert()),
            }
        }
        section {
            h2 { "Sources" }
            (incomplete(missing_nodes.len()))
            @if sources.is_empty() { p.sheet.soft { "No source is published. Events that are sent to the API need none." } }
            @for one in &sources { (source(one)) }
            h2 { "Syncs" }
            @match syncs.map(|listed| listed.into_inner().syncs) {
                Ok(all) if all.is_empty() => p.sheet.soft { "No sync is published. A sync keeps an ad audience or a CRM list equal to a segment." },
                Ok(all) => @for one in &all { (sync(one)) },
                Err(status) => (ConsoleError::from(status).alert()),
            }
        }
    } };
    Ok(ConsolePage::new(NavSection::Integrations, "Integrations", body)
        .subtitle("Providers and webhooks are counted since each node started.")
        .live())
}

fn incomplete(missing_nodes: usize) -> Html {
    html! { @if missing_nodes > 0 {
        p.note.wait { (count_with_noun(missing_nodes as u64, "node")) " did not respond, so the counts are incomplete." }
    } }
}

fn provider(provider: &pb::ProviderStatus) -> Html {
    let queue = if provider.waiting == 0 {
        "queued".to_owned()
    } else {
        format!("queued for up to {}", format_duration(provider.waiting_seconds))
    };
    html! { article.sheet.fields {
        div.apart {
            h3 { bdi { (provider.name) } " " bdi.hint { (provider.channels.join(", ")) } }
            (state(provider.failing_since_time.is_some() || !provider.mailbox_error.is_empty(), provider.attempts, provider.failures))
        }
        @if provider.failing_since_time.is_some() {
            p.finding.bad {
                "Its attempts have failed since " (TimeFormatter::UTC.full(provider.failing_since_time)) "."
            }
        }
        (headline_row(&[
            (number(provider.attempts), "attempts"),
            (number(provider.failures), "failed"),
            (number(provider.waiting), &queue),
            latency(provider.latency_ms),
        ]))
        @for error in &provider.errors { p.hint { (TimeFormatter::UTC.full(error.time)) " · " (spaced(&error.outcome)) " " bdi { (error.answer) } } }
        @if !provider.mailbox_error.is_empty() { p.finding.bad { "Its mailbox is not being read: " (prose(&provider.mailbox_error)) } }
        @if provider.reports + provider.replies > 0 {
            p.hint { "Received: " (count_with_noun(provider.reports, "report")) " and " (count_with_noun(provider.replies, "message")) "." }
        }
        @for items in &provider.unmatched {
            p.hint { "Without effect: " (number(items.count)) " × " (prose(&items.description)) " · " (TimeFormatter::UTC.full(items.last_time)) }
        }
    } }
}

fn source(source: &pb::SourceStatus) -> Html {
    let lag =
        source.partitions.iter().filter_map(|partition| partition.end_offset?.checked_sub(partition.next_offset)).sum();
    let failures = source.set_aside + source.refused;
    html! { article.sheet.fields {
        div.apart {
            h3 { a href=(PageUrl::editor("Source", &source.id)) { bdi { (source.id) } } " " bdi.hint { (source.origin) } }
            @if source.paused { span.pill.wait { "paused" } } @else { (state(!source.problems.is_empty(), source.events + failures, failures)) }
        }
        @for problem in &source.problems { p.finding.bad { (prose(problem)) } }
        (headline_row(&[(number(source.events), "events"), (number(failures), "failed"), (number(lag), "queued"), latency(source.latency_ms)]))
        @if !source.last_refusal.is_empty() { p.hint { "Latest refusal: " (prose(&source.last_refusal)) } }
        @for error in source.leftovers.iter().rev().filter(|leftover| leftover.set_aside).take(ERRORS_MAX) {
            p.hint { (TimeFormatter::UTC.full(error.time)) " · " (prose(&error.reason)) }
        }
    } }
}

fn sync(sync: &pb::SyncStatus) -> Html {
    let lag = if sync.lag_seconds == 0 { "none".to_owned() } else { format_duration(sync.lag_seconds) };
    html! { article.sheet.fields {
        div.apart {
            h3 {
                @if sync.segment.is_empty() { bdi { (sync.id) } } @else { a href=(PageUrl::editor("Sync", &sync.id)) { bdi { (sync.id) } } }
                " " bdi.hint { (sync.provider) " · " (sync.list) }
            }
            span.pill.good[sync.state == "synced"].bad[["failing", "braked"].contains(&sync.state.as_str())] { (sync.state) }
        }
        @if !sync.error.is_empty() { p.finding.bad { (prose(&sync.error)) } }
        (headline_row(&[(number(sync.size), "on the list"), (number(sync.pending), "queued"), (number(sync.refused), "refused"), (lag, "lag")]))
        p.hint {
            @if sync.segment.is_empty() { "No sync uses this list any more, so its members are being removed." } @else {
                "Segment " a href=(PageUrl::editor("Segment", &sync.segment)) { bdi { (sync.segment) } }
                ", except " (number(sync.without_consent)) " without consent and " (number(sync.invalid)) " with invalid fields."
            }
            @if sync.check_time.is_some() { " Checked " (TimeFormatter::UTC.full(sync.check_time)) "." }
        }
    } }
}

fn state(is_failing: bool, all: u64, failures: u64) -> Html {
    html! {
        @if is_failing { span.pill.bad { "failing" } }
        @else if all == 0 { span.pill { "idle" } }
        @else if failures == all { span.pill.wait { "no success yet" } }
        @else { span.pill.good { "working" } }
    }
}

fn latency(milliseconds: f64) -> (String, &'static str) {
    (
        if milliseconds > 0.0 {
            format!("{} ms", decimal(milliseconds, usize::from(milliseconds < 10.0)))
        } else {
            "–".to_owned()
        },
        "latency",
    )
}
