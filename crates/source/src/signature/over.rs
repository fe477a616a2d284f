//! What is signed, as a text with places for parts of the request: `v0:{timestamp}:{body}`.

/// One part of what is signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece {
    Text(String),
    Body,
    Timestamp,
    Url,
    Header(String),
}

pub(super) fn parse(text: &str) -> Result<Vec<Piece>, String> {
    const PLACES: &str = "`{body}`, `{timestamp}`, `{url}` or `{headers.NAME}`";
    if text == "body" {
        return Ok(vec![Piece::Body]);
    }
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once('{') {
        let (place, after) = opened.split_once('}').ok_or_else(|| format!("unclosed `{{`: expected {PLACES}"))?;
        pieces.push(Piece::Text(before.to_owned()));
        pieces.push(match (place.trim(), place.trim().strip_prefix("headers.")) {
            (_, Some(name)) => Piece::Header(header_name(name)?),
            ("body", _) => Piece::Body,
            ("timestamp", _) => Piece::Timestamp,
            ("url", _) => Piece::Url,
            _ => return Err(format!("unknown placeholder `{{{place}}}`: expected {PLACES}")),
        });
        rest = after;
    }
    pieces.push(Piece::Text(rest.to_owned()));
    if !pieces.contains(&Piece::Body) {
        let message =
            "`over` must contain `{body}`, or anyone could alter the body: use a value such as `'{timestamp}.{body}'`";
        return Err(message.to_owned());
    }
    Ok(pieces)
}

/// The name of a header as requests have it.
pub fn header_name(name: &str) -> Result<String, String> {
    let is_one = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if is_one {
        Ok(name.to_ascii_lowercase())
    } else {
        Err(format!("invalid header name `{name}`: expected a name such as `X-Signature`"))
    }
}
