//! Classifies an SMTP refusal as a problem with the message, or with the relay and our access to it.
//!
//! A permanent refusal caused by the message fails that message. A relay problem (login, TLS, permission to relay or to
//! use the sender, quota) affects every message until an operator or another provider helps, so the message waits. RFC
//! 5321 §4.3.2 lists the codes of each command. The enhanced codes of RFC 3463, as registered at IANA, are more
//! specific and take precedence.
//!
//! | Permanent refusal | Of `MAIL` | Of `RCPT` or `DATA` | Of the message |
//! |---|---|---|---|
//! | 52x 53x: connection, TLS (RFC 3207), login (RFC 4954) | relay | relay | relay |
//! | 5.1.7 5.1.8: the sender's address | relay | relay | relay |
//! | 5.3.1 5.3.2 5.3.5 5.4.3 5.4.5 5.5.3: the relay's state, a quota | relay | relay | relay |
//! | 5.7.8 and above: login, TLS, SPF, DKIM, a banned sender | relay | relay | relay |
//! | 5.2.3 5.3.4 5.6.x: size, content | message | message | message |
//! | 5.7.2 5.7.17 5.7.18: a closed list, a mailbox with a new owner | message | message | message |
//! | other 5.7.x: not authorised | relay | relay | message (its content) |
//! | other 5.1.x 5.2.x 5.3.x 5.4.x: addressing and routing | relay (the sender's address) | message | message |
//! | 500 502 503 504 554 without an enhanced code | relay | relay | message |
//! | any other code without an enhanced code | relay | message | message |
//!
//! A temporary refusal is always retried, and the table determines whether it counts against the relay. Postponing one
//! recipient (greylisting, a full mailbox), usually with a bare 450 or 451 or with 4.7.1, does not count. Replies about
//! the relay itself do: 421, 454, 455, a bare 452, all of 4.3.x except 4.3.4, and a "local problem".
//!
//! [`outcome`] handles three kinds of refusal before the table:
//!
//! * One that does not depend on the message (login, quota, the configured sender) pauses the provider and costs no
//!   attempt.
//! * One of a template's own sender affects only that message, because other senders may still be accepted.
//! * One that denies access to a single recipient is retried without counting against the relay. Postfix gives the same
//!   reply to a client that may not send at all, so the message does not fail at once.

use baton_ports::channel::ProviderOutcome;

/// Phrases with which relays refuse the sender, whichever command they answer: Postfix, Exim, `SendGrid`, Exchange,
/// Resend.
const SENDER_REFUSED: [&str; 7] = [
    "sender address rejected",
    "sender verify failed",
    "verified sender identity",
    "sendasdenied",
    "to send as this sender",
    "not authorized to send emails from",
    "domain is not verified",
];

/// Words that show that a refusal of `MAIL` is about the client or its account, and not about the sender's address.
const CLIENT_REFUSED: [&str; 8] = ["authenticat", "log in", "client host", "helo", "tls", "quota", "limit", "too many"];

/// The envelope sender of a refused email.
#[derive(Clone, Copy)]
pub(super) struct EnvelopeSender<'a> {
    pub address: &'a str,
    /// Whether this is the provider's configured `from`, rather than a template's own.
    pub is_default: bool,
}

/// The command that the relay refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SmtpCommand {
    /// `MAIL`. No size is declared, so the relay knows nothing about the message yet.
    Sender,
    /// `RCPT`, or `DATA`, until which some relays delay their refusal of a recipient.
    Recipient,
    /// The message itself.
    Message,
}

