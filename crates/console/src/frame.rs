//! What is around every page: its head, the sections, the search, and who is logged in.

use std::sync::LazyLock;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use baton_model::access::{Principal, Role};
use baton_wire::pb::v1 as pb;
use maud::{DOCTYPE, Markup, html};
use sha2::{Digest, Sha256};

use crate::acts::Act;
use crate::address::Address;
use crate::api::within;
use crate::navigation;
use crate::pages::{Page, Section};
use crate::parts::text::without_direction_controls;
use crate::visitor::Visitor;

pub(crate) const STYLE: &str = concat!(
    include_str!("assets/console.css"),
    include_str!("assets/editor.css"),
    include_str!("assets/conversations.css")
);
pub(crate) const SCRIPT: &str = concat!(
    include_str!("assets/console.js"),
    include_str!("assets/editor.js"),
    include_str!("assets/uploads.js"),
    include_str!("assets/conversations.js")
);

/// Tells the style and the script of this release from those of another.
static EDITION: LazyLock<String> = LazyLock::new(|| {
    let digest = Sha256::digest([STYLE, SCRIPT].concat());
    u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]).to_string()
});

/// No page waits longer for the numbers of the navigation.
const COUNTING_MAX: Duration = Duration::from_millis(250);

/// How much waits in the sections; nothing if that is not known soon.
pub(crate) async fn waiting(visitor: &Visitor) -> Vec<(Section, u64)> {
    let stats = visitor.api.stats(within(COUNTING_MAX, pb::StatsRequest::default()));
    let request = pb::ListConversationsRequest { state: "open".to_owned(), page_size: 1, ..Default::default() };
    let open = async {
        visitor.api.conversations().list(within(COUNTING_MAX, request)).await.map_or(0, |listed| listed.get_ref().count)
    };
    let (open, stats, proposals) = futures::join!(Box::pin(open), stats, visitor.api.open_proposals(COUNTING_MAX));
    let stats = stats.unwrap_or_default();
    let proposals = proposals.unwrap_or_default().len() as u64;
    let (asking, dead) = stats.rows.iter().fold((0, 0), |(asking, dead), row| (asking + row.asking, dead + row.dead));
    vec![
        (Section::Conversations, open),
        (Section::Proposals, proposals),
        (Section::Approvals, asking),
        (Section::Failures, dead + stats.parked),
    ]
}

/// A page for somebody who was let in.
pub(crate) fn page(
    status: StatusCode,
    visitor: &Visitor,
    address: &Address,
    page: &Page,
    waiting: &[(Section, u64)],
) -> Response {
    let live = page.is_live.then(|| Address::of("live").with("of", &address.to_string()));
    let query = if address.page == "customers" { address.get("q") } else { "" };
    let body = html! {
        body.framed data-live=[live] {
            a.skip href="#main" { "Skip to the content" }
            div.top { a.brand href="/console" { "Baton" } button popovertarget="menu" { "Menu and search" } }
            nav #menu popover aria-label="Sections" {
                a.brand href="/console" { img src=(asset("icon.svg")) alt="" width="22" height="22"; "Baton" }
                form.find role="search" action=(Address::of("customers")) {
                    input #find type="search" name="q" value=(query) placeholder="Search" aria-label="Find a customer, order, message or document" aria-keyshortcuts="/" maxlength="200";
                    kbd aria-hidden="true" { "/" }
                }
                (navigation::links(page.section, waiting))
                (who(visitor))
            }
            main #main {
                (heading(page))
                div { @if let Some(act) = Act::named(address.get("done")) { p.note.good role="status" { (act.done()) } } }
                (page.body)
            }
        }
    };
    document(status, &page.title, &body)
}

pub(crate) fn heading(page: &Page) -> Markup {
    html! { header #heading data-region {
        div.title {
            @if let Some(label) = page.section.label().filter(|label| *label != page.title) { a.crumb href=(page.section.address()) { (label) } }
            h1 { bdi { (page.title) } }
            (page.about)
        }
        div.acts { (page.actions) }
        (page.tabs)
    } }
}

/// Each tab has a label and an address, and may be the current one.
pub(crate) fn tabs<'t>(tabs: impl IntoIterator<Item = (&'t str, Address, bool)>) -> Markup {
    html! { nav.tabs aria-label="Views" { @for (label, address, is_current) in tabs { a href=(address) aria-current=[is_current.then_some("page")] { (label) } } } }
}

/// A page for anybody.
pub(crate) fn alone(status: StatusCode, title: &str, content: &Markup) -> Response {
    document(status, title, &html! { body.alone { main.sheet { p.brand { "Baton" } h1 { (title) } (content) } } })
}

fn who(visitor: &Visitor) -> Markup {
    html! {
        div.who {
            @if let Principal::Key(key) = &visitor.principal {
                p { bdi { (visitor.name) } br; "API key " (key.name.as_str()) " · " (Role::join(&key.roles, ", ")) }
                form method="post" action=(Address::of("logout")) { button.quiet { "Log out" } }
            } @else if let Principal::Person(person) = &visitor.principal {
                p { bdi { (visitor.name) } br; (Role::join(&person.roles, ", ")) }
                form method="post" action=(Address::of("logout")) { button.quiet { "Log out" } }
            } @else {
                p { "Unsecured cluster: anyone who can reach it has full access." }
            }
        }
    }
}

fn document(status: StatusCode, title: &str, body: &Markup) -> Response {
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
    (status, Html(without_direction_controls(document.into_string()))).into_response()
}

fn asset(name: &str) -> Address {
    Address::of(name).with("edition", &EDITION)
}
