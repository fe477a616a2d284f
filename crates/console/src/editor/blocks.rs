//! Edits the blocks of an email. One block is open at a time, selected by the query parameter `block`.

use baton_journey::document::block::{EmailBlock, products_variable};
use baton_journey::text::edit::{self, NotEditableError};
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::{Value, json};

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::draft::path;
use super::form::DocumentForm;
use super::{template, translations};
use crate::components::text::{object, prose};
use crate::page_url::PageUrl;

/// The usual last paragraph of a plain email, which the footer replaces.
const UNSUBSCRIBE: &str = "{% if unsubscribe_url %}Unsubscribe: {{ unsubscribe_url }}{% endif %}";

const OPERATORS: [(&str, &str); 5] =
    [("==", "is"), ("!=", "is not"), ("contains", "includes"), (">", "is more than"), ("<", "is less than")];

/// The buttons of the toolbar, with what each puts before and after the selection.
const FORMATS: [(&str, &str, &str); 4] =
    [("Bold", "**", "**"), ("Italic", "*", "*"), ("Link", "[", "](https://)"), ("List", "\n- ", "")];

/// The index of the open block.
pub(super) fn open_index(form: &DocumentForm<'_>) -> usize {
    form.editor.page.number::<usize>("block").min(form.count("blocks").saturating_sub(1))
}

/// Renders the blocks. `language` is empty for the default content.
pub(super) fn list(form: &DocumentForm<'_>, language: &str) -> Html {
    let of_brand = |name: &str, content: &str| {
        html! {
            div.block.fixed { p { b { (name) } span.excerpt { (content) } a href=(PageUrl::new("brand")) { "Brand" } } }
        }
    };
    let next = (open_index(form) + 1).min(form.count("blocks"));
    html! {
        div.blocks {
            (of_brand("Header", "Your logo and name"))
            div.blocks { @for (index, block) in form.tree["blocks"].as_array().into_iter().flatten().enumerate() {
                @let at = format!("blocks[{index}]");
                div.block id={ "block-" (index) } {
                    a href={ (form.editor.page.clone().with("block", &index.to_string())) "#block-" (index) }
                        aria-current=[(index == open_index(form)).then_some("true")]
                    {
                        b { (kind(block)) } " "
                        bdi.excerpt { (excerpt(&block["languages"][language]).or(excerpt(block)).unwrap_or_default()) }
                        @if form.editor.check.at(&form.file, &at).any(|finding| finding.is_problem) {
                            span.pill.bad { "Problem" }
                        }
                        @if !language.is_empty() && translations::needs_check(block, language) {
                            span.pill.wait { "To check" }
                        }
                    }
                    @if index == open_index(form) {
                        div.fields {
                            @if language.is_empty() {
                                (content(form, &at, block)) (tools(form, index))
                            } @else {
                                (translation(form, &at, block, language))
                            }
                            @for finding in form.editor.check.at(&form.file, &at).filter(|finding| finding.path == at) {
                                p class={ "finding " (finding.tone()) } { (prose(&finding.message)) }
                            }
                        }
                    }
                }
            } }
            @if language.is_empty() { (form.menu("Add a block", kinds().map(|(label, block)| (label, EditorCommand::InsertBlock(next, form.editor.draft.defaults.block(block)))))) }
            (of_brand("Footer", "Postal address and unsubscribe link"))
        }
    }
}

/// Turns the text of a template and of its translations into one block.
pub(super) fn from_text(template: &str) -> Result<String, NotEditableError> {
    let tree = edit::get(template, &path("")).unwrap_or_default();
    let words =
        |content: &Value| json!({"text": content["text"].as_str().unwrap_or_default().replace(UNSUBSCRIBE, "").trim()});
    let mut block = words(&tree);
    let mut template = edit::remove(template, &path("text"))?;
    for (language, translation) in tree["languages"].as_object().into_iter().flatten() {
        block["languages"][language] = words(translation);
        template = edit::remove(&template, &path("languages").field(language).field("text"))?;
    }
    edit::set(&template, &path("blocks"), &json!([block]))
}

pub(super) fn move_block(template: &str, from: usize, to: usize) -> Result<String, NotEditableError> {
    let block = edit::get(template, &path("blocks").item(from)).unwrap_or_default();
    edit::insert(&edit::remove(template, &path("blocks").item(from))?, &path("blocks").item(to), &block)
}

/// The template with a placeholder for each unfinished block, so that it has a preview.
pub(super) fn with_placeholders(template: &str) -> String {
    let Some(mut tree) = edit::get(template, &path("")).filter(|tree| tree["blocks"].is_array()) else {
        return template.to_owned();
    };
    let is_complete = |block: &Value| {
        serde_json::from_value::<EmailBlock>(block.clone()).is_ok_and(|block| block.problems().is_empty())
    };
    for block in tree["blocks"].as_array_mut().into_iter().flatten() {
        if !is_complete(block) && block["button"].is_string() {
            block["link"] = "https://link.invalid".into();
        }
        if !is_complete(block) {
            *block = json!({"text": format!("*{}: not finished*", kind(block))});
        }
    }
    if tree["subject"].is_null() {
        tree["subject"] = "No subject".into();
    }
    tree.to_string()
}