/// Returns the attempt's outcome for a refusal with `code` (4xx or 5xx) and `text`.
pub(super) fn outcome(
    command: SmtpCommand,
    code: u16,
    text: &str,
    sender: EnvelopeSender<'_>,
    reason: String,
) -> ProviderOutcome {
    let is_permanent = code >= 500;
    let text = text.to_lowercase();
    let enhanced = enhanced_code(if is_permanent { "5." } else { "4." }, &text);
    let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
    let of_message = |reason| {
        if is_permanent { ProviderOutcome::FailedPermanently { reason } } else { ProviderOutcome::Postponed { reason } }
    };
    if matches!(code, 525 | 530 | 534 | 535 | 538) || (is_permanent && matches!(enhanced, Some((4, 5) | (7, 8 | 9)))) {
        return ProviderOutcome::AccountProblem { reason };
    }
    // Amazon SES lists the addresses that are not verified, which may be the recipient alone.
    let mut words = text.split([' ', ',', '<', '>']);
    let is_unverified = text.contains("not verified") && words.any(|word| word.eq_ignore_ascii_case(sender.address));
    let names_sender = matches!(enhanced, Some((1, 7 | 8))) || has_any(&SENDER_REFUSED) || is_unverified;
    // 555 refuses a parameter, which depends on the message.
    let refuses_mail =
        is_permanent && command == SmtpCommand::Sender && code != 555 && is_relay_problem(command, code, &text);
    if sender.is_default {
        if is_permanent && (names_sender || refuses_mail) {
            return ProviderOutcome::AccountProblem { reason };
        }
    } else {
        // DKIM, SPF, DMARC and MX checks of the sender's domain.
        let fails_checks = matches!(enhanced, Some((7, 20..=24 | 26 | 27 | 509 | 515)));
        let is_of_relay = matches!(code, 500 | 502..=504 | 520..=539) || matches!(enhanced, Some((3, _) | (7, 600..)));
        if code != 421 && (names_sender || fails_checks || (refuses_mail && !is_of_relay && !has_any(&CLIENT_REFUSED)))
        {
            return of_message(reason);
        }
    }
    match is_relay_problem(command, code, &text) {
        true if is_permanent && text.contains("recipient address rejected") => ProviderOutcome::Postponed { reason },
        true => ProviderOutcome::RetryLater { reason, after: None },
        false if is_permanent && is_invalid_address(command, &text) => ProviderOutcome::InvalidAddress { reason },
        false => of_message(reason),
    }
}

/// Whether a refusal with `code` (4xx or 5xx) and `text` concerns the relay or our access to it, rather than the
/// message.
fn is_relay_problem(command: SmtpCommand, code: u16, text: &str) -> bool {
    if matches!(code, 421 | 454 | 455 | 520..=539) {
        return true;
    }
    let is_for_now = code < 500;
    match enhanced_code(if is_for_now { "4." } else { "5." }, text) {
        Some((1, 7 | 8) | (3, 1 | 2 | 5) | (4, 3 | 5) | (5, 3)) => true,
        Some((2, 3) | (3, 4) | (6, _) | (7, 2 | 17 | 18)) => false,
        Some((3, _)) if is_for_now => true,
        Some((7, detail)) if is_for_now => detail >= 8 || command == SmtpCommand::Sender,
        Some((7, detail)) => detail >= 8 || command != SmtpCommand::Message,
        Some((1..=4, _)) => command == SmtpCommand::Sender,
        _ if is_for_now => command == SmtpCommand::Sender || code == 452 || is_local_problem(text),
        _ => match command {
            SmtpCommand::Sender => true,
            SmtpCommand::Recipient => matches!(code, 500 | 502..=504 | 554) || is_relay_denied(code, text),
            SmtpCommand::Message => false,
        },
    }
}

/// Whether a refusal means that the recipient's address is invalid: no such mailbox (5.1.1) or domain (5.1.2), bad
/// syntax (5.1.3), moved without forwarding (5.1.6), or a domain that accepts no email (5.1.10). 5.1.0 is too vague to
/// count, and so is one of these codes with a text about spam or a full mailbox.
fn is_invalid_address(command: SmtpCommand, text: &str) -> bool {
    command != SmtpCommand::Sender
        && matches!(enhanced_code("5.", text), Some((1, 1..=3 | 6 | 10)))
        && baton_mail::is_dead_address(text, "")
}

/// Detects an internal failure by its text, because Exim uses the same code for greylisting and for failed lookups.
fn is_local_problem(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    text.contains("local problem") || text.contains("local error")
}

/// Detects a refusal to relay by its text, because Exim uses the code of an unknown mailbox, without an enhanced code.
fn is_relay_denied(code: u16, text: &str) -> bool {
    code == 550 && text.to_ascii_lowercase().contains("relay")
}

