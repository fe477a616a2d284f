//! Computes the values of [`baton_provider_recipe::variables`] for a message, which a recipe's request template reads.

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::ids::SendId;
use baton_model::profile::Device;
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{
    DeliveryAttempt, EmailMessage, ExternalListChange, HostedTemplate, ProviderOutcome, RenderedMessage, ShortMessage,
};
use baton_provider_recipe::{AccountError, ProviderAccount, Recipe};
use bytes::Bytes;
use lettre::message::header::{self, Headers};
use lettre::message::{Mailbox, Mailboxes};
use ring::digest::{SHA256, digest};

use super::permanent_failure;
use crate::smtp::is_same_sender;

/// The length of each element of `ref_parts`. It is Postmark's limit for a value, the lowest known of any provider.
const PART_CHARS: usize = 80;

/// The token and callback URL with which a delivery report identifies its send.
pub(super) struct SendReference {
    pub text: String,
    pub callback: Option<String>,
}

/// Returns the variables that have a value. The error is the attempt's outcome.
pub(super) fn for_delivery(
    delivery: &DeliveryAttempt,
    account: &ProviderAccount,
    reference: Option<SendReference>,
) -> Result<Fields, ProviderOutcome> {
    let id = delivery.send_id.to_string();
    let category = match delivery.category {
        Category::Marketing => "marketing",
        Category::Service => "service",
        Category::Transactional => "transactional",
    };
    let mut all = VariablesBuilder::default();
    all.text("id", id).text("uuid", uuid(delivery.send_id)).text("category", category.to_owned());
    if let Some(deadline) = delivery.deadline {
        let seconds = deadline.duration_since(delivery.attempted_at).as_secs().max(0);
        all.value("deadline", deadline.as_second().into()).value("seconds_to_deadline", seconds.into());
    }
    if let Some(SendReference { text, callback }) = reference {
        let parts = text.as_bytes().chunks(PART_CHARS).map(|part| Value::from(&*String::from_utf8_lossy(part)));
        all.value("ref_parts", Value::List(parts.collect())).text("ref", text).text("callback", callback);
    }
    match (&delivery.message, account.recipe.channel) {
        (RenderedMessage::List(change), _) => all.add_list_change(change),
        _ if account.recipe.list.is_some() => {
            return Err(permanent_failure(
                "the provider's recipe sends no messages: name the provider in a `Sync` document".to_owned(),
            ));
        }
        (RenderedMessage::Email(email), ChannelKind::Email) => all.add_email(email, account)?,
        (RenderedMessage::Note(note), kind) if kind != ChannelKind::Email => {
            all.add_short_message(note, &account.recipe, delivery.device.as_ref())?;
            all.value("is_test_send", delivery.journey.is_none().into());
        }
        _ => {
            return Err(permanent_failure(format!(
                "the provider's recipe does not support the type of channel `{}`",
                delivery.channel
            )));
        }
    }
    Ok(all.0)
}

/// Checks that an account's sender is a valid mailbox.
pub(super) fn check_sender(from: &str) -> Result<(), AccountError> {
    let wrong = |_| {
        AccountError::new("from", format!("is `{from}`: expected an email address such as `Shop <hello@shop.example>`"))
    };
    from.parse::<Mailbox>().map(drop).map_err(wrong)
}

#[derive(Default)]
struct VariablesBuilder(Fields);

impl VariablesBuilder {
    fn add_email(&mut self, email: &EmailMessage, account: &ProviderAccount) -> Result<(), ProviderOutcome> {
        let EmailMessage { from, reply_to, to, unsubscribe, subject, text, html, extras } = email.clone();
        let extras = super::extras::variable(&extras, &account.recipe).map_err(permanent_failure)?;
        if !extras.is_empty() {
            self.value("extras", Value::Map(extras));
        }
        let mailbox = |field: &str, text: &str| {
            text.parse::<Mailbox>()
                .map_err(|_| permanent_failure(format!("{field} `{text}` is not a valid email address")))
        };
        // Parsed, so that a trait with a comma in it cannot address two recipients.
        let to = mailbox("to", &to)?.email.to_string();
        self.text("to_lowercase", to.to_lowercase()).text("to", to);
        if let Some(from) = from.as_deref().or_else(|| account.value("from")) {
            let from = mailbox("from", from)?;
            let default = account.value("from").and_then(|default| default.parse::<Mailbox>().ok());
            self.value(
                "from_is_default",
                default.is_some_and(|default| is_same_sender(&default.email, &from.email)).into(),
            );
            self.text("from", from.to_string()).text("from_address", from.email.to_string());
            self.text("from_name", from.name.clone()).text("from_ascii", encode_mailbox(from));
        }
        if let Some(reply_to) = reply_to {
            let reply_to = mailbox("reply_to", &reply_to)?;
            self.text("reply_to", reply_to.to_string()).text("reply_to_address", reply_to.email.to_string());
        }
        self.text("text_as_html", text.as_deref().map(as_html));
        let html = html.map(|html| html.to_string());
        self.text("subject", subject).text("text", text).text("html", html).text("unsubscribe_url", unsubscribe);
        Ok(())
    }

