//! Tests of webhook signatures against the examples that providers publish, and of splitting a webhook into items.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::send::MessageStatus;
use baton_source::SignedRequest;
use jiff::Timestamp;
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair};

use super::{HEAD, RESPONSE_RULES, account};
use crate::{ProviderWebhook, ReportedMessageRef, VerificationError, WebhookReport};

const URL: &str = "https://example.com/myapp.php?foo=1&bar=2";

pub(super) fn parse_webhook(
    outcomes: &str,
    given: &[(&str, &str)],
    headers: &[(&str, &str)],
    body: &str,
    reference: Option<&str>,
) -> Result<WebhookReport, VerificationError> {
    let recipe = format!("{HEAD}{RESPONSE_RULES}request: {{post: 'https://a.example'}}\noutcomes: {outcomes}");
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let headers = headers.iter().chain(&form).map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let webhook = ProviderWebhook {
        signed: SignedRequest { url: URL, headers: &headers, body: body.as_bytes() },
        reference,
        password: Some("open"),
    };
    account(&recipe, &[&[("token", "12345")], given].concat())
        .parse_webhook(&webhook, Timestamp::from_second(1_731_705_121).unwrap())
}

#[test]
fn published_signatures_verify_only_with_their_body() {
    let check = |verify: &str, secret: &[(&str, &str)], headers: &[(&str, &str)], body: &str| {
        let believed =
            |secret, body: &str| parse_webhook(&format!("{{verify: {verify}}}"), secret, headers, body, None).is_ok();
        assert!(believed(secret, body), "{verify}");
        assert!(!believed(secret, &body.replacen(['1', 'p'], "2", 1)), "{verify}: changed");
        assert!(secret.is_empty() || !believed(&[], body), "{verify}: without a secret");
    };
    let secret = |secret| [("webhook_secret", secret)];
    let form = "To=%2B18005551212&CallSid=CA1234567890ABCDE&Caller=%2B14158675310&Digits=1234&From=%2B14158675310";
    check("twilio", &[], &[("x-twilio-signature", "L/OH5YylLD5NRKLltdqwSvS0BnU=")], form);
    let key = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE83T4O/n84iotIvIW4mdBgQ/\
        7dAfSmpqIM8kF9mN1flpVKS3GRqe62gw+2fNNRaINXvVpiglSI8eNEc6wEA3F+g==";
    let signature = "MEUCIGHQVtGj+Y3LkG9fLcxf3qfI10QysgDWmMOVmxG0u6ZUAiEAyBiXDWzM+uOe5W0JuG+luQAbPIqHh89M15TluLtEZtM=";
    let headers = [
        ("x-twilio-email-event-webhook-signature", signature),
        ("x-twilio-email-event-webhook-timestamp", "1600112502"),
    ];
    let events = concat!(
        r#"[{"email":"hello@world.com","event":"dropped","reason":"Bounced Address","#,
        r#""sg_event_id":"ZHJvcC0xMDk5NDkxOS1MUnpYbF9OSFN0T0doUTRrb2ZTbV9BLTA","#,
        r#""sg_message_id":"LRzXl_NHStOGhQ4kofSm_A.filterdrecv-p3mdw1-756b745b58-kmzbl-18-5F5FC76C-9.0","#,
        r#""smtp-id":"<LRzXl_NHStOGhQ4kofSm_A@ismtpd0039p1iad1.sendgrid.net>","timestamp":1600112492}]"#,
        "\r\n"
    );
    check("sendgrid", &secret(key), &headers, events);
    let form = "timestamp=1403645220&token=5egbgr1vjgqxtrnp65xfznchgdccwh5d6i09vijqi3whgowmn6\
        &signature=9cfc5c41582e51246e73c88d34db3af0a3a2692a76fbab81492842f000256d33";
    check("mailgun", &secret(concat!("key", "-3ax6xnjp29jd6fds4gc373sgvjxteol0")), &[], form);
    let form = "msisdn=14843472194&message-timestamp=2013-11-21+15:27:30&messageId=020000001B0FE827\
        &text=Test+again&timestamp=1385047698&to=13239877404&type=text\
        &sig=DDB8397C2B90AAC7F3882D306475C9A5058C92322EEF43C92B298B6E0FC0D330";
    check("vonage", &secret("my_secret_key_for_testing"), &[], form);
    let headers = [
        ("svix-id", "msg_loFOjxBNrRLzqYUf"),
        ("svix-timestamp", "1731705121"),
        ("svix-signature", "v1,rAvfW3dJ/X/qxhsaXPOyyCGmRKsaKWcsNccKXlIktD0="),
    ];
    check(
        "svix",
        &secret("whsec_plJ3nmyCDGBKInavdOK15jsl"),
        &headers,
        r#"{"event_type":"ping","data":{"success":true}}"#,
    );
}