/// Returns the subject and detail of an enhanced status code of `class` (`4.` or `5.`). RFC 2034 puts the code first,
/// but some relays append it as `(#5.7.1)`.
fn enhanced_code(class: &str, text: &str) -> Option<(u16, u16)> {
    text.split_whitespace().find_map(|word| {
        let word = word.trim_matches(|c: char| !c.is_ascii_digit());
        let (subject, detail) = word.strip_prefix(class)?.split_once('.')?;
        Some((subject.parse().ok()?, detail.parse().ok()?))
    })
}

#[cfg(test)]
mod tests {
    //! Tests of the classification, with refusals as relays word them.

    use super::*;

    /// Asserts whether `refusal` is a relay problem as the reply to `MAIL`, to `RCPT` and to the message.
    fn check(refusal: &str, expected: [bool; 3]) {
        let (code, text) = refusal.split_once(' ').unwrap_or((refusal, ""));
        let got = [SmtpCommand::Sender, SmtpCommand::Recipient, SmtpCommand::Message]
            .map(|command| is_relay_problem(command, code.parse().unwrap(), text));
        assert_eq!(got, expected, "{refusal}");
    }

    #[test]
    fn denied_client_is_distinguished_from_undeliverable_message() {
        let ours = [true; 3];
        let messages = [false; 3];
        let until_recipient = [true, true, false];
        let sender_only = [true, false, false];
        for (refusal, expected) in [
            ("530 5.7.0 Authentication required", ours),
            ("530 5.5.1 Authentication Required. Learn more at", ours),
            ("530 Must issue a STARTTLS command first", ours),
            ("535 5.7.8 Error: authentication failed", ours),
            ("521 5.3.2 host does not accept mail", ours),
            ("554 5.7.1 <ada@example.org>: Relay access denied", until_recipient),
            ("550 5.7.1 Client does not have permission to send as this sender", until_recipient),
            ("553 sorry, that domain isn't in my list of allowed rcpthosts (#5.7.1)", until_recipient),
            ("550 #5.7.1 Your access to submit messages has been rejected", until_recipient),
            ("550 relay not permitted", until_recipient),
            ("553 5.1.8 <shop@shop.example>... Domain of sender address does not exist", ours),
            ("550 5.4.5 Daily user sending limit exceeded", ours),
            ("554 5.3.5 Local configuration error", ours),
            ("550 5.7.26 Unauthenticated email from shop.example is not accepted", ours),
            ("550 5.7.606 Access denied, banned sending IP", ours),
            ("554 Transaction failed", until_recipient),
            ("503 Bad sequence of commands", until_recipient),
            ("555 parameters not recognized", sender_only),
            ("552 exceeded storage allocation", sender_only),
            ("550", sender_only),
            ("550 5.1.1 No such user", sender_only),
            ("554 5.1.1 No such user", sender_only),
            ("550 5.1.10 Recipient address has null MX", sender_only),
            ("550 5.2.1 Mailbox disabled", sender_only),
            ("550 5.4.1 Recipient address rejected: Access denied", sender_only),
            ("501 5.1.3 Bad recipient address syntax", sender_only),
            ("552 5.3.4 Message size exceeds fixed limit", messages),
            ("552 5.2.3 Message length exceeds the limit of this mailbox", messages),
            ("554 5.6.0 Message contains bare LF", messages),
            ("550 5.7.2 Not allowed to post to this list", messages),
        ] {
            check(refusal, expected);
        }
    }

