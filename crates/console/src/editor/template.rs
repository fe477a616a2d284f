//! The content of a template, beside its preview.

use maud::{Html, html};
use serde_json::{Value, json};
use tonic::Status;

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::defaults::{self, has_design};
use super::form::DocumentForm;
use super::{blocks, preview, translations};
use crate::api::ConsoleApi;
use crate::page_url::PageUrl;
use crate::pages::library::used_by;

/// The menu offers only the most frequent traits.
const VALUES_MAX: usize = 12;

pub(super) async fn show(api: &ConsoleApi, form: &DocumentForm<'_>) -> Result<Html, Status> {
    let of = PageUrl::new("preview")
        .with("template", form.id())
        .with("language", language(form))
        .with("block", &blocks::open_index(form).to_string());
    let (preview, users) = futures::join!(preview::sheet(api, form.editor, of), used_by(api, &form.file));
    Ok(html! {
        div.halves.composer {
            div { (form.editor.shared_template_notice(&form.file).unwrap_or_default()) (fields(form)) (users?) }
            div { (preview) }
        }
    })
}

pub(super) fn fields(form: &DocumentForm<'_>) -> Html {
    let chosen = language(form);
    let names = |field| form.tree[field].as_object().into_iter().flat_map(serde_json::Map::keys);
    let prefix = if chosen.is_empty() { String::new() } else { format!("languages.{chosen}.") };
    let at = |field: &str| format!("{prefix}{field}");

    html! {
        section.sheet.fields {
            div.apart {
                h2 { "Content" }
                span.switch { @for (code, to_check) in [("", Vec::new())].into_iter().chain(translations::to_check(&form.tree)) {
                    a href=(form.editor.page.clone().with("language", code))
                        aria-current=[(code == chosen).then_some("true")]
                    {
                        (if code.is_empty() { "Default language" } else { code })
                        @if !to_check.is_empty() { " " span.pill.wait { (to_check.len()) " to check" } }
                    }
                } }
            }
            (subject(form, &at("subject")))
            @if form.get("blocks").is_some() {
                (form.text(FieldCodec::Optional, &at("preview_text"), "Preview text"))
                div { @if form.get(&at("to_check")).is_some() { (form.button(&EditorCommand::Remove(at("to_check")), "Both are still right")) } }
                (blocks::list(form, chosen))
            } @else {
                (source(form, &prefix))
            }
            @if form.editor.may_edit { details.more { summary { "Languages" } div.acts {
                label { "Language code, such as de" input name="language" maxlength="20"; }
                (form.button(&EditorCommand::AddLanguage, "Add a translation"))
                @if !chosen.is_empty() { (form.button(&EditorCommand::RemoveLanguage(chosen.to_owned()), "Remove this translation")) }
            } } }
            (form.unshown_fields("", "kind id name subject preview_text blocks from reply_to track view_in_browser text html mjml languages vars"))
        }
        section.sheet.fields {
            h2 { "Sender and tracking" }
            div.row { (form.text(FieldCodec::Optional, &at("from"), "From")) (form.text(FieldCodec::Optional, &at("reply_to"), "Reply to")) }
            p.hint { "By default, emails come from the sender of your brand." }
            @if has_design(&form.tree) || form.get("track").is_some() { (tracking(form, "track")) }
            @else { p.hint { "To track opens and clicks, add a design." } }
            @if form.get("blocks").is_some() {
                (form.select(FieldCodec::Flag, "view_in_browser", "“View in browser” link", &[("true", "In the footer"), ("", "None")]))
            }
        }
        @if names("vars").next().is_some() { section.sheet.fields {
            h2 { "Variables" }
            @for name in names("vars").filter(|name| !name.contains(['.', '['])) {
                @let at = format!("vars.{name}.default");
                (form.text(
                    if form.get(&at).is_some_and(Value::is_number) { FieldCodec::Number } else { FieldCodec::Optional },
                    &at,
                    &format!("Default for {name}"),
                ))
            }
        } }
    }
}

