//! Responses that are not pages: the HTML of an email, a customer's data export, insights and segment members as CSV,
//! and the patch of a proposal.

use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{Html, IntoResponse, Response};
use baton_wire::export;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::{csv, members_csv};
use futures::{StreamExt, TryStreamExt, stream};
use tonic::Status;

use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages;
use crate::visitor::ConsoleVisitor;

/// The content security policy of a sent email: inline styles, but no scripts or remote content. A remote image would
/// reveal the viewer to its host.
const EMAIL_CSP: &str = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'self'";

/// The most pages in an export: enough for all messages, and 10,000 timeline entries of a customer and up to 1,000
/// aliases. An export that lacks entries says `truncated`.
const PAGES_MAX: usize = 200;

pub(crate) async fn email_html(visitor: &ConsoleVisitor, address: &PageUrl) -> Result<Response, ConsoleError> {
    let request = pb::GetMessageContentRequest {
        workspace: 0,
        customer_id: address.get_owned("customer"),
        message_id: address.get_owned("id"),
    };
    let content = visitor.api.messages().get_content(request).await?.into_inner();
    Ok(([(CONTENT_SECURITY_POLICY, EMAIL_CSP)], Html(content.html)).into_response())
}

/// Exports a customer as JSON, which is safe from spreadsheet formula injection. The audit log records the reason.
pub(crate) async fn export(visitor: &ConsoleVisitor, id: &str, reason: String) -> Result<Response, ConsoleError> {
    let mut reason = Some(reason);
    let mut whole = pb::ExportCustomerResponse::default();
    let mut customers = visitor.api.customers();
    for _ in 0..PAGES_MAX {
        let customer_id = id.to_owned();
        let page_token = whole.next_page_token.clone();
        let by = visitor.name.clone();
        let page = match reason.take() {
            Some(reason) => {
                customers.start_export(pb::StartExportRequest { workspace: 0, customer_id, by, reason }).await?
            }
            None => customers.export(pb::ExportCustomerRequest { workspace: 0, customer_id, page_token }).await?,
        };
        export::append(&mut whole, page.get_ref());
        if whole.next_page_token.is_empty() {
            break;
        }
    }
    let all = export::to_json(whole);
    let headers = [(CONTENT_TYPE, "application/json"), (CONTENT_DISPOSITION, "attachment; filename=\"customer.json\"")];
    Ok((headers, format!("{all:#}\n")).into_response())
}

pub(crate) async fn insights(visitor: &ConsoleVisitor, address: &PageUrl) -> Result<Response, ConsoleError> {
    let insights = visitor.api.insights().get_insights(pages::insights::request(address)).await?.into_inner();
    let headers =
        [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, "attachment; filename=\"insights.csv\"")];
    Ok((headers, csv(&insights.journeys)).into_response())
}

pub(crate) async fn patch(visitor: &ConsoleVisitor, address: &PageUrl) -> Result<Response, ConsoleError> {
    let pb::Proposal { number, details, .. } = visitor.api.proposal(address.number("id")).await?;
    let disposition = format!("attachment; filename=\"proposal-{number}.patch\"");
    let headers = [(CONTENT_TYPE, "text/x-diff; charset=utf-8"), (CONTENT_DISPOSITION, &disposition)];
    Ok((headers, details.unwrap_or_default().patch).into_response())
}

/// Streams the members as CSV. An error after the first page aborts the download, so that the browser does not keep a
/// partial file.
pub(crate) async fn members(visitor: &ConsoleVisitor, address: &PageUrl) -> Result<Response, ConsoleError> {
    let mut customers = visitor.api.customers();
    let segment = address.get_owned("segment");
    let sizes = customers.list_segments(pb::ListSegmentsRequest::default()).await?.into_inner().segments;
    if sizes.iter().any(|size| size.id == segment && size.building) {
        return Err(Status::unavailable("the segment is still being built after a publish").into());
    }
    let trait_names =
        address.get("traits").split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect();
    let first = pb::ListMembersRequest {
        segment,
        trait_names,
        include_permissions: true,
        page_size: 1_000,
        ..Default::default()
    };
    let pages = stream::try_unfold((customers, Some(first)), |(mut customers, request)| async move {
        let Some(request) = request else { return Ok::<_, Status>(None) };
        let pb::ListMembersResponse { members, next_page_token: page_token } =
            customers.list_members(request.clone()).await?.into_inner();
        let rows = members_csv(&request, &members);
        Ok(Some((
            rows,
            (customers, (!page_token.is_empty()).then_some(pb::ListMembersRequest { page_token, ..request })),
        )))
    });
    let mut pages = pages.boxed();
    let headers =
        [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, "attachment; filename=\"members.csv\"")];
    Ok((headers, Body::from_stream(stream::iter(pages.try_next().await?.map(Ok)).chain(pages))).into_response())
}
