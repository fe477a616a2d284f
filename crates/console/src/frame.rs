//! The layout around every page: the HTML head, the navigation, the search box and the logged-in user.

use std::sync::LazyLock;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{self, IntoResponse, Response};
use baton_model::access::{Principal, Role};
use maud::{DOCTYPE, Html, html};
use sha2::{Digest, Sha256};

use crate::actions::FormAction;
use crate::components::text::without_direction_controls;
use crate::navigation;
use crate::page_url::PageUrl;
use crate::pages::home::todo::ToDo;
use crate::pages::{ConsolePage, NavSection};
use crate::visitor::ConsoleVisitor;

pub(crate) const STYLE: &str = concat!(
    include_str!("assets/console.css"),
    include_str!("assets/editor.css"),
    include_str!("assets/customers.css"),
    include_str!("assets/results.css"),
    include_str!("assets/conversations.css")
);
pub(crate) const SCRIPT: &str = concat!(
    include_str!("assets/console.js"),
    include_str!("assets/editor.js"),
    include_str!("assets/uploads.js"),
    include_str!("assets/customers.js"),
    include_str!("assets/conversations.js")
);

/// A hash of the style sheet and the script. It is part of their URLs, so that browsers reload them when they change.
static ASSET_VERSION: LazyLock<String> = LazyLock::new(|| {
    let digest = Sha256::digest([STYLE, SCRIPT].concat());
    u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]).to_string()
});

/// How long a page waits for the counts in the navigation.
const BADGE_TIMEOUT: Duration = Duration::from_millis(250);

/// Returns the number of rows under "To do", and of open conversations. A count that fails or times out is 0.
pub(crate) async fn badge_counts(visitor: &ConsoleVisitor) -> Vec<(NavSection, u64)> {
    let todo = Box::pin(ToDo::load(&visitor.api, BADGE_TIMEOUT)).await;
    vec![(NavSection::Overview, todo.row_count()), (NavSection::Conversations, todo.open_conversations())]
}

/// Renders a page with the navigation, for an admitted user.
pub(crate) fn page(
    status: StatusCode,
    visitor: &ConsoleVisitor,
    address: &PageUrl,
    page: &ConsolePage,
    waiting: &[(NavSection, u64)],
) -> Response {
    let live = page.is_live.then(|| PageUrl::new("live").with("of", &address.to_string()));
    let query = if address.page == "customers" { address.get("q") } else { "" };
    let body = html! {
        body.framed data-live=[live] {
            a.skip href="#main" { "Skip to the content" }
            div.top { a.brand href="/console" { "Baton" } button popovertarget="menu" { "Menu and search" } }
            nav #menu popover aria-label="Sections" {
                a.brand href="/console" { img src=(asset("icon.svg")) alt="" width="22" height="22"; "Baton" }
                form.find role="search" action=(PageUrl::new("customers")) {
                    input #find type="search" name="q" value=(query) placeholder="Search"
                        aria-label="Find a campaign, customer, order or message" aria-keyshortcuts="/"
                        maxlength="200";
                    kbd aria-hidden="true" { "/" }
                }
                (navigation::links(page.section, waiting))
                (current_user(visitor))
            }
            main #main {
                (heading(page))
                div { @if let Some(action) = FormAction::from_name(address.get("done")) { p.note.good role="status" { (action.success_message()) } } }
                (page.body)
            }
        }
    };
    document(status, &page.title, &body)
}

pub(crate) fn heading(page: &ConsolePage) -> Html {
    let is_first_page = page.section.label() == Some(page.title.as_str());
    let sections = if is_first_page { page.section.tabs() } else { Vec::new() };
    html! { header #heading data-region {
        div.title {
            @for (label, address) in page.section.crumbs(&page.title) { a.crumb href=(address) { (label) } }
            h1 { bdi { (page.title) } }
            (page.subtitle)
        }
        div.acts { (page.actions) }
        @if !sections.is_empty() { (labelled_tabs("Pages", sections)) }
        (page.tabs)
    } }
}

/// Renders tabs from `(label, URL, is_current)`.
pub(crate) fn tabs<'t>(tabs: impl IntoIterator<Item = (&'t str, PageUrl, bool)>) -> Html {
    labelled_tabs("Views", tabs)
}

fn labelled_tabs<'t>(name: &str, tabs: impl IntoIterator<Item = (&'t str, PageUrl, bool)>) -> Html {
    html! {
        nav.tabs aria-label=(name) {
            @for (label, address, is_current) in tabs {
                a href=(address) aria-current=[is_current.then_some("page")] { (label) }
            }
        }
    }
}

/// Renders a page without the navigation, which needs no login.
pub(crate) fn standalone_page(status: StatusCode, title: &str, content: &Html) -> Response {
    document(status, title, &html! { body.alone { main.sheet { p.brand { "Baton" } h1 { (title) } (content) } } })
}

fn current_user(visitor: &ConsoleVisitor) -> Html {
    html! {
        div.who {
            @if let Principal::Key(key) = &visitor.principal {
                p { bdi { (visitor.name) } br; "API key " (key.name.as_str()) " · " (Role::join(&key.roles, ", ")) }
                form method="post" action=(PageUrl::new("logout")) { button.quiet { "Log out" } }
            } @else if let Principal::Person(person) = &visitor.principal {
                p { bdi { (visitor.name) } br; (Role::join(&person.roles, ", ")) }
                form method="post" action=(PageUrl::new("logout")) { button.quiet { "Log out" } }
            } @else {
                p { "Unsecured cluster: anyone who can reach it has full access." }
            }
        }
    }
}

fn document(status: StatusCode, title: &str, body: &Html) -> Response {
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Baton" }
                link rel="icon" href=(asset("icon.svg"));
                link rel="stylesheet" href=(asset("console.css"));
                script type="module" src=(asset("console.js")) {}
            }
            (body)
        }
    };
    (status, response::Html(without_direction_controls(document.into_string()))).into_response()
}

fn asset(name: &str) -> PageUrl {
    PageUrl::new(name).with("edition", &ASSET_VERSION)
}
