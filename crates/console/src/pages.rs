//! The pages, one file each. A page depends only on its URL and on the API's responses.

pub(crate) mod access;
mod approvals;
pub(crate) mod audience;
mod audit;
mod broadcasts;
mod cluster;
pub(crate) mod codes;
pub(crate) mod conversations;
pub(crate) mod customer;
pub(crate) mod customers;
pub(crate) mod explain;
pub(crate) mod home;
pub(crate) mod images;
pub(crate) mod import;
pub(crate) mod insights;
mod integrations;
pub(crate) mod journey;
mod journeys;
pub(crate) mod learning;
pub(crate) mod library;
mod message;
mod messages;
mod parked;
mod plan;
pub(crate) mod proposal;
mod proposals;
pub(crate) mod publish;
pub(crate) mod report;
pub(crate) mod retry_all;
pub(crate) mod start;
mod versions;

use axum::http::StatusCode;
use futures::FutureExt;
use futures::future::BoxFuture;
use maud::{Html, html};

use crate::components::forms::PageContext;
use crate::editor;
use crate::error::ConsoleError;
pub(crate) use crate::navigation::NavSection;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// The result of requesting a page or submitting a form.
pub(crate) enum PageResponse {
    Page(ConsolePage),
    Redirect(PageUrl),
    Download(axum::response::Response),
}

/// The contents of a page, without the common layout.
pub(crate) struct ConsolePage {
    pub(crate) section: NavSection,
    pub(crate) title: String,
    pub(crate) subtitle: Html,
    /// The buttons beside the title.
    pub(crate) actions: Html,
    pub(crate) tabs: Html,
    pub(crate) body: Html,
    /// Whether the page's `data-region` elements get live updates.
    pub(crate) is_live: bool,
}

impl ConsolePage {
    pub(crate) fn new(section: NavSection, title: &str, body: Html) -> Self {
        Self {
            section,
            title: title.to_owned(),
            subtitle: html! {},
            actions: html! {},
            tabs: html! {},
            body,
            is_live: false,
        }
    }

    fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    pub(crate) fn subtitle(self, text: &str) -> Self {
        Self { subtitle: html! { p.soft { (text) } }, ..self }
    }
}

pub(crate) fn show<'a>(
    visitor: &'a ConsoleVisitor,
    page: &'a PageUrl,
) -> BoxFuture<'a, Result<PageResponse, ConsoleError>> {
    let context = PageContext { visitor, page };
    let shown = match page.page.as_str() {
        "customers" => return customers::show(context, None).boxed(),
        "brand" => return async { Ok(PageResponse::Redirect(PageUrl::editor("Brand", "default"))) }.boxed(),
        "start" => start::show(context).boxed(),
        "import" => async move { Ok(import::show(visitor)) }.boxed(),
        "codes" => codes::show(context).boxed(),
        "images" => images::show(context).boxed(),
        "overview" => home::show(context).boxed(),
        "insights" => insights::show(context).boxed(),
        "learning" => learning::show(context).boxed(),
        "proposals" => proposals::show(context).boxed(),
        "proposal" => proposal::show(context).boxed(),
        "journeys" | "broadcasts" => journeys::show(context).boxed(),
        "templates" | "segments" | "policies" => library::show(context).boxed(),
        "new" => editor::starters::show(context).boxed(),
        "edit" => editor::show(context).boxed(),
        "panel" => editor::panels::show(context).boxed(),
        "integrations" => integrations::show(context).boxed(),
        "access" => access::show(context).boxed(),
        "contact" => customer::contact::show(context).boxed(),
        "journey" => journey::show(context).boxed(),
        "versions" => versions::show(context).boxed(),
        "audience" => audience::show(context).boxed(),
        "publish" => publish::show(context).boxed(),
        "cluster" => cluster::show(context).boxed(),
        "plan" => plan::show(context).boxed(),
        "audit" => audit::show(context).boxed(),
        "customer" => customer::show(context).boxed(),
        "merge" => customer::merge::show(context).boxed(),
        "why" => explain::show(context).boxed(),
        "message" => message::show(context).boxed(),
        "messages" | "dead" | "unrendered" => messages::show(context).boxed(),
        "conversations" => conversations::show(context, None).boxed(),
        "approvals" => approvals::show(context).boxed(),
        "parked" => parked::show(context).boxed(),
        _ => async { Err(ConsoleError::new(StatusCode::NOT_FOUND, "this page does not exist")) }.boxed(),
    };
    shown.map(|page| page.map(PageResponse::Page)).boxed()
}
