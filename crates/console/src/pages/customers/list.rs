//! The table of customers. For users who may tag customers, it is a form whose rows can be selected.

use std::collections::BTreeSet;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{list_url, search_text, status, tagging};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, RejectedForm, input_name};
use crate::components::scan::{CustomerSearchPage, ROWS_MAX};
use crate::page_url::PageUrl;

/// Inputs suggest only this many tags.
const SUGGESTIONS_MAX: usize = 200;

/// `total` is the number of all customers, if the list has no filter.
pub(super) fn show(
    context: PageContext<'_>,
    scan: &CustomerSearchPage,
    total: Option<u64>,
    rejected: Option<&RejectedForm<'_>>,
) -> Html {
    let blank = PageUrl::new("");
    let typed = rejected.map_or(&blank, |rejected| rejected.form);
    let may_tag = context.visitor.may_call(FormAction::AddTag.method());
    let nothing = html! {
        h2 { "No customers found" }
        p { a href=(PageUrl::new("customers")) { "Clear filters" } }
    };
    let sheet = html! { div.sheet.scan.picks data-rows=(ROWS_MAX) {
        @if may_tag { (tagging::toolbar(typed)) }
        div.wide tabindex="0" { table {
            thead { tr {
                @if may_tag { td.pick { input #pick-all.scripted type="checkbox" aria-label="Select all rows"; } }
                th scope="col" { "Customer" }
                th scope="col" { "Email status" }
                th.minor scope="col" { "Since" }
                th.minor scope="col" { "Tags" }
            } }
            tbody { @for found in &scan.found { (row(context.page, found, may_tag.then_some(typed))) } }
        } }
        (scan.progress(&list_url(context.page), &nothing, total))
    } };
    html! {
        @if let Some(rejected) = rejected { (rejected.problem.alert()) }
        @if may_tag {
            @let request = context.visitor.api.node.wall_now().to_string();
            (context.form(FormAction::AddTag, &[("request", &request)], &sheet))
        } @else { (sheet) }
    }
}

/// Suggests the tags of the listed customers.
pub(super) fn tag_suggestions(scan: &CustomerSearchPage) -> Html {
    let tags: BTreeSet<_> = scan.found.iter().flat_map(|found| &found.tags).collect();
    html! { datalist #tags { @for tag in tags.into_iter().take(SUGGESTIONS_MAX) { option value=(tag) {} } } }
}

/// `selection` is the form with the ticked rows, if rows can be selected.
fn row(page: &PageUrl, found: &pb::FoundCustomer, selection: Option<&PageUrl>) -> Html {
    let id = &found.customer_id;
    let address = found.traits.get("email").or(found.traits.get("phone"));
    let title = Some(&found.name).filter(|name| !name.is_empty()).or(address).unwrap_or(id);
    let matched = found.traits.iter().filter(|(name, value)| match name.as_str() {
        "email" => false,
        "phone" => Some(*value) != address && value.contains(search_text(page)),
        _ => true,
    });
    let time = found.email_status.as_ref().and_then(|status| status.time);
    html! { tr {
        @if let Some(selection) = selection {
            @let name = input_name(tagging::PICK, id);
            td.pick { input type="checkbox" name=(name) value="1" checked[!selection.get(&name).is_empty()] aria-label={ "Select " (title) }; }
        }
        th scope="row" {
            a href=(list_url(page).with("edit", id)) aria-current=[(page.get("edit") == id).then_some("true")] { bdi { (title) } }
            @if found.parking.is_some() { " " span.pill.bad { "parked" } }
            @if let Some(below) = [address, Some(id)].into_iter().flatten().find(|text| *text != title) { small { bdi { (below) } } }
            @if !search_text(page).is_empty() { @for (name, value) in matched { small { bdi { (name) } ": " bdi { (value) } } } }
        }
        td { (status::pill(found.email_status.as_ref())) }
        td.minor.soft { @if time.is_some() { (TimeFormatter::UTC.date(time)) } @else { "–" } }
        td.minor { @for tag in &found.tags { bdi.word { (tag) } " " } }
    } }
}
