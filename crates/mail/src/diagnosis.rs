//! Decides whether a mail server's refusal means that an address does not exist.
//!
//! A dead address gets no more receipts, so doubt counts against that. Enhanced status codes (RFC 3463) are not enough:
//! many servers send none, and some give 5.1.1 for a blocked sender.

/// Signs that the refusal is about the sender, the content or the mailbox's state.
const OTHER_CAUSES: [&str; 28] = [
    "spam",
    "blacklist",
    "blocklist",
    "blocked",
    "banned",
    "reputation",
    "policy",
    "preferences",
    "virus",
    " spf",
    " dkim",
    "dmarc",
    "relaying",
    "relay access",
    "quota",
    " full",
    "storage",
    "sender address",
    "sender rejected",
    "sender was rejected",
    "sender verif",
    "sender domain",
    "your domain",
    "client host",
    "reverse dns",
    "after mail from",
    "mail_from",
    "procmail",
];

/// Phrases that name a missing mailbox or domain.
const MISSING: [&str; 36] = [
    "no such user",
    "no such mailbox",
    "no such recipient",
    "no such address",
    "no such domain",
    "no mailbox here",
    "user not found",
    "user not exist",
    "user does not exist",
    "mailbox not found",
    "mailbox unavailable",
    "mailbox does not exist",
    "address does not exist",
    "address not found",
    "address wasn’t found",
    "address couldn't be found",
    "recipient not found",
    "recipient unknown",
    "unknown recipient",
    "invalid recipient",
    "invalid mailbox",
    "invalid final delivery userid",
    "no valid recipients",
    "name is not recognized",
    "not listed in domino",
    "not listed in public name",
    "host unknown",
    "unknown host",
    "invalid domain",
    "domain does not exist",
    "domain name not found",
    "domain is not reachable",
    "illegal host/domain",
    "find a mail exchanger",
    "unrouteable address",
    "5.1.0 address rejected",
];

/// Mobile carriers also say this of an email that their filters refuse.
const UNKNOWN_USER: [&str; 2] = ["user unknown", "unknown user"];

/// Signs that the server had accepted the recipient, and refused only the message.
const AFTER_RECIPIENT: [&str; 5] =
    ["end of data", "reply to data", "final data", "after i sent the message", "after data"];

/// Whether `reason` says that the recipient's mailbox or domain does not exist. `transcript` may add at which SMTP
/// command that was.
pub fn is_dead_address(reason: &str, transcript: &str) -> bool {
    let reason = plain_words(reason);
    let transcript = plain_words(transcript);
    let says = |text: &str, phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
    let codes: Vec<_> = reason.split(' ').filter_map(enhanced_code).collect();
    let has_code = |is_wanted: fn(&(u16, u16, u16)) -> bool| codes.iter().any(is_wanted);
    // A temporary error, the sender's address, a mailbox that exists, or the server's policy.
    let has_other_code = has_code(|code| matches!(code, (4, ..) | (5, 1, 7 | 8) | (5, 2, 0 | 2..) | (5, 6 | 7, _)));
    if has_other_code || says(&reason, &OTHER_CAUSES) {
        return false;
    }
    let is_reply = reason.split(' ').any(|word| reply_code(word).is_some());
    has_code(|code| matches!(code, (5, 1, 1..=3 | 6 | 10)))
        || says(&reason, &MISSING)
        || (says(&reason, &UNKNOWN_USER) && is_reply && !says(&transcript, &AFTER_RECIPIENT))
        // Microsoft 365 refuses an address that is not in its directory in this way.
        || (has_code(|code| *code == (5, 4, 1)) && reason.contains("recipient address rejected: access denied"))
}

/// Returns the SMTP reply code of a refusal that a word begins with, as in `550`, `550-5.1.1` or `smtp;550`.
pub(crate) fn reply_code(word: &str) -> Option<u16> {
    let code = word.rsplit(';').next()?.split(['-', ':']).next()?;
    code.parse().ok().filter(|code| (400..600).contains(code))
}

/// Parses a word such as `5.1.1`, `(#5.1.1)` or `550-5.1.1`.
fn enhanced_code(word: &str) -> Option<(u16, u16, u16)> {
    let code = word.trim_matches(|letter: char| !letter.is_ascii_digit()).rsplit(['-', '\'']).next()?;
    let mut numbers = code.splitn(3, '.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

/// Returns the text in lower case and on one line, without the addresses and links, which may contain any word.
fn plain_words(text: &str) -> String {
    let is_name = |word: &str| word.contains('@') || word.contains("://") || is_host_name(word);
    // `FROM:<address>` and `user:address` still need their first word.
    let words = text.split(|letter: char| letter.is_whitespace() || letter == '<').filter(|word| !word.is_empty());
    words.filter(|word| !is_name(word)).collect::<Vec<_>>().join(" ").to_lowercase()
}

fn is_host_name(word: &str) -> bool {
    word.as_bytes()
        .windows(3)
        .any(|three| three[0].is_ascii_alphanumeric() && three[1] == b'.' && three[2].is_ascii_alphabetic())
}
