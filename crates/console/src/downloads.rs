//! What is served beside pages: the HTML of a mail, all that is known of a customer, insights as CSV, and the patch of a proposal.

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{Html, IntoResponse, Response};
use baton_wire::export;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::csv;

use crate::address::Address;
use crate::pages;
use crate::problem::Problem;
use crate::visitor::Visitor;

/// A mail has its styles, and runs and loads nothing: an image from elsewhere would tell its owner who looks.
const MAIL_POLICY: &str =
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'self'";

/// The most pages in an export: enough for all messages, and 10,000 timeline entries of a customer and up to 1,000 aliases. An export
/// that lacks entries says `truncated`.
const PAGES_MAX: usize = 200;

pub(crate) async fn mail(visitor: &Visitor, address: &Address) -> Result<Response, Problem> {
    let request = pb::GetMessageContentRequest {
        workspace: 0,
        customer_id: address.owned("customer"),
        message_id: address.owned("id"),
    };
    let content = visitor.api.messages().get_content(request).await?.into_inner();
    Ok(([(CONTENT_SECURITY_POLICY, MAIL_POLICY)], Html(content.html)).into_response())
}

/// As JSON, in which no spreadsheet finds a formula.
pub(crate) async fn export(visitor: &Visitor, address: &Address) -> Result<Response, Problem> {
    let mut whole = pb::ExportCustomerResponse::default();
    for _ in 0..PAGES_MAX {
        let (customer_id, page_token) = (address.owned("id"), whole.next_page_token.clone());
        let request = pb::ExportCustomerRequest { workspace: 0, customer_id, page_token };
        export::append(&mut whole, visitor.api.customers().export(request).await?.get_ref());
        if whole.next_page_token.is_empty() {
            break;
        }
    }
    let all = export::to_json(whole);
    let headers = [(CONTENT_TYPE, "application/json"), (CONTENT_DISPOSITION, "attachment; filename=\"customer.json\"")];
    Ok((headers, format!("{all:#}\n")).into_response())
}

pub(crate) async fn insights(visitor: &Visitor, address: &Address) -> Result<Response, Problem> {
    let insights = visitor.api.insights().get_insights(pages::insights::request(address)).await?.into_inner();
    let headers =
        [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, "attachment; filename=\"insights.csv\"")];
    Ok((headers, csv(&insights.journeys)).into_response())
}

pub(crate) async fn patch(visitor: &Visitor, address: &Address) -> Result<Response, Problem> {
    let pb::Proposal { number, details, .. } = visitor.api.proposal(address.number("id")).await?;
    let disposition = format!("attachment; filename=\"proposal-{number}.patch\"");
    let headers = [(CONTENT_TYPE, "text/x-diff; charset=utf-8"), (CONTENT_DISPOSITION, &disposition)];
    Ok((headers, details.unwrap_or_default().patch).into_response())
}
