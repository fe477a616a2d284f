//! The forms of the brand, topics, purposes, channels, policies and revenue.

use maud::{Html, html};
use serde_json::json;

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::form::DocumentForm;
use super::{preview, template};
use crate::components::time_zones::zone_link;

/// Renders the form for a kind of document. Returns `None` for a kind that has no form.
pub(super) fn show(kind: &str, form: &DocumentForm<'_>) -> Option<Html> {
    let fields = match kind {
        "Brand" => brand(form),
        "Topic" => topic(form),
        "Purpose" => purpose(form),
        "Channel" => channel(form),
        "Policy" => policy(form),
        "Revenue" => revenue(form),
        _ => return None,
    };
    let draft = (!form.editor.check.has_problems()).then_some(&form.editor.draft.stored);
    Some(
        html! { div.halves { div { section.sheet.fields { (fields) } } div { @if kind == "Brand" { (preview::for_brand(draft)) } } } },
    )
}

fn brand(form: &DocumentForm<'_>) -> Html {
    // A colour picker cannot be empty.
    let colour =
        |at, label| {
            form.field(FieldCodec::Optional, at, label, |inputs| html! {
        input type=[(inputs.parts[0].len() == 7).then_some("color")] name=(inputs.name) value=(inputs.parts[0])
            placeholder="#2c5a41" aria-label=(label) disabled[inputs.is_disabled];
    })
        };
    html! {
        (form.text(FieldCodec::Required, "name", "Company name"))
        div.row {
            (form.text(FieldCodec::Optional, "sender_name", "Sender’s name"))
            (form.text(FieldCodec::Optional, "sender_address", "Sender’s address"))
        }
        (form.image(FieldCodec::Optional, "logo", "URL of the logo"))
        div.row {
            (colour("colour", "Buttons and headings"))
            (colour("background", "Background"))
            (form.select(FieldCodec::Optional, "typeface", "Typeface of headings", &[("", "Sans serif"), ("serif", "Serif")]))
        }
        p.hint { "Buttons have exactly this colour. Headings and links are dark grey if it is too light to read." }
        (form.text(FieldCodec::Optional, "address", "Postal address"))
        div.row {
            (form.text(FieldCodec::Optional, "imprint_url", "Link to the legal notice"))
            (form.text(FieldCodec::Optional, "privacy_url", "Link to the privacy policy"))
        }
        (form.select(FieldCodec::Optional, "language", "Default language", &[("", "English"), ("de", "German"), ("fr", "French"), ("es", "Spanish")]))
        h2 { "Defaults" }
        div { span.hint { "What new emails track" } (template::tracking(form, "track_new_emails")) }
        p { "Time zone of customers without one: " (zone_link(&form.editor.draft.defaults.zone)) }
        (form.unshown_fields("", "kind id name track_new_emails sender_name sender_address logo colour background typeface address imprint_url privacy_url language"))
    }
}

fn topic(form: &DocumentForm<'_>) -> Html {
    let defaults = [("unsubscribed", "Only those who subscribe"), ("subscribed", "Everyone, until they unsubscribe")];
    html! {
        (form.text(FieldCodec::Optional, "name", "Name"))
        (form.text(FieldCodec::Optional, "description", "Description"))
        (form.select(FieldCodec::Required, "default", "Who gets it", &defaults))
        (form.text(FieldCodec::List, "channels", "Only on these channels"))
        (form.select(FieldCodec::Flag, "hidden", "On the preference page", &[("", "Listed"), ("true", "Hidden")]))
        (form.unshown_fields("", "kind id name description default channels hidden"))
    }
}

fn purpose(form: &DocumentForm<'_>) -> Html {
    let bases = [("consent", "Consent"), ("legitimate_interest", "Legitimate interest"), ("contract", "Contract")];
    html! {
        (form.select(FieldCodec::Required, "legal_basis", "Legal basis", &bases))
        p.hint { "This is for your records. Marketing always needs a recorded consent to its purpose." }
    }
}

fn channel(form: &DocumentForm<'_>) -> Html {
    let types = [
        ("email", "Email"),
        ("sms", "SMS"),
        ("whatsapp", "WhatsApp"),
        ("push", "Push"),
        ("chat", "Chat"),
        ("inbox", "In-app inbox"),
        ("voice", "Voice"),
        ("webhook", "Webhook"),
    ];
    html! {
        (form.select(FieldCodec::Required, "type", "Type", &types))
        div {
            @if form.tree["type"] == "chat" || form.get("trait").is_some() {
                (form.name(FieldCodec::Optional, "trait", "Trait with the chat id", "traits"))
            }
        }
        (form.text(FieldCodec::List, "providers", "Providers, if not those of the configuration"))
        div.row {
            (form.text(FieldCodec::Number, "cost", "Cost"))
            (form.select(FieldCodec::Optional, "cost_per", "For each", &[("", "Message, or part of an SMS"), ("message", "Message, however long")]))
        }
        (form.unshown_fields("", "kind id type trait providers cost cost_per"))
    }
}

