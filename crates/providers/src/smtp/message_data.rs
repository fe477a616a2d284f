//! What follows the `DATA` command (RFC 5321 §4.5.2): the email with each leading dot doubled, and a line with one dot.

/// Encodes a formatted email. Some relays end a line at a lone carriage return or line feed, so a dot after either is
/// doubled.
pub(super) fn encode(email: &[u8]) -> Vec<u8> {
    let mut data = Vec::with_capacity(email.len() + 64);
    let mut done = 0;
    for dot in memchr::memchr_iter(b'.', email) {
        if dot == 0 || matches!(email[dot - 1], b'\r' | b'\n') {
            // The dot ends this run and also begins the next.
            data.extend_from_slice(&email[done..=dot]);
            done = dot;
        }
    }
    data.extend_from_slice(&email[done..]);
    data.extend_from_slice(if email.ends_with(b"\r\n") { b".\r\n" } else { b"\r\n.\r\n" });
    data
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_line_is_a_single_dot() {
        let table = [
            ("A: é.\r\n\r\n.\r\n..b\r\n.", "A: é.\r\n\r\n..\r\n...b\r\n..\r\n.\r\n"),
            (".a\n.\r.\r\n", "..a\n..\r..\r\n.\r\n"),
            ("a\n", "a\n\r\n.\r\n"),
        ];
        for (email, expected) in table {
            assert_eq!(encode(email.as_bytes()), expected.as_bytes(), "{email:?}");
        }
    }
}
