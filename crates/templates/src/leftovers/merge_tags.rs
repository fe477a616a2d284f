//! Finds the merge tags of other products. Those in double braces need no search, because Liquid does not know their
//! names.

/// What other products put around the name of a value.
const DELIMITERS: [(&str, &str); 8] =
    [("<%= ", " %>"), ("*|", "|*"), ("<%", "%>"), ("%%", "%%"), ("%", "%"), ("[[", "]]"), ("{$", "}"), ("${", "}")];

/// How the link elements of other products begin, and tags that an editor has percent-encoded in a link.
const BEGINNINGS: [&str; 7] = ["<unsubscribe", "<webversion", "<preferences", "*%7C", "*%7c", "%2A%7C", "%7B%7B"];

/// Shorter names also occur in percent-encoded URLs.
const NAME_BYTES: std::ops::RangeInclusive<usize> = 3..=60;

/// Returns each tag with its byte.
pub(super) fn find(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let delimited = DELIMITERS.into_iter().flat_map(move |(open, close)| {
        text.match_indices(open).filter_map(move |(byte, _)| {
            let rest = &text[byte + open.len()..];
            let after =
                rest[name_at(rest, if open == "*|" { "_.:-/" } else { "_.:-" })?.len()..].strip_prefix(close)?;
            // A single per cent sign also belongs to URLs, Liquid tags and the other delimiters.
            let is_part_of_more =
                open == "%" && after.starts_with(|sign: char| sign.is_alphanumeric() || "%}>".contains(sign));
            (!is_part_of_more).then(|| (byte, &text[byte..text.len() - after.len()]))
        })
    });
    let single = text.match_indices(['{', '[']).filter_map(|(byte, bracket)| {
        let rest = &text[byte + 1..];
        let is_inside_other = text[..byte].ends_with(['{', '[', '$']);
        let length = if bracket == "{" { in_braces(rest) } else { in_brackets(rest) }.filter(|_| !is_inside_other)?;
        Some((byte, &text[byte..=byte + length]))
    });
    let begun = BEGINNINGS.into_iter().flat_map(|beginning| text.match_indices(beginning));
    // Not the mailbox `<unsubscribe@shop.example>`.
    let is_tag =
        |(byte, found): &(usize, &str)| !found.starts_with('<') || text[byte + found.len()..].starts_with([' ', '>']);
    delimited.chain(single).chain(begun.filter(is_tag))
}

/// Returns the length of the rest of `{first_name}`, `{contactfield=firstname}` or `{first_name, "there"}`.
fn in_braces(text: &str) -> Option<usize> {
    let name = name_at(text, "_.")?;
    let (argument, _) = text[name.len()..text.floor_char_boundary(2 * NAME_BYTES.end())].split_once('}')?;
    let is_tag = argument.is_empty() || (argument.starts_with(['=', ',', '|']) && !argument.contains(['{', '\n', ':']));
    is_tag.then_some(name.len() + argument.len() + 1)
}

/// Returns the length of the rest of `[FIRST_NAME]`, `[unsubscribe]` or `[name,fallback=you]`. A word such as
/// `[URGENT]` is no tag.
fn in_brackets(text: &str) -> Option<usize> {
    let name = name_at(text, "_")?;
    let is_constant = name.contains('_') && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_');
    let is_known = ["unsubscribe", "firstname", "fname", "webversion"].iter().any(|it| name.eq_ignore_ascii_case(it));
    if let Some(fallback) =
        text[name.len()..].strip_prefix(',').and_then(|it| it.trim_start().strip_prefix("fallback="))
    {
        return fallback
            .bytes()
            .take(*NAME_BYTES.end())
            .position(|it| it == b']')
            .map(|it| text.len() - fallback.len() + it + 1);
    }
    // Markdown writes the text of a link in brackets.
    let after = text[name.len()..].strip_prefix(']').filter(|after| !after.starts_with('('));
    (after.is_some() && (is_constant || is_known)).then_some(name.len() + 1)
}

/// Returns the name at the beginning of a text. It can have these `signs` beside letters and digits.
fn name_at<'t>(text: &'t str, signs: &str) -> Option<&'t str> {
    let name = text.split(|sign: char| !sign.is_ascii_alphanumeric() && !signs.contains(sign)).next()?;
    (NAME_BYTES.contains(&name.len()) && name.starts_with(char::is_alphabetic)).then_some(name)
}
