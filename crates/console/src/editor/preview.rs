//! Previews a draft's message as a chosen customer would get it, and sends test messages.

use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{self, IntoResponse, Response};
use baton_wire::message::extra_lines;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::Value;
use tonic::Status;

use super::draft::EditorDraft;
use super::form::DocumentForm;
use super::{Editor, blocks, graph, subjects};
use crate::api::ConsoleApi;
use crate::components::scan::{CustomerSearchPage, customer_link};
use crate::components::text::{count_with_noun, prose, spaced};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::customers::find_exact;
use crate::visitor::ConsoleVisitor;

/// The content security policy of a preview: no scripts and no forms. Unlike a sent email it loads images, because its
/// author must see them. It keeps its origin, so that the console's script can read its height and scroll position.
pub(crate) const PREVIEW_CSP: &str = "sandbox allow-same-origin; default-src 'none'; style-src 'unsafe-inline'; \
                                      img-src data: https: http:; frame-ancestors 'self'";

/// The id of the sample customer, and of the template that shows the brand.
pub(crate) const SAMPLE_ID: &str = "baton-sample";

/// The most test messages that one button sends.
pub(super) const TESTS_MAX: usize = 10;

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
                .map_or_default(|scan| scan.found);
            suggestions.truncate(SUGGESTIONS_MAX);
            id = suggestions
                .iter()
                .min_by_key(|found| !found.traits.contains_key("email"))
                .map(|found| found.customer_id.clone());
        }
        Self { customer: api.customer(&id.unwrap_or_default()).await.ok(), query, suggestions }
    }

    pub(super) fn input(&self, name: &str, label: &str) -> Html {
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
pub(super) async fn for_step(api: &ConsoleApi, form: &DocumentForm<'_>, index: usize) -> Html {
    let step = &form.tree["steps"][index];
    if !step["message"]["template"].is_string() {
        return html! {};
    }
    sheet(api, form.editor, of_step(PageUrl::new("preview"), &form.tree, step)).await
}

/// Adds a message step of a journey to the parameters of a preview.
pub(super) fn of_step(params: PageUrl, journey: &Value, step: &Value) -> PageUrl {
    let field = |name: &str| step["message"][name].as_str().unwrap_or_default();
    let params = params.with("template", field("template")).with("channel", field("channel"));
    params.with("journey", graph::id(journey)).with("step", graph::id(step))
}

/// Adds the editor's draft and the chosen customer to the parameters of a preview.
pub(super) fn of_draft(params: PageUrl, editor: &Editor, sample: &PreviewCustomer) -> PageUrl {
    params
        .with("draft", &editor.draft.stored.name)
        .with("revision", &editor.draft.stored.revision.to_string())
        .with("alone", if editor.check.has_problems() { "1" } else { "" })
        .with("customer", sample.customer.as_ref().map_or("", |customer| &customer.customer_id))
}

/// Renders the preview panel. `params` names the template, and optionally the step, channel and language.
pub(super) async fn sheet(api: &ConsoleApi, editor: &Editor, params: PageUrl) -> Html {
    let page = &editor.page;
    let draft = &editor.draft;
    let sample = PreviewCustomer::choose(api, &editor.page).await;
    let has_channel = !params.get("channel").is_empty();
    let params =
        of_draft(if has_channel { params } else { params.with("channel", page.get("channel")) }, editor, &sample);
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
            (screens(page, page.get("screen")))
        }
        div.row {
            (sample.input("view.as", "Preview as"))
            @if !has_channel { label { "On the channel" select name="view.channel" {
                option value="" { "Automatic" }
                @for id in draft.ids("Channel") { option value=(id) selected[id == page.get("channel")] { (id) } }
            } } }
        }
        div { (shown) }
        @if editor.may_publish { (test_inputs([&params])) }
    } }
}

/// Renders the choice of a screen size.
pub(super) fn screens(page: &PageUrl, current: &str) -> Html {
    html! { span.switch { @for (screen, label) in [("", "Desktop"), ("phone", "Phone"), ("text", "Plain text")] {
        a href={ (page.clone().with("screen", screen)) "#preview" } aria-current=[(current == screen).then_some("true")] { (label) }
    } } }
}

/// Renders the inputs that send each of these previews to one address.
pub(super) fn test_inputs<'p>(previews: impl IntoIterator<Item = &'p PageUrl>) -> Html {
    let previews: Vec<_> = previews.into_iter().map(PageUrl::to_string).collect();
    html! { div.question {
        input type="hidden" name="preview" value=(previews.join(" "));
        label { "Test address" input name="to" maxlength="320"; }
        button name="do" value="test" { @if previews.len() == 1 { "Send a test" } @else { "Send " (previews.len()) " tests" } }
    } }
}

/// The frame of an email. The browser script replaces its content without losing the scroll position.
fn frame(params: &PageUrl) -> Html {
    html! { div.frame data-frame=(params) { iframe sandbox="allow-same-origin" src=(params) title="Preview of the email" {} } }
}

/// A sample email with the published brand, or with a revision of its draft.
pub(crate) fn for_brand(draft: Option<&pb::Draft>) -> Html {
    let params = PageUrl::new("preview").with("template", SAMPLE_ID);
    let params = match draft {
        Some(draft) => params.with("draft", &draft.name).with("revision", &draft.revision.to_string()),
        None => params.with("draft", SAMPLE_ID),
    };
    html! { section.sheet { h2 { "Your emails" } div.envelope { (frame(&params)) } } }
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
    Ok(([(CONTENT_SECURITY_POLICY, PREVIEW_CSP)], response::Html(preview.html + &outline.unwrap_or_default()))
        .into_response())
}

pub(super) async fn send_test(visitor: &ConsoleVisitor, draft: &EditorDraft, form: &PageUrl) -> Result<Html, Status> {
    let previews: Vec<_> = form.get("preview").split(' ').take(TESTS_MAX).map(PageUrl::parse_local).collect();
    for params in &previews {
        let template = Some(request(draft, params));
        let request =
            pb::SendTestRequest { template, to: form.get_owned("to"), with_holes: true, by: visitor.name.clone() };
        let pb::SendTestResponse { outcome, answer } = visitor.api.definitions().send_test(request).await?.into_inner();
        if outcome != "accepted" {
            return Ok(html! {
                p.note.bad { "The provider did not accept the test (" (spaced(&outcome)) "): " bdi { (answer) } }
            });
        }
    }
    let sent = if previews.len() == 1 { "The test was" } else { "The tests were" };
    Ok(html! { p.note.good { (sent) " sent to " bdi { (form.get("to")) } "." } })
}

/// Builds the preview request. With the parameter `alone`, problems in the draft's other documents do not prevent the
/// preview.
pub(super) fn request(draft: &EditorDraft, params: &PageUrl) -> pb::PreviewTemplateRequest {
    let mut files = draft.stored.files.clone();
    let is_alone = !params.get("alone").is_empty();
    if is_alone {
        files = draft.stored_of("Template");
        for file in &mut files {
            let text = subjects::keep_those_of(&file.text, params.get("step")).unwrap_or_else(|_| file.text.clone());
            file.text = blocks::with_placeholders(&text);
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
        journey: if is_alone { String::new() } else { params.get_owned("journey") },
        step: if is_alone { String::new() } else { params.get_owned("step") },
        language: params.get_owned("language"),
        ..Default::default()
    }
}

pub(super) fn message(preview: &pb::TemplatePreview, params: &PageUrl, screen: &str) -> Html {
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
                (frame(params))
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
