//! Hides from the Markdown parser what must reach the email as it was typed: Liquid values, web addresses, asterisks
//! inside words, and the syntax that a text block does not support.

/// Surrounds the index of a mask while the rest is parsed. Markdown treats this private-use character like a letter.
const MARK: char = '\u{f8f0}';

/// What ends a web address. The punctuation of Chinese and Japanese has no space after it.
const ADDRESS_ENDS: &str = "<>\"“”„«»。、，！？）」";

/// A part of the text that the parser does not see.
#[derive(Debug, Clone, Copy)]
pub(super) enum Mask<'t> {
    /// A Liquid value.
    Value(&'t str),
    /// Text.
    Literal(&'t str),
    /// A web address, which may have values in it.
    Address(&'t str),
}

/// A piece of a masked text.
#[derive(Debug, Clone, Copy)]
pub(super) enum Piece<'p> {
    Text(&'p str),
    Masked(Mask<'p>),
}

/// A text with a numbered placeholder for each of its masks.
pub(super) struct MaskedText<'t> {
    pub(super) text: String,
    masks: Vec<Mask<'t>>,
}

impl<'t> MaskedText<'t> {
    pub(super) fn new(source: &'t str) -> Self {
        let mut masked = Self { text: String::new(), masks: Vec::new() };
        let mut at = 0;
        while let Some(sign) = source[at..].chars().next() {
            if let Some((length, mask)) = mask_at(source, at) {
                masked.text.extend([MARK.to_string(), masked.masks.len().to_string(), MARK.to_string()]);
                masked.masks.push(mask);
                at += length;
                continue;
            }
            let rest = &source[at + sign.len_utf8()..];
            let escapes =
                sign == '\\' && rest.starts_with(|next: char| next.is_ascii_punctuation()) && !rest.starts_with("{{");
            let length = sign.len_utf8() + usize::from(escapes);
            masked.text.push_str(if sign == MARK { "" } else { &source[at..at + length] });
            at += length;
        }
        masked
    }

    /// Splits a part of the masked text at its placeholders.
    pub(super) fn pieces<'p>(&'p self, text: &'p str) -> impl Iterator<Item = Piece<'p>> {
        text.split(MARK).enumerate().map(|(position, piece)| {
            let mask = piece.parse().ok().filter(|_| position % 2 == 1).and_then(|index: usize| self.masks.get(index));
            mask.map_or(Piece::Text(piece), |mask| Piece::Masked(*mask))
        })
    }
}

/// Returns the Liquid value at the beginning of a text.
pub(super) fn value_at(text: &str) -> Option<&str> {
    text.starts_with("{{").then(|| text.find("}}").map_or(text, |end| &text[..end + 2]))
}

/// Returns the mask that begins at a byte, with the number of bytes that it replaces.
fn mask_at(source: &str, at: usize) -> Option<(usize, Mask<'_>)> {
    let (before, rest) = source.split_at(at);
    if let Some(value) = value_at(rest) {
        return Some((value.len(), Mask::Value(value)));
    }
    if let Some(address) =
        rest.strip_prefix('<').and_then(|inner| inner.split_inclusive(['>', ' ']).next()?.strip_suffix('>'))
        && is_address(address)
    {
        return Some((address.len() + 2, Mask::Address(address)));
    }
    if is_address(rest) && !before.ends_with(|sign: char| sign.is_ascii_alphanumeric() || "@./".contains(sign)) {
        let address = address_at(before, rest);
        return is_address(address).then_some((address.len(), Mask::Address(address)));
    }
    let length = literal_length(source, at)?;
    Some((length, Mask::Literal(&rest[..length])))
}

fn is_address(text: &str) -> bool {
    let rest = ["https://", "http://", "www."].iter().find_map(|start| text.strip_prefix(start));
    rest.is_some_and(|rest| rest.starts_with(|sign: char| sign.is_alphanumeric() || sign == '{'))
}

/// Returns the web address at the beginning of `text`, without the punctuation of the sentence around it.
fn address_at<'t>(before: &str, text: &'t str) -> &'t str {
    let mut end = 0;
    let mut brackets = 0_usize;
    while let Some(sign) = text[end..].chars().next() {
        match sign {
            '(' | '[' => brackets += 1,
            ')' | ']' if brackets == 0 => break,
            ')' | ']' => brackets -= 1,
            _ if sign.is_whitespace() || ADDRESS_ENDS.contains(sign) => break,
            _ => {}
        }
        end += value_at(&text[end..]).map_or(sign.len_utf8(), str::len);
    }
    if before.ends_with("](") {
        return &text[..end];
    }
    // An underscore at the end is a part of the address, unless it closes italics.
    let line = before.rsplit('\n').next().unwrap_or_default();
    let opened = line.split(' ').filter(|word| word.starts_with('_')).count();
    let is_italic = opened > line.split(' ').filter(|word| word.len() > 1 && word.ends_with('_')).count();
    text[..end].trim_end_matches(|sign| ".,;:!?'*…’".contains(sign) || (sign == '_' && is_italic))
}

/// Returns the length of the syntax at a byte, if it is to be sent as it was typed.
fn literal_length(source: &str, at: usize) -> Option<usize> {
    let (before, rest) = source.split_at(at);
    let is_in_word = |sign: char| sign.is_alphanumeric() || "{}".contains(sign);
    // Markdown reads these as syntax at the beginning of a line, and of an item of a list.
    let begins_line = || {
        let earlier = before.trim_end_matches(|sign: char| sign.is_ascii_digit() || " \t-+*.)".contains(sign));
        earlier.is_empty() || earlier.ends_with(['\n', '\r'])
    };
    let line = || rest.split(['\n', '\r']).next().unwrap_or_default().trim_end();
    match rest.chars().next()? {
        '`' => Some(1),
        '!' if rest.starts_with("![") => Some(2),
        '#' | '>' | '~' if begins_line() => Some(1),
        '-' | '=' | '*' | '_' if begins_line() && line().chars().all(|sign| " \t-=*_".contains(sign)) => {
            Some(line().len())
        }
        // Mailchimp's merge tags must stay recognisable, so that they are reported.
        '*' if rest.starts_with("*|") || before.ends_with('|') => Some(1),
        '*' if before.ends_with(is_in_word) && rest[1..].starts_with(is_in_word) => Some(1),
        // The definition of a link is not shown, so one that no link uses would be lost.
        '[' if begins_line() => {
            let label = &rest[..=line().find("]:")?];
            (source.to_lowercase().matches(&label.to_lowercase()).count() == 1).then_some(1)
        }
        _ => None,
    }
}
