//! Renders a recipe's request template for one message.

use std::borrow::Cow;

use baton_model::value::Value;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::expression::text;
use crate::template::{StringTemplate, ValueTemplate};

/// All characters except those without special meaning in a path or query (RFC 3986 §3.3).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b':');

/// A request before authentication. It does not implement `Debug`, because its content is sensitive.
#[derive(Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// Such as `POST`.
    pub method: &'static str,
    /// The target URL.
    pub url: String,
    /// The headers, with lower-case names.
    pub headers: Vec<(String, String)>,
    /// JSON, a form, or nothing.
    pub body: String,
}

/// The compiled template of a request.
#[derive(Debug, Clone)]
pub(crate) struct RequestTemplate {
    pub method: &'static str,
    pub url: StringTemplate,
    pub headers: Vec<(String, ValueTemplate)>,
    pub body: Option<(BodyEncoding, ValueTemplate)>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum BodyEncoding {
    Json,
    Form,
}

/// What a message lacks for a recipe's request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RenderRequestError {
    /// The URL cannot be built.
    #[error("a value in the URL is missing, or is `.` or `..`")]
    Url,
    /// The `when` of the body is false.
    #[error("the provider's recipe requires `{condition}`")]
    Requirement {
        /// The expression.
        condition: String,
    },
    /// The body would be empty.
    #[error("the request body is empty because none of its fields has a value")]
    EmptyBody,
}

impl RequestTemplate {
    /// Whether the URL, a header or the body mentions that variable.
    pub(crate) fn mentions(&self, variable: &str) -> bool {
        let mut shapes = self.headers.iter().map(|(_, shape)| shape).chain(self.body.iter().map(|(_, shape)| shape));
        self.url.mentions(variable) || shapes.any(|shape| shape.mentions(variable))
    }

    /// Builds the request.
    pub(crate) fn render(&self, values: &[&Value]) -> Result<HttpRequest, RenderRequestError> {
        let url = self.url.render(values, escape_for_url).ok_or(RenderRequestError::Url)?;
        let header = |(name, shape): &(String, ValueTemplate)| {
            Some((name.clone(), escape_for_header(&text(&shape.value(values)?))))
        };
        let mut headers: Vec<_> = self.headers.iter().filter_map(header).collect();
        let mut body = String::new();
        if let Some((encoding, shape)) = &self.body {
            if let ValueTemplate::Object { when: Some(when), .. } = shape
                && !when.is_true(values)
            {
                return Err(RenderRequestError::Requirement { condition: when.source().to_owned() });
            }
            let value = shape.value(values).ok_or(RenderRequestError::EmptyBody)?;
            let media_type;
            (media_type, body) = match encoding {
                BodyEncoding::Json => ("application/json", value.to_string()),
                BodyEncoding::Form => ("application/x-www-form-urlencoded", encode_form(&value)),
            };
            if !headers.iter().any(|(name, _)| name == "content-type") {
                headers.push(("content-type".to_owned(), media_type.to_owned()));
            }
        }
        Ok(HttpRequest { method: self.method, url, headers, body })
    }
}

/// Percent-encodes a value. Returns `None` for `.` and `..`, which change the path however they are escaped.
pub(crate) fn escape_for_url(text: &str) -> Option<Cow<'_, str>> {
    (!matches!(text, "." | "..")).then(|| utf8_percent_encode(text, ESCAPED).into())
}

/// Replaces control characters, because a line break would end the header.
fn escape_for_header(text: &str) -> String {
    text.replace(char::is_control, " ")
}

/// URL-encodes a form. A list becomes a repeated field.
fn encode_form(fields: &Value) -> String {
    let mut form = form_urlencoded::Serializer::new(String::new());
    if let Value::Map(fields) = fields {
        for (name, value) in fields.iter() {
            let values = if let Value::List(items) = value { items } else { std::slice::from_ref(value) };
            form.extend_pairs(values.iter().map(|value| (name, text(value))));
        }
    }
    form.finish()
}
