//! Tests of signature verification. The vectors for Standard Webhooks and `HubSpot` are their published examples. The
//! others were made with `openssl dgst -hmac`, following each sender's documentation.

use serde_json::{Value, json};

use super::*;
use crate::SourceOrigin;

const BODY: &str = r#"{"test": 2432232314}"#;
const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const NOW: &str = "2021-02-25T15:02:10Z";

/// Each sender, whether it signs a time, and the headers that it sends with `BODY` at `NOW`.
const SENT: [(&str, bool, &str); 5] = [
    (
        "stripe",
        true,
        "stripe-signature: t=1614265330,v1=00,v1=2e37df5d4a028c51a7f3133d64ae1e300d2c2c900f1b1d49d4369ad2530f8964,v0=00",
    ),
    ("shopify", false, "x-shopify-hmac-sha256: gOyKic480iEzoQZsrstNBP6nRnZXyFFNcX7ELDilyUw="),
    (
        "zendesk",
        true,
        "x-zendesk-webhook-signature-timestamp: 2021-02-25T15:02:10Z
         x-zendesk-webhook-signature: vEgtcfItNpIEiEpWfqPwjmEhvA8oWsPtIRSt0AKxJ2o=",
    ),
    ("intercom", false, "x-hub-signature: sha1=2da57a63580e1b8259222d7c976d87cd11bdfb5b"),
    (
        "standard_webhooks",
        true,
        "webhook-id: msg_p5jXN8AQM9LWM0D4loKWxJek
         webhook-timestamp: 1614265330
         webhook-signature: v1a,AAAA v1,AAAA v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
    ),
];

fn scheme(verify: &Value) -> SignatureScheme {
    let document = json!({"webhook": {"verify": verify, "secret": "s"}, "format": "cloudevents"});
    let SourceOrigin::Webhook(Some(signature)) = crate::tests::compile(document).unwrap().origin else {
        unreachable!()
    };
    signature.scheme
}

fn headers(lines: &str) -> BTreeMap<String, String> {
    let header = |line: &str| line.trim().split_once(": ").map(|(name, text)| (name.to_owned(), text.to_owned()));
    lines.lines().filter_map(header).collect()
}

fn verify(name: &str, head: &str, body: &str, secrets: &[&str], late: i64) -> Result<(), SignatureError> {
    let now = NOW.parse::<Timestamp>().unwrap() + SignedDuration::from_secs(late);
    scheme(&json!(name)).verify(SignedRequest { url: "", headers: &headers(head), body: body.as_bytes() }, secrets, now)
}

#[test]
fn built_in_schemes_verify_with_either_secret() {
    for (name, _, head) in SENT {
        assert_eq!(verify(name, head, BODY, &[SECRET], 0), Ok(()), "{name}");
        assert_eq!(verify(name, head, BODY, &["bmV3", SECRET], 0), Ok(()), "{name}");
    }
}

#[test]
fn other_bytes_another_secret_and_no_signature_are_refused() {
    for (name, _, head) in SENT {
        for (body, secret) in [(r#"{"test":2432232314}"#, SECRET), (BODY, "bmV3"), (BODY, "")] {
            assert!(matches!(verify(name, head, body, &[secret], 0), Err(SignatureError::Mismatch(_))), "{name}");
        }
        assert!(matches!(verify(name, "", BODY, &[SECRET], 0), Err(SignatureError::Missing(_))), "{name}");
    }
    let weaker = SENT[0].2.replace("v1=", "v0=");
    assert!(matches!(verify("stripe", &weaker, BODY, &[SECRET], 0), Err(SignatureError::Mismatch(_))));
}

#[test]
fn signed_timestamp_is_valid_for_five_minutes_and_cannot_be_altered() {
    for (name, _, head) in SENT.into_iter().filter(|(_, signs_time, _)| *signs_time) {
        assert_eq!(verify(name, head, BODY, &[SECRET], 300), Ok(()), "{name}");
        for late in [301, -301] {
            assert!(matches!(verify(name, head, BODY, &[SECRET], late), Err(SignatureError::Stale { .. })), "{name}");
        }
        let moved = head.replace("1614265330", "1614265331").replace(":10Z", ":11Z");
        assert!(matches!(verify(name, &moved, BODY, &[SECRET], 0), Err(SignatureError::Mismatch(_))), "{name}");
    }
}

#[test]
fn custom_schemes_verify() {
    let hubspot = scheme(&json!({
        "hmac": "sha256",
        "over": "POST{url}{body}{timestamp}",
        "header": "X-HubSpot-Signature-v3",
        "encoding": "base64",
        "timestamp": "X-HubSpot-Request-Timestamp",
        "tolerance": "1m",
    }));
    let body = r#"[{"eventId":531833541,"subscriptionId":3923621,"portalId":48807704,"appId":16111050,"occurredAt":1752613920733,"subscriptionType":"contact.creation","attemptNumber":0,"objectId":138017612137,"changeFlag":"CREATED","changeSource":"CRM_UI","sourceId":"userId:76023669"}]"#;
    let headers = headers(
        "x-hubspot-request-timestamp: 1752613922216
         x-hubspot-signature-v3: gbj1XPRvUt0noT7i7fXfTzOD4sLzQmf0VT28ZYq0EYg=",
    );
    let verify = |url, second| {
        let request = SignedRequest { url, headers: &headers, body: body.as_bytes() };
        hubspot.verify(request, &["cfc68c0b-4b4e-4ef8-b764-95350e4ea479"], Timestamp::from_second(second).unwrap())
    };
    let url = "https://webhook.site/335453f5-94b3-49d9-b684-a55354d4b8df";
    assert_eq!(verify(url, 1_752_613_980), Ok(()));
    assert!(matches!(verify(url, 1_752_613_990), Err(SignatureError::Stale { .. })));
    assert!(matches!(verify("https://example.org/", 1_752_613_980), Err(SignatureError::Mismatch(_))));
}

#[test]
fn only_authenticated_parts_change_the_fingerprint() {
    let standard = scheme(&json!("standard_webhooks"));
    let name = |scheme, head| {
        SignatureScheme::request_fingerprint(scheme, SignedRequest { url: "", headers: &headers(head), body: b"{}" })
    };
    let first = name(Some(&standard), "webhook-id: 1\nwebhook-timestamp: 1");
    assert_eq!(first, name(Some(&standard), "webhook-id: 1\nwebhook-timestamp: 2\nidempotency-key: 2"));
    assert_ne!(first, name(Some(&standard), "webhook-id: 2\nwebhook-timestamp: 1"));
    assert_ne!(name(None, "idempotency-key: 1"), name(None, "idempotency-key: 2"));
}
