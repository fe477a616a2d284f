//! Reads a mail server's report: a delivery status notification (RFC 3464), a feedback report (RFC 5965), or a bounce
//! that is only prose.

use crate::diagnosis::diagnose;
use crate::mime::MimePart;
use crate::reference;

/// The most recipients of a report, and the most addresses or references of one. Further ones are ignored.
const ITEMS_MAX: usize = 50;

/// How much of a report's prose is searched for its reason.
const EXPLANATION_BYTES_MAX: usize = 16 << 10;

/// The parts that have the fields of a delivery status notification. The second is that of RFC 6533.
const STATUS_TYPES: [&str; 2] = ["message/delivery-status", "message/global-delivery-status"];

/// The parts that have the original email or its headers.
const ORIGINAL_TYPES: [&str; 5] =
    ["message/rfc822", "message/rfc822-headers", "text/rfc822-headers", "message/global", "message/global-headers"];

/// The header in which Outlook.com names who has complained. Its reports do not follow RFC 5965.
const OUTLOOK_RECIPIENT: &str = "x-hmxmroriginalrecipient";

/// The headers that name where a report was sent, which is the original's return path.
const DESTINATION_HEADERS: [&str; 4] = ["to", "delivered-to", "x-original-to", "envelope-to"];

/// How mail servers name themselves in `From`.
const DAEMONS: [&str; 5] = ["mailer-daemon", "mailer daemon", "mail delivery s", "mail.delivery.s", "mail deliver s"];

/// How a bounce says what it is. Only a program's email is searched for these, because customers write of parcels.
const FAILURE_PHRASES: [&str; 12] = [
    "undeliver",
    "not be delivered",
    "not delivered",
    "unable to deliver",
    "delivery fail",
    "delivery has failed",
    "delivery status",
    "delivery report",
    "did not reach",
    "returned mail",
    "failure notice",
    "bounce notification",
];

const DELAY_PHRASES: [&str; 6] = [
    "been delayed",
    "is delayed",
    "not yet been delivered",
    "warning message only",
    "only a warning",
    "will be retried",
];

/// The headers and the phrases with which a bounce begins to quote the original.
const ORIGINAL_HEADERS: [&str; 5] = ["received:", "x-received:", "return-path:", "dkim-signature:", "x-baton-send-id:"];
const ORIGINAL_PHRASES: [&str; 7] = [
    "copy of the",
    "original message follows",
    "original message -",
    "original message:",
    "returned message -",
    "headers follow",
    "text follows",
];

/// What a mail server reports about one email.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmailReport {
    /// The references that the original's `Message-ID` may have had, the most likely first.
    pub references: Vec<String>,
    /// The short reference in the original's return path.
    pub short_reference: Option<String>,
    /// The addresses in the original's `To`.
    pub original_recipients: Vec<String>,
    /// Empty if it reports nothing that Baton records, such as a failed authentication.
    pub recipients: Vec<RecipientStatus>,
}

/// What has happened to an email at one recipient.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecipientStatus {
    /// The addresses that may be the recipient's, such as those before and after forwarding. It may be empty.
    pub addresses: Vec<String>,
    /// What has happened.
    pub outcome: RecipientOutcome,
    /// The server's own words.
    pub detail: String,
}

/// What a report says about a recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecipientOutcome {
    /// The mailbox or its domain does not exist. An enhanced status code proves it (5.1.1, 5.1.2, 5.1.3, 5.1.6 or
    /// 5.1.10), and nothing in the report contradicts that code.
    DeadAddress,
    /// The report's wording says that the mailbox or its domain does not exist, but no status code proves it.
    SuspectedDeadAddress,
    /// The server has given up for another reason.
    Undelivered,
    /// The server keeps trying.
    Delayed,
    /// The email has reached the mailbox.
    Delivered,
    /// The recipient has reported the email as spam.
    Complaint,
}

