//! A sender, and where answers go: one mailbox, whatever is in the values it is made of.

/// The signs of RFC 5322 §3.2.3 that a word may have besides letters and digits.
const WORD_SIGNS: &str = "!#$%&'*+-/=?^_`{|}~";

/// The most bytes of what stands before the `@` (RFC 5321 §4.5.3.1.1), and of a name in a domain (RFC 1035 §2.3.4).
const NAME_BYTES_MAX: [usize; 2] = [64, 63];

/// The mailbox of a line, as a header has it. Only the last `<…>` is an address: whatever stands before it is the name, and is quoted if
/// it has signs that mean something there, such as the comma in `Lovelace, Ada`.
///
/// # Errors
///
/// What is wrong, and what to write instead.
pub fn mailbox(line: &str) -> Result<String, String> {
    let in_brackets = line.strip_suffix('>').and_then(|line| line.rsplit_once('<'));
    let (name, address) = in_brackets.map_or(("", line), |(name, address)| (name.trim(), address.trim()));
    if !is_address(address) {
        return Err(format!("invalid email address `{line}`: expected `Name <user@host>` or `user@host`"));
    }
    let name = unquoted(name);
    let is_plain = name.chars().all(|c| c == ' ' || is_word(c));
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
        && user.split('.').all(|word| !word.is_empty() && word.chars().all(is_word))
        && host.split('.').all(is_label)
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || WORD_SIGNS.contains(c)
}

/// A name as it reads: `"Shop, Inc."` without its quotes.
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
    //! Lines, and the mailbox that they are.

    use super::*;

    #[test]
    fn a_line_is_one_mailbox_or_none() {
        let check = |line: &str, expected: Option<&str>| assert_eq!(mailbox(line).ok().as_deref(), expected, "{line}");
        check("hello@shop.example", Some("hello@shop.example"));
        check("<hello@shop.example>", Some("hello@shop.example"));
        check("Shop <hello@shop.example>", Some("Shop <hello@shop.example>"));
        check("Café d'Ada <ada@büro.example>", Some("Café d'Ada <ada@büro.example>"));
        check("Shop, Inc. <hello@shop.example>", Some(r#""Shop, Inc." <hello@shop.example>"#));
        check(r#""Shop, Inc." <hello@shop.example>"#, Some(r#""Shop, Inc." <hello@shop.example>"#));
        check(r#"The "Shop" <a@b.example>"#, Some(r#""The \"Shop\"" <a@b.example>"#));
        // Names of customers are names, whatever is in them.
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
