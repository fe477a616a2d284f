//! Decides whether a mail server's refusal means that an address does not exist, and what that verdict rests on.
//!
//! A dead address gets no more emails, so doubt counts against that. Enhanced status codes (RFC 3463) are not enough:
//! many servers send none, and some give 5.1.1 for a blocked sender.

use crate::RecipientOutcome::{self, DeadAddress, SuspectedDeadAddress, Undelivered};
use crate::smtp_stage::SmtpStage;
use crate::wording::{Wording, tokens};

/// Whether `reason` says that the recipient's mailbox or domain does not exist, by a code or by its wording.
/// `transcript` may add at which SMTP command that was.
pub fn is_dead_address(reason: &str, transcript: &str) -> bool {
    diagnose(reason, "", transcript) != Undelivered
}

/// Classifies a failed delivery. `status` is the code that the reporting server has assigned, and may be empty.
pub(crate) fn diagnose(reason: &str, status: &str, transcript: &str) -> RecipientOutcome {
    let stage = SmtpStage::of(&format!("{reason}\n{transcript}"));
    let reply = quoted_reply(reason);
    let text = reply.unwrap_or(reason);
    let wording = Wording::new(text);
    let mut codes: Vec<_> = tokens(text).filter_map(enhanced_code).filter(|code| *code != (5, 0, 0)).collect();
    // The remote server's own code takes precedence. If it gave none, the reporting server has guessed one from the
    // reply code: Sendmail turns every 550 into 5.1.1.
    let is_code_guessed = reply.is_some() && codes.is_empty();
    // A server that replies shows that the recipient's domain exists, so the domain that it misses is the sender's. A
    // relay on the way is the exception, and has a code for it.
    let has_domain_code = codes.iter().chain(&enhanced_code(status)).any(|code| matches!(code, (5, 1, 2) | (5, 4, _)));
    let is_named =
        wording.names_missing_mailbox() || (wording.names_missing_domain() && (reply.is_none() || has_domain_code));
    if reply.is_none() || is_code_guessed {
        // A reply to `RCPT TO` that names a missing address also takes precedence over a guess at another cause.
        let is_overruled = is_code_guessed && is_named && stage == Some(SmtpStage::Recipient);
        codes.extend(enhanced_code(status).filter(|code| !(is_overruled && is_of_other_cause(*code))));
    }
    // A temporary error, or one about the connection or the login (RFC 5321 §4.2.1, RFC 4954).
    let has_other_reply_code = matches!(reply.and_then(reply_code), Some(..500 | 520..=539));
    if stage == Some(SmtpStage::Sender)
        || has_other_reply_code
        || codes.iter().copied().any(is_of_other_cause)
        || wording.names_other_cause()
    {
        return Undelivered;
    }
    let has_proof = codes.iter().copied().any(is_of_dead_address) && (!is_code_guessed || is_named);
    if stage == Some(SmtpStage::Message) {
        // The server had accepted the recipient, which contradicts any proof. Some servers look up the mailbox only
        // now, but mobile carriers also deny knowing the user here when their filters refuse the email.
        let is_late_lookup = (has_proof && !is_code_guessed) || (is_named && wording.has("mailbox"));
        return if is_late_lookup { SuspectedDeadAddress } else { Undelivered };
    }
    // A stock text introduces any cause, so it is a hint only if the reply has no more to say. A hyphen after the code
    // announces further lines, which the report may have cut off.
    let has_no_reason = wording.is_only_stock_text() && reply.is_some_and(|reply| reply.get(3..4) != Some("-"));
    // No route to the domain. A relay whose own next hop is misspelt reports this too.
    let has_no_route = codes.contains(&(5, 4, 4));
    // Microsoft 365 refuses an address that is not in its directory in this way.
    let is_unlisted = codes.contains(&(5, 4, 1)) && wording.has("recipient address rejected access denied");
    // Without a reply, nothing shows that this was not a carrier's filter either.
    let may_be_filter = reply.is_none() && (wording.has("user unknown") || wording.has("unknown user"));
    if has_proof {
        DeadAddress
    } else if (is_named && !may_be_filter) || has_no_reason || has_no_route || is_unlisted {
        SuspectedDeadAddress
    } else {
        Undelivered
    }
}

/// Returns the SMTP reply code of a refusal that a text begins with, as in `550`, `550-5.1.1` or `smtp;550`.
pub(crate) fn reply_code(text: &str) -> Option<u16> {
    let code = text.split_whitespace().next()?.rsplit(';').next()?.split(['-', ':']).next()?;
    code.parse().ok().filter(|code| (400..600).contains(code))
}

/// The class, subject and detail of an enhanced status code.
type EnhancedCode = (u16, u16, u16);

/// No such mailbox or domain, bad syntax, moved without forwarding, or a domain that accepts no email (RFC 7505).
fn is_of_dead_address(code: EnhancedCode) -> bool {
    matches!(code, (5, 1, 1..=3 | 6 | 10))
}

/// A temporary error, the sender's address, a mailbox that exists, the mail system, congestion or a loop, the content,
/// or the server's policy.
fn is_of_other_cause(code: EnhancedCode) -> bool {
    matches!(code, (4, ..) | (5, 1, 7 | 8) | (5, 2, 0 | 2..) | (5, 3, 1..) | (5, 4, 5..=7) | (5, 6 | 7, _))
}

/// Returns the remote server's own words, from its reply code to the end of that paragraph. The text around them is the
/// reporting server's, whose advice names many possible causes.
fn quoted_reply(reason: &str) -> Option<&str> {
    let first_code = reason.split_whitespace().next().and_then(enhanced_code);
    if first_code.is_some_and(|(_, _, detail)| detail != 0) {
        return Some(reason);
    }
    let mut offset = 0;
    for word in reason.split_inclusive(|letter: char| letter.is_whitespace() || ";'\"[".contains(letter)) {
        if reply_code(word.trim_end_matches(['\'', '"'])).is_some() {
            let paragraph = reason[offset..].split("\n\n").next()?;
            // Postfix and qmail continue in the same paragraph.
            let reply = paragraph.split("(in reply").next()?.split("Giving up on").next()?;
            let says_more = !Wording::new(reply).is_empty() || tokens(reply).any(|word| enhanced_code(word).is_some());
            return says_more.then_some(reply);
        }
        offset += word.len();
    }
    None
}

/// Parses a word such as `5.1.1`, `(#5.1.1)` or `550-5.1.1`.
fn enhanced_code(word: &str) -> Option<EnhancedCode> {
    let code = word.trim_matches(|letter: char| !letter.is_ascii_digit()).rsplit(['-', '\'']).next()?;
    let mut numbers = code.splitn(3, '.').map(|number| number.parse().ok());
    let code = (numbers.next()??, numbers.next()??, numbers.next()??);
    matches!(code, (4 | 5, 0..=7, _)).then_some(code)
}
