//! Tests of reading emails as mail servers and clients write them.

use super::*;

const SEND: &str = "0123456789abcdef0123456789abcdef";

fn report(raw: &str) -> EmailReport {
    match read(raw.replace('\n', "\r\n").as_bytes()) {
        Some(ReceivedEmail::Report(report)) => report,
        _ => panic!("not a report: {raw}"),
    }
}

fn reply(raw: &[u8]) -> EmailReply {
    match read(raw) {
        Some(ReceivedEmail::Reply(reply)) => reply,
        _ => panic!("not a reply: {}", String::from_utf8_lossy(raw)),
    }
}

fn multipart(kind: &str, parts: &[&str]) -> String {
    format!(
        "Content-Type: multipart/{kind}; boundary={kind}\n\n--{kind}\n{}\n--{kind}--\n",
        parts.join(&format!("\n--{kind}\n"))
    )
}

fn notification(fields: &str) -> String {
    explained_notification("Sorry.", fields)
}

fn explained_notification(prose: &str, fields: &str) -> String {
    let status = format!("Content-Type: message/delivery-status\n\nReporting-MTA: dns; mx.example\n\n{fields}");
    let original = format!("Content-Type: text/rfc822-headers\n\nMessage-ID:\n <{SEND}.a-B_c@shop.example>");
    format!("From: MAILER-DAEMON@mx.example\n{}", multipart("report", &[&format!("\n{prose}"), &status, &original]))
}

fn outcomes(report: &EmailReport) -> Vec<(&str, RecipientOutcome)> {
    report.recipients.iter().map(|status| (status.addresses[0].as_str(), status.outcome)).collect()
}

#[test]
fn only_a_missing_mailbox_or_domain_is_dead() {
    use RecipientOutcome::{DeadAddress, Delayed, SuspectedDeadAddress, Undelivered};
    for (action, status, diagnostic, expected) in [
        ("failed", "5.1.1", "550 5.1.1 <a@b.example>: Recipient address rejected", DeadAddress),
        ("failed", "5.0.0", "550 No such user here", SuspectedDeadAddress),
        ("failed", "5.4.4", "Host or domain name not found", SuspectedDeadAddress),
        ("failed", "5.2.2", "552 Mailbox unavailable: over quota", Undelivered),
        ("failed", "5.1.1", "550 5.1.1 Your IP is on a spam blocklist", Undelivered),
        ("failed", "5.7.1", "550 No such user, or the sender is not allowed", Undelivered),
        ("failed", "4.4.7", "451 No such user, try later", Undelivered),
        ("failed", "5.0.0", "550 See https://help.example/no-such-user", Undelivered),
        ("failed", "5.0.0", "550 Your domain does not exist; client host rejected", Undelivered),
        ("delayed", "4.2.0", "451 No such user", Delayed),
    ] {
        let fields = format!(
            "Final-Recipient: rfc822; a@b.example\nAction: {action}\nStatus: {status}\nDiagnostic-Code: smtp; {diagnostic}"
        );
        let report = report(&notification(&fields));
        assert_eq!(outcomes(&report), [("a@b.example", expected)], "{diagnostic}");
        assert_eq!(report.references, ["a-B_c"]);
    }
}

/// Returns the outcome of a notification whose prose says that the server has answered `command` with `reply`.
fn refusal(status: &str, reply: &str, command: &str) -> RecipientOutcome {
    let prose = format!("<a@b.example>: host mx.b.example said: {reply} (in reply to {command} command)");
    let fields = format!(
        "Final-Recipient: rfc822; a@b.example\nAction: failed\nStatus: {status}\nDiagnostic-Code: smtp; {reply}"
    );
    report(&explained_notification(&prose, &fields)).recipients[0].outcome
}

fn prose_outcome(prose: &str) -> RecipientOutcome {
    report(&format!("From: MAILER-DAEMON@mx.example\n\n{prose}")).recipients[0].outcome
}

