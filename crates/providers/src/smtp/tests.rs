//! Tests of `SmtpProvider` against `SmtpSink` and against a relay with scripted replies.

mod tls;

use std::net::SocketAddr;

use super::COPY_ATTEMPTS_MAX;
use super::*;
use crate::sink::SmtpSink;
use crate::testing::relay::{LOOPBACK, SLOW, config, relay};
use crate::{Secret, testing};

fn provider(address: SocketAddr) -> SmtpProvider {
    SmtpProvider::new(config(address)).unwrap()
}

#[tokio::test]
async fn retry_sends_the_same_email() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let provider = provider(sink.address());
    for delivery in [testing::email(1, 1), testing::email(1, 2), testing::email(2, 1)] {
        assert_eq!(
            provider.deliver(delivery).await,
            ProviderOutcome::Accepted { provider_message_id: Some("250 OK".to_owned()) }
        );
    }
    let receipts = sink.receipts();
    assert_eq!((receipts.sends(), receipts.attempts(), receipts.rejected()), (2, 3, 0));
    let receipt = receipts.get(testing::email(1, 1).send_id).unwrap();
    assert_eq!((receipt.attempts, receipt.newest.0.0, receipt.newest.1), (2, 7, 2));
    let mail = String::from_utf8(receipt.body.unwrap().to_vec()).unwrap();
    for line in [
        "Message-ID: <00000000000000000000000000000001@shop.example>",
        "Reply-To: care@shop.example",
        "To: ada@example.org",
        "Feedback-ID: spring-sale:email:marketing:baton",
        "List-Unsubscribe: <https://shop.example/unsubscribe/customer-1>",
        "List-Unsubscribe-Post: List-Unsubscribe=One-Click",
        "X-Baton-Send-Id: 00000000000000000000000000000001",
        "\r\n.\r\n..\r\n.leading dot\r\nthe end",
    ] {
        assert!(mail.contains(line), "{line} is not in\n{mail}");
    }
}

#[test]
fn every_line_of_the_text_ends_in_crlf() {
    let delivery = testing::email(1, 1);
    let RenderedMessage::Email(mut message) = delivery.message.clone() else { panic!("expected an email") };
    message.text = Some("a\rb\nc\r\nd".to_owned());
    let built = email::build(&message, &delivery, &"hello@shop.example".parse().unwrap(), None).unwrap();
    assert!(String::from_utf8(built.formatted()).unwrap().contains("a\r\nb\r\nc\r\nd"));
}

#[test]
fn the_envelope_has_every_recipient_and_no_header_has_a_blind_copy() {
    let delivery = testing::email(1, 1);
    let RenderedMessage::Email(mut message) = delivery.message.clone() else { panic!("expected an email") };
    message.extras.cc = vec!["Ben <ben@example.org>".to_owned()];
    message.extras.bcc = vec!["cleo@example.org".to_owned()];
    let built = email::build(&message, &delivery, &"other@shop.example".parse().unwrap(), None).unwrap();
    let envelope = built.envelope();
    let addresses = Vec::from_iter(envelope.from().into_iter().chain(envelope.to()).map(ToString::to_string));
    assert_eq!(addresses, ["hello@shop.example", "ada@example.org", "ben@example.org", "cleo@example.org"]);
    let text = String::from_utf8(built.formatted()).unwrap();
    assert!(text.contains("Cc: Ben <ben@example.org>") && !text.contains("cleo@"), "{text}");
}

#[tokio::test]
async fn many_attempts_at_once_all_arrive() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let provider = provider(sink.address());
    let receipt = |send| DeliveryAttempt { category: Category::Transactional, ..testing::email(send, 1) };
    let attempts = (0..64).map(|send| provider.deliver(receipt(send)));
    let accepted =
        futures::future::join_all(attempts).await.iter().filter(|outcome| outcome.name() == "accepted").count();
    assert_eq!((accepted, sink.receipts().sends()), (64, 64));
}

#[tokio::test]
async fn invalid_email_fails_permanently() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let provider = provider(sink.address());
    let change = |change: fn(&mut baton_ports::channel::EmailMessage)| {
        let mut delivery = testing::email(1, 1);
        if let RenderedMessage::Email(email) = &mut delivery.message {
            change(email);
        }
        delivery
    };
    let table = [
        (testing::push_message(1, 1), "an SMTP relay can only send email"),
        (change(|email| email.to = "nobody".to_owned()), "to `nobody` is not a valid email address"),
        (change(|email| email.to = "a@b.example\r\nBcc: c@d.example".to_owned()), "is not a valid email address"),
        (change(|email| email.from = Some("@".to_owned())), "from `@` is not a valid email address"),
        (change(|email| (email.text, email.html) = (None, None)), "the email has neither a text nor an HTML body"),
        (change(|email| email.text = Some("x".repeat(2_000_000))), "552 "),
        (change(|email| email.to = "žofie@example.org".to_owned()), "SMTPUTF8"),
    ];
    for (delivery, expected) in table {
        let ProviderOutcome::FailedPermanently { reason } = provider.deliver(delivery).await else {
            panic!("{expected}")
        };
        assert!(reason.contains(expected), "{reason}");
    }
    assert_eq!((sink.receipts().sends(), sink.receipts().rejected()), (0, 1));
}