/// Names the chosen products that their catalog lacks.
pub(super) fn missing_products(template: &Value, preview: &pb::TemplatePreview) -> Html {
    let variables = object(preview.vars.as_ref(), "");
    let mut missing = Vec::new();
    for (index, block) in template["blocks"].as_array().into_iter().flatten().enumerate() {
        let Some(Value::Array(found)) = variables.get(&products_variable(index)) else { continue };
        let chosen = block["products"]["items"].as_array().into_iter().flatten().filter_map(Value::as_str);
        missing.extend(chosen.filter(|id| found.iter().all(|item| item["id"] != *id)));
    }
    html! { @if !missing.is_empty() { p.finding.wait { "Not in the catalog, and left out: " bdi { (missing.join(", ")) } } } }
}

/// The label and the empty form of each kind of block.
fn kinds() -> [(&'static str, Value); 10] {
    [
        ("Heading", json!({"heading": ""})),
        ("Text", json!({"text": ""})),
        ("Image", json!({"image": ""})),
        ("Button", json!({"button": ""})),
        ("Image beside text", json!({"image": "", "text": ""})),
        ("Products", json!({"products": {"catalog": ""}})),
        ("Cart", json!({"cart": {}})),
        ("Single-use code", json!({"code": ""})),
        ("Divider", json!({"divider": true})),
        ("Custom MJML", json!({"mjml": ""})),
    ]
}

fn kind(block: &Value) -> &'static str {
    let is_match = |empty: &Value| empty.as_object().into_iter().flatten().all(|(field, _)| block.get(field).is_some());
    kinds().into_iter().rfind(|(_, empty)| is_match(empty)).map_or("Block", |(label, _)| label)
}

fn excerpt(block: &Value) -> Option<&str> {
    EmailBlock::TRANSLATABLE_FIELDS
        .iter()
        .find_map(|field| block[field].as_str())
        .or(block["products"]["recommender"].as_str())
        .or(block["products"]["catalog"].as_str())
        .or(block["code"].as_str())
}

fn content(form: &DocumentForm<'_>, block_path: &str, block: &Value) -> Html {
    let at = |field: &str| format!("{block_path}.{field}");
    let has = |field: &str| block.get(field).is_some();
    html! {
        @if has("image") { (form.image(FieldCodec::Required, &at("image"), "URL of the image")) }
        (text_inputs(form, block_path, block, FieldCodec::Required))
        @if has("button") { (form.text(FieldCodec::Optional, &at("link"), "Link")) }
        @if has("image") { (form.text(FieldCodec::Optional, &at("link"), "Link (optional)")) }
        @if has("products") { (products(form, &at("products"))) }
        @if has("cart") {
            p.hint { "The items of the event that started the journey. To see some, preview as a customer who has had that event." }
            div.row {
                (form.name(FieldCodec::Optional, &at("cart.items"), "Property with the items, if not “products”", "properties"))
                (form.text(FieldCodec::Optional, &at("cart.currency"), "Currency"))
            }
        }
        @if has("code") {
            (form.name(FieldCodec::Required, &at("code"), "Pool", "pools"))
            p.hint {
                "Each recipient gets one of your " a href=(PageUrl::new("codes")) target="_blank" { "uploaded codes" }
                ", and a reminder repeats it. Previews and tests show a sample."
            }
        }
        @if has("mjml") { (form.text_area(FieldCodec::Required, &at("mjml"), "MJML")) }
        details.more {
            summary { (if has("if") { "Shown to some customers" } else { "Shown to everyone" }) }
            (form.field(FieldCodec::Condition, &at("if"), "Show only if this trait", |inputs| html! {
                (inputs.text(0, "Trait", Some("traits"))) (inputs.select(1, "Comparison", &OPERATORS)) (inputs.text(2, "Value", None))
            }))
        }
    }
}

/// Renders the inputs for the text fields of the block at the given document path.
fn text_inputs(form: &DocumentForm<'_>, block_path: &str, block: &Value, codec: FieldCodec) -> Html {
    let at = |field: &str| format!("{block_path}.{field}");
    let has = |field: &str| block.get(field).is_some();
    html! {
        @if has("heading") { (form.text(codec, &at("heading"), "Heading")) }
        @if has("image") { (form.text(FieldCodec::Optional, &at("description"), "Description")) }
        @if has("button") { (form.text(codec, &at("button"), "Label")) }
        @if has("text") { (form.text_area(codec, &at("text"), "Text")) }
        div.acts {
            @if has("text") && form.editor.may_edit {
                span.switch.scripted {
                    @for (label, before, after) in FORMATS {
                        button type="button" data-insert=(before) data-after=(after) { (label) }
                    }
                }
            }
            @if has("text") || has("heading") { (template::values(form)) }
        }
    }
}