#[test]
fn only_an_uncontradicted_code_proves_that_an_address_is_dead() {
    use RecipientOutcome::{DeadAddress, SuspectedDeadAddress, Undelivered};
    for (status, reply, command, expected) in [
        ("5.1.1", "550 5.1.1 Nobody of that name", "RCPT TO", DeadAddress),
        ("5.1.2", "550 5.1.2 Nowhere to go", "RCPT TO", DeadAddress),
        ("5.1.3", "501 5.1.3 Bad syntax", "RCPT TO", DeadAddress),
        ("5.1.6", "551 5.1.6 Moved away", "RCPT TO", DeadAddress),
        ("5.1.10", "556 5.1.10 Null MX", "RCPT TO", DeadAddress),
        ("5.1.1", "550 5.1.1 Nobody of that name", "end of DATA", SuspectedDeadAddress),
        ("5.0.0", "552 That mailbox was not found", "end of DATA", SuspectedDeadAddress),
        ("5.0.0", "550 User unknown", "end of DATA", Undelivered),
        ("5.0.0", "550 User unknown", "RCPT TO", SuspectedDeadAddress),
        ("5.4.1", "550 5.4.1 Recipient address rejected: Access denied", "RCPT TO", SuspectedDeadAddress),
        ("5.4.4", "550 5.4.4 No route", "RCPT TO", SuspectedDeadAddress),
        ("5.7.1", "554 5.7.1 Unknown addressee", "RCPT TO", Undelivered),
        ("5.0.0", "450 No such user", "RCPT TO", Undelivered),
        ("5.0.0", "535 No such user", "RCPT TO", Undelivered),
        ("5.3.5", "550 5.3.5 User not found", "RCPT TO", Undelivered),
        // The remote server's words take precedence over the reporting server's status.
        ("5.7.1", "550 5.1.1 Nobody of that name", "RCPT TO", DeadAddress),
        ("5.7.1", "550 No such user", "RCPT TO", SuspectedDeadAddress),
        ("5.1.1", "550 No such user", "RCPT TO", DeadAddress),
        ("5.1.1", "550 Go away", "RCPT TO", Undelivered),
        ("5.1.1", "550 5.5.0 Go away", "RCPT TO", Undelivered),
    ] {
        assert_eq!(refusal(status, reply, command), expected, "{status}, {reply}, {command}");
    }
}

#[test]
fn a_stock_text_is_a_hint_only_if_the_reply_says_nothing_else() {
    use RecipientOutcome::{SuspectedDeadAddress, Undelivered};
    let stock = "Requested action not taken: mailbox unavailable";
    for (reply, command, expected) in [
        (format!("550 {stock} (X42)"), "RCPT TO", SuspectedDeadAddress),
        ("550 5.1.0 Address rejected".to_owned(), "RCPT TO", SuspectedDeadAddress),
        (format!("550 {stock}"), "end of DATA", Undelivered),
        (format!("550-{stock}"), "RCPT TO", Undelivered),
        (format!("550-{stock} 550 invalid DNS MX or A/AAAA resource record"), "RCPT TO", Undelivered),
        (format!("550-{stock} 550 Failure sending mail. Try again later"), "RCPT TO", Undelivered),
        ("550 Mailbox unavailable or access denied".to_owned(), "RCPT TO", Undelivered),
    ] {
        for status in ["5.0.0", "5.1.1"] {
            assert_eq!(refusal(status, &reply, command), expected, "{status}, {reply}, {command}");
        }
    }
}

#[test]
fn a_refusal_before_the_recipient_never_concerns_it() {
    for (stage, is_dead) in [
        ("error after initial connection:", false),
        ("mx.b.example refused to talk to me:", false),
        ("Connected, but greeting failed.", false),
        ("Connected, but my name was rejected.", false),
        ("Connected, but sender was rejected.", false),
        ("error after EHLO shop.example:", false),
        (">>> HELO shop.example\n<<<", false),
        (">>> MAIL From:<hello@shop.example>\n<<<", false),
        ("error after pipelined MAIL FROM:<hello@shop.example>, before RCPT:", false),
        ("error after RCPT TO:<a@b.example>:", true),
        (">>> MAIL From:<hello@shop.example>\n<<< 250 ok\n>>> RCPT To:<a@b.example>\n<<<", true),
    ] {
        let outcome = prose_outcome(&format!("<a@b.example>:\n{stage} 550 5.1.1 No such user"));
        assert_eq!(
            outcome,
            if is_dead { RecipientOutcome::DeadAddress } else { RecipientOutcome::Undelivered },
            "{stage}"
        );
    }
    let prose = "<a@b.example>: 550 5.1.1 No (in reply to RCPT TO command)\n\n\
                 <c@b.example>: 550 5.1.1 No (in reply to MAIL FROM command)";
    let fields =
        ["a", "c"].map(|user| format!("Final-Recipient: rfc822; {user}@b.example\nAction: failed\nStatus: 5.1.1"));
    let expected = [("a@b.example", RecipientOutcome::DeadAddress), ("c@b.example", RecipientOutcome::Undelivered)];
    assert_eq!(outcomes(&report(&explained_notification(prose, &fields.join("\n\n")))), expected);
}

