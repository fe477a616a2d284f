//! Tests of which API keys may call the methods of the role table: in an unsecured cluster, during a key rotation, and
//! at an isolated node.

use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{
    AccessError, AccessRequest, ApiKey, BrowserKeySettings, CallerTransport, KeyHash, Keyring, KeyringError,
    SigningSecret,
};
use baton_model::text_id::KeyName;
use jiff::{SignedDuration, Timestamp};

use super::*;

const APPLY: &str = "/baton.v1.DefinitionService/Apply";

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn name() -> KeyName {
    KeyName::new("ci").unwrap()
}

/// Returns the keyring of an unsecured cluster with an admin key, whose secret is 1 and valid from second 0 to 100.
fn keyring() -> Keyring {
    let roles = vec![Role::Admin];
    let hash = KeyHash(vec![1]);
    let expires_at = Some(at(100));
    let key = ApiKey {
        name: name(),
        roles,
        hash,
        previous: None,
        issued_at: at(0),
        expires_at,
        rate: None,
        last_used: None,
        browser: None,
    };
    let mut keyring = Keyring::default();
    keyring.create(key.clone()).unwrap();
    assert_eq!(keyring.create(key), Err(KeyringError::Exists(name())));
    keyring
}

fn signing(text: &str) -> SigningSecret {
    SigningSecret(text.to_owned())
}

/// Like [`keyring`], but with a browser key for `https://shop.example` instead.
fn browser_keyring() -> Keyring {
    let mut keyring = keyring();
    let key = Arc::make_mut(keyring.keys.get_mut(&name()).unwrap());
    let origins = vec!["https://shop.example".parse().unwrap()];
    key.roles = Vec::new();
    key.browser = Some(BrowserKeySettings { origins, signing: signing("old"), previous_signing: None });
    keyring
}

fn attempt(path: &str, secret: Option<u8>) -> AccessRequest {
    let need = by_path(path).requirement;
    let key = secret.map(|secret| KeyHash(vec![secret]));
    AccessRequest {
        requirement: need,
        transport: CallerTransport::Tls,
        key,
        now: at(1),
        is_secured: false,
        keyring_age: Duration::ZERO,
    }
}

fn admission_result(keyring: &Keyring, attempt: &AccessRequest) -> &'static str {
    keyring.admit(attempt).map_or_else(|refusal| refusal.reason(), |_| "served")
}

#[test]
fn unsecured_cluster_serves_anonymous_callers_but_issues_them_no_keys() {
    let create = "/baton.admin.v1.AccessService/CreateKey";
    for (path, transport, secret, open, closed) in [
        (APPLY, CallerTransport::Plain, None, "served", "plaintext"),
        (APPLY, CallerTransport::Plain, Some(1), "served", "plaintext"),
        (APPLY, CallerTransport::Local, None, "served", "no_key"),
        ("/v1/{call}", CallerTransport::Local, Some(1), "served", "served"),
        (APPLY, CallerTransport::Tls, None, "served", "no_key"),
        (APPLY, CallerTransport::Tls, Some(9), "unknown_key", "unknown_key"),
        (create, CallerTransport::Tls, None, "no_key", "no_key"),
        (create, CallerTransport::Socket, None, "served", "served"),
        ("/v1/{call}", CallerTransport::Tls, None, "no_key", "no_key"),
        ("/v1/{call}", CallerTransport::Plain, Some(1), "served", "plaintext"),
        ("/readyz", CallerTransport::Plain, Some(9), "served", "served"),
        ("/forgotten", CallerTransport::Tls, None, "served", "no_key"),
    ] {
        let results = [false, true].map(|is_closed| {
            admission_result(&keyring(), &AccessRequest { transport, is_secured: is_closed, ..attempt(path, secret) })
        });
        assert_eq!(results, [open, closed], "{path} by {transport:?} with {secret:?}");
    }
}

#[test]
fn node_with_a_stale_keyring_serves_only_events_and_reads() {
    for (path, secret, age, expected) in [
        (APPLY, 1, 10, "served"),
        (APPLY, 1, 11, "out_of_touch"),
        ("/baton.v1.EventService/Ingest", 1, 3_600, "served"),
        ("/baton.v1.CustomerService/Get", 1, 3_600, "served"),
        ("/metrics", 1, 3_600, "served"),
        ("/metrics", 9, 2, "out_of_touch"),
    ] {
        let attempt = AccessRequest { keyring_age: Duration::from_secs(age), ..attempt(path, Some(secret)) };
        assert_eq!(admission_result(&keyring(), &attempt), expected, "{path} after {age} s");
    }
}

#[test]
fn a_rotation_overlaps_and_revives_no_secret() {
    for (rotated, overlap, secret, now, expected) in [
        (50, 10, 1, 59, "served"),
        (50, 10, 1, 60, "expired_key"),
        (50, 0, 1, 49, "unknown_key"),
        (50, 900, 1, 100, "expired_key"),
        (200, 900, 1, 201, "unknown_key"),
        (50, 10, 2, 149, "served"),
        (50, 10, 2, 150, "expired_key"),
    ] {
        let mut keyring = keyring();
        keyring
            .rotate(&name(), KeyHash(vec![2]), signing("new"), SignedDuration::from_secs(overlap), at(rotated))
            .unwrap();
        let attempt = AccessRequest { now: at(now), ..attempt(APPLY, Some(secret)) };
        assert_eq!(
            admission_result(&keyring, &attempt),
            expected,
            "secret {secret} at {now}, rotated at {rotated} with {overlap}"
        );
        keyring.revoke(&name()).unwrap();
        assert_eq!(admission_result(&keyring, &attempt), "unknown_key");
    }
}

#[test]
fn a_browser_key_sends_events_from_its_pages_and_does_nothing_else() {
    let site = browser_keyring();
    let served = METHODS.iter().filter(|method| method.requirement != AccessRequirement::Nothing);
    let served = served.filter(|method| admission_result(&site, &attempt(method.path, Some(1))) == "served");
    assert_eq!(served.map(|method| method.path).collect::<Vec<_>>(), ["/v1/{call}", "/v1/projects/{key}/settings"]);
    assert!(site.allows_origin("https://shop.example") && !site.allows_origin("https://other.example"));
    assert_eq!(keyring().keys[&name()].check_origin("https://shop.example"), Err(AccessError::SecretInPage(name())));
}

#[test]
fn the_signing_secret_rotates_with_its_key() {
    for (overlap, now, expected) in [(10, 59, &["new", "old"][..]), (10, 60, &["new"]), (0, 49, &["new"])] {
        let overlap = SignedDuration::from_secs(overlap);
        let key = browser_keyring().rotate(&name(), KeyHash(vec![2]), signing("new"), overlap, at(50)).unwrap();
        assert_eq!(key.signing_secrets(at(now)).map(|secret| &secret.0).collect::<Vec<_>>(), expected);
    }
}
