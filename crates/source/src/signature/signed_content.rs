//! Parses a signature scheme's `over`, the template of the signed content: `v0:{timestamp}:{body}`.

/// A literal or a placeholder in the template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SignedPart {
    Text(String),
    Body,
    Timestamp,
    Url,
    Header(String),
}

pub(super) fn parse(text: &str) -> Result<Vec<SignedPart>, String> {
    const PLACEHOLDERS: &str = "`{body}`, `{timestamp}`, `{url}` or `{headers.NAME}`";
    if text == "body" {
        return Ok(vec![SignedPart::Body]);
    }
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once('{') {
        let (placeholder, after) =
            opened.split_once('}').ok_or_else(|| format!("unclosed `{{`: expected {PLACEHOLDERS}"))?;
        pieces.push(SignedPart::Text(before.to_owned()));
        pieces.push(match (placeholder.trim(), placeholder.trim().strip_prefix("headers.")) {
            (_, Some(name)) => SignedPart::Header(header_name(name).map_err(|error| error.to_string())?),
            ("body", _) => SignedPart::Body,
            ("timestamp", _) => SignedPart::Timestamp,
            ("url", _) => SignedPart::Url,
            _ => return Err(format!("unknown placeholder `{{{placeholder}}}`: expected {PLACEHOLDERS}")),
        });
        rest = after;
    }
    pieces.push(SignedPart::Text(rest.to_owned()));
    if !pieces.contains(&SignedPart::Body) {
        let message =
            "`over` must contain `{body}`, or anyone could alter the body: use a value such as `'{timestamp}.{body}'`";
        return Err(message.to_owned());
    }
    Ok(pieces)
}

/// A text cannot be the name of an HTTP header.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid header name `{name}`: expected a name such as `X-Signature`")]
pub struct InvalidHeaderName {
    name: String,
}

/// Validates a header name, and converts it to lower case.
pub fn header_name(name: &str) -> Result<String, InvalidHeaderName> {
    let is_one = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_one { Ok(name.to_ascii_lowercase()) } else { Err(InvalidHeaderName { name: name.to_owned() }) }
}
