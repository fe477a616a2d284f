//! Tests which bytes are read as which text.

use super::*;

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn every_supported_encoding_gives_the_same_text() {
    // The longest text crosses the boundaries of all buffers.
    for text in ["", "a", "id: é\r\n😀\n", &"é😀€".repeat(10_000)] {
        let marked = format!("\u{feff}{text}");
        let wide = [u16::to_le_bytes, u16::to_be_bytes].map(|unit| utf16(&marked, unit));
        for bytes in [text.as_bytes(), marked.as_bytes(), &wide[0], &wide[1]] {
            assert_eq!(read(bytes).unwrap(), text);
        }
    }
}

#[test]
fn invalid_bytes_are_refused_with_their_line() {
    for (what, bytes, line) in [
        ("Windows-1252", b"a\nK\xf6ln".to_vec(), 2),
        ("Windows-1252 after a mark", b"\xef\xbb\xbfK\xf6ln".to_vec(), 1),
        ("half a surrogate pair", [utf16("\u{feff}a\nb\n", u16::to_le_bytes), b"\x00\xd8c\x00".to_vec()].concat(), 3),
        ("UTF-16 without a mark", utf16("a\nb", u16::to_le_bytes), 1),
    ] {
        assert_eq!(read(&bytes[..]).unwrap_err().to_string(), InvalidText { line }.to_string(), "{what}");
    }
}

#[test]
fn a_named_encoding_applies_unless_there_is_a_mark() {
    let check = |bytes: &[u8], encoding, expected: Option<&str>| {
        assert_eq!(io::read_to_string(decode(bytes, Some(encoding)).unwrap()).ok().as_deref(), expected, "{bytes:?}");
    };
    check(b"K\xf6ln", encoding_rs::WINDOWS_1252, Some("Köln"));
    check("\u{feff}Köln".as_bytes(), encoding_rs::WINDOWS_1252, Some("Köln"));
    check(&utf16("Köln", u16::to_be_bytes), encoding_rs::UTF_16BE, Some("Köln"));
    check(&utf16("K\u{fffd}ln", u16::to_be_bytes), encoding_rs::UTF_16BE, Some("K\u{fffd}ln"));
    check(b"K\xf6ln", UTF_8, None);
}
