//! A draft's message as a chosen customer would get it, and a test of it.

use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{Html, IntoResponse, Response};
use baton_wire::message::extra_lines;
use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tonic::Status;

use super::draft::Draft;
use super::form::Form;
use super::{Editor, blocks, graph};
use crate::address::Address;
use crate::api::Api;
use crate::pages::customers::at_once;
use crate::parts::scan::{Scan, who};
use crate::parts::text::{counted, prose, spaced};
use crate::problem::Problem;
use crate::visitor::Visitor;

/// A preview runs nothing. Unlike a sent email it loads images, because its author must see them.
const POLICY: &str =
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data: https: http:; frame-ancestors 'self'";

/// The id of the sample customer, and of the template that shows the brand.
const SAMPLE: &str = "baton-sample";

/// How many customers the input suggests.
const SUGGESTIONS_MAX: usize = 8;

/// The customer whose data a preview or a simulation uses.
pub(super) struct Sample {
    pub(super) customer: Option<pb::Customer>,
    query: String,
    suggestions: Vec<pb::FoundCustomer>,
}

impl Sample {
    /// By the id, address or name in the page's `as`. Without one, any customer will do.
    pub(super) async fn choose(api: &Api, page: &Address) -> Self {
        let query = page.owned("as");
        let mut suggestions = Vec::new();
        let mut id = at_once(api, &query).await.unwrap_or_default().pop();
        if id.is_none() {
            let request = pb::SearchCustomersRequest { text: query.clone(), ..Default::default() };
            suggestions =
                Scan::of(api, &Address::of("customers"), request).await.map(|scan| scan.found).unwrap_or_default();
            suggestions.truncate(SUGGESTIONS_MAX);
            id = suggestions
                .iter()
                .min_by_key(|found| !found.traits.contains_key("email"))
                .map(|found| found.customer_id.clone());
        }
        Self { customer: api.customer(&id.unwrap_or_default()).await.ok(), query, suggestions }
    }

    pub(super) fn input(&self, name: &str, label: &str) -> Markup {
        html! { div {
            label { (label) input name=(name) value=(self.query) list="customers" placeholder="Id, email address or name" maxlength="200"; }
            datalist #customers { @for found in &self.suggestions { option value=(found.customer_id) { (found.name) } } }
            p.hint { @match &self.customer {
                Some(customer) => { "With the data of " (who(&customer.customer_id, &customer.name)) },
                None if self.query.is_empty() => "There are no customers yet.",
                None => "No customer was found. Enter their id or their whole email address.",
            } }
        } }
    }
}

/// Nothing, unless the step sends a message.
pub(super) async fn of_step(api: &Api, form: &Form<'_>, index: usize) -> Markup {
    let step = &form.tree["steps"][index];
    let Some(template) = step["message"]["template"].as_str() else { return html! {} };
    let of = Address::of("preview")
        .with("template", template)
        .with("channel", step["message"]["channel"].as_str().unwrap_or_default());
    let of =
        if form.editor.check.has_problems() { of } else { of.with("journey", form.id()).with("step", graph::id(step)) };
    sheet(api, form.editor, of).await
}

/// `of` names the template, and optionally the step, channel and language.
pub(super) async fn sheet(api: &Api, editor: &Editor, of: Address) -> Markup {
    let page = &editor.page;
    let draft = &editor.draft;
    let sample = Sample::choose(api, &editor.page).await;
    let has_channel = !of.get("channel").is_empty();
    let of = if has_channel { of } else { of.with("channel", page.get("channel")) }
        .with("draft", &draft.stored.name)
        .with("revision", &draft.stored.revision.to_string())
        .with("alone", if editor.check.has_problems() { "1" } else { "" })
        .with("customer", sample.customer.as_ref().map_or("", |customer| &customer.customer_id));
    let shown = match api.definitions().preview_template(request(draft, &of)).await {
        Ok(preview) => html! {
            (message(preview.get_ref(), &of, page.get("screen")))
            (blocks::missing_products(&draft.tree(&format!("Template/{}", of.get("template"))).unwrap_or_default(), preview.get_ref()))
        },
        Err(_) if editor.check.has_problems() => {
            html! { p.note.wait { "The preview returns when the problems are fixed." } }
        }
        Err(status) => Problem::from(status).told(),
    };
    html! { section #preview.sheet.fields {
        div.apart {
            h2 { "Preview" }
            span.switch { @for (screen, label) in [("", "Desktop"), ("phone", "Phone"), ("text", "Plain text")] {
                a href={ (page.clone().with("screen", screen)) "#preview" } aria-current=[(page.get("screen") == screen).then_some("true")] { (label) }
            } }
        }
        div.row {
            (sample.input("view.as", "Preview as"))
            @if !has_channel { label { "On the channel" select name="view.channel" {
                option value="" { "Automatic" }
                @for id in draft.ids("Channel") { option value=(id) selected[id == page.get("channel")] { (id) } }
            } } }
        }
        div { (shown) }
        @if editor.may_publish { div.question {
            input type="hidden" name="preview" value=(of);
            label { "Test address" input name="to" maxlength="320"; }
            button name="do" value="test" { "Send a test" }
        } }
    } }
}

