//! Where the sign-up form of a journey is, and how to embed it.

use baton_model::form_link::SIGN_UP_HONEYPOT;
use baton_ports::public_paths::SIGN_UP;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::api::ConsoleApi;

/// Renders the links to the form. Returns `None` if the journey has no form.
pub(super) async fn links(api: &ConsoleApi, journey: &pb::Journey) -> Option<Html> {
    if journey.category != "transactional" {
        return None;
    }
    let document = api.document_json("Journey", &journey.id).await.ok()?;
    let confirm = document["steps"]
        .as_array()?
        .iter()
        .map(|step| &step["message"]["confirm"])
        .find(|confirm| confirm["form"] == true)?;
    let public_url =
        api.messages().list_providers(pb::ListProvidersRequest::default()).await.ok()?.into_inner().public_url;
    let url = format!("{public_url}{SIGN_UP}{}", confirm["topic"].as_str()?);
    let embedded = html! {
        form method="post" action=(url) {
            @if confirm["ask_name"] == true { label { "First name " input name="first_name"; } " " }
            label { "Email address " input type="email" name="email" required; } " "
            input name=(SIGN_UP_HONEYPOT) hidden autocomplete="off";
            button { "Subscribe" }
        }
    };
    Some(html! {
        section #sign-up.sheet.fields {
            h2 { "Sign-up form" }
            @if public_url.is_empty() {
                p.note.wait { "The form needs " code { "public.url" } " in the configuration." }
            } @else {
                p { "Link to " a href=(url) { (url) } ", show that page in a frame, or paste this into your site:" }
                code { (embedded.into_string()) }
            }
        }
    })
}
