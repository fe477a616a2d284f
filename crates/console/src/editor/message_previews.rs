//! The previews of every message that a journey can send, for those who publish or approve it.

use std::collections::BTreeSet;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::Value;
use tonic::Status;

use super::draft::EditorDraft;
use super::preview::{self, PreviewCustomer, TESTS_MAX};
use super::{Editor, broadcast, graph, split_name, step};
use crate::api::ConsoleApi;
use crate::components::text::decimal;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The code of an undetermined language, which selects the default content whatever the customer speaks.
const DEFAULT_LANGUAGE: &str = "und";

/// One message on one channel.
pub(super) struct MessagePreview {
    title: String,
    /// The share of the audience, if the message is a variant.
    share: Option<f64>,
    params: PageUrl,
    pub(super) rendered: Result<pb::TemplatePreview, Status>,
}

/// The previews on the review page of the editor.
pub(super) struct DraftPreviews {
    sample: PreviewCustomer,
    /// The codes of the translations.
    pub(super) languages: BTreeSet<String>,
    pub(super) messages: Vec<MessagePreview>,
}

impl DraftPreviews {
    pub(super) async fn load(api: &ConsoleApi, editor: &Editor) -> Self {
        let Editor { draft, page, .. } = editor;
        let sample = PreviewCustomer::choose(api, page).await;
        let templates =
            draft.documents().filter_map(|file| draft.tree(&file.name)).filter(|it| it["kind"] == "Template");
        let codes =
            |template: Value| template["languages"].as_object().map(|all| all.keys().cloned().collect::<Vec<_>>());
        let languages: BTreeSet<_> = templates.filter_map(codes).flatten().collect();
        let language = Some(page.get("language")).filter(|code| languages.contains(*code)).unwrap_or(DEFAULT_LANGUAGE);
        let params = preview::of_draft(PageUrl::new("preview"), editor, &sample).with("language", language);
        Self { sample, languages, messages: render_all(api, draft, &params).await }
    }

    pub(super) fn sheet(&self, editor: &Editor) -> Html {
        let page = &editor.page;
        let languages =
            [("", "Default language")].into_iter().chain(self.languages.iter().map(|code| (&**code, &**code)));
        let rendered = || self.messages.iter().filter_map(|message| message.rendered.as_ref().ok());
        // One test address suits only one channel.
        let is_testable = rendered().map(|preview| &preview.channel).collect::<BTreeSet<_>>().len() == 1;
        html! { @if !self.messages.is_empty() { section #preview.sheet.fields {
            div.apart {
                h2 { "What they get" }
                div.acts {
                    @if !self.languages.is_empty() { span.switch { @for (code, label) in languages {
                        a href={ (page.clone().with("language", code)) "#preview" }
                            aria-current=[(code == page.get("language")).then_some("true")] { (label) }
                    } } }
                    @if rendered().any(|preview| !preview.html.is_empty()) { (preview::screens(page, page.get("screen"))) }
                }
            }
            (gallery(&self.messages, page.get("screen")))
            div.row {
                (self.sample.input("view.as", "Preview as"))
                @if editor.may_publish && is_testable && self.messages.len() <= TESTS_MAX {
                    (preview::test_inputs(self.messages.iter().map(|message| &message.params)))
                }
            }
        } } }
    }
}

/// Renders each message of the draft's main document. `params` names the draft or the proposal, and the customer.
pub(super) async fn render_all(api: &ConsoleApi, draft: &EditorDraft, params: &PageUrl) -> Vec<MessagePreview> {
    let mut wanted = Vec::new();
    if let ("Template", id) = split_name(&draft.main) {
        wanted.push((String::new(), None, params.clone().with("template", id)));
    }
    let journey = draft.tree(&draft.main).unwrap_or_default();
    for index in broadcast::messages(&journey) {
        let step = &journey["steps"][index];
        let of_step = preview::of_step(params.clone(), &journey, step);
        let share = variant(&journey, index).and_then(|variant| variant["weight"].as_f64());
        let channels = step["message"]["channels"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let on_channel = |channel| {
            (format!("{}, {channel}", title(&journey, index)), share, of_step.clone().with("channel", channel))
        };
        match channels.map(on_channel).collect::<Vec<_>>() {
            each if each.is_empty() => wanted.push((title(&journey, index), share, of_step)),
            each => wanted.extend(each),
        }
    }
    let mut previews = Vec::new();
    for (title, share, params) in wanted {
        let rendered = api.definitions().preview_template(preview::request(draft, &params)).await;
        previews.push(MessagePreview { title, share, params, rendered: rendered.map(tonic::Response::into_inner) });
    }
    previews
}

/// Shows messages side by side, each at its full height.
pub(super) fn gallery(messages: &[MessagePreview], screen: &str) -> Html {
    html! { div.variants { @for MessagePreview { title, share, params, rendered } in messages { figure {
        @if messages.len() > 1 { figcaption.apart {
            b { bdi { (title) } }
            @if let Some(share) = share { span.hint { (decimal(share * 100.0, 0)) "\u{a0}% of the recipients" } }
        } }
        @match rendered {
            Ok(rendered) => (preview::message(rendered, params, screen)),
            Err(_) if !params.get("alone").is_empty() => p.note.wait { "The preview returns when the problems are fixed." },
            Err(status) => (ConsoleError::from(status.clone()).alert()),
        }
    } } } }
}

/// What people call the message of a step.
pub(super) fn title(journey: &Value, index: usize) -> String {
    match variant(journey, index) {
        Some(variant) => format!("Message {}", graph::id(variant).to_uppercase()),
        None => format!("Message {}", step::title(&journey["steps"][index])),
    }
}

/// The variant that leads to a step, if the journey begins with an A/B test.
fn variant(journey: &Value, index: usize) -> Option<&Value> {
    let variants = journey["steps"][0]["split"]["variants"].as_array()?;
    variants.iter().find(|variant| variant["then"] == journey["steps"][index]["id"])
}
