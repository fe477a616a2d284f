//! The editor panels that evaluate all customers. Each has its own URL, which the browser script loads into a
//! placeholder.

use std::hash::{DefaultHasher, Hash, Hasher};

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::{Code, Status};

use super::draft::EditorDraft;
use super::findings::DraftValidation;
use super::names::NameSuggestions;
use super::{Editor, broadcast, recipients, split_name};
use crate::api::{ConsoleApi, display_name, with_timeout};
use crate::components::forms::PageContext;
use crate::components::scan::{customer_link, table_with_numbers};
use crate::components::stats::total;
use crate::components::text::{count_with_noun, decimal, number, percent, to_f64};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::publish::review::{self, PREVIEW_TIMEOUT};
use crate::pages::{ConsolePage, NavSection, audience};

/// The customers of each shard from whom conflicts and effects are estimated, before all are counted.
const SAMPLE_SIZE: u32 = 100;

/// The recipients of further messages are counted only on request, because each count reads customers.
pub(crate) const COUNTED_MAX: usize = 5;

impl Editor {
    /// Renders the placeholder of a panel. Its URL changes with the documents that the panel depends on. Only the
    /// recipients panel depends on templates.
    pub(super) fn panel(&self, name: &str, file: &str) -> Html {
        let mut state = DefaultHasher::new();
        let files = self
            .draft
            .stored
            .files
            .iter()
            .filter(|file| name == "recipients" || split_name(&file.name).0 != "Template");
        (files.map(|file| &file.text).collect::<Vec<_>>(), self.check.has_problems()).hash(&mut state);
        lazy_panel(&self.panel_address(file).with("show", name).with("state", &state.finish().to_string()))
    }

    pub(super) fn panel_address(&self, file: &str) -> PageUrl {
        PageUrl::new("panel").with("draft", &self.draft.stored.name).with("doc", file)
    }
}

/// The recipients of each message that a change concerns. `panel` names the draft or the proposal, and `documents`
/// have the names of the journeys.
pub(crate) fn recipient_panels(
    id: &str,
    panel: &PageUrl,
    messages: &[pb::MessageStep],
    documents: &[pb::Definition],
) -> Html {
    html! { @if !messages.is_empty() { section.sheet id=(id) {
        h2 { "Recipients" }
        @for (index, pb::MessageStep { journey, step }) in messages.iter().enumerate() {
            @let address = panel.clone().with("show", "recipients").with("journey", journey).with("step", step);
            div.item {
                h3 { bdi { (display_name(documents, "Journey", journey)) } " " bdi.soft { (step) } }
                div data-load=[(index < COUNTED_MAX).then_some(&address)] { a href=(address) { "Calculate" } }
            }
        }
    } } }
}

pub(super) fn lazy_panel(address: &PageUrl) -> Html {
    let name = address.get("show");
    html! { section.sheet id=(name) { h2 { (title(name)) } div data-load=(address) { a href=(address) { "Calculate" } } } }
}

pub(crate) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &visitor.api;
    let (kind, id) = split_name(page.get("draft"));
    let (draft, section, back, label) = if page.get("proposal").is_empty() {
        let back = PageUrl::editor(kind, id).with("doc", page.get("doc"));
        (
            EditorDraft::load(visitor, page.get("draft"), 0).await?,
            NavSection::for_kind(kind),
            back,
            "Back to the editor",
        )
    } else {
        let back = PageUrl::new("proposal").with("id", page.get("proposal"));
        (EditorDraft::for_proposal(api, page).await?, NavSection::Proposals, back, "Back to the proposal")
    };
    let content = match page.get("show") {
        "size" => size(api, &draft, page).await,
        "recipients" => recipients::show(api, &draft, page).await,
        "conflicts" => conflicts(api, &draft, page).await,
        _ => effect(api, &draft, page).await,
    };
    let content = content.unwrap_or_else(|status| match status.code() {
        Code::InvalidArgument => html! { p.soft { "This appears when the draft’s problems are fixed." } },
        _ => ConsoleError::from(status).alert(),
    });
    let body = html! { div #loaded.sheet { (content) } a href=(back) { (label) } };
    Ok(ConsolePage::new(section, title(page.get("show")), body))
}

