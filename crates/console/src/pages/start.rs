//! The first steps, from an empty cluster to a newsletter. Their progress is derived from the data.

mod defaults;
pub(crate) mod save;

use std::time::Duration;

use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use maud::{Html, html};
use serde_json::Value;

use super::{ConsolePage, NavSection, images};
use crate::actions::FormAction;
use crate::api::with_timeout;
use crate::components::forms::PageContext;
use crate::editor::{preview, starters};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::HttpCaller;

/// The cookie that hides the steps.
const HIDDEN_COOKIE: &str = "baton-first-steps";
const HIDDEN_FOR: SignedDuration = SignedDuration::from_hours(365 * 24);

/// If the statistics take longer, the overview is the home page.
const WAIT_MAX: Duration = Duration::from_secs(3);

pub(crate) async fn is_home(caller: &HttpCaller) -> bool {
    let Ok(visitor) = caller.admit() else { return false };
    visitor.may_call(FormAction::SetUp.method())
        && caller.open_cookie(HIDDEN_COOKIE, HIDDEN_COOKIE).is_none()
        && visitor
            .api
            .stats(with_timeout(WAIT_MAX, pb::StatsRequest::default()))
            .await
            .is_ok_and(|stats| !has_sent(&stats))
}

pub(crate) fn hide(caller: &HttpCaller) -> Response {
    let cookie =
        caller.seal_cookie(HIDDEN_COOKIE, HIDDEN_COOKIE, "hidden", HIDDEN_FOR).map(|cookie| [(SET_COOKIE, cookie)]);
    (cookie, Redirect::to(&PageUrl::new("overview").to_string())).into_response()
}

pub(super) fn has_sent(stats: &pb::StatsResponse) -> bool {
    stats.rows.iter().any(|row| row.sent > 0)
}

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let version = api.version().await?.to_string();
    let stats = api.stats(pb::StatsRequest::default()).await?;
    let delivery = api.messages().list_providers(pb::ListProvidersRequest::default()).await?.into_inner();
    let topic = api.document_json("Topic", save::TOPIC).await.unwrap_or_default();
    let brand = api.document_json("Brand", "default").await.unwrap_or_default();
    let settings = api.cluster().get_settings(admin::GetSettingsRequest {}).await?.into_inner();
    let form = |step, inputs: Html| {
        let inputs = html! { div.fields { (inputs) p { button.primary { "Save and continue" } } } };
        context.form(FormAction::SetUp, &[("step", step), ("version", &version)], &inputs)
    };
    let import = html! { a.button.primary href=(PageUrl::new("import")) { "Choose a file" } };
    let steps = [
        ("Name your list", "By email, only for people who have agreed", !topic.is_null(), form("list", list(&topic))),
        (
            "Say who it is from",
            "The name and the address that readers see",
            brand["sender_address"].is_string(),
            form("sender", sender(&brand)),
        ),
        (
            "Add your brand",
            "Emails and the unsubscribe page get this look",
            brand["address"].is_string(),
            form("brand", appearance(&brand)),
        ),
        (
            "Choose your defaults",
            "Your time zone, what new emails track, and what counts as revenue",
            brand.get(defaults::TRACKING).is_some(),
            form("defaults", defaults::inputs(context.visitor, &brand, &settings).await?),
        ),
        (
            "Import your subscribers",
            "From a CSV or Excel file, with those who have unsubscribed",
            stats.customers > 0,
            import,
        ),
        (
            "Write it, test it, send it",
            "Start from a layout in your colours",
            has_sent(&stats),
            starters::form(context, "Broadcast", "One story", &[]),
        ),
    ];
    let is_next = |(title, _, is_done, _): &(&str, _, bool, _)| match context.page.get("step") {
        "" => !is_done,
        wanted => title.ends_with(wanted),
    };
    let next = steps.iter().position(is_next);
    let starter = |name| PageUrl::new("new").with("kind", "Journey").with("starter", name);
    let body = html! {
        (notes(&delivery))
        (context.unless_allowed(FormAction::SetUp, "You need the author role for these steps."))
        div.with-side {
            div { section.sheet aria-label="Steps" { @for (index, (title, hint, is_done, content)) in steps.iter().enumerate() {
                details.task name="task" open[next == Some(index)] {
                    summary {
                        span.pill.now[next == Some(index)] { (index + 1) }
                        span { b { (title) } span.hint { (hint) } }
                        @if *is_done { span.pill.good { "Done" } }
                    }
                    div { (content) }
                }
            } } }
            aside aria-label="Preview and next steps" {
                (preview::for_brand(None))
                section.sheet.fields {
                    h2 { "After that" }
                    p.hint {
                        "A subscriber who opens an account in your shop becomes one customer with it, once the shop "
                        "has verified their address."
                    }
                    a href=(starter("Sign-up form")) { "Add a sign-up form" }
                    a href=(starter("Welcome")) { "Welcome new subscribers" }
                    a href=(PageUrl::new("new").with("kind", "Policy")) { "Limit when and how often you send" }
                }
            }
        }
    };
    let actions = html! { form method="post" action=(PageUrl::new("hide")) { button { "Hide these steps" } } };
    Ok(ConsolePage { actions, ..ConsolePage::new(NavSection::Overview, "Send your first newsletter", body) })
}