fn translation(form: &DocumentForm<'_>, block_path: &str, block: &Value, language: &str) -> Html {
    let at = format!("{block_path}.languages.{language}");
    html! {
        @for original in EmailBlock::TRANSLATABLE_FIELDS.iter().filter_map(|field| block[field].as_str()) {
            p.hint.typed { "Original: " bdi { (original) } }
        }
        (text_inputs(form, &at, block, FieldCodec::Optional))
        @if block["languages"][language]["to_check"] == true {
            p { (form.button(&EditorCommand::Remove(format!("{at}.to_check")), "It is still right")) }
        }
    }
}

fn products(form: &DocumentForm<'_>, block_path: &str) -> Html {
    let at = |field: &str| format!("{block_path}.{field}");
    let has = |field: &str| form.get(&at(field)).is_some();
    let chosen = ["recommender", "recent"].into_iter().find(|field| has(field)).unwrap_or("catalog");
    let catalog = form.get(&at("catalog")).cloned().unwrap_or_else(|| "".into());
    let sources = [
        ("Products that I choose", "catalog", json!({"catalog": catalog})),
        ("Recently viewed", "recent", json!({"catalog": catalog, "recent": recently_viewed(form)})),
        ("Recommended", "recommender", json!({"recommender": ""})),
    ];
    let choose = |source: Value| {
        let source = form.editor.draft.defaults.block(json!({"products": source}))["products"].take();
        EditorCommand::Set(block_path.to_owned(), source)
    };
    html! {
        p { (form.switch(sources.map(|(label, field, source)| (label, field == chosen, choose(source))))) }
        div.row {
            @if has("recommender") {
                (form.reference(FieldCodec::Required, &at("recommender"), "Recommender", "Recommender"))
                (form.text(FieldCodec::Number, &at("count"), "How many"))
            } @else if has("recent") {
                (form.reference(FieldCodec::Required, &at("catalog"), "Catalog", "Catalog"))
                (form.text(FieldCodec::Number, &at("count"), "How many"))
            } @else {
                (form.reference(FieldCodec::Required, &at("catalog"), "Catalog", "Catalog"))
                (form.text(FieldCodec::List, &at("items"), "Ids, with commas"))
            }
            (form.text(FieldCodec::Optional, &at("currency"), "Currency"))
        }
        @if has("recent") { (recent(form, &at("recent"))) }
        @if form.editor.draft.ids("Catalog").is_empty() {
            p.hint {
                "There is no catalog yet, which your developers upload with " code { "baton catalog upload" }
                ". Until then, show a product with an “Image beside text” block."
            }
        }
    }
}

/// The usual names of shops' events, with the company's own order event.
fn recently_viewed(form: &DocumentForm<'_>) -> Value {
    let order = form.editor.draft.defaults.revenue["event"].as_str().unwrap_or("Order Completed");
    json!({
        "event": "Product Viewed",
        "items": "event.properties.product_id",
        "within": "30d",
        "except": {"event": order, "items": "event.properties.products.product_id"},
    })
}

fn recent(form: &DocumentForm<'_>, recent_path: &str) -> Html {
    let at = |field: &str| format!("{recent_path}.{field}");
    html! {
        div.row {
            (form.name(FieldCodec::Required, &at("event"), "Event of a view", "events"))
            (form.name(FieldCodec::PropertyPath, &at("items"), "Property with the product’s id", "properties"))
            (form.duration(&at("within"), "In the last"))
        }
        @if form.get(&at("except")).is_some() {
            div.row {
                (form.name(FieldCodec::Required, &at("except.event"), "Without products of a later", "events"))
                (form.name(FieldCodec::PropertyPath, &at("except.items"), "Property with their ids", "properties"))
            }
            p { (form.button(&EditorCommand::Remove(at("except")), "Also show bought products")) }
        } @else {
            p { (form.button(&EditorCommand::Set(at("except"), recently_viewed(form)["except"].take()), "Leave out bought products")) }
        }
        (form.text(FieldCodec::List, &at("fallback"), "If there are none, these ids"))
        (form.unshown_fields(recent_path, "event items within except fallback"))
    }
}

fn tools(form: &DocumentForm<'_>, index: usize) -> Html {
    html! {
        div.acts {
            @if index > 0 { (form.button(&EditorCommand::MoveBlock(index, index - 1), "Move up")) }
            @if index + 1 < form.count("blocks") { (form.button(&EditorCommand::MoveBlock(index, index + 1), "Move down")) }
            (form.button(&EditorCommand::CopyBlock(index), "Duplicate"))
            @if form.count("blocks") > 1 { (form.button(&EditorCommand::Remove(format!("blocks[{index}]")), "Remove")) }
        }
    }
}
