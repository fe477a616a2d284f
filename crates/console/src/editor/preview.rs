//! Previews a draft's message as a chosen customer would get it, and sends test messages.

use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{Html, IntoResponse, Response};
use baton_wire::message::extra_lines;
use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tonic::Status;

use super::draft::EditorDraft;
use super::form::DocumentForm;
use super::{Editor, blocks, graph};
use crate::api::ConsoleApi;
use crate::components::scan::{CustomerSearchPage, customer_link};
use crate::components::text::{count_with_noun, prose, spaced};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::customers::find_exact;
use crate::visitor::ConsoleVisitor;

/// The content security policy of a preview: no scripts. Unlike a sent email it loads images, because its author must
/// see them.
const PREVIEW_CSP: &str =
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data: https: http:; frame-ancestors 'self'";

/// The id of the sample customer, and of the template that shows the brand.
const SAMPLE_ID: &str = "baton-sample";

/// How many customers the input suggests.
const SUGGESTIONS_MAX: usize = 8;

/// The customer whose data a preview or a simulation uses.
pub(super) struct PreviewCustomer {
    pub(super) customer: Option<pb::Customer>,
    query: String,
    suggestions: Vec<pb::FoundCustomer>,
}

impl PreviewCustomer {
    /// Finds the customer by the id, address or name in the query parameter `as`. Without it, picks any customer.
    pub(super) async fn choose(api: &ConsoleApi, page: &PageUrl) -> Self {
        let query = page.get_owned("as");
        let mut suggestions = Vec::new();
        let mut id = find_exact(api, &query).await.unwrap_or_default().pop();
        if id.is_none() {
            let request = pb::SearchCustomersRequest { text: query.clone(), ..Default::default() };
            suggestions = CustomerSearchPage::run(api, &PageUrl::new("customers"), request)
                .await
                .map(|scan| scan.found)
                .unwrap_or_default();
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
                Some(customer) => { "With the data of " (customer_link(&customer.customer_id, &customer.name)) },
                None if self.query.is_empty() => "There are no customers yet.",
                None => "No customer was found. Enter their id or their whole email address.",
            } }
        } }
    }
}

/// Renders the preview of a message step, and nothing for other steps.
pub(super) async fn for_step(api: &ConsoleApi, form: &DocumentForm<'_>, index: usize) -> Markup {
    let step = &form.tree["steps"][index];
    let Some(template) = step["message"]["template"].as_str() else { return html! {} };
    let params = PageUrl::new("preview")
        .with("template", template)
        .with("channel", step["message"]["channel"].as_str().unwrap_or_default());
    let params = if form.editor.check.has_problems() {
        params
    } else {
        params.with("journey", form.id()).with("step", graph::id(step))
    };
    sheet(api, form.editor, params).await
}

/// Renders the preview panel. `params` names the template, and optionally the step, channel and language.
pub(super) async fn sheet(api: &ConsoleApi, editor: &Editor, params: PageUrl) -> Markup {
    let page = &editor.page;
    let draft = &editor.draft;
    let sample = PreviewCustomer::choose(api, &editor.page).await;
    let has_channel = !params.get("channel").is_empty();
    let params = if has_channel { params } else { params.with("channel", page.get("channel")) }
        .with("draft", &draft.stored.name)
        .with("revision", &draft.stored.revision.to_string())
        .with("alone", if editor.check.has_problems() { "1" } else { "" })
        .with("customer", sample.customer.as_ref().map_or("", |customer| &customer.customer_id));
    let shown = match api.definitions().preview_template(request(draft, &params)).await {
        Ok(preview) => html! {
            (message(preview.get_ref(), &params, page.get("screen")))
            (blocks::missing_products(&draft.tree(&format!("Template/{}", params.get("template"))).unwrap_or_default(), preview.get_ref()))
        },
        Err(_) if editor.check.has_problems() => {
            html! { p.note.wait { "The preview returns when the problems are fixed." } }
        }
        Err(status) => ConsoleError::from(status).alert(),
    };
    html! { section #preview.sheet.fields {
        div.apart {
            h2 { "Preview" }
            span.switch { @for (screen, label) in [("", "Desktop"), ("phone", "Phone"), ("text", "Plain text")] {
                a href={ (page.clone().with("screen", screen)) "#preview" }
                    aria-current=[(page.get("screen") == screen).then_some("true")]
                {
                    (label)
                }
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
            input type="hidden" name="preview" value=(params);
            label { "Test address" input name="to" maxlength="320"; }
            button name="do" value="test" { "Send a test" }
        } }
    } }
}