fn title(panel: &str) -> &'static str {
    match panel {
        "size" => "Size",
        "recipients" => "Recipients",
        "conflicts" => "Conflicts with other campaigns",
        _ => "Immediate effect on customers",
    }
}

/// Counts over the customers evaluated so far, which are scaled up to all customers until the count is complete.
pub(super) struct AudienceEstimate {
    pub(super) audience: pb::Audience,
    evaluated: u64,
    customers: u64,
}

impl AudienceEstimate {
    pub(super) async fn load(
        api: &ConsoleApi,
        page: &PageUrl,
        request: pb::GetAudienceRequest,
    ) -> Result<Self, Status> {
        let (audience, stats) =
            futures::try_join!(audience::count(api, page, request), api.stats(pb::StatsRequest::default()))?;
        let evaluated =
            [&audience.sent, &audience.held, &audience.not_sent, &audience.kept_out].map(|it| total(it)).iter().sum();
        Ok(Self { audience, evaluated, customers: stats.customers.max(evaluated) })
    }

    pub(super) fn number(&self, count: u64) -> String {
        if self.audience.next_page_token.is_empty() {
            return number(count);
        }
        let scaled = to_f64(count) * to_f64(self.customers) / to_f64(self.evaluated.max(1));
        let unit = 10_f64.powf((scaled.log10().floor() - 2.0).max(0.0));
        format!("≈\u{a0}{}", decimal((scaled / unit).round() * unit, 0))
    }

    pub(super) fn progress(&self, page: &PageUrl) -> Html {
        html! { @if !self.audience.next_page_token.is_empty() {
            p.hint {
                (if self.audience.searched_shards == 0 { "A rough guess from the first " } else { "Estimated from " })
                (number(self.evaluated)) " of " (count_with_noun(self.customers, "customer")) "."
            }
            progress value=(self.evaluated) max=(self.customers) aria-label="Customers counted" {}
            p {
                a data-shards=(self.audience.searched_shards) rel="next"
                    href=(page.clone().with("from", &self.audience.next_page_token))
                {
                    "Count exactly"
                }
            }
        } }
    }
}

async fn size(api: &ConsoleApi, draft: &EditorDraft, page: &PageUrl) -> Result<Html, Status> {
    let segment = split_name(page.get("doc")).1.to_owned();
    let files = draft.stored_of("Segment");
    let is_change = !files.is_empty() && draft.published(page.get("doc")).is_some();
    let estimate =
        AudienceEstimate::load(api, page, pb::GetAudienceRequest { segment, files, ..Default::default() }).await?;
    let pb::Audience { sent, kept_out, .. } = &estimate.audience;
    let count = |name| sent.iter().chain(kept_out).find(|count| count.name == name).map_or(0, |count| count.count);
    let sample =
        futures::future::join_all(sent.iter().flat_map(|count| &count.customer_ids).map(|id| api.customer(id))).await;
    Ok(html! {
        p { b.large { (estimate.number(total(sent))) } " " span.soft { (percent(total(sent), estimate.evaluated)) " of customers" } }
        (estimate.progress(page))
        @if is_change {
            dl.onward {
                dt { "Would join" }
                dd { (estimate.number(count("joins"))) }
                dt { "Would leave" }
                dd { (estimate.number(count("leaves"))) }
            }
        }
        @if !sample.is_empty() { h3.onward { "Sample members" } }
        ul.plain { @for customer in sample.iter().flatten() { li { (customer_link(&customer.customer_id, &customer.name)) } } }
    })
}