    fn add_short_message(
        &mut self,
        note: &ShortMessage,
        recipe: &Recipe,
        device: Option<&Device>,
    ) -> Result<(), ProviderOutcome> {
        let ShortMessage { mut to, title, body, data, hosted_template: held } = note.clone();
        let data: Fields = data.into_iter().filter(|(name, _)| !recipe.reserves(name)).collect();
        if matches!(recipe.channel, ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice) {
            let number = LookupAddress::new(AddressKind::Phone, &to);
            let number = number.ok_or_else(|| ProviderOutcome::InvalidAddress {
                reason: "the phone number has no digits".to_owned(),
            })?;
            // A customer's message has failed before it gets here, but a trial of the provider has not.
            if !to.contains('+') && !to.trim_start().starts_with("00") {
                return Err(permanent_failure("the phone number has no country code".to_owned()));
            }
            to = format!("+{}", number.as_str());
            self.text("to_digits", number.as_str().to_owned());
        }
        if recipe.channel == ChannelKind::Push {
            self.value("device", Value::Map(device_fields(&to, device)));
        }
        if let Some(HostedTemplate { name, language, parameters, image, links }) = held {
            let mut held = Self::default();
            if let Some(url) = image {
                held.text("image", url);
            }
            let link = |(button, suffix): (u32, String)| {
                let index = Value::Int(i64::from(button) - 1);
                Value::Map(
                    [("index".to_owned(), index), ("suffix".to_owned(), Value::String(suffix))].into_iter().collect(),
                )
            };
            held.value("links", Value::List(links.into_iter().map(link).collect()));
            held.text("name", name).text("language", language);
            let numbered =
                (1..).zip(&parameters).map(|(number, text): (u32, _)| (number.to_string(), text.as_str().into()));
            held.value("numbered", Value::Map(numbered.collect()));
            held.value("parameters", Value::List(parameters.into_iter().map(Value::String).collect()));
            self.value("held", Value::Map(held.0));
        }
        if !data.is_empty() {
            self.value("data_texts", Value::Map(stringify_values(&data)));
            self.value("data", Value::Map(data));
        }
        let is_gsm = body.chars().all(baton_model::sms::is_gsm);
        self.text("body_escaped", escape_xml(&body));
        self.value("is_gsm", is_gsm.into()).text("to", to).text("title", title).text("body", body);
        Ok(())
    }

    fn add_list_change(&mut self, change: &ExternalListChange) {
        let ExternalListChange { list, key, is_removal, members } = change;
        let member = |(key, fields): &(String, Fields)| {
            let filled = crate::payload::with_values(fields);
            let flat = fields.iter().map(|(name, value)| (name.clone(), Value::String(flattened(value)))).collect();
            let mut member = Self::default();
            for (name, mut properties) in [("properties", stringify_values(&filled)), ("flat_properties", flat)] {
                properties.insert(list.clone(), Value::String((!is_removal).to_string()));
                member.value(name, Value::Map(properties));
            }
            member.text("key", key.clone()).value("fields", Value::Map(filled));
            Value::Map(member.0)
        };
        let hash = |(text, _): &(String, Fields)| {
            let text = if key == "phone" { text.trim_start_matches('+') } else { text };
            Value::String(format!("{:x}", Bytes::from_owner(digest(&SHA256, text.as_bytes()))))
        };
        self.text("list", list.clone()).text("key_name", key.clone()).text("action", change.action().to_owned());
        self.value("members", Value::List(members.iter().map(member).collect()));
        self.value("sha256", Value::List(members.iter().map(hash).collect()));
    }

    /// Sets a string variable, unless the string is missing or empty.
    fn text(&mut self, name: &str, text: impl Into<Option<String>>) -> &mut Self {
        match text.into().filter(|text| !text.is_empty()) {
            Some(text) => self.value(name, Value::String(text)),
            None => self,
        }
    }

    fn value(&mut self, name: &str, value: Value) -> &mut Self {
        self.0.insert(name.to_owned(), value);
        self
    }
}

/// The send id with the version and variant bits of a random UUID (RFC 9562 §5.4), which strict providers check.
fn uuid(send: SendId) -> String {
    let id = SendId((send.0 & !(0xf << 76) & !(0b11 << 62)) | (4 << 76) | (0b10 << 62)).to_string();
    [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-")
}

/// Converts each value that is not a string to JSON.
fn stringify_values(fields: &Fields) -> Fields {
    let as_text = |value: &Value| value.as_str().map_or_else(|| Value::String(value.to_string()), Value::from);
    fields.iter().map(|(name, value)| (name.clone(), as_text(value))).collect()
}

/// A value as CRMs take it: an empty string clears a property, and semicolons separate the options of a multiple
/// choice.
fn flattened(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        // HubSpot would append to the stored options after a leading semicolon.
        Value::List(items) => {
            items.iter().map(flattened).collect::<Vec<_>>().join(";").trim_start_matches(';').to_owned()
        }
        other => other.to_string(),
    }
}

/// Text for XML 1.0, which cannot represent most control characters at all.
fn escape_xml(text: &str) -> String {
    let is_forbidden = |character| {
        matches!(
            character,
            '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}'
        )
    };
    text.replace(is_forbidden, " ").replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn as_html(text: &str) -> String {
    format!("<html><body>{}</body></html>", escape_xml(text).lines().collect::<Vec<_>>().join("<br>\n"))
}

/// Returns the variable `device`: `platform` and `seen_ms`, and for a browser also `endpoint` and `keys`.
fn device_fields(token: &str, device: Option<&Device>) -> Fields {
    let mut fields = VariablesBuilder(serde_json::from_str(token).unwrap_or_default());
    fields.text("platform", device.map(|device| device.kind.clone()));
    fields.value("seen_ms", device.map_or(0, |device| device.seen_at.as_millisecond()).into());
    fields.0
}

/// Encodes a mailbox in ASCII, as in an email header (RFC 2047).
fn encode_mailbox(mailbox: Mailbox) -> String {
    let mut headers = Headers::new();
    headers.set(header::From::from(Mailboxes::from(mailbox)));
    headers.to_string().trim_start_matches("From: ").replace("\r\n", "")
}
