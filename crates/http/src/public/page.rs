//! The frame of every page that recipients see, in the company's look and the recipient's language. There are no
//! scripts.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::header::{ACCEPT_LANGUAGE, CONTENT_SECURITY_POLICY, RETRY_AFTER};
use axum::http::request::Parts;
use axum::response::{self, IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::brand::{Brand, LANGUAGES, Palette, Text};
use baton_model::language::Language;
use baton_ports::preferences::{LinkRecipient, PreferencesError, TopicChoice};
use maud::{DOCTYPE, Html, html};
use sha2::{Digest, Sha256};

use super::{BUSY_RETRY_AFTER, POLICY, PagesState};

/// The languages of a browser that are considered. It lists them in order of preference.
const ACCEPTED_LANGUAGES_MAX: usize = 16;

/// Renders a page in the brand's look and the recipient's language.
pub(super) struct RecipientPage {
    pub(super) brand: Arc<Brand>,
    pub(super) language: Language,
    /// The URL names the language.
    is_language_explicit: bool,
    /// Other sites may show it in a frame.
    pub(super) is_embeddable: bool,
    masked_address: Option<String>,
    is_blocked: bool,
}

impl FromRequestParts<Arc<PagesState>> for RecipientPage {
    type Rejection = Infallible;

    async fn from_request_parts(request: &mut Parts, pages: &Arc<PagesState>) -> Result<Self, Infallible> {
        let brand = pages.preferences.brand();
        let spoken = |tag: &str| Language::from_locale(tag).filter(|language| brand.supports_language(language));
        let mut query = request.uri.query().unwrap_or_default().split('&');
        let chosen = query.find_map(|pair| spoken(pair.strip_prefix("lang=")?));
        let accepted = request.headers.get(ACCEPT_LANGUAGE).and_then(|list| list.to_str().ok()).unwrap_or_default();
        let accepted = accepted.split(',').take(ACCEPTED_LANGUAGES_MAX).find_map(spoken);
        let is_chosen = chosen.is_some();
        let language = chosen.or(accepted).or(brand.language.clone()).or(spoken(LANGUAGES[0]));
        Ok(Self {
            language: language.expect("English is built in"),
            brand,
            is_embeddable: false,
            is_language_explicit: is_chosen,
            masked_address: None,
            is_blocked: false,
        })
    }
}

impl RecipientPage {
    /// The page for a known recipient, whose language comes before their browser's.
    pub(super) fn for_recipient(self, recipient: &LinkRecipient) -> Self {
        let LinkRecipient { masked_address, language, is_blocked } = recipient.clone();
        let language = language.filter(|language| !self.is_language_explicit && self.brand.supports_language(language));
        Self { language: language.unwrap_or(self.language), masked_address, is_blocked, ..self }
    }

    pub(super) fn text(&self, text: Text) -> &str {
        self.brand.text(text, &self.language)
    }

    /// Returns a translated string with its placeholder replaced by `value`.
    pub(super) fn filled(&self, text: Text, value: &str) -> String {
        self.text(text).replace("{}", value)
    }

    /// The name and the description of a topic.
    pub(super) fn topic<'t>(&self, topic: &'t TopicChoice) -> (&'t str, &'t str) {
        topic.texts(Some(&self.language))
    }

    /// A page that asks for something.
    pub(super) fn show(&self, heading: &str, body: &Html) -> Response {
        self.frame(false, heading, body)
    }

    /// A page that says that something was done.
    pub(super) fn done(&self, heading: &str, body: &Html) -> Response {
        self.frame(true, heading, body)
    }

    pub(super) fn thanks(&self, text: Text) -> Response {
        self.done(self.text(Text::Thanks), &html! { p { (self.text(text)) } })
    }

    pub(super) fn notice(&self, status: StatusCode, heading: Text, text: Text) -> Response {
        (status, self.show(self.text(heading), &html! { p { (self.text(text)) } })).into_response()
    }

    pub(super) fn test_message_notice(&self) -> Response {
        self.notice(StatusCode::OK, Text::TestHeading, Text::TestExplained)
    }

    pub(super) fn error_response(&self, error: &PreferencesError) -> Response {
        match error {
            PreferencesError::InvalidLink => self.notice(StatusCode::NOT_FOUND, Text::Broken, Text::OpenAgain),
            PreferencesError::Unavailable { reason, after } => {
                tracing::warn!(reason, "could not serve a recipient's page; the customer was asked to try again");
                ([(RETRY_AFTER, after.as_secs().max(1))], self.busy()).into_response()
            }
        }
    }

    /// Responds with 503, after which email providers retry.
    pub(super) fn busy(&self) -> Response {
        let notice = self.notice(StatusCode::SERVICE_UNAVAILABLE, Text::Busy, Text::SafeToRepeat);
        ([(RETRY_AFTER, BUSY_RETRY_AFTER.as_secs())], notice).into_response()
    }

    fn frame(&self, is_done: bool, heading: &str, body: &Html) -> Response {
        let brand = &self.brand;
        let Palette { button, on_button, accent, accent_on_dark, background } = brand.palette();
        let style = format!(
            ":root {{ --button: {button}; --on-button: {on_button}; --accent: {accent}; \
             --accent-on-dark: {accent_on_dark}; --ground: {background}; }}\n{}",
            include_str!("page.css")
        );
        let page = html! {
            (DOCTYPE)
            html lang=(self.language) {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (heading) @if let Some(name) = &brand.name { " · " (name) } }
                    style { (Html::from_already_escaped(style.clone())) }
                }
                body {
                    @if let Some(name) = &brand.name {
                        header { @if let Some(logo) = &brand.logo { img src=(logo) alt=""; } (name) }
                    }
                    main dir="auto" {
                        h1.done[is_done] { (heading) }
                        @if let Some(address) = &self.masked_address { p.soft { (self.filled(Text::ForAddress, address)) } }
                        @if self.is_blocked { p role="status" { strong { (self.text(Text::Blocked)) } } }
                        (body)
                    }
                    (self.footer())
                }
            }
        };
        let hash = BASE64_STANDARD.encode(Sha256::digest(&style));
        let policy = if self.is_embeddable { POLICY.trim_end_matches("; frame-ancestors 'none'") } else { POLICY };
        let policy = format!("{policy}; style-src 'sha256-{hash}'; img-src 'self' https: data:");
        ([(CONTENT_SECURITY_POLICY, policy)], response::Html(page.into_string())).into_response()
    }

    fn footer(&self) -> Html {
        let brand = &self.brand;
        let name = |language: &Language| brand.text(Text::Language, language);
        let mut others: Vec<_> = brand.language.iter().cloned().chain(Language::new(LANGUAGES[0])).collect();
        others.retain(|other| self.language.nearest(|it| it == other).is_none());
        others.dedup_by_key(|other| name(other));
        html! {
            footer {
                @if let Some(address) = &brand.address { p { (address) } }
                @for (label, url) in &brand.links { a href=(url) { (self.text(*label)) } }
                @for other in &others { a href={ "?lang=" (other) } lang=(other) { (name(other)) } }
            }
        }
    }
}
