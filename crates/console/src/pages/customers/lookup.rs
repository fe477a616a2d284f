//! The search box of the menu: finds a customer by id or address, a message by id, and documents by name or id.

use baton_model::ids::SendId;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address as Trait;
use maud::{Html, html};
use tonic::{Code, Status};

use crate::actions::FormAction;
use crate::api::ConsoleApi;
use crate::components::scan::customer_link;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection, PageResponse};
use crate::visitor::ConsoleVisitor;

/// A query with fewer digits is not treated as a phone number.
const PHONE_DIGITS_MIN: usize = 6;

/// The most documents that a search names.
const DOCUMENTS_MAX: usize = 10;

/// What is known about a query without a scan of all customers.
pub(super) enum Lookup {
    /// The whole result.
    Found(Box<PageResponse>),
    /// Links to the matching documents, to show above the scan.
    Documents(Html),
}

/// A document or a draft that matches a query.
struct DocumentMatch {
    kind: String,
    id: String,
    name: String,
    is_draft: bool,
}

pub(super) async fn look_up(
    visitor: &ConsoleVisitor,
    query: &str,
    documents: &[pb::Definition],
) -> Result<Lookup, Status> {
    let (known, matches) = futures::join!(find_exact(&visitor.api, query), find_documents(visitor, query, documents));
    let is_journey = documents.iter().any(|document| document.kind == "Journey" && document.id == query);
    let response = match &known?[..] {
        [] if is_journey => PageResponse::Redirect(PageUrl::journey(query)),
        [one] if !is_journey => PageResponse::Redirect(PageUrl::customer(one)),
        [] if query.parse::<SendId>().is_ok() => PageResponse::Redirect(PageUrl::new("messages").with("id", query)),
        [] => return Ok(Lookup::Documents(document_links(&matches))),
        several => {
            let body = html! { (document_links(&matches)) ul.sheet.plain { @for id in several { li { (customer_link(id, "")) } } } };
            let page = ConsolePage::new(NavSection::Customers, "Customers", body);
            PageResponse::Page(page.subtitle("Several results match your search."))
        }
    };
    Ok(Lookup::Found(Box::new(response)))
}

/// Returns the first documents and unpublished drafts whose names or ids contain `query`, campaigns and segments first.
async fn find_documents(visitor: &ConsoleVisitor, query: &str, documents: &[pb::Definition]) -> Vec<DocumentMatch> {
    let mut drafts = Vec::new();
    if visitor.may_call(FormAction::CreateDraft.method()) {
        // The published documents are still worth showing if the drafts are unavailable.
        let listed = visitor.api.drafts().list(pb::ListDraftsRequest::default()).await;
        drafts = listed.map_or_default(|listed| listed.into_inner().drafts);
    }
    let drafts = drafts.into_iter().filter_map(|draft| {
        let (kind, id) = draft.name.split_once('/')?;
        let stored_kind = if kind == "Broadcast" { "Journey" } else { kind };
        let is_published = documents.iter().any(|document| document.kind == stored_kind && document.id == id);
        (!is_published).then(|| DocumentMatch { kind: kind.into(), id: id.into(), name: draft.title, is_draft: true })
    });
    let published = documents.iter().cloned().map(|pb::Definition { kind, id, name, .. }| DocumentMatch {
        kind,
        id,
        name,
        is_draft: false,
    });
    let query = query.to_lowercase();
    let has_query = |text: &str| text.to_lowercase().contains(&query);
    let mut all: Vec<_> = published.chain(drafts).filter(|one| has_query(&one.name) || has_query(&one.id)).collect();
    all.sort_by_key(|one| (!["Journey", "Broadcast", "Segment"].contains(&one.kind.as_str()), one.id.len()));
    all.truncate(DOCUMENTS_MAX);
    all
}

fn document_links(matches: &[DocumentMatch]) -> Html {
    html! { @if !matches.is_empty() { section #documents.sheet {
        h2 { "Campaigns, segments and settings" }
        ul.plain { @for DocumentMatch { kind, id, name, is_draft } in matches { li {
            a href=(if *is_draft { PageUrl::editor(kind, id) } else { PageUrl::published(kind, id) }) {
                bdi { (if name.is_empty() { id } else { name }) }
            }
            // A published broadcast has the kind `Journey` too.
            " " span.soft { (if kind == "Journey" && !is_draft { "Campaign" } else { kind.as_str() }) }
            @if *is_draft { " " span.pill { "Draft" } }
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
    let addresses = vec![pb::Address { address: Some(address) }];
    let request = pb::FindCustomersRequest { addresses, ..Default::default() };
    match api.customers().find(request).await {
        Ok(found) => ids.extend(found.into_inner().holders.into_iter().flat_map(|holders| holders.customer_ids)),
        Err(status) if status.code() == Code::InvalidArgument => {}
        Err(status) => return Err(status),
    }
    ids.sort();
    ids.dedup();
    Ok(ids)
}