/// Returns `None` if the email is not a report. `text` is that of its body.
pub(crate) fn read(email: &MimePart<'_>, parts: &[MimePart<'_>], text: &str) -> Option<EmailReport> {
    let text_of = |types: &[&str]| parts.iter().find(|part| types.contains(&&*part.media_type())).map(MimePart::text);
    let original = text_of(&ORIGINAL_TYPES).unwrap_or_default();
    let original = Fields::new(original.trim_start().split("\n\n").next().unwrap_or_default());
    let explanation = explanation(text);
    let feedback = text_of(&["message/feedback-report"]).map(|text| Fields::new(&text));
    let status = text_of(&STATUS_TYPES);
    let is_outlook = email.sender().is_some_and(|sender| sender.eq_ignore_ascii_case("staff@hotmail.com"));
    let recipients = if let Some(feedback) = &feedback {
        Vec::from_iter(from_feedback(feedback))
    } else if let Some(recipient) = original.first(OUTLOOK_RECIPIENT).filter(|_| is_outlook) {
        vec![complaint(addresses_in(recipient), "abuse")]
    } else if (status.is_some() && is_from_program(email)) || is_bounce(email, &explanation) {
        // If the MIME structure is broken, the fields are in the text.
        let structured = from_status_fields(status.as_deref().unwrap_or(&explanation), &explanation);
        if structured.is_empty() { from_prose(email, &explanation) } else { structured }
    } else {
        return None;
    };
    let original_recipients = original.first("to").map_or_default(addresses_in);
    let quoted = [original, feedback.unwrap_or_default(), Fields::new(text)];
    let quoted = |names: [&'static str; 2]| quoted.iter().flat_map(move |fields| names.map(|name| fields.first(name)));
    let parent = email.header("references").and_then(|ids| ids.split_whitespace().next_back());
    let ids = quoted(["message-id", "original-message-id"]).chain([email.header("in-reply-to"), parent]).flatten();
    let paths = DESTINATION_HEADERS.map(|name| email.header(name)).into_iter();
    let short_reference =
        paths.chain(quoted(["return-path", "original-mail-from"])).flatten().find_map(reference::in_return_path);
    let references = ids.flat_map(reference::in_message_ids).take(ITEMS_MAX).map(str::to_owned).collect();
    Some(EmailReport { references, short_reference, original_recipients, recipients })
}

/// Whether a program has sent an email with status fields. A person may attach a bounce that they have got.
fn is_from_program(email: &MimePart<'_>) -> bool {
    email.media_type() == "multipart/report"
        || email.sender().is_none_or(|sender| sender.to_lowercase().starts_with("postmaster@"))
        || crate::has_automatic_headers(email.headers())
}

/// Whether an email without status fields is a bounce. A person may write from `postmaster`, and an autoresponder has
/// no return path either, so those must also say that delivery has failed.
fn is_bounce(email: &MimePart<'_>, explanation: &str) -> bool {
    let from = email.header("from").unwrap_or_default().to_lowercase();
    let subject = email.subject().unwrap_or_default().to_lowercase();
    let has_failed = |text: &str| FAILURE_PHRASES.iter().any(|phrase| text.contains(phrase));
    let says_so = has_failed(&explanation.to_lowercase());
    DAEMONS.iter().any(|name| from.contains(name))
        || email.header("x-failed-recipients").is_some()
        || (from.contains("postmaster@") && (says_so || has_failed(&subject)))
        || ((email.header("return-path") == Some("<>") || from.ends_with("<>")) && says_so)
}

/// Returns the server's own words: the text before the quoted original, and without the original's subject.
fn explanation(text: &str) -> String {
    let is_own = |line: &&str| {
        let line = line.trim_start().to_lowercase();
        !ORIGINAL_HEADERS.iter().any(|name| line.starts_with(name))
            && !ORIGINAL_PHRASES.iter().any(|phrase| line.contains(phrase))
    };
    let lines = text[..text.floor_char_boundary(EXPLANATION_BYTES_MAX)].lines().take_while(is_own);
    lines.filter(|line| !line.trim_start().to_lowercase().starts_with("subject:")).collect::<Vec<_>>().join("\n")
}

fn from_feedback(fields: &Fields) -> Option<RecipientStatus> {
    let kind = fields.first("feedback-type").unwrap_or("abuse").to_ascii_lowercase();
    let addresses = fields.all("original-rcpt-to").flat_map(addresses_in).take(ITEMS_MAX).collect();
    // These are not a recipient's complaint (RFC 6430, RFC 6591).
    (!["not-spam", "auth-failure"].contains(&kind.as_str())).then(|| complaint(addresses, &kind))
}

fn complaint(addresses: Vec<String>, kind: &str) -> RecipientStatus {
    RecipientStatus { addresses, outcome: RecipientOutcome::Complaint, detail: format!("feedback report: {kind}") }
}

/// Reads the groups of fields, one for each recipient (RFC 3464 §2.3).
fn from_status_fields(text: &str, explanation: &str) -> Vec<RecipientStatus> {
    let groups = text.split("\n\n").flat_map(|group| Fields::new(group).split_recipients());
    let groups: Vec<_> = groups.filter(|group| group.first("action").is_some()).take(ITEMS_MAX).collect();
    let sections = sections(explanation);
    let read = |group: &Fields| {
        let named = ["original-recipient", "final-recipient"].into_iter().filter_map(|name| group.first(name));
        let addresses: Vec<_> = named.flat_map(addresses_in).collect();
        let section = sections.iter().find(|(known, _)| known.iter().any(|address| addresses.contains(address)));
        let prose = if groups.len() == 1 { explanation } else { section.map_or("", |(_, text)| text) };
        let code = group.first("status").and_then(|status| status.split_whitespace().next()).unwrap_or_default();
        let reason = group.first("diagnostic-code").unwrap_or(prose);
        let outcome = match group.first("action")?.split_whitespace().next()?.to_ascii_lowercase().as_str() {
            "delayed" => RecipientOutcome::Delayed,
            "delivered" | "relayed" | "expanded" => RecipientOutcome::Delivered,
            _ => diagnose(reason, code, prose),
        };
        Some(RecipientStatus { addresses, outcome, detail: summary(&format!("{reason} ({code})")) })
    };
    groups.iter().filter_map(read).collect()
}

/// Reads a bounce without fields.
fn from_prose(email: &MimePart<'_>, explanation: &str) -> Vec<RecipientStatus> {
    let mut sections = sections(explanation);
    if sections.len() <= 1 {
        let named = email.header("x-failed-recipients").map(addresses_in).filter(|named| !named.is_empty());
        let addresses = named.or(sections.pop().map(|(addresses, _)| addresses));
        sections.push((addresses.unwrap_or_else(|| addresses_in(explanation)), explanation.to_owned()));
    }
    let lower_case = explanation.to_lowercase();
    let is_delay = DELAY_PHRASES.iter().any(|phrase| lower_case.contains(phrase));
    let status = |(addresses, text): (Vec<String>, String)| {
        let outcome = if is_delay { RecipientOutcome::Delayed } else { diagnose(&text, "", "") };
        RecipientStatus { addresses, outcome, detail: summary(&text) }
    };
    sections.into_iter().map(status).collect()
}

/// Splits prose by recipient. Each recipient begins a line that is followed by its reason.
fn sections(explanation: &str) -> Vec<(Vec<String>, String)> {
    let mut sections: Vec<(Vec<String>, String)> = Vec::new();
    for line in explanation.lines() {
        let first_word = line.split_whitespace().find(|word| word.contains(char::is_alphanumeric));
        let addresses = addresses_in(first_word.unwrap_or_default());
        if !addresses.is_empty() && sections.len() < ITEMS_MAX && sections.iter().all(|(known, _)| *known != addresses)
        {
            sections.push((addresses, String::new()));
        }
        if let Some((_, text)) = sections.last_mut() {
            text.extend([line, "\n"]);
        }
    }
    sections
}

/// Returns a reason on one line. It begins with the SMTP reply code if there is one, or else with the recipient.
fn summary(reason: &str) -> String {
    let words: Vec<_> = reason.split_whitespace().collect();
    let start = words.iter().position(|word| crate::diagnosis::reply_code(word).is_some());
    words[start.or_else(|| words.iter().position(|word| word.contains('@'))).unwrap_or(0)..].join(" ")
}

fn addresses_in(text: &str) -> Vec<String> {
    let words = text.split(|letter: char| letter.is_whitespace() || "<>()[],;:\"".contains(letter));
    let words = words.map(|word| word.trim_matches(['.', '\'']));
    let is_address =
        |word: &&str| word.split_once('@').is_some_and(|(user, host)| !user.is_empty() && !host.is_empty());
    words.filter(is_address).take(ITEMS_MAX).map(str::to_owned).collect()
}

/// The lines of a text that look like header fields, unfolded and with their names in lower case.
#[derive(Default)]
struct Fields(Vec<(String, String)>);

impl Fields {
    /// More than the headers of any email. Further fields are ignored.
    const MAX: usize = 1_000;

    fn new(text: &str) -> Self {
        let mut fields: Vec<(String, String)> = Vec::new();
        let mut is_open = false;
        for line in text.lines() {
            let field = line.trim_start().split_once(':');
            let field = field.filter(|(name, _)| name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-'));
            // Some servers indent the headers that they quote.
            let is_id = field.is_some_and(|(name, _)| name.eq_ignore_ascii_case("message-id"));
            match (fields.last_mut(), field) {
                (Some((_, value)), _) if is_open && !is_id && line.starts_with([' ', '\t']) => value.push_str(line),
                (_, Some((name, value))) => {
                    fields.push((name.to_ascii_lowercase(), value.to_owned()));
                    is_open = true;
                }
                _ => is_open = false,
            }
            if fields.len() == Self::MAX {
                break;
            }
        }
        Self(fields)
    }

    /// Begins a new group at each further `Final-Recipient`, because some servers leave out the empty line.
    fn split_recipients(self) -> Vec<Self> {
        let mut groups = vec![Self::default()];
        for (name, value) in self.0 {
            let is_recipient = name == "original-recipient" || name == "final-recipient";
            let is_complete = |group: &Self| group.first("final-recipient").and(group.first("action")).is_some();
            if is_recipient && groups.last().is_some_and(|group| is_complete(group) && group.all(&name).count() > 0) {
                groups.push(Self::default());
            }
            groups.last_mut().expect("there is a first group").0.push((name, value));
        }
        groups
    }

    fn all<'f>(&'f self, wanted: &'f str) -> impl Iterator<Item = &'f str> {
        self.0.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value.trim())
    }

    fn first(&self, wanted: &'static str) -> Option<&str> {
        self.all(wanted).next()
    }
}