fn notes(delivery: &pb::ListProvidersResponse) -> Html {
    let provider =
        delivery.providers.iter().find(|provider| provider.channels.iter().any(|channel| channel == save::CHANNEL));
    html! {
        @if provider.is_none_or(|provider| provider.is_file) {
            p.note.wait {
                @if provider.is_some() {
                    b { "Practice mode: no email leaves this machine. " }
                    "You can read what Baton would send under " a href=(PageUrl::new("messages")) { "Messages" } ". "
                }
                "To send email, your operator connects a provider in the " code { "delivery" } " section of the configuration."
            }
        }
        @if delivery.public_url.is_empty() {
            p.note.wait { "Unsubscribe links, images and forms need " code { "public.url" } " in the configuration. Ask your operator." }
        }
    }
}

fn list(topic: &Value) -> Html {
    html! {
        div.row {
            label { "Name of the list" input name="name" value=[topic["name"].as_str()] required maxlength="100"; }
            label { "Description" input name="description" value=[topic["description"].as_str()] maxlength="500"; }
        }
        p.hint { "Readers see both when they sign up or unsubscribe." }
    }
}

fn sender(brand: &Value) -> Html {
    let name = brand["sender_name"].as_str().or(brand["name"].as_str());
    html! {
        div.row {
            label { "Sender’s name" input name="sender_name" value=[name] required maxlength="100"; }
            label {
                "Sender’s address"
                input type="email" name="sender_address" pattern=r".+@.+\..+" value=[brand["sender_address"].as_str()]
                    required;
            }
        }
        p.hint { "Your provider must allow this address." }
    }
}

fn appearance(brand: &Value) -> Html {
    let usual = baton_model::brand::Brand::default().palette();
    html! {
        label { "Company name" input name="name" value=[brand["name"].as_str()] required maxlength="100"; }
        (images::chooser(&html! { label { "URL of the logo" input type="url" name="logo" value=[brand["logo"].as_str()]; } }))
        div.row {
            label { "Buttons and headings" input type="color" name="colour" value=(brand["colour"].as_str().unwrap_or(&usual.button)); }
            label { "Background" input type="color" name="background" value=(brand["background"].as_str().unwrap_or(&usual.background)); }
            label { "Typeface of headings" select name="typeface" {
                option value="" { "Sans serif" }
                option value="serif" selected[brand["typeface"] == "serif"] { "Serif" }
            } }
        }
        label { "Postal address" input name="address" value=[brand["address"].as_str()] required maxlength="500"; }
    }
}
