//! Finds in a bounce's prose how far the SMTP session had got when the server refused.
//!
//! No field of a delivery status notification has this, but most mail servers name the command.

use crate::wording::Wording;

/// A stage of an SMTP session, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SmtpStage {
    /// The greeting, `HELO`, `EHLO` or `MAIL FROM`. The server does not know the recipient yet.
    Sender,
    /// `RCPT TO`.
    Recipient,
    /// `DATA` or the message itself. The server has accepted the recipient.
    Message,
}

/// The commands, and what Postfix, Exim and qmail write instead of one. `DATA` alone is not among them: Sendmail sends
/// it together with `RCPT TO`, and shows both replies below it.
const NAMES: [(SmtpStage, &[&str]); 3] = [
    (
        SmtpStage::Sender,
        &["mail from", "helo", "ehlo", "greeting", "initial connection", "talk to me", "my name was", "sender was"],
    ),
    (SmtpStage::Recipient, &["rcpt"]),
    (SmtpStage::Message, &["end of data", "data command", "final data", "after data", "i sent the message"]),
];

/// The words with which a bounce introduces the command that was refused.
const INTRODUCTIONS: [&str; 3] = ["reply to", "after", "pipelined"];

impl SmtpStage {
    /// Returns the stage that `prose` names as refused, or else the last one that it mentions, because a transcript
    /// also lists the commands that succeeded.
    pub(crate) fn of(prose: &str) -> Option<Self> {
        let prose = Wording::new(prose);
        let last = |is_named: &dyn Fn(&str) -> bool| {
            NAMES.iter().rev().find(|(_, names)| names.iter().any(|name| is_named(name))).map(|(stage, _)| *stage)
        };
        last(&|name| INTRODUCTIONS.iter().any(|words| prose.has(&format!("{words} {name}"))))
            .or_else(|| last(&|name| prose.has(name)))
    }
}
