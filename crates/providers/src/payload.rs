//! The JSON representation of a message, for webhooks and the file sink.
//!
//! It identifies the send but not the attempt, so that all attempts have the same bytes: a receiver may compare the
//! bodies of requests with the same idempotency key.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::value::{Fields, Value};
use baton_ports::channel::{
    DeliveryAttempt, EmailAttachment, EmailExtras, HostedTemplate, RenderedMessage, ShortMessage,
};
use serde_json::{Value as Json, json};

/// `{send_id, customer_id, channel, message}`.
pub(crate) fn send(delivery: &DeliveryAttempt) -> Json {
    json!({
        "send_id": delivery.send_id.to_string(),
        "customer_id": delivery.customer_id.as_str(),
        "channel": delivery.channel.as_str(),
        "message": message(&delivery.message),
    })
}

/// Returns the content of a message as JSON.
pub(crate) fn message(message: &RenderedMessage) -> Json {
    match message {
        RenderedMessage::Email(email) => with_extras(
            &email.extras,
            json!({
                "from": email.from,
                "reply_to": email.reply_to,
                "to": email.to,
                "unsubscribe_url": email.unsubscribe,
                "subject": email.subject,
                "text": email.text,
                "html": email.html.as_ref().map(ToString::to_string),
            }),
        ),
        RenderedMessage::Note(ShortMessage { to, title, body, data, hosted_template: held }) => {
            let mut note = json!({"to": to, "title": title, "body": body, "data": fields(data)});
            if let Some(HostedTemplate { name, language, parameters, image, links }) = held {
                note["held"] = json!({"name": name, "language": language, "parameters": parameters});
                if let Some(url) = image {
                    note["held"]["image"] = json!(url);
                }
                if !links.is_empty() {
                    note["held"]["links"] =
                        links.iter().map(|(button, suffix)| json!({"button": button, "suffix": suffix})).collect();
                }
            }
            note
        }
        RenderedMessage::List(change) => {
            let members: Json = change
                .members
                .iter()
                .map(|(key, all)| json!({"key": key, "fields": fields(&with_values(all))}))
                .collect();
            json!({"list": change.list, "action": change.action(), "members": members})
        }
        RenderedMessage::Feed(notice) => serde_json::from_str(&notice.data_json).unwrap_or_default(),
        RenderedMessage::Request(request) => json!({
            "method": request.method,
            "url": request.url,
            "body": fields(&request.body),
        }),
    }
}

/// Adds copies, custom headers and attachments. An email without any gets no extra fields, for compatibility with
/// existing receivers.
fn with_extras(extras: &EmailExtras, mut email: Json) -> Json {
    if *extras != EmailExtras::default() {
        email["cc"] = json!(extras.cc);
        email["bcc"] = json!(extras.bcc);
        email["headers"] = extras.headers.iter().cloned().collect();
        email["attachments"] = extras.attachments.iter().map(|file| json(&attachment(file))).collect();
    }
    email
}

/// `{name, type, content_type, base64}`.
pub(crate) fn attachment(file: &EmailAttachment) -> Value {
    let fields = [
        ("name", file.name.clone()),
        ("type", media_type(file).to_owned()),
        ("content_type", content_type(file)),
        ("base64", BASE64_STANDARD.encode(&file.content)),
    ];
    Value::Map(fields.into_iter().map(|(name, text)| (name.to_owned(), Value::String(text))).collect())
}

/// Returns the media type with its parameters. An invitation must repeat its method there, and name its charset, or
/// mail programs do not offer to answer it (RFC 6047, section 2.4).
pub(crate) fn content_type(file: &EmailAttachment) -> String {
    let mut content_type = media_type(file).to_owned();
    if content_type == "text/calendar" {
        content_type += if str::from_utf8(&file.content).is_ok() { "; charset=utf-8" } else { "" };
        let mut lines =
            file.content.split(|byte| *byte == b'\n').map(|line| line.trim_ascii_end().to_ascii_uppercase());
        let method = lines.find_map(|line| String::from_utf8(line.strip_prefix(b"METHOD:")?.to_vec()).ok());
        let is_token = |name: &String| {
            (1..=64).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        content_type.extend(method.filter(is_token).map(|method| format!("; method={method}")));
    }
    content_type
}

/// Derives the media type from the file name, because some providers drop an email in which the two disagree.
fn media_type(file: &EmailAttachment) -> &'static str {
    mime_guess::from_path(&file.name).first_raw().unwrap_or("application/octet-stream")
}

pub(crate) fn fields(fields: &Fields) -> Json {
    fields.iter().map(|(name, value)| (name.clone(), json(value))).collect()
}

fn json(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(value) => json!(value),
        Value::Int(number) => json!(number),
        Value::Double(number) => json!(number),
        Value::String(text) => json!(text),
        Value::List(items) => items.iter().map(json).collect(),
        Value::Map(map) => fields(map),
    }
}

/// The fields of a list's member, without those that were cleared.
pub(crate) fn with_values(fields: &Fields) -> Fields {
    fields
        .iter()
        .filter(|(_, value)| **value != Value::Null)
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use baton_model::value::{Fields, Value};

    #[test]
    fn an_invitation_declares_its_charset_and_its_method() {
        for (name, content, expected) in [
            ("a.ics", "BEGIN:VCALENDAR\r\nmethod:Request\r\n", "text/calendar; charset=utf-8; method=REQUEST"),
            ("a.ics", "BEGIN:VCALENDAR\nMETHOD:A; name=b\n", "text/calendar; charset=utf-8"),
            ("a.txt", "METHOD:REQUEST", "text/plain"),
        ] {
            let file = super::EmailAttachment {
                provider: String::new(),
                url: String::new(),
                name: name.to_owned(),
                content: content.into(),
            };
            assert_eq!(super::content_type(&file), expected);
        }
    }

    #[test]
    fn a_whole_number_goes_out_with_the_same_digits() {
        for number in [0, -1, 9_007_199_254_740_993, 820_982_911_946_154_508, i64::MAX, i64::MIN] {
            let sent = super::fields(&Fields::from_iter([("id".to_owned(), Value::Int(number))]));
            assert_eq!(sent.to_string(), format!(r#"{{"id":{number}}}"#));
        }
    }
}