/// A sample email with the published brand, or with a revision of its draft.
pub(crate) fn for_brand(draft: Option<&pb::Draft>) -> Markup {
    let params = PageUrl::new("preview").with("template", SAMPLE_ID);
    let params = match draft {
        Some(draft) => params.with("draft", &draft.name).with("revision", &draft.revision.to_string()),
        None => params.with("draft", SAMPLE_ID),
    };
    html! { section.sheet { h2 { "Your emails" } div.envelope { iframe sandbox src=(params) title="Preview of an email" {} } } }
}

/// The HTML of a preview, for its frame.
pub(crate) async fn html(visitor: &ConsoleVisitor, params: &PageUrl) -> Result<Response, ConsoleError> {
    let draft = if params.get("proposal").is_empty() {
        EditorDraft::load_stored(visitor, params.get("draft"), 0).await?
    } else {
        EditorDraft::for_proposal(&visitor.api, params).await?
    };
    let preview = visitor.api.definitions().preview_template(request(&draft, params)).await?.into_inner();
    let outline = params
        .get("block")
        .parse::<usize>()
        .map(|index| format!("<style>.block-{index} {{ outline: 2px solid #3553c9; outline-offset: -2px }}</style>"));
    Ok(([(CONTENT_SECURITY_POLICY, PREVIEW_CSP)], Html(preview.html + &outline.unwrap_or_default())).into_response())
}

pub(super) async fn send_test(visitor: &ConsoleVisitor, draft: &EditorDraft, form: &PageUrl) -> Result<Markup, Status> {
    let template = Some(request(draft, &PageUrl::parse_local(form.get("preview"))));
    let request =
        pb::SendTestRequest { template, to: form.get_owned("to"), with_holes: true, by: visitor.name.clone() };
    let pb::SendTestResponse { outcome, answer } = visitor.api.definitions().send_test(request).await?.into_inner();
    Ok(html! {
        @if outcome == "accepted" { p.note.good { "The test was sent to " bdi { (form.get("to")) } "." } }
        @else { p.note.bad { "The provider did not accept the test (" (spaced(&outcome)) "): " bdi { (answer) } } }
    })
}

/// Builds the preview request. With the parameter `alone`, problems in the draft's other documents do not prevent the
/// preview.
pub(super) fn request(draft: &EditorDraft, params: &PageUrl) -> pb::PreviewTemplateRequest {
    let mut files = draft.stored.files.clone();
    if !params.get("alone").is_empty() {
        files = draft.stored_of("Template");
        for file in &mut files {
            file.text = blocks::with_placeholders(&file.text);
        }
        files.extend(["Channel", "Purpose"].into_iter().flat_map(|kind| draft.stored_of(kind)));
    }
    if params.get("template") == SAMPLE_ID {
        files.push(pb::DocumentFile {
            name: SAMPLE_ID.to_owned(),
            text: include_str!("starters/sample.yaml").to_owned(),
        });
    }
    let sample_customer = params.get("customer").is_empty();
    pb::PreviewTemplateRequest {
        customer_id: if sample_customer { SAMPLE_ID.to_owned() } else { params.get_owned("customer") },
        sample_customer,
        template: params.get_owned("template"),
        files,
        channel: params.get_owned("channel"),
        journey: params.get_owned("journey"),
        step: params.get_owned("step"),
        language: params.get_owned("language"),
        ..Default::default()
    }
}

pub(super) fn message(preview: &pb::TemplatePreview, params: &PageUrl, screen: &str) -> Markup {
    html! {
        div.envelope.phone[screen == "phone"] {
            div {
                b { bdi { (preview.subject) } }
                p.hint {
                    @if !preview.from.is_empty() { bdi { (preview.from) } " · " }
                    "to " bdi { (if preview.to.is_empty() { "no address" } else { &preview.to }) }
                }
                @for (name, value) in extra_lines(preview.extras.as_ref()) { p.hint { (name) ": " bdi { (value) } } }
            }
            @if preview.html.is_empty() || screen == "text" {
                p.typed dir="auto" { (preview.text) }
            } @else {
                iframe sandbox src=(params) title="Preview of the email" {}
            }
        }
        @if let Some(sms) = &preview.sms { p.hint {
            "As an SMS: " (count_with_noun(sms.parts.into(), "part")) " in " (sms.encoding) "."
            @if !sms.non_gsm_characters.is_empty() { " These characters more than halve what fits into a part: " bdi { (sms.non_gsm_characters) } }
        } }
        @for hole in &preview.holes {
            p.finding.bad {
                b { "This customer would not get it: " } code { bdi { (hole.variable) } } " " (prose(&hole.reason)) " ("
                (hole.part) ")"
            }
        }
    }
}