#[test]
fn wording_must_say_that_the_recipient_is_missing() {
    for (text, is_suspected) in [
        ("Unrouteable address", true),
        ("The account you named doesn't exist", true),
        ("550 Unknown local user", true),
        ("550 There is no mailbox of that name", true),
        ("550 Recipient not found\n\nIf this recurs, ask whether a spam filter has blocked you.", true),
        ("The address may not exist. The server said: 550 Go away", false),
        ("The address may not exist", false),
        ("550 That mailbox is invalid", true),
        ("550 Non-existent username", true),
        ("550 This address is not known here", true),
        ("550 Response from server user unknown", true),
        ("550 The recipient did not accept a valid invitation", false),
        ("550 Certificate not valid for this recipient", false),
        ("550 The recipient got an invalid attachment", false),
        ("550 That account no longer exists", true),
        ("550 Invalid username or password", false),
        ("550 Your email address is not listed here", false),
        ("550 Invalid return address", false),
        ("550 Invalid From address", false),
        ("550 Sending domain does not exist", false),
        ("550 Sender's mailbox not found", false),
        ("550 The attachment is invalid. The recipient did not get it", false),
        ("Host unknown", true),
        ("User unknown", false),
        ("550 5.4.310 That domain does not exist", true),
        ("550 Domain not found", false),
        ("554 No valid recipients", false),
    ] {
        let expected =
            if is_suspected { RecipientOutcome::SuspectedDeadAddress } else { RecipientOutcome::Undelivered };
        assert_eq!(prose_outcome(&format!("a@b.example\n{text}")), expected, "{text}");
    }
}

#[test]
fn a_reply_without_its_reply_code_is_classified() {
    for (text, expected) in [
        ("5.1.1 <ada@example.org>: recipient address rejected: user unknown", true),
        ("no such user (#5.1.1)", true),
        ("5.1.2 bad destination host", true),
        ("5.1.6 the user has moved, see note 512 for more", true),
        ("5.1.10 recipient address has null mx", true),
        ("5.1.1 refused as spam", false),
    ] {
        assert_eq!(is_dead_address(text, ""), expected, "{text}");
    }
}

#[test]
fn each_recipient_has_its_own_outcome() {
    let expected = [("a@b.example", RecipientOutcome::DeadAddress), ("c@b.example", RecipientOutcome::Undelivered)];
    let [dead, full] = [("a", "5.1.1"), ("c", "5.2.2")]
        .map(|(user, status)| format!("Final-Recipient: rfc822; {user}@b.example\nAction: failed\nStatus: {status}"));
    for separator in ["\n\n", "\n"] {
        assert_eq!(outcomes(&report(&notification(&[&*dead, &full].join(separator)))), expected);
    }
    let prose = format!(
        "From: Mailer-Daemon@mx.example\nTo: bounces+{SEND}0123456789ABCDEF0123@shop.example\n\n\
         <a@b.example>:\n550 5.1.1 No such user\n\n<c@b.example>:\n552 The mailbox is full\n\n\
         --- Below is a copy of the message.\n\nSubject: No such user"
    );
    let prose = report(&prose);
    assert_eq!(outcomes(&prose), expected);
    assert_eq!(prose.short_reference, Some(format!("{SEND}0123456789abcdef0123")));
}

#[test]
fn a_feedback_report_is_a_complaint_unless_its_type_says_otherwise() {
    for (kind, expected) in [("abuse", 1), ("not-spam", 0), ("auth-failure", 0)] {
        let fields =
            format!("Content-Type: message/feedback-report\n\nFeedback-Type: {kind}\nOriginal-Rcpt-To: <a@b.example>");
        let original = format!("Content-Type: message/rfc822\n\nMessage-ID: <{SEND}.ref@shop.example>\n\nHello");
        let report = report(&format!("From: fbl@b.example\n{}", multipart("report", &[&fields, &original])));
        assert_eq!(outcomes(&report), vec![("a@b.example", RecipientOutcome::Complaint); expected], "{kind}");
        assert_eq!(report.references, ["ref"]);
    }
}

#[test]
fn an_email_without_a_senders_address_is_a_report_if_it_says_that_delivery_has_failed() {
    let failure = report(" \nFrom: Gateway <>\n\nUndeliverable:\n<a@b.example> is not a valid mailbox");
    assert_eq!(outcomes(&failure), [("a@b.example", RecipientOutcome::SuspectedDeadAddress)]);
    assert!(!matches!(read(b"From: Ada <>\n\nI am away."), Some(ReceivedEmail::Report(_))));
}