    #[test]
    fn a_refused_sender_pauses_the_relay_only_if_it_is_the_configured_one() {
        use SmtpCommand::{Message, Recipient, Sender};
        let by_sender = ["AccountProblem", "FailedPermanently"];
        let account = ["AccountProblem"; 2];
        for (command, refusal, expected) in [
            (Sender, "553 5.7.1 Not owned by user baton", by_sender),
            (Sender, "550 not allowed", by_sender),
            (Recipient, "553 5.1.8 Domain does not exist", by_sender),
            (Recipient, "550 5.1.1 <a@shop.example>: Sender address rejected: User unknown", by_sender),
            (Message, "550 The from address does not match a verified Sender Identity", by_sender),
            (Message, "554 Email address is not verified. These failed: Shop <A@shop.example>", by_sender),
            (Message, "554 Email address is not verified. These failed: ada@shop.example", ["FailedPermanently"; 2]),
            (Message, "550 5.7.26 Unauthenticated email is not accepted", ["RetryLater", "FailedPermanently"]),
            (Recipient, "450 4.1.8 Sender address rejected: Domain not found", ["RetryLater", "Postponed"]),
            (Sender, "530 5.7.0 Authentication required", account),
            (Message, "550 5.4.5 Daily user sending limit exceeded", account),
            (Sender, "554 5.7.1 Client host blocked", ["AccountProblem", "RetryLater"]),
            (Sender, "555 parameters not recognized", ["RetryLater"; 2]),
            (Sender, "451 later", ["RetryLater"; 2]),
            (Recipient, "554 5.7.1 <ada@example.org>: Recipient address rejected: Access denied", ["Postponed"; 2]),
            (Recipient, "550 5.1.1 No such user", ["InvalidAddress"; 2]),
        ] {
            let (code, text) = refusal.split_once(' ').unwrap();
            for (is_default, expected) in [true, false].into_iter().zip(expected) {
                let sender = EnvelopeSender { address: "a@shop.example", is_default };
                let got = format!("{:?}", outcome(command, code.parse().unwrap(), text, sender, String::new()));
                assert!(got.starts_with(expected), "{refusal}, default sender: {is_default}: {got}");
            }
        }
    }

    #[test]
    fn only_nonexistent_addresses_count_as_invalid() {
        for (refusal, expected) in [
            ("5.1.1 <ada@example.org>: Recipient address rejected: User unknown", true),
            ("no such user (#5.1.1)", true),
            ("5.1.2 Bad destination host", true),
            ("5.1.3 Bad recipient address syntax", true),
            ("5.1.6 The user has moved", true),
            ("5.1.10 Recipient address has null MX", true),
            ("5.1.0 Address rejected", false),
            ("5.1.4 ambiguous", false),
            ("5.1.7 Bad sender's mailbox address syntax", false),
            ("5.1.8 Domain of sender address does not exist", false),
            ("5.2.1 Mailbox disabled", false),
            ("5.2.2 Mailbox full", false),
            ("5.4.1 Recipient address rejected: Access denied", false),
            ("5.7.1 Relay access denied", false),
            ("4.1.1 try again", false),
            ("no such user", false),
        ] {
            let got = [SmtpCommand::Sender, SmtpCommand::Recipient, SmtpCommand::Message]
                .map(|command| is_invalid_address(command, refusal));
            assert_eq!(got, [false, expected, expected], "{refusal}");
        }
    }

    #[test]
    fn failing_relay_is_distinguished_from_postponed_recipient() {
        let ours = [true; 3];
        let patience = [true, false, false];
        for (refusal, expected) in [
            ("421 4.3.2 Service shutting down", ours),
            ("451 4.3.0 Temporary lookup failure", ours),
            ("452 4.3.1 Insufficient system storage", ours),
            ("452 Insufficient system storage", ours),
            ("451 Temporary local problem - please try later", ours),
            ("454 4.7.0 Temporary authentication failure", ours),
            ("450 4.1.8 <shop@shop.example>: Sender address rejected: Domain not found", ours),
            ("450 4.7.26 This mail is unauthenticated", ours),
            ("451 4.7.1 Greylisted, please come back later", patience),
            ("450 4.2.0 <ada@example.org>: Recipient address rejected: Greylisted", patience),
            ("451 127.0.0.1 is not yet authorized to deliver mail to <ada@example.org>. Please try later.", patience),
            ("452 4.2.2 The recipient's inbox is out of storage space", patience),
            ("450 Mailbox busy", patience),
        ] {
            check(refusal, expected);
        }
    }

    #[test]
    fn only_complete_enhanced_codes_of_the_class_are_parsed() {
        for (text, expected) in [
            ("5.7.1 no", Some((7, 1))),
            ("no (#5.7.1)", Some((7, 1))),
            ("<5.7.1>: no", Some((7, 1))),
            ("4.7.1 later", None),
            ("from 5.7.1.2 no", None),
            ("5.7 no", None),
            ("5.7.99999 no", None),
            ("", None),
        ] {
            assert_eq!(enhanced_code("5.", text), expected, "{text}");
        }
    }
}
