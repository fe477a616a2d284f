//! Parses email replies: separates the writer's own text from quoted text, and handles the headers of the thread.

/// The prefixes with which email clients mark the subject of a reply, in lower case.
const REPLY_PREFIXES: [&str; 12] = ["re", "aw", "sv", "vs", "antw", "odp", "r", "rif", "res", "ynt", "回复", "答复"];

/// Translations of "wrote", as in the attribution line above a quotation.
const WROTE: [&str; 12] = [
    "wrote",
    "schrieb",
    "a écrit",
    "escribió",
    "escreveu",
    "ha scritto",
    "schreef",
    "skrev",
    "napisał",
    "пишет",
    "написал",
    "写道",
];

/// Translations of `From`, the first header of a quoted email.
const FROM: [&str; 12] = ["from", "von", "de", "da", "van", "från", "fra", "od", "от", "发件人", "差出人", "kimden"];

/// The most bytes of `References`. Some providers refuse longer headers.
const REFERENCES_BYTES_MAX: usize = 800;
const ID_BYTES_MAX: usize = 300;

/// Removes quotations and the signature. Text between and below quoted lines is kept.
pub fn strip_quotations(text: &str) -> String {
    let lines: Vec<_> = text.lines().collect();
    // A text such as `>:(` quotes nothing.
    if lines.len() == 1 {
        return text.trim().to_owned();
    }
    let mut own = Vec::new();
    let mut rest = &lines[..];
    while let [line, following @ ..] = rest {
        if *line == "-- " || begins_quoted_email(line, following) {
            break;
        }
        if let Some(length) = attribution_length(rest) {
            rest = &rest[length..];
            if !next_is_quoted(rest) {
                break;
            }
        } else {
            own.extend((!is_quoted(line)).then_some(*line));
            rest = following;
        }
    }
    own.join("\n").trim_end_matches(|letter: char| letter.is_whitespace() || letter == '_').trim_start().to_owned()
}

/// Returns whether a subject starts with a reply prefix such as `Re:`.
pub fn is_reply_subject(subject: &str) -> bool {
    // Email gateways add tags such as `[EXT]`.
    let untagged = subject.strip_prefix('[').and_then(|rest| Some(rest.split_once(']')?.1));
    header_name(untagged.unwrap_or(subject)).is_some_and(|name| REPLY_PREFIXES.contains(&name.as_str()))
}

/// Returns the subject of a reply, on one line.
pub fn reply_subject(subject: &str) -> String {
    let subject = subject.replace(char::is_control, " ");
    if is_reply_subject(&subject) { subject } else { format!("Re: {subject}").trim_end().to_owned() }
}

/// Returns the valid message ids in a header, separated by spaces. If there are too many, it keeps the first and the
/// latest ones.
pub fn message_ids(header: &str) -> String {
    let is_valid = |id: &&str| (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic());
    let mut ids = header
        .split('<')
        .skip(1)
        .filter_map(|part| Some(part.split_once('>')?.0))
        .filter(is_valid)
        .map(|id| format!("<{id}>"));
    let first = ids.next().unwrap_or_default();
    let later: Vec<_> = ids.collect();
    let mut bytes = first.len();
    let dropped = later.iter().rposition(|id| {
        bytes += id.len() + 1;
        bytes > REFERENCES_BYTES_MAX
    });
    [&[first], &later[dropped.map_or(0, |last| last + 1)..]].concat().join(" ")
}

fn is_quoted(line: &str) -> bool {
    line.trim_start().starts_with('>')
}

fn next_is_quoted(lines: &[&str]) -> bool {
    lines.iter().find(|line| !line.trim().is_empty()).is_some_and(|line| is_quoted(line))
}