#[test]
fn a_person_who_writes_of_a_failed_delivery_is_not_a_bounce() {
    let read =
        reply(b"From: ada@b.example\nSubject: Undeliverable\n\nMy parcel could not be delivered: 550 no such user.");
    assert!(!read.is_automatic);
    let bounce = "Content-Type: message/delivery-status\n\nFinal-Recipient: rfc822; a@b.example\nAction: failed";
    let forwarded = format!("From: ada@b.example\n{}", multipart("mixed", &["\nCancel order 77", bounce]));
    assert_eq!(reply(forwarded.as_bytes()).text, "Cancel order 77");
    for header in ["Auto-Submitted: auto-replied", "Return-Path: <>", "Subject: Automatic reply: Tea"] {
        assert!(reply(format!("From: ada@b.example\n{header}\n\nI am away.").as_bytes()).is_automatic, "{header}");
    }
}

#[test]
fn a_redirected_email_is_automatic_only_if_it_was_before() {
    let redirected = "Resent-From: <hello@shop.example>\nAuto-Submitted: auto-generated";
    for (headers, expected) in [
        (redirected.to_owned(), false),
        ("auto-submitted: Auto-Generated (rule)\nRESENT-FROM: hello@shop.example".to_owned(), false),
        ("Auto-Submitted: auto-generated".to_owned(), true),
        ("Resent-From: <hello@shop.example>\nAuto-Submitted: auto-replied".to_owned(), true),
        (format!("{redirected}\nAuto-Submitted: auto-replied"), true),
        (format!("X-Autoreply: yes\n{redirected}"), true),
        (format!("{redirected}\nPrecedence: bulk"), true),
        (format!("{redirected}\nReturn-Path: <>"), true),
        (format!("{redirected}\nSubject: Automatic reply: Tea"), true),
    ] {
        let read = reply(format!("From: ada@b.example\n{headers}\n\nHello").as_bytes());
        assert_eq!(read.is_automatic, expected, "{headers}");
    }
    let bounce = "Content-Type: message/delivery-status\n\nFinal-Recipient: rfc822; a@b.example\nAction: failed";
    let attached = format!("From: ada@b.example\n{redirected}\n{}", multipart("mixed", &["\nWhy this?", bounce]));
    assert_eq!(reply(attached.as_bytes()).text, "Why this?");
}

#[test]
fn a_reply_keeps_its_words_and_the_names_of_its_files() {
    let html = "Content-Type: text/html; charset=iso-8859-1\nContent-Transfer-Encoding: quoted-printable\n\n\
                <style>p {}</style><p>Gr=FC=DFe &amp; <a href=3D\"https://b.example/\">this</a></p><blockquote>Tea?</blockquote>";
    let file =
        "Content-Type: image/png; name=\"=?utf-8?q?Sch=C3=A4den.png?=\"\nContent-Transfer-Encoding: base64\n\nAAAA";
    let with = |body: &str| {
        let separator = "From ada@b.example Mon Jan  5 09:00:00 2026";
        reply(format!("{separator}\nFrom: Ada <ada@b.example>\n{}", multipart("mixed", &[body, file])).as_bytes())
    };
    let html_only = with(html);
    assert_eq!(html_only.text, "Grüße & this (https://b.example/)\n> Tea?");
    assert_eq!((html_only.from.as_str(), html_only.attachments), ("ada@b.example", vec!["Schäden.png".to_owned()]));
    assert_eq!(with(&multipart("alternative", &["\nPlain", html])).text, "Plain");
    assert!(with(&multipart("alternative", &["\n ", html])).text.starts_with("Grüße"));
}

#[test]
fn size_parts_and_nesting_are_bounded() {
    let level = |depth| format!("Content-Type: multipart/mixed; boundary=b{depth}\n\n--b{depth}\n");
    let nested = (0..10_000).map(level).collect::<Vec<_>>().concat();
    assert!(reply(format!("From: a@b.example\n{nested}\nDeep").as_bytes()).text.len() <= 1 << 20);
    let files = multipart("mixed", &vec!["Content-Type: image/png\n\nx"; 10_000]);
    assert_eq!(reply(format!("From: a@b.example\n{files}").as_bytes()).attachments.len(), 100);
    assert_eq!(reply(format!("From: a@b.example\n\n{}", "x".repeat(2 << 20)).as_bytes()).text.len(), (1 << 20) - 1);
    assert!(read(b"").is_none() && read(b"{\"event\": \"bounce\"}").is_none());
}

#[test]
fn encoded_message_ids_are_decoded() {
    let read = reply(b"From: a@b.example\nIn-Reply-To: =?utf-8?q?=3Cfirst=2E?=\n =?utf-8?q?half=40b=3E?=\n\nHello");
    assert_eq!(read.headers[1].1, "<first.half@b>");
}
