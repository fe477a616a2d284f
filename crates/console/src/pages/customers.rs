//! Customer search: a direct lookup by id, email address or phone number, or else a scan of all customers.

use baton_model::ids::SendId;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address as Trait;
use maud::{Markup, html};
use tonic::{Code, Status};

use super::{ConsolePage, NavSection, PageResponse};
use crate::api::ConsoleApi;
use crate::components::forms::PageContext;
use crate::components::scan::{CustomerSearchPage, customer_link};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// A query with fewer digits is not treated as a phone number.
const PHONE_DIGITS_MIN: usize = 6;

/// The most documents that a search names.
const DOCUMENTS_MAX: usize = 10;

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<PageResponse, ConsoleError> {
    let api = &visitor.api;
    let query = page.get("q").trim();
    let (known, documents) = if page.get("from").is_empty() && !query.is_empty() {
        futures::try_join!(find_exact(api, query), documents(api, query))?
    } else {
        Default::default()
    };
    let is_journey = documents.iter().any(|document| document.kind == "Journey" && document.id == query);
    match &known[..] {
        [] if is_journey => return Ok(PageResponse::Redirect(PageUrl::journey(query))),
        [one] if !is_journey => return Ok(PageResponse::Redirect(PageUrl::customer(one))),
        [] if query.parse::<SendId>().is_ok() => {
            return Ok(PageResponse::Redirect(PageUrl::new("messages").with("id", query)));
        }
        [] => {}
        several => {
            let body = html! { (document_links(&documents)) ul.sheet.plain { @for id in several { li { (customer_link(id, "")) } } } };
            return Ok(PageResponse::Page(
                ConsolePage::new(NavSection::Customers, "Customers", body)
                    .subtitle("Several results match your search."),
            ));
        }
    }
    let (trait_name, text) = query.split_once('=').map_or(("", query), |(name, text)| (name.trim(), text.trim()));
    // Searching events is slow, so do it only if the query could be an order number.
    let in_events = text.contains(|sign: char| sign.is_ascii_digit());
    let request = pb::SearchCustomersRequest {
        text: text.to_owned(),
        trait_name: trait_name.to_owned(),
        in_events,
        ..Default::default()
    };
    let scan = CustomerSearchPage::run(api, page, request).await?;
    let rows = html! {
        @for found in &scan.found {
            @let of = |name: &str| found.traits.get(name).map_or("", String::as_str);
            tr {
                td { (customer_link(&found.customer_id, &found.name)) @if found.parking.is_some() { " " span.pill.bad { "parked" } } }
                td { bdi { (of("email")) } }
                td { bdi { (of("phone")) } }
                @if !query.is_empty() {
                    td { @for (name, value) in found.traits.iter().filter(|(name, _)| !matches!(name.as_str(), "email" | "phone")) {
                        bdi.soft { (name) } " " bdi { (value) }
                    } }
                }
            }
        }
    };
    let nothing = html! {
        h2 { "No customers found" }
        p { "No id, name or trait contains “" bdi { (text) } "”. Try a shorter search term." }
    };
    let heading = &["Customer", "Email", "Phone", "Matched on"][..if query.is_empty() { 3 } else { 4 }];
    let about = html! { p.soft {
        "Search by id, email address, phone number, order number, or part of a name or trait. To search one trait, use the form "
        code { "plan=pro" } "."
    } };
    let actions = html! { @if visitor.may_call(super::import::METHOD) { a.button.primary href=(PageUrl::new("import")) { "Import" } } };
    Ok(PageResponse::Page(ConsolePage {
        subtitle: about,
        actions,
        ..ConsolePage::new(
            NavSection::Customers,
            "Customers",
            html! { (document_links(&documents)) (scan.table(page, heading, &rows, &nothing)) },
        )
    }))
}

/// Returns the first documents whose ids contain `query`, journeys first.
async fn documents(api: &ConsoleApi, query: &str) -> Result<Vec<pb::Definition>, Status> {
    let mut all = api.documents("").await?;
    let query = query.to_lowercase();
    all.retain(|document| document.id.to_lowercase().contains(&query));
    all.sort_by_key(|document| (document.kind != "Journey", document.id.len()));
    all.truncate(DOCUMENTS_MAX);
    Ok(all)
}

fn document_links(documents: &[pb::Definition]) -> Markup {
    html! { @if !documents.is_empty() { section.sheet {
        h2 { "Journeys and other documents" }
        ul.plain { @for pb::Definition { kind, id, .. } in documents { li {
            a href=(PageUrl::published(kind, id)) { bdi { (id) } } " " span.soft { (kind) }
        } } }
    } } }
}

/// Returns the customers whose id, email address or phone number is `query`.
pub(crate) async fn find_exact(api: &ConsoleApi, query: &str) -> Result<Vec<String>, Status> {
    let mut ids = match api.customer(query).await {
        Ok(customer) => vec![customer.customer_id],
        Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => Vec::new(),
        Err(status) => return Err(status),
    };
    let is_phone = query.chars().all(|sign| sign.is_ascii_digit() || "+-()/. ".contains(sign))
        && query.chars().filter(char::is_ascii_digit).count() >= PHONE_DIGITS_MIN;
    let address = match query.to_owned() {
        text if text.contains('@') => Trait::Email(text),
        text if is_phone => Trait::Phone(text),
        _ => return Ok(ids),
    };
    let request = pb::FindCustomersRequest {
        skip_unverified: false,
        workspace: 0,
        include_former: false,
        addresses: vec![pb::Address { address: Some(address) }],
    };
    match api.customers().find(request).await {
        Ok(found) => ids.extend(found.into_inner().holders.into_iter().flat_map(|holders| holders.customer_ids)),
        Err(status) if status.code() == Code::InvalidArgument => {}
        Err(status) => return Err(status),
    }
    ids.sort();
    ids.dedup();
    Ok(ids)
}
