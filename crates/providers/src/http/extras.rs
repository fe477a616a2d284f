//! The copies, custom headers and attachments of an email in the request of a recipe.

use baton_model::value::{Fields, Value};
use baton_ports::channel::{EmailAttachment, EmailExtras};
use baton_provider_recipe::Recipe;
use lettre::message::header::{HeaderName, HeaderValue, Headers};
use reqwest::Request;
use reqwest::header::CONTENT_TYPE;
use ring::rand::{SystemRandom, generate};

use crate::payload::{attachment, content_type};

/// The fields of the variable `extras`. Fails if the recipe would leave a part of the email out.
pub(super) fn variable(
    EmailExtras { cc, bcc, headers, attachments }: &EmailExtras,
    recipe: &Recipe,
) -> Result<Fields, String> {
    let mut fields = Fields::new();
    for (name, addresses) in [("cc", cc), ("bcc", bcc)].into_iter().filter(|(_, addresses)| !addresses.is_empty()) {
        fields.insert(name.to_owned(), Value::List(addresses.iter().map(|address| address.as_str().into()).collect()));
        fields.insert(format!("{name}_line"), Value::String(addresses.join(", ")));
    }
    if !headers.is_empty() {
        let headers = headers.iter().map(|(name, value)| (name.clone(), Value::String(encode_header_value(value))));
        fields.insert("headers".to_owned(), Value::Map(headers.collect()));
    }
    if !attachments.is_empty() && recipe.file_field.is_none() {
        fields.insert("attachments".to_owned(), Value::List(attachments.iter().map(attachment).collect()));
    }
    let is_sent = |name: &str| recipe.sends_extra(name) || recipe.sends_extra(&format!("{name}_line"));
    if let Some(name) = fields.keys().find(|name| !is_sent(name.trim_end_matches("_line"))) {
        return Err(format!("the provider's recipe does not support `{name}`: add `extras.{name}` to its request"));
    }
    Ok(fields)
}

/// Turns the form of a request into a multipart form with files (RFC 7578), whose names are plain UTF-8.
pub(super) fn add_files(request: &mut Request, field: &str, files: &[EmailAttachment]) -> Option<()> {
    let boundary = u128::from_be_bytes(generate(&SystemRandom::new()).ok()?.expose());
    let mut body = Vec::new();
    let mut add = |name: &str, more: &str, content: &[u8]| {
        body.extend(format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n").bytes());
        body.extend_from_slice(content);
        body.extend(b"\r\n");
    };
    for (name, value) in form_urlencoded::parse(request.body()?.as_bytes()?) {
        add(&name, "", value.as_bytes());
    }
    for file in files {
        add(field, &format!("; filename=\"{}\"\r\nContent-Type: {}", file.name, content_type(file)), &file.content);
    }
    body.extend(format!("--{boundary}--\r\n").bytes());
    request.headers_mut().insert(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}").parse().ok()?);
    *request.body_mut() = Some(body.into());
    Some(())
}

/// A header's value on one line, encoded according to RFC 2047.
fn encode_header_value(value: &str) -> String {
    let mut headers = Headers::new();
    headers.insert_raw(HeaderValue::new(HeaderName::new_from_ascii_str("X"), value.to_owned()));
    headers.to_string()["X:".len()..].replace("\r\n", "").trim_start().to_owned()
}
