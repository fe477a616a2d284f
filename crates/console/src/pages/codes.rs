//! The pools of single-use codes.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use baton_files::{CodeList, FileOptions, InputFile, read_codes};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::forms::PageContext;
use crate::components::scan::{table, table_with_numbers};
use crate::components::text::{count_with_noun, number};
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::upload::UploadForm;
use crate::visitor::{ConsoleVisitor, HttpCaller};

/// Enough for several hundred thousand codes.
const FORM_BYTES_MAX: u64 = 16 << 20;
const TOO_LARGE: &str = "The file is larger than 16 MiB. Upload it in parts.";

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    show_with(context, &html! {}).await
}

async fn show_with(context: PageContext<'_>, result: &Html) -> Result<ConsolePage, ConsoleError> {
    let visitor = context.visitor;
    let pools = visitor.api.codes().list(pb::ListPoolsRequest::default()).await?.into_inner().pools;
    let templates = visitor.api.documents("Template").await?;
    let terms = html! { p.hint { "Its available codes can then go into another pool." } };
    let rows = html! { @for pool in &pools { tr {
        td {
            b { bdi { (pool.id) } } " "
            @if pool.templates.is_empty() { (context.confirmed(FormAction::DeletePool, &[("id", &pool.id)], "Delete", &terms)) }
            @else if pool.available == 0 { span.pill.wait { "empty" } }
        }
        td.num { (number(pool.available)) }
        td.num { (number(pool.given)) }
        td.num { (number(pool.retired)) }
        td { @for id in &pool.templates {
            p { a href=(PageUrl::editor("Template", id)) { bdi { (display_name(&templates, "Template", id)) } } }
        } }
    } } };
    let body = html! {
        (result)
        div.with-side {
            section #pools.sheet {
                @if pools.is_empty() { div.empty {
                    h2 { "No codes yet" }
                    p { "Create coupons in your shop, and upload them here. Then add the block “Single-use code” to an email." }
                } } @else { (table_with_numbers(&["Pool", "Available", "Given out", "Retired by a restore", "Used in"], 1..4, &rows)) }
            }
            @if visitor.may_call(FormAction::DeletePool.method()) {
                aside.sheet aria-label="Upload" { h2 { "Upload codes" } (upload_form(visitor, &pools)) }
            }
        }
    };
    Ok(ConsolePage::new(NavSection::Codes, "Codes", body).subtitle("Each code goes to only one customer."))
}

fn upload_form(visitor: &ConsoleVisitor, pools: &[pb::CodePool]) -> Html {
    html! { form.fields method="post" action=(PageUrl::new("codes")) enctype="multipart/form-data" {
        input type="hidden" name="token" value=(visitor.csrf_token());
        label { "Pool, new or existing" input name="pool" list="pool-ids" required maxlength="64" placeholder="spring" autocomplete="off"; }
        datalist #pool-ids { @for pool in pools { option value=(pool.id) {} } }
        label.drop { "A list, or a CSV or Excel table" input type="file" name="file"; }
        label { "Column with the codes, if the table has several" input name="column"; }
        label { "Or paste them, one on each line" textarea name="pasted" rows="5" {} }
        p { button.primary { "Upload" } }
    } }
}

/// Uploads the codes of the file and the pasted ones, and shows the list. A redirect would put codes into a URL.
pub(crate) async fn upload(
    caller: &HttpCaller,
    visitor: &ConsoleVisitor,
    body: Body,
) -> Result<Response, ConsoleError> {
    let UploadForm { form, files } =
        UploadForm::read_optional(caller, visitor, body, FORM_BYTES_MAX, TOO_LARGE).await?;
    let refuse = |message: &str| ConsoleError::new(StatusCode::BAD_REQUEST, message);
    let column = Some(form.get("column").trim().to_owned()).filter(|column| !column.is_empty());
    let mut sources: Vec<_> =
        files.into_iter().take(1).map(|(name, bytes)| (InputFile::in_memory(&name, bytes), column.clone())).collect();
    if !form.get("pasted").trim().is_empty() {
        sources.push((InputFile::in_memory("pasted.txt", form.get_owned("pasted").into()), None));
    }
    if sources.is_empty() {
        return Err(refuse("Choose a file, or paste the codes."));
    }
    let read = |(file, column): (_, Option<String>)| read_codes(file, column.as_deref(), FileOptions::default());
    let lists = tokio::task::spawn_blocking(move || sources.into_iter().map(read).collect::<Result<Vec<_>, _>>());
    let lists = lists.await.map_err(|_| refuse("The file cannot be read."))?;
    let lists = lists.map_err(|error| refuse(&error.to_string()))?;
    let codes: Vec<_> = lists.iter().flat_map(|list| &list.codes).cloned().collect();
    let mut added = 0;
    for some in codes.chunks(PAGE_SIZE_MAX) {
        let request =
            pb::UploadCodesRequest { workspace: 0, pool: form.get("pool").trim().to_owned(), codes: some.to_vec() };
        added += u64::from(visitor.api.codes().upload(request).await?.into_inner().added);
    }
    let page = &PageUrl::new("codes");
    let result = upload_result(&lists, added, codes.len() as u64 - added);
    Ok(frame::page(StatusCode::OK, visitor, page, &show_with(PageContext { visitor, page }, &result).await?, &[]))
}

fn upload_result(lists: &[CodeList], added: u64, skipped: u64) -> Html {
    let found = lists.iter().map(|list| list.description.as_str()).collect::<Vec<_>>().join("; ");
    let rows = html! { @for CodeList { column, .. } in lists { tr {
        td { bdi { (column.name) } } td { (column.field) } td { bdi { (column.shown_examples()) } }
    } } };
    html! {
        p.note role="status" {
            "Found " bdi { (found) } ". Added " (count_with_noun(added, "code")) "."
            @if skipped > 0 { " Skipped " (number(skipped)) " that a pool has or has given out." }
        }
        section.sheet aria-label="Uploaded" { (table(&["Column", "Field", "First and last code"], &rows)) }
    }
}
