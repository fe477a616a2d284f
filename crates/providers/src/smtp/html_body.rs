//! Encodes the HTML of an email as quoted-printable (RFC 2045 §6.7), piece by piece. Soft line breaks join the pieces,
//! so one that recipients share is encoded only once.

use baton_ports::channel::{EmailHtml, HtmlPiece};
use lettre::message::Body;
use lettre::message::header::ContentTransferEncoding;
use quoted_printable::{Options, encode_with_options};

/// One less than the RFC allows, so that a soft line break fits after the last line of a piece.
const LINE_CHARS_MAX: usize = 75;

const SOFT_LINE_BREAK: &str = "=\r\n";

pub(super) fn encode(html: &EmailHtml) -> Body {
    let bytes = html.bytes();
    let mut encoded = String::with_capacity(bytes + bytes / 4);
    for piece in html.0.iter().filter(|piece| !piece.as_str().is_empty()) {
        match piece {
            HtmlPiece::Shared(shared) => {
                append(&mut encoded, shared.quoted_printable.get_or_init(|| encode_piece(&shared.html)));
            }
            piece => append(&mut encoded, &encode_piece(piece.as_str())),
        }
    }
    if encoded.len() > 2 * bytes {
        // The text is mostly not ASCII, for which lettre chooses the shorter base64.
        return Body::new(html.to_string());
    }
    Body::dangerous_pre_encoded(encoded.into_bytes(), ContentTransferEncoding::QuotedPrintable)
}

/// Appends an encoded piece, on the same line if it fits, so that the source of a short email stays readable.
fn append(encoded: &mut String, piece: &str) {
    let first_line = piece.lines().next().unwrap_or_default();
    // A space is escaped only because it might have ended a line.
    if !first_line.is_empty()
        && let Some(before) = encoded.strip_suffix("=20")
    {
        encoded.replace_range(before.len().., " ");
    }
    let last_line = encoded.rsplit('\n').next().unwrap_or_default();
    if last_line.len() + first_line.len() > LINE_CHARS_MAX {
        encoded.push_str(SOFT_LINE_BREAK);
    }
    encoded.push_str(piece);
}

fn encode_piece(html: &str) -> String {
    let options = Options::default().line_length_limit(LINE_CHARS_MAX);
    if html.contains('\n') {
        encode_with_options(html.replace("\r\n", "\n").replace('\n', "\r\n"), options)
    } else {
        encode_with_options(html, options)
    }
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine};
    use baton_ports::channel::SharedHtml;
    use proptest::prelude::*;
    use quoted_printable::ParseMode;

    use super::*;

    fn decode(body: &Body) -> Vec<u8> {
        let text = str::from_utf8(body.as_ref()).unwrap();
        assert!(text.lines().all(|line| line.len() <= 76), "{text}");
        match body.encoding() {
            ContentTransferEncoding::QuotedPrintable => quoted_printable::decode(text, ParseMode::Strict).unwrap(),
            ContentTransferEncoding::Base64 => BASE64_STANDARD.decode(text.replace("\r\n", "")).unwrap(),
            _ => text.into(),
        }
    }

    proptest! {
        #[test]
        fn pieces_decode_to_the_same_html_as_the_whole(
            pieces in prop::collection::vec(("(a{1,80}|[ \t=.é茶\n]|\r\n|\rb){0,8}", any::<bool>()), 0..6),
        ) {
            let piece = |(html, is_shared)| {
                if is_shared {
                    HtmlPiece::Shared(SharedHtml::new(html))
                } else {
                    HtmlPiece::Personal(html)
                }
            };
            let html = EmailHtml(pieces.into_iter().map(piece).collect());
            let whole = decode(&Body::new(html.to_string()));
            prop_assert_eq!(&decode(&encode(&html)), &whole);
            prop_assert_eq!(decode(&encode(&html)), whole, "with the cached encodings");
        }
    }
}