async fn effect(api: &ConsoleApi, draft: &EditorDraft, page: &PageUrl) -> Result<Html, Status> {
    let request = pb::PreviewRequest { files: draft.stored.files.clone(), sample_size: sample_size(page) };
    let mut preview = match api.journeys().preview(with_timeout(PREVIEW_TIMEOUT, request)).await {
        Ok(preview) => preview.into_inner(),
        Err(status) => return Ok(review::effect_on_customers(Err(&status), &[])),
    };
    let counts = preview
        .journeys
        .iter_mut()
        .flat_map(|it| [&mut it.stay, &mut it.r#move, &mut it.exit, &mut it.enter, &mut it.send])
        .collect();
    let caveat = extrapolate(api, page, preview.sample, counts).await?;
    let changes = DraftValidation::run(api, draft, &NameSuggestions::default()).await?.changes;
    Ok(html! { (caveat) (review::effect_on_customers(Ok(&preview), &changes)) })
}

fn sample_size(page: &PageUrl) -> u32 {
    if page.get("exact").is_empty() { SAMPLE_SIZE } else { 0 }
}

/// Scales the counts of a partial sample up to all customers, and returns a note that says so.
async fn extrapolate(
    api: &ConsoleApi,
    page: &PageUrl,
    sample: Option<pb::CustomerSample>,
    counts: Vec<&mut u64>,
) -> Result<Html, Status> {
    let Some(sample) = sample.filter(|sample| sample.is_partial) else { return Ok(html! {}) };
    let customers = api.stats(pb::StatsRequest::default()).await?.customers.max(sample.customers);
    for count in counts {
        *count = *count * customers / sample.customers.max(1);
    }
    Ok(html! { p.note.wait {
        "A rough guess from the first " (number(sample.customers)) " of " (count_with_noun(customers, "customer")) ". "
        a rel="next" href=(page.clone().with("exact", "1")) { "Count exactly" }
    } })
}

async fn conflicts(api: &ConsoleApi, draft: &EditorDraft, page: &PageUrl) -> Result<Html, Status> {
    let id = split_name(&draft.main).1;
    let now = api.now().await?;
    let ahead = draft
        .text(&draft.main)
        .and_then(broadcast::latest_send_time)
        .map_or(0, |at| at.duration_since(now).as_hours() / 24);
    let request = pb::GetConflictsRequest {
        workspace: 0,
        days: u32::try_from(ahead + 3).unwrap_or(1).min(730),
        sample_size: sample_size(page),
        files: draft.stored.files.clone(),
    };
    let pb::Conflicts { mut overlaps, sample, .. } =
        api.insights().get_conflicts(with_timeout(PREVIEW_TIMEOUT, request)).await?.into_inner();
    let counts = overlaps.iter_mut().map(|overlap| &mut overlap.shared_customers).collect();
    let caveat = extrapolate(api, page, sample, counts).await?;
    overlaps.retain(|overlap| overlap.shared_customers > 0 && (overlap.journey == id || overlap.other_journey == id));
    let rows = html! { @for overlap in &overlaps {
        @let (other, owner) = if overlap.journey == id { (&overlap.other_journey, &overlap.other_owner) } else { (&overlap.journey, &overlap.owner) };
        tr {
            td { a href=(PageUrl::journey(other)) { bdi { (draft.display_name("Journey", other)) } } " " bdi.soft { (owner) } }
            td { (overlap.days.join(", ")) }
            td { bdi { (overlap.channels.join(", ")) } }
            td.num { (number(overlap.shared_customers)) }
        }
    } };
    Ok(html! {
        (caveat)
        @if overlaps.is_empty() { p { "No other campaign sends to these customers on the same day." } } @else {
            p.note.wait { "These campaigns can reach the same customers on the same day. A frequency cap may then delay or drop a message." }
            (table_with_numbers(&["Campaign", "Days", "Channels", "Shared recipients"], 3..4, &rows))
        }
        p.hint.onward { "Journeys that events start cannot be forecast." }
    })
}