fn policy(form: &DocumentForm<'_>) -> Html {
    let checks = [
        ("Frequency cap", json!({"frequency_cap": {"scope": "global", "limit": 3, "window": "rolling 7d"}})),
        ("Quiet hours", json!({"quiet_hours": {"from": "21:00", "to": "08:00"}})),
        ("Wait for important messages", json!({"look_ahead": {"within": "3h"}})),
    ];
    html! {
        div.row {
            (form.select(FieldCodec::Optional, "applies_to", "Applies to", &[("all", "All campaigns"), ("", "Campaigns that name it")]))
            (form.select(FieldCodec::Optional, "for.segment", "Customers", &form.options("Segment", "All customers")))
        }
        @for at in (0..form.count("checks")).map(|index| format!("checks[{index}]")) {
            div.condition.fields { (check(form, &at)) div.tools { (form.remove(&at, "Remove this limit")) } }
        }
        (form.menu("+ Limit", checks.map(|(label, check)| (label, EditorCommand::Append("checks".to_owned(), check)))))
        (form.unshown_fields("", "kind id applies_to for checks"))
    }
}

fn check(form: &DocumentForm<'_>, at: &str) -> Html {
    let cap = format!("{at}.frequency_cap");
    let hours = format!("{at}.quiet_hours");
    let ahead = format!("{at}.look_ahead");
    let windows = [
        ("calendar day", "A calendar day"),
        ("calendar week", "A calendar week"),
        ("calendar month", "A calendar month"),
        ("rolling 24h", "Any 24 hours"),
        ("rolling 7d", "Any 7 days"),
        ("rolling 30d", "Any 30 days"),
    ];
    html! {
        @if form.get(&cap).is_some() {
            h2 { "Frequency cap" }
            div.row {
                (form.text(FieldCodec::Number, &format!("{cap}.limit"), "Most marketing messages"))
                (form.select(FieldCodec::Required, &format!("{cap}.window"), "Within", &windows))
                (form.select(
                    FieldCodec::Required,
                    &format!("{cap}.scope"),
                    "Counted",
                    &[("global", "All together"), ("channel", "For each channel")],
                ))
            }
            (form.unshown_fields(&cap, "limit window scope"))
        } @else if form.get(&hours).is_some() {
            h2 { "Quiet hours, in the customer’s time zone" }
            div.row {
                (form.text(FieldCodec::Required, &format!("{hours}.from"), "From"))
                (form.text(FieldCodec::Required, &format!("{hours}.to"), "Until"))
                (form.text(FieldCodec::List, &format!("{hours}.channels"), "Only on these channels"))
            }
            (form.unshown_fields(&hours, "from to channels"))
        } @else if form.get(&ahead).is_some() {
            h2 { "Wait for important messages" }
            div.row {
                (form.duration(&format!("{ahead}.within"), "If one is due within"))
                (form.text(FieldCodec::List, &format!("{ahead}.channels"), "Only these channels wait"))
                (form.text(FieldCodec::List, &format!("{ahead}.before"), "Only for these channels"))
            }
            p.hint {
                "A message waits only for a campaign with a higher priority. All campaigns begin with 50, so raise it \
                 in the settings of the important ones."
            }
            (form.unshown_fields(&ahead, "within channels before"))
        } @else {
            (form.only_yaml(at))
        }
    }
}

fn revenue(form: &DocumentForm<'_>) -> Html {
    html! {
        h2 { "Orders" }
        div.row {
            (form.name(FieldCodec::Required, "event", "Order event", "events"))
            (form.name(FieldCodec::PropertyName, "value", "Property with the amount", "properties"))
            (form.name(FieldCodec::PropertyName, "key", "Property with the order id", "properties"))
        }
        div.row {
            (form.text(FieldCodec::Required, "currency", "Currency, such as EUR"))
            (form.text(FieldCodec::Percent, "margin", "Margin, in %"))
            (form.duration("grace", "Wait for late orders"))
        }
        h2 { "Refunds" }
        div.row {
            (form.name(FieldCodec::Optional, "refund.event", "Refund event", "events"))
            (form.name(FieldCodec::PropertyName, "refund.value", "Property with the refund", "properties"))
            (form.name(FieldCodec::PropertyName, "refund.key", "Property with the refunded order’s id", "properties"))
            (form.duration("refund.within", "Return period"))
        }
        (form.unshown_fields("", "kind id event value key currency margin grace refund"))
    }
}
