//! The list of customers, with its filters, and beside it the panel that adds or edits one of them.

pub(crate) mod add;
mod details;
pub(crate) mod edit;
mod list;
mod lookup;
mod status;
pub(crate) mod tagging;

use baton_model::permission::EmailState;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

pub(crate) use self::lookup::find_exact;
use self::lookup::{Lookup, look_up};
use super::{ConsolePage, NavSection, PageResponse};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, display_name, with_timeout};
use crate::components::forms::{PageContext, RejectedForm, document_options};
use crate::components::health::HEALTH_TIMEOUT;
use crate::components::scan::CustomerSearchPage;
use crate::components::text::number;
use crate::editor::starters::SUBSCRIBERS;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The fields of the URL that narrow the list. `q` comes from the search box of the menu, and `text` from the list's.
const FILTERS: [&str; 5] = ["q", "text", "status", "segment", "tag"];

pub(super) async fn show(
    context: PageContext<'_>,
    rejected: Option<RejectedForm<'_>>,
) -> Result<PageResponse, ConsoleError> {
    let PageContext { visitor, page } = context;
    let api = &visitor.api;
    let documents = api.documents("").await?;
    let mut document_links = html! {};
    if page.get("from").is_empty() && !page.get("q").trim().is_empty() {
        match look_up(visitor, page.get("q").trim(), &documents).await? {
            Lookup::Found(response) => return Ok(*response),
            Lookup::Documents(links) => document_links = links,
        }
    }
    let is_about_list = |rejected: &&RejectedForm<'_>| tagging::is_tagging(rejected.form);
    let panel = panel(context, &documents, rejected.as_ref().filter(|rejected| !is_about_list(rejected)));
    let (scan, panel, counts) =
        futures::join!(CustomerSearchPage::run(api, page, search_request(page)), Box::pin(panel), Counts::load(api));
    let scan = scan?;
    let total = counts.customers.filter(|_| FILTERS.iter().all(|name| page.get(name).is_empty()));
    let body = html! {
        div.roster {
            div {
                (document_links)
                (filters(page, &documents))
                (list::show(context, &scan, total, rejected.as_ref().filter(is_about_list)))
            }
            (panel?)
        }
        (list::tag_suggestions(&scan))
    };
    let actions = html! { @if visitor.may_call(FormAction::AddCustomer.method()) {
        a.button href=(PageUrl::new("import")) { "Import" }
        a.button.primary href=(list_url(page).with("add", "1")) { "Add a customer" }
    } };
    let subtitle = counts.show(&documents);
    Ok(PageResponse::Page(ConsolePage {
        subtitle,
        actions,
        ..ConsolePage::new(NavSection::Customers, "Customers", body)
    }))
}

/// Returns the first page of the list with the same filters, and without a panel.
fn list_url(page: &PageUrl) -> PageUrl {
    let filtered = FILTERS.iter().fold(PageUrl::new("customers"), |url, name| url.with(name, page.get(name)));
    // With `q`, a rename could turn the list into a redirect to that customer.
    filtered.with("q", "").with("text", search_text(page))
}

fn search_text(page: &PageUrl) -> &str {
    if page.get("q").is_empty() { page.get("text") } else { page.get("q") }.trim()
}

fn search_request(page: &PageUrl) -> pb::SearchCustomersRequest {
    let query = search_text(page);
    let (trait_name, text) = query.split_once('=').map_or(("", query), |(name, text)| (name.trim(), text.trim()));
    pb::SearchCustomersRequest {
        text: text.to_owned(),
        trait_name: trait_name.to_owned(),
        // Searching events is slow, so do it only if the query could be an order number.
        in_events: text.contains(|sign: char| sign.is_ascii_digit()),
        email_status: page.get_owned("status"),
        segment: page.get_owned("segment"),
        tag: page.get_owned("tag"),
        ..Default::default()
    }
}

async fn panel(
    context: PageContext<'_>,
    documents: &[pb::Definition],
    rejected: Option<&RejectedForm<'_>>,
) -> Result<Html, ConsoleError> {
    let content = match (context.page.get("edit"), context.page.get("add")) {
        ("", "") => return Ok(html! {}),
        ("", _) => add::show(context, documents, rejected),
        (id, _) => edit::show(context, &context.visitor.api.customer(id).await?, documents, rejected),
    };
    Ok(html! { aside #panel.fields aria-labelledby="panel-title" tabindex="-1" { (content) } })
}

/// Renders the top of a panel: its title, and the link that closes it.
fn panel_heading(page: &PageUrl, title: &str, below: &Html) -> Html {
    html! { div.apart {
        div { h2 #panel-title { bdi { (title) } } (below) }
        a.close href=(list_url(page)) aria-label="Close" { "×" }
    } }
}

fn filters(page: &PageUrl, documents: &[pb::Definition]) -> Html {
    html! { form.narrow role="search" aria-label="Customers" action=(PageUrl::new("customers")) {
        input type="search" name="text" value=(search_text(page)) placeholder="Name, email or phone" maxlength="200"
            aria-label="Find customers" title="Also an id, an order number, or one trait as in plan=pro";
        select name="status" aria-label="Status" {
            option value="" { "Any status" }
            @for state in EmailState::ALL {
                option value=(state.name()) selected[state.name() == page.get("status")] { (status::label(state)) }
            }
        }
        select name="segment" aria-label="Segment" {
            option value="" { "Any segment" }
            @for (id, name) in document_options(documents, "Segment") {
                option value=(id) selected[id == page.get("segment")] { (name) }
            }
        }
        input name="tag" value=(page.get("tag")) list="tags" size="9" placeholder="Any tag" aria-label="Tag" maxlength="100";
        button.unscripted { "Show" }
    } }
}

/// The sizes beside the title. A size that is unavailable is left out.
struct Counts {
    customers: Option<u64>,
    subscribers: Option<u64>,
}

impl Counts {
    async fn load(api: &ConsoleApi) -> Self {
        let mut customers = api.customers();
        let (stats, segments) = futures::join!(
            api.stats(with_timeout(HEALTH_TIMEOUT, pb::StatsRequest::default())),
            customers.list_segments(with_timeout(HEALTH_TIMEOUT, pb::ListSegmentsRequest::default()))
        );
        let segments = segments.map_or_default(|listed| listed.into_inner().segments);
        Self {
            customers: stats.ok().map(|stats| stats.customers),
            subscribers: segments.iter().find(|size| size.id == SUBSCRIBERS && !size.building).map(|size| size.members),
        }
    }

    fn show(&self, documents: &[pb::Definition]) -> Html {
        html! { @if let Some(customers) = self.customers { p.soft {
            (number(customers)) (if customers == 1 { " person" } else { " people" })
            @if let Some(members) = self.subscribers {
                ", " (number(members)) " in " bdi { (display_name(documents, "Segment", SUBSCRIBERS)) }
            }
        } } }
    }
}