#[tokio::test]
async fn a_header_cannot_be_smuggled_in_by_the_subject() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let mut delivery = testing::email(1, 1);
    let RenderedMessage::Email(email) = &mut delivery.message else { unreachable!() };
    email.subject = "hello\r\nX-Baton-Send-Id: 00000000000000000000000000000009".to_owned();
    assert_eq!(provider(sink.address()).deliver(delivery).await.name(), "accepted");
    assert_eq!(sink.receipts().send_ids(), [testing::email(1, 1).send_id]);
}

const HELLO: &str = "250 relay";

#[tokio::test]
async fn a_deferred_copy_is_waited_for_but_not_for_ever() {
    for (attempt, expected) in [(1, "retry"), (COPY_ATTEMPTS_MAX + 1, "accepted")] {
        let mut delivery = testing::email(1, attempt);
        let RenderedMessage::Email(email) = &mut delivery.message else { unreachable!() };
        email.extras.cc.push("books@example.org".to_owned());
        let relay = relay(&["220 hi", HELLO, "250 ok", "250 ok", "450 greylisted", "354 go", "250 queued"]).await;
        assert_eq!(provider(relay).deliver(delivery).await.name(), expected);
    }
}

#[tokio::test]
async fn an_internationalised_domain_needs_no_smtputf8() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    let mut delivery = testing::email(1, 1);
    let RenderedMessage::Email(email) = &mut delivery.message else { unreachable!() };
    email.to = "ada@bücher.example".to_owned();
    assert_eq!(provider(sink.address()).deliver(delivery).await.name(), "accepted");
}

#[tokio::test]
async fn outcome_depends_on_the_phase_that_fails() {
    let table: [(&'static [&'static str], &str, &str); 19] = [
        (&[""], "retry", "the SMTP relay closed the connection"),
        (&["-"], "retry", ""),
        (&["554 not you"], "retry", "554 not you"),
        (&["220 hi", HELLO, ""], "retry", ""),
        (&["220 hi", HELLO, "451 later"], "retry", "451 later"),
        (&["220 hi", HELLO, "530 5.7.0 log in first"], "our_fault", "log in first"),
        (&["220 hi", HELLO, "250 ok", "550 5.1.1 no such user"], "failed", "\"550 5.1.1 no such user\""),
        (&["220 hi", HELLO, "250 ok", "554 5.7.1 Relay access denied"], "retry", "Relay access denied"),
        (&["220 hi", HELLO, "250 ok", "450 greylisted"], "retry", "greylisted"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "-"], "retry", "envelope"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "250 ok"], "retry", "unexpected reply"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "354 more"], "unknown", "unexpected reply"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", ""], "unknown", ""),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "-"], "unknown", "no response to the message"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "452 full"], "retry", "full"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "554 5.7.1 not from here"], "retry", "not from here"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "554 spam"], "failed", "spam"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "550 5.4.5 quota"], "our_fault", "quota"),
        (&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "250 queued as 7"], "accepted", "queued as 7"),
    ];
    // Run the cases concurrently, because those with a silent relay wait for a timeout.
    let rows = table.map(|(script, name, text)| async move {
        let outcome = provider(relay(script).await).deliver(testing::email(1, 1)).await;
        assert_eq!(outcome.name(), name, "{script:?}: {outcome:?}");
        assert!(format!("{outcome:?}").contains(text), "{script:?}: {outcome:?}");
    });
    futures::future::join_all(rows).await;
}

#[tokio::test]
async fn a_refused_login_is_the_fault_of_the_account() {
    let accepts = relay(&["220 hi", LOGIN, "235 ok", "250 ok", "250 ok", "354 go", "250 done"]);
    let refuses = relay(&["220 hi", LOGIN, "535 who?"]);
    let offers_none = relay(&["220 hi", HELLO]);
    for (address, expected) in [(accepts.await, "accepted"), (refuses.await, "our_fault"), (offers_none.await, "retry")]
    {
        let credentials = Some(MailLogin::with_password("user", Secret::new("hunter2!")));
        let config = SmtpConfig { credentials, ..config(address) };
        let outcome = SmtpProvider::new(config).unwrap().deliver(testing::email(1, 1)).await;
        assert_eq!(outcome.name(), expected, "{outcome:?}");
        assert!(!format!("{outcome:?}").contains("hunter2"), "{outcome:?}");
    }
}