/// A sample email with the published brand, or with a revision of its draft.
pub(crate) fn of_brand(draft: Option<&pb::Draft>) -> Markup {
    let of = Address::of("preview").with("template", SAMPLE);
    let of = match draft {
        Some(draft) => of.with("draft", &draft.name).with("revision", &draft.revision.to_string()),
        None => of.with("draft", SAMPLE),
    };
    html! { section.sheet { h2 { "Your emails" } div.envelope { iframe sandbox src=(of) title="Preview of an email" {} } } }
}

/// The HTML of a preview, for its frame.
pub(crate) async fn html(visitor: &Visitor, of: &Address) -> Result<Response, Problem> {
    let draft = if of.get("proposal").is_empty() {
        Draft::named(visitor, of.get("draft"), 0).await?
    } else {
        Draft::proposed(&visitor.api, of).await?
    };
    let preview = visitor.api.definitions().preview_template(request(&draft, of)).await?.into_inner();
    let outline = of
        .get("block")
        .parse::<usize>()
        .map(|index| format!("<style>.block-{index} {{ outline: 2px solid #3553c9; outline-offset: -2px }}</style>"));
    Ok(([(CONTENT_SECURITY_POLICY, POLICY)], Html(preview.html + &outline.unwrap_or_default())).into_response())
}

pub(super) async fn send_test(visitor: &Visitor, draft: &Draft, form: &Address) -> Result<Markup, Status> {
    let template = Some(request(draft, &Address::named(form.get("preview"))));
    let request = pb::SendTestRequest { template, to: form.owned("to"), with_holes: true, by: visitor.name.clone() };
    let pb::SendTestResponse { outcome, answer } = visitor.api.definitions().send_test(request).await?.into_inner();
    Ok(html! {
        @if outcome == "accepted" { p.note.good { "The test was sent to " bdi { (form.get("to")) } "." } }
        @else { p.note.bad { "The provider did not accept the test (" (spaced(&outcome)) "): " bdi { (answer) } } }
    })
}

/// With `alone`, problems in the draft's other documents do not prevent the preview.
pub(super) fn request(draft: &Draft, of: &Address) -> pb::PreviewTemplateRequest {
    let mut files = draft.stored.files.clone();
    if !of.get("alone").is_empty() {
        files = draft.stored_of("Template");
        for file in &mut files {
            file.text = blocks::with_placeholders(&file.text);
        }
        files.extend(["Channel", "Purpose"].into_iter().flat_map(|kind| draft.stored_of(kind)));
    }
    if of.get("template") == SAMPLE {
        files.push(pb::DocumentFile { name: SAMPLE.to_owned(), text: include_str!("starters/sample.yaml").to_owned() });
    }
    let sample_customer = of.get("customer").is_empty();
    pb::PreviewTemplateRequest {
        customer_id: if sample_customer { SAMPLE.to_owned() } else { of.owned("customer") },
        sample_customer,
        template: of.owned("template"),
        files,
        channel: of.owned("channel"),
        journey: of.owned("journey"),
        step: of.owned("step"),
        language: of.owned("language"),
        ..Default::default()
    }
}

pub(super) fn message(preview: &pb::TemplatePreview, of: &Address, screen: &str) -> Markup {
    html! {
        div.envelope.phone[screen == "phone"] {
            div {
                b { bdi { (preview.subject) } }
                p.hint { @if !preview.from.is_empty() { bdi { (preview.from) } " · " } "to " bdi { (if preview.to.is_empty() { "no address" } else { &preview.to }) } }
                @for (name, value) in extra_lines(preview.extras.as_ref()) { p.hint { (name) ": " bdi { (value) } } }
            }
            @if preview.html.is_empty() || screen == "text" { p.typed dir="auto" { (preview.text) } } @else { iframe sandbox src=(of) title="Preview of the email" {} }
        }
        @if let Some(sms) = &preview.sms { p.hint {
            "As an SMS: " (counted(sms.parts.into(), "part")) " in " (sms.encoding) "."
            @if !sms.non_gsm_characters.is_empty() { " These characters more than halve what fits into a part: " bdi { (sms.non_gsm_characters) } }
        } }
        @for hole in &preview.holes { p.finding.bad { b { "This customer would not get it: " } code { bdi { (hole.variable) } } " " (prose(&hole.reason)) " (" (hole.part) ")" } }
    }
}