/// Returns how many lines a leading "On DATE, NAME wrote:" takes, if there is one. Email clients wrap a long one.
fn attribution_length(lines: &[&str]) -> Option<usize> {
    let has_date = |line: &str| {
        line.split(|letter: char| !letter.is_ascii_digit()).filter(|number| !number.is_empty()).count() >= 3
    };
    let is_attribution = |length: &usize| {
        let (own, following) = lines.split_at(*length);
        let text = own.join(" ").to_lowercase();
        let says_wrote = WROTE.iter().any(|word| text.contains(word));
        let has_time = text.as_bytes().windows(3).any(|three| matches!(three, [b'0'..=b'9', b':', b'0'..=b'9']));
        // If no `>` lines follow, the caller drops all remaining text, so stronger evidence is required.
        // The word "I" suggests the writer's own sentence, as in "On 12.03. at 9:00 I wrote:".
        let is_certain = if next_is_quoted(following) {
            says_wrote || has_date(lines[0])
        } else {
            says_wrote && has_time && has_date(lines[0]) && !text.contains(" i ")
        };
        let is_whole = *length == 1 || (has_date(lines[0]) && !has_date(lines[1]));
        is_certain && is_whole && !own.iter().any(|line| is_quoted(line)) && text.trim_end().ends_with([':', '：', '-'])
    };
    (1..=lines.len().min(2)).find(is_attribution)
}

/// Returns whether a line begins the headers above a quoted email, or is a separator such as
/// `-----Original Message-----` above them.
fn begins_quoted_email(line: &str, following: &[&str]) -> bool {
    let is_from = |line: &str| header_name(line).is_some_and(|name| FROM.contains(&name.as_str()));
    if line.trim_start().starts_with("-----") {
        return following.first().is_some_and(|line| is_from(line));
    }
    let block = &following[..following.len().min(4)];
    is_from(line)
        && block.iter().filter_map(|line| header_name(line)).count() >= 2
        && block.iter().chain([&line]).any(|line| line.contains('@'))
}

fn header_name(line: &str) -> Option<String> {
    let name = line.split_once([':', '：'])?.0.trim_matches(|letter: char| letter.is_whitespace() || letter == '*');
    (name.chars().count() <= 12).then(|| name.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotations_of_common_email_clients_are_removed() {
        for quotation in [
            "On Mon, 5 Jan 2026 at 09:00, Shop <shop@example.org> wrote:\n> Buy now",
            "On Mon, Jan 5, 2026 at 9:00 AM Shop <\r\nshop@example.org> wrote:\r\n\r\n> Buy now",
            "Am 05.01.26 um 09:00 schrieb Shop:\nBuy now",
            "2026年1月5日(月) 9:00 Shop <shop@example.org>:\n> Buy now",
            "> Le 5 janv. 2026, Shop a écrit :\n>\n> Buy now",
            "________\nVon: Shop\nGesendet: Montag\nAn: ada@example.org\n\nBuy now",
            "-----Original Message-----\nFrom: Shop\nSent: Monday\n\nBuy now",
            "-- \nAda, urgent care",
        ] {
            assert_eq!(
                strip_quotations(&format!("Thanks for 123456!\n{quotation}")),
                "Thanks for 123456!",
                "{quotation}"
            );
        }
    }

    #[test]
    fn unquoted_lines_are_kept() {
        assert_eq!(strip_quotations("Shop wrote:\n> Happy?\nNo.\n> Why?\nIt is late."), "No.\nIt is late.");
        for text in [
            "On 12.03.2026 I wrote to you:\nit is broken",
            "Change my flight\nFrom: Berlin\nTo: Paris\nDate: 5 May",
            ">:(",
            "Last week I wrote:\nwhere is it?",
            "About order 123456:\nit is late",
            "From: Ada\nIt is late",
        ] {
            assert_eq!(strip_quotations(text), text);
        }
    }

    #[test]
    fn references_keep_the_first_and_the_latest_valid_ids() {
        assert_eq!(message_ids("<a@b>\r\n <c\r\nBcc: d> <e@f>"), "<a@b> <e@f>");
        let many = message_ids(&(0..500).map(|number| format!("<{number}@b>")).collect::<Vec<_>>().concat());
        assert!(
            many.len() <= REFERENCES_BYTES_MAX && many.starts_with("<0@b> <4") && many.ends_with("<499@b>"),
            "{many}"
        );
    }
}