/// The subject and text for the form of a step. A shared template is edited on its own page.
pub(super) fn text_inputs(form: &DocumentForm<'_>) -> Html {
    let is_one_text = form.count("blocks") == 1 && form.get("blocks[0].text").is_some();
    html! { @if form.editor.shared_template_notice(&form.file).is_none() {
        (subject(form, "subject"))
        @if !has_design(&form.tree) { (form.text_area(FieldCodec::Required, "text", "Text")) }
        @else if is_one_text { (form.text_area(FieldCodec::Required, "blocks[0].text", "Text")) }
    } }
}

/// Renders the subject, or both subjects of a test.
fn subject(form: &DocumentForm<'_>, at: &str) -> Html {
    if FieldCodec::Subjects.to_inputs(form.get(at)).is_none() {
        return form.text(FieldCodec::Optional, at, "Subject");
    }
    form.field(FieldCodec::Subjects, at, "Subjects", |inputs| {
        html! { div.subjects {
            span { "A" } (inputs.text(0, "Subject", None))
            span { "B" } (inputs.text(1, "Subject of B", None))
            p.hint { "Both variants share everything else." }
        } }
    })
}

/// The bodies of a template without blocks.
fn source(form: &DocumentForm<'_>, prefix: &str) -> Html {
    let design = ["html", "mjml"].into_iter().find(|field| form.get(&format!("{prefix}{field}")).is_some());
    let codec = if design.is_some() { FieldCodec::Optional } else { FieldCodec::Required };
    html! {
        (form.text_area(codec, &format!("{prefix}text"), "Text"))
        @if let Some(field) = design {
            p.hint { "Most recipients of an email see the design. The text is for the others, and for other channels. Leave it empty to derive it from the design." }
            (form.text_area(FieldCodec::Required, &format!("{prefix}{field}"), &format!("Design ({})", field.to_uppercase())))
        }
        div.acts {
            (values(form))
            @if let Some(field) = design { (form.button(&EditorCommand::Remove(format!("{prefix}{field}")), "Remove the design")) }
            @else if !has_design(&form.tree) { (form.button(&EditorCommand::AddDesign, "Add a design")) }
        }
    }
}

/// Renders the choice of what to track, for the value at `at`.
pub(super) fn tracking(form: &DocumentForm<'_>, at: &str) -> Html {
    let draft = &form.editor.draft;
    let known =
        [&form.tree[at], &draft.defaults.brand["track_new_emails"]].map(|tracking| tracking["consent"].as_str());
    let consent = known[0].or(known[1]).map_or_else(|| defaults::permission(draft, "Purpose"), str::to_owned);
    let current = ["opens", "clicks"].map(|field| form.tree[at][field] == true);
    let choice = |label, opens, clicks| {
        let tracking = json!({"opens": opens, "clicks": clicks, "consent": consent});
        (label, current == [opens, clicks], EditorCommand::Set(at.to_owned(), tracking))
    };
    let is_on = current.contains(&true);
    let choices = [
        ("No tracking", !is_on, EditorCommand::Remove(at.to_owned())),
        choice("Clicks", false, true),
        choice("Opens", true, false),
        choice("Opens and clicks", true, true),
    ];
    html! {
        p { (form.switch(choices)) }
        div { @if is_on { (form.reference(FieldCodec::Required, &format!("{at}.consent"), "Track only customers who consent to", "Purpose")) } }
    }
}

/// The translation that the page shows, or empty for the default content.
fn language<'f>(form: &DocumentForm<'f>) -> &'f str {
    Some(form.editor.page.get("language")).filter(|code| form.tree["languages"].get(code).is_some()).unwrap_or_default()
}

/// Renders the menu of personalisation values. The browser script inserts the chosen one at the cursor.
pub(super) fn values(form: &DocumentForm<'_>) -> Html {
    let traits = form
        .editor
        .names
        .list("traits")
        .filter(|(name, _)| name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_'));
    html! { @if form.editor.may_edit { details.menu.scripted {
        summary.button { "Insert a value" }
        div {
            label { "If it is missing, write" input maxlength="100"; }
                    @for (name, _) in traits.take(VALUES_MAX) {
                        button type="button" data-insert={ "{{ customer." (name) " | default: \"\" }}" } { (name) }
                    }
            button type="button" data-insert="{{ unsubscribe_url }}" { "Unsubscribe link" }
        }
    } } }
}
