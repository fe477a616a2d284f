//! Turns a rendered sender or reply-to line into exactly one mailbox, whatever values were inserted into it.

/// The characters that an atom may contain besides letters and digits (RFC 5322 §3.2.3).
const ATOM_SYMBOLS: &str = "!#$%&'*+-/=?^_`{|}~";

/// The maximum sizes of the local part (RFC 5321 §4.5.3.1.1) and of a domain label (RFC 1035 §2.3.4).
const NAME_BYTES_MAX: [usize; 2] = [64, 63];

/// A line has no valid email address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid email address `{line}`: expected `Name <user@host>` or `user@host`")]
pub struct InvalidMailbox {
    line: String,
}

/// Formats a line as a mailbox for an email header. Only the last `<…>` is the address. Everything before it is the
/// display name, which is quoted if it has special characters, such as the comma in `Lovelace, Ada`.
pub fn mailbox(line: &str) -> Result<String, InvalidMailbox> {
    let in_brackets = line.strip_suffix('>').and_then(|line| line.rsplit_once('<'));
    let (name, address) = in_brackets.map_or(("", line), |(name, address)| (name.trim(), address.trim()));
    if !is_address(address) {
        return Err(InvalidMailbox { line: line.to_owned() });
    }
    let name = unquoted(name);
    let is_plain = name.chars().all(|c| c == ' ' || is_atom_char(c));
    Ok(match name.as_str() {
        "" => address.to_owned(),
        _ if is_plain => format!("{name} <{address}>"),
        _ => format!("\"{}\" <{address}>", name.replace('\\', "\\\\").replace('"', "\\\"")),
    })
}

/// Whether it is one address, `user@host`.
fn is_address(text: &str) -> bool {
    let Some((user, host)) = text.rsplit_once('@') else { return false };
    let [user_max, label_max] = NAME_BYTES_MAX;
    let is_label = |label: &str| {
        let is_sign = |c: char| c == '-' || c.is_alphanumeric();
        (1..=label_max).contains(&label.len())
            && label.chars().all(is_sign)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    user.len() <= user_max
        && user.split('.').all(|word| !word.is_empty() && word.chars().all(is_atom_char))
        && host.split('.').all(is_label)
}

fn is_atom_char(c: char) -> bool {
    c.is_alphanumeric() || ATOM_SYMBOLS.contains(c)
}

/// Removes the quotes from a display name such as `"Shop, Inc."`.
fn unquoted(name: &str) -> String {
    let Some(inside) = name.strip_prefix('"').and_then(|name| name.strip_suffix('"')) else { return name.to_owned() };
    let mut chars = inside.chars();
    let mut text = String::new();
    while let Some(c) = chars.next() {
        text.extend(if c == '\\' { chars.next() } else { Some(c) });
    }
    text
}

#[cfg(test)]
mod tests {
    //! Tests which mailbox a line is formatted as.

    use super::*;

    #[test]
    fn line_gives_at_most_one_mailbox() {
        let check = |line: &str, expected: Option<&str>| assert_eq!(mailbox(line).ok().as_deref(), expected, "{line}");
        check("hello@shop.example", Some("hello@shop.example"));
        check("<hello@shop.example>", Some("hello@shop.example"));
        check("Shop <hello@shop.example>", Some("Shop <hello@shop.example>"));
        check("Café d'Ada <ada@büro.example>", Some("Café d'Ada <ada@büro.example>"));
        check("Shop, Inc. <hello@shop.example>", Some(r#""Shop, Inc." <hello@shop.example>"#));
        check(r#""Shop, Inc." <hello@shop.example>"#, Some(r#""Shop, Inc." <hello@shop.example>"#));
        check(r#"The "Shop" <a@b.example>"#, Some(r#""The \"Shop\"" <a@b.example>"#));
        // A customer's name stays a display name, even if it contains an address.
        check("Eve <eve@evil.example>, <a@b.example>", Some(r#""Eve <eve@evil.example>," <a@b.example>"#));
        for line in [
            "",
            "shop",
            "shop@",
            "@shop.example",
            "a b@shop.example",
            "a@shop.example, b@shop.example",
            "case-x@evil.example>@shop.example",
            "case-x@evil.example@shop.example",
            "a..b@shop.example",
            "a@shop..example",
            "a@-shop.example",
            "a@shop.example (b)",
            "a@shop.example <b",
            "Shop <a@shop.example> b",
            "<a@shop.example\u{202e}>",
        ] {
            check(line, None);
        }
    }
}
