//! Reads what the free text of a refusal says about its cause.
//!
//! Servers word one cause in countless ways, so this looks for a subject next to a predicate instead of whole phrases.

/// The subjects that mean a mailbox.
const MAILBOX: [&str; 8] = ["user", "userid", "username", "addressee", "mailbox", "recipient", "address", "account"];

/// The subjects that mean a domain.
const DOMAIN: [&str; 2] = ["domain", "host"];

/// What makes the subject after it the sender's, as in "invalid From address" or "your email address".
const OF_SENDER: [&str; 9] =
    ["your", "from", "return", "source", "sending", "connecting", "originating", "originator", "ip"];

/// What says that the subject before or after it is missing, as in "unknown user" or "the address is invalid".
const MISSING: [&str; 8] =
    ["unknown", "invalid", "illegal", "unrouteable", "unroutable", "nonexistent", "unrecognised", "unrecognized"];

/// What says the same after "not", as in "the mailbox does not exist" or "not a valid user".
const PRESENT: [&str; 11] =
    ["exist", "exists", "existent", "find", "found", "known", "valid", "listed", "recognised", "recognized", "our"];

/// The words that may be between "not" and what it negates.
const FILLERS: [&str; 5] = ["a", "an", "be", "been", "longer"];

/// The words that begin another phrase, so that what precedes them is not about what follows.
const PHRASE_BEGINNINGS: [&str; 9] = ["at", "by", "for", "here", "in", "on", "to", "please", "with"];

/// How many words may be between a subject and its predicate, as in "the address you entered could not be found".
/// Words that are further apart are probably unrelated.
const GAP_WORDS_MAX: usize = 3;

/// Signs that the refusal is about the sender, the content, the mailbox's state or a passing fault.
const OTHER_CAUSES: [&str; 28] = [
    "sender",
    "client",
    "helo",
    "password",
    "authenticat",
    "your domain",
    "reverse dns",
    "spf",
    "dkim",
    "dmarc",
    "relaying",
    "relay access",
    "spam",
    "virus",
    "blacklist",
    "blocklist",
    "blocked",
    "banned",
    "reputation",
    "policy",
    "preferences",
    "quota",
    "full",
    "storage",
    "disabled",
    "later",
    "found try again",
    "procmail",
];

/// The stock texts for a refused address: RFC 5321's for the code 550, and the usual one of mail servers.
const STOCK_TEXTS: [&str; 2] = ["requested action not taken mailbox unavailable", "recipient address rejected"];

/// The words of a text in lower case. It omits codes, and also addresses, host names and links, which may contain any
/// word.
pub(crate) struct Wording {
    clauses: Vec<Vec<String>>,
    /// All the words, each with a space on both sides.
    line: String,
}

impl Wording {
    pub(crate) fn new(text: &str) -> Self {
        let text = text.to_lowercase().replace("n't", " not").replace("n’t", " not");
        let text = tokens(&text).collect::<Vec<_>>().join(" ");
        let is_word = |word: &&str| !word.is_empty() && word.chars().all(char::is_alphabetic);
        let words = |clause: &str| -> Vec<String> {
            clause.split(|letter: char| !letter.is_alphanumeric()).filter(is_word).map(str::to_owned).collect()
        };
        let clauses: Vec<_> = text.split(['.', ',', ';', ':']).map(words).collect();
        Self { line: format!(" {} ", clauses.concat().join(" ")), clauses }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.line.trim().is_empty()
    }

    /// Whether it has these whole words in a row.
    pub(crate) fn has(&self, phrase: &str) -> bool {
        self.line.contains(&format!(" {phrase} "))
    }

    pub(crate) fn names_missing_mailbox(&self) -> bool {
        self.clauses.iter().any(|clause| names_missing(clause, &MAILBOX))
    }

    pub(crate) fn names_missing_domain(&self) -> bool {
        self.clauses.iter().any(|clause| names_missing(clause, &DOMAIN))
    }

    /// Whether it names a cause other than the recipient's address. The last word of a cause may have an ending, as in
    /// "blacklisted".
    pub(crate) fn names_other_cause(&self) -> bool {
        OTHER_CAUSES.iter().any(|cause| self.line.contains(&format!(" {cause}")))
    }

    /// Whether it is a stock text, or at least the last two words of one, and nothing else.
    pub(crate) fn is_only_stock_text(&self) -> bool {
        let words = self.line.trim();
        words.contains(' ') && STOCK_TEXTS.iter().any(|stock| stock.ends_with(words))
    }
}

/// Splits a text at its spaces, and omits addresses, host names and links.
pub(crate) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let is_name = |token: &str| token.contains('@') || token.contains("://") || is_host_name(token);
    // `FROM:<address>` still needs its first word.
    text.split(|letter: char| letter.is_whitespace() || letter == '<').filter(move |token| !is_name(token))
}

/// Whether the words of a clause say that one of `subjects` does not exist.
fn names_missing(words: &[String], subjects: &[&str]) -> bool {
    let follows = |index: usize, any: &[&str]| words[..index].last().is_some_and(|word| any.contains(&&**word));
    let is_of_sender = |index: usize| follows(index - usize::from(follows(index, &["email"])), &OF_SENDER);
    let is_subject =
        |index: usize| words.get(index).is_some_and(|word| subjects.contains(&&**word)) && !is_of_sender(index);
    (0..words.len()).any(|start| {
        let Some(length) = predicate_length(&words[start..]) else {
            return is_subject(start) && follows(start, &["no"]);
        };
        let end = start + length;
        let ends_phrase = words.get(end).is_none_or(|next| PHRASE_BEGINNINGS.contains(&&**next));
        let has_later_subject = !ends_phrase && (end..=end + GAP_WORDS_MAX).any(is_subject);
        // An adjective before another noun is about that, as in "mailbox unavailable invalid DNS record". The exception
        // is "unknown", which servers usually put after its subject.
        let may_follow_subject = ends_phrase || length > 1 || words[start] == "unknown";
        let has_earlier_subject =
            may_follow_subject && (start.saturating_sub(GAP_WORDS_MAX + 1)..start).any(is_subject);
        (has_later_subject || has_earlier_subject) && !follows(start, &["may", "might"])
    })
}

/// Returns the number of words with which a clause goes on to say that something is missing, if it does.
fn predicate_length(words: &[String]) -> Option<usize> {
    let is = |index: usize, any: &[&str]| words.get(index).is_some_and(|word| any.contains(&&**word));
    if is(0, &["not", "non"]) || (is(0, &["no"]) && is(1, &["longer"])) {
        let negated = if is(1, &FILLERS) { 2 } else { 1 };
        return is(negated, &PRESENT).then_some(negated + 1);
    }
    if is(0, &["no"]) && is(1, &["such"]) { Some(2) } else { is(0, &MISSING).then_some(1) }
}

fn is_host_name(word: &str) -> bool {
    word.as_bytes()
        .windows(3)
        .any(|three| three[0].is_ascii_alphanumeric() && three[1] == b'.' && three[2].is_ascii_alphabetic())
}
