//! What follows the `DATA` command (RFC 5321 §4.5.2): the email with each leading dot doubled, and a line with one dot.
//!
//! lettre can do this too, but copies byte by byte, and sends the last line in a packet of its own.

use std::fmt;

use memchr::memmem;

/// A formatted email, which begins with a header.
pub(super) struct MessageData<'a>(pub(super) &'a str);

impl fmt::Display for MessageData<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut done = 0;
        for line_break in memmem::find_iter(self.0.as_bytes(), b"\n.") {
            // The dot ends this run and also begins the next.
            let dot = line_break + 1;
            f.write_str(&self.0[done..=dot])?;
            done = dot;
        }
        f.write_str(&self.0[done..])?;
        f.write_str("\r\n.\r\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_line_is_a_single_dot() {
        assert_eq!(MessageData("A: é.\r\n\r\n.\r\n..b\r\n.").to_string(), "A: é.\r\n\r\n..\r\n...b\r\n..\r\n.\r\n");
    }
}