#[tokio::test]
async fn a_sender_counts_as_the_configured_one_by_its_address() {
    let address = relay(&["220 hi", HELLO, "553 5.7.1 not yours"]).await;
    for (from, expected) in [("Shop <shop@shop.example>", "failed"), ("Hello@shop.example", "our_fault")] {
        let provider = SmtpProvider::new(SmtpConfig { from: from.to_owned(), ..config(address) }).unwrap();
        assert_eq!(provider.deliver(testing::email(1, 1)).await.name(), expected, "{from}");
    }
}

const LOGIN: &str = "250-relay\r\n250 AUTH PLAIN LOGIN";

#[tokio::test]
async fn an_idle_connection_that_the_relay_closed_costs_nothing() {
    // The relay closes each connection after one transaction, silently or with a 421.
    let silent = relay(&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "250 done"]);
    let polite = relay(&["220 hi", HELLO, "250 ok", "250 ok", "354 go", "250 done", "421 4.4.2 idle for too long"]);
    for address in [silent.await, polite.await] {
        let provider = provider(address);
        for attempt in 1..=3 {
            let outcome = provider.deliver(testing::email(1, attempt)).await;
            assert_eq!(outcome.name(), "accepted", "{outcome:?}");
        }
    }
}

#[tokio::test]
async fn connection_is_reused_after_a_refusal() {
    // A new connection would restart the script and be refused again.
    let accepts_second = ["250 ok", "250 ok", "354 go", "250 done"];
    let at_recipient: &[&str] = &["220 hi", HELLO, "250 ok", "550 5.1.1 no such user", "250 reset"];
    let at_message: &[&str] = &["220 hi", HELLO, "250 ok", "250 ok", "354 go", "554 spam"];
    for refuses in [at_recipient, at_message] {
        let script: &'static [&'static str] = Vec::leak([refuses, &accepts_second].concat());
        let provider = provider(relay(script).await);
        for expected in ["failed", "accepted"] {
            let outcome = provider.deliver(testing::email(1, 1)).await;
            assert_eq!(outcome.name(), expected, "{outcome:?}");
        }
    }
}

#[tokio::test]
async fn after_a_slow_greeting_a_marketing_email_goes_back_once_to_be_checked_again() {
    let address = relay(&["~220 hi", HELLO, "250 ok", "250 ok", "354 go", "~250 done"]).await;
    // The other message takes the kept connection, after which the relay closes it.
    let rows = [
        (Category::Transactional, &[(1, "accepted")][..]),
        (Category::Marketing, &[(1, "throttled"), (2, "accepted"), (1, "accepted")]),
    ];
    let rows = rows.map(|(category, attempts)| async move {
        let config = SmtpConfig { connect_timeout: SLOW / 2, timeout: SLOW * 40, ..config(address) };
        let provider = SmtpProvider::new(config).unwrap();
        for (send, expected) in attempts {
            let outcome = provider.deliver(DeliveryAttempt { category, ..testing::email(*send, 1) }).await;
            assert_eq!(outcome.name(), *expected, "{category:?} {send}: {outcome:?}");
        }
    });
    futures::future::join_all(rows).await;
}

#[tokio::test]
async fn postponement_does_not_count_against_the_relay() {
    for (reply, is_postponed) in [("451 4.7.1 greylisted", true), ("451 4.3.0 lookup failure", false)] {
        let script: &'static [&'static str] = Vec::leak(vec!["220 hi", HELLO, "250 ok", reply]);
        let outcome = provider(relay(script).await).deliver(testing::email(1, 1)).await;
        assert_eq!(matches!(outcome, ProviderOutcome::Postponed { .. }), is_postponed, "{outcome:?}");
    }
}

#[tokio::test]
async fn required_tls_is_never_downgraded() {
    let sink = SmtpSink::start(LOOPBACK).await.unwrap();
    for security in [SmtpTlsMode::StartTls, SmtpTlsMode::Tls] {
        let config = SmtpConfig { security, host: "localhost".to_owned(), ..config(sink.address()) };
        let outcome = SmtpProvider::new(config).unwrap().deliver(testing::email(1, 1)).await;
        assert_eq!(outcome.name(), "retry", "{outcome:?}");
    }
    assert_eq!(sink.receipts().sends(), 0);
}

#[test]
fn configuration_errors_omit_the_password() {
    let credentials = Some(MailLogin::with_password("user", Secret::new("hunter2!")));
    let config = SmtpConfig { from: "shop".to_owned(), credentials, ..config(LOOPBACK) };
    assert!(!format!("{config:?}").contains("hunter2"));
    let error = SmtpProvider::new(config).err().unwrap().to_string();
    assert_eq!(error, "from `shop` is not a valid email address: expected `Name <user@host>` or `user@host`");
}
