//! The pages, one file each. A page is a function of its address and of what the API answers.

mod approvals;
pub(crate) mod audience;
mod audit;
mod cluster;
pub(crate) mod conversations;
pub(crate) mod customer;
pub(crate) mod customers;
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
mod overview;
mod parked;
mod plan;
pub(crate) mod proposal;
mod proposals;
pub(crate) mod publish;
pub(crate) mod retry_all;
pub(crate) mod start;
mod versions;
pub(crate) mod why;

use axum::http::StatusCode;
use futures::FutureExt;
use futures::future::BoxFuture;
use maud::{Markup, html};

use crate::address::Address;
use crate::editor;
pub(crate) use crate::navigation::Section;
use crate::parts::forms::Forms;
use crate::problem::Problem;
use crate::visitor::Visitor;

/// What is at an address.
pub(crate) enum Shown {
    Page(Page),
    Elsewhere(Address),
    Download(axum::response::Response),
}

pub(crate) struct Page {
    pub(crate) section: Section,
    pub(crate) title: String,
    /// Stands below the title.
    pub(crate) about: Markup,
    /// The buttons beside the title.
    pub(crate) actions: Markup,
    pub(crate) tabs: Markup,
    pub(crate) body: Markup,
    /// Its elements with `data-region` follow the cluster.
    pub(crate) is_live: bool,
}

impl Page {
    pub(crate) fn new(section: Section, title: &str, body: Markup) -> Self {
        Self {
            section,
            title: title.to_owned(),
            about: html! {},
            actions: html! {},
            tabs: html! {},
            body,
            is_live: false,
        }
    }

    fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    pub(crate) fn about(self, text: &str) -> Self {
        Self { about: html! { p.soft { (text) } }, ..self }
    }
}

pub(crate) fn show<'a>(visitor: &'a Visitor, page: &'a Address) -> BoxFuture<'a, Result<Shown, Problem>> {
    let forms = Forms { visitor, page };
    let shown = match page.page.as_str() {
        "customers" => return customers::show(forms).boxed(),
        "brand" => return async { Ok(Shown::Elsewhere(Address::editor("Brand", "default"))) }.boxed(),
        "start" => start::show(forms).boxed(),
        "import" => async move { Ok(import::show(visitor)) }.boxed(),
        "images" => images::show(forms).boxed(),
        "overview" => overview::show(forms).boxed(),
        "insights" => insights::show(forms).boxed(),
        "learning" => learning::show(forms).boxed(),
        "proposals" => proposals::show(forms).boxed(),
        "proposal" => proposal::show(forms).boxed(),
        "journeys" | "broadcasts" => journeys::show(forms).boxed(),
        "templates" | "segments" | "policies" => library::show(forms).boxed(),
        "new" => async move { Ok(editor::starters::show(forms)) }.boxed(),
        "edit" => editor::show(forms).boxed(),
        "panel" => editor::panels::show(forms).boxed(),
        "integrations" => integrations::show(forms).boxed(),
        "contact" => customer::contact::show(forms).boxed(),
        "journey" => journey::show(forms).boxed(),
        "versions" => versions::show(forms).boxed(),
        "audience" => audience::show(forms).boxed(),
        "publish" => publish::show(forms).boxed(),
        "cluster" => cluster::show(forms).boxed(),
        "plan" => plan::show(forms).boxed(),
        "audit" => audit::show(forms).boxed(),
        "customer" => customer::show(forms).boxed(),
        "merge" => customer::merge::show(forms).boxed(),
        "why" => why::show(forms).boxed(),
        "message" => message::show(forms).boxed(),
        "messages" | "dead" | "unrendered" => messages::show(forms).boxed(),
        "conversations" => conversations::show(forms, None).boxed(),
        "approvals" => approvals::show(forms).boxed(),
        "parked" => parked::show(forms).boxed(),
        _ => async { Err(Problem::new(StatusCode::NOT_FOUND, "this page does not exist")) }.boxed(),
    };
    shown.map(|page| page.map(Shown::Page)).boxed()
}