#[test]
fn ed25519_signature_is_bound_to_key_body_and_time() {
    let outcomes = "{verify: {signature: ed25519, over: '{timestamp}|{body}', header: X-Sig, timestamp: X-Time, \
        encoding: base64}}";
    let pair = |seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
    let key = BASE64_STANDARD.encode(pair(1).public_key());
    let is_believed = |seed, time: &str, body| {
        let signature = BASE64_STANDARD.encode(pair(seed).sign(format!("{time}|a=1").as_bytes()));
        parse_webhook(outcomes, &[("webhook_secret", &key)], &[("x-sig", &signature), ("x-time", time)], body, None)
            .is_ok()
    };
    assert!(is_believed(1, "1731705121", "a=1"));
    assert!(!is_believed(2, "1731705121", "a=1"), "another key");
    assert!(!is_believed(1, "1731705121", "a=2"), "another body");
    assert!(!is_believed(1, "1731700000", "a=1"), "a replay");
}

#[test]
fn twilio_may_sign_the_url_with_or_without_its_port() {
    let account = account(
        &format!("{HEAD}{RESPONSE_RULES}request: {{post: 'https://a.example'}}\noutcomes: {{verify: twilio}}"),
        &[("token", "12345")],
    );
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"12345");
    for (url, signed, is_believed) in [
        ("https://a.example:8443/p?q=1:2", "https://a.example/p?q=1:2", true),
        ("https://a.example/p", "https://a.example:443/p", true),
        ("http://[::1]/p", "http://[::1]:80/p", true),
        ("https://a.example/p", "https://a.example:8443/p", false),
    ] {
        let signature = BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
        let headers = [("x-twilio-signature".to_owned(), signature)].into();
        let webhook = ProviderWebhook {
            signed: SignedRequest { url, headers: &headers, body: b"" },
            reference: None,
            password: None,
        };
        assert_eq!(
            account.parse_webhook(&webhook, Timestamp::UNIX_EPOCH).is_ok(),
            is_believed,
            "{url}, signed as {signed}"
        );
    }
}

const OUTCOMES: &str = "
  verify: [password, callback]
  each: body.entry.changes.statuses
  ref: [item.a, item.b]
  id: item.id
  events: [{when: item.ok, is: delivered}, {when: has(item.ok), is: undelivered}]
  replies: {each: body.entry.messages, from: item.from, text: item.text}";

const NESTED: &str = r#"{"entry": [
    {"changes": [{"statuses": [{"ok": true, "a": "x", "b": "y"}, {"ok": false, "id": 7}]}, {}, {"statuses": "{\"ok\": true, \"a\": \"z\"}"}]},
    {"changes": {"statuses": [[{"ok": true}], {}]}, "messages": [{"from": "+1 555", "text": "stop"}]}
]}"#;

#[test]
fn each_passes_through_nested_lists() {
    let parsed = parse_webhook(OUTCOMES, &[("webhook_password", "open")], &[], NESTED, None).unwrap();
    let reports: Vec<_> = parsed.reports.iter().cloned().map(|report| (report.message, report.status)).collect();
    let by_ref = |text: &str| (ReportedMessageRef::Reference(text.to_owned()), MessageStatus::Delivered);
    assert_eq!(
        reports,
        [by_ref("xy"), (ReportedMessageRef::Id("7".to_owned()), MessageStatus::Undelivered), by_ref("z")]
    );
    assert_eq!((parsed.ignored(), parsed.replies[0].from.as_str()), (2, "1555"));
}

#[test]
fn callback_url_can_report_only_on_its_own_message() {
    let parsed = parse_webhook(OUTCOMES, &[("webhook_password", "another")], &[], NESTED, Some("mine")).unwrap();
    assert!(
        parsed.reports.iter().all(|report| report.message == ReportedMessageRef::Reference("mine".to_owned())),
        "{parsed:?}"
    );
    assert_eq!((parsed.reports.len(), parsed.replies.len()), (3, 0));
    let refused = "`webhook_password` is not configured; the token at the end of the callback URL is missing or wrong";
    assert_eq!(
        parse_webhook(OUTCOMES, &[], &[], NESTED, None),
        Err(VerificationError::Unauthenticated(refused.to_owned()))
    );
}

#[test]
fn a_missing_password_differs_from_a_wrong_one() {
    for (verify, password, is_missing) in
        [("password", None, true), ("password", Some("wrong"), false), ("[twilio, password]", None, false)]
    {
        let recipe =
            format!("{HEAD}{RESPONSE_RULES}request: {{post: 'https://a.example'}}\noutcomes: {{verify: {verify}}}");
        let signed = SignedRequest { url: URL, headers: &[].into(), body: b"{}" };
        let webhook = ProviderWebhook { signed, reference: None, password };
        let account = account(&recipe, &[("token", "12345"), ("webhook_password", "open")]);
        let error = account.parse_webhook(&webhook, Timestamp::UNIX_EPOCH).unwrap_err();
        assert_eq!(error == VerificationError::NoPassword, is_missing, "{verify}: {error}");
    }
}
