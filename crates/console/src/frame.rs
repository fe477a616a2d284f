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
use crate::pages::{Page, Section};
use crate::parts::text::number;
use crate::visitor::Visitor;

pub(crate) const STYLE: &str = include_str!("assets/console.css");
pub(crate) const SCRIPT: &str = include_str!("assets/console.js");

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
    let (stats, proposals) = futures::join!(stats, visitor.api.open_proposals(COUNTING_MAX));
    let (stats, proposals) = (stats.unwrap_or_default(), proposals.unwrap_or_default().len() as u64);
    let (asking, dead) = stats.rows.iter().fold((0, 0), |(asking, dead), row| (asking + row.asking, dead + row.dead));
    vec![
        (Section::Proposals, proposals),
        (Section::Approvals, asking),
        (Section::DeadLetters, dead),
        (Section::Parked, stats.parked),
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
            nav aria-label="Sections" {
                a.brand href="/console" { "Baton" }
                @for (section, name, target) in Section::ALL {
                    a href=(Address::of(target)) aria-current=[(section == page.section).then_some("page")] {
                        (name)
                        @for (_, count) in waiting.iter().filter(|(of, count)| *of == section && *count > 0) { " " span.pill.wait { (number(*count)) } }
                    }
                }
                (who(visitor))
            }
            main #main {
                form.find role="search" action=(Address::of("customers")) {
                    input #find type="search" name="q" value=(query) placeholder="Customer, message, journey" aria-label="Find a customer, message or document" aria-keyshortcuts="/" maxlength="200";
                    kbd aria-hidden="true" { "/" }
                }
                (heading(page))
                @if let Some(act) = Act::named(address.get("done")) { p.note.good role="status" { (act.done()) } }
                (page.body)
            }
        }
    };
    document(status, &page.title, &body)
}

pub(crate) fn heading(page: &Page) -> Markup {
    html! { header #heading data-region { h1 { bdi { (page.title) } } (page.about) } }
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
            } @else {
                p { "Unsecured cluster: anyone who can reach it has full access." }
            }
        }
    }
}

fn document(status: StatusCode, title: &str, body: &Markup) -> Response {
    let asset = |name| Address::of(name).with("edition", &EDITION);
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
    (status, Html(document.into_string())).into_response()
}
