//! Tests of the grants, and of logins at relays that reply as Microsoft and Google document it. `tests/external` has
//! the logins at Dovecot.

use std::collections::BTreeMap;
use std::sync::Mutex;

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use baton_ports::channel::Provider;
use serde_json::{Value as Json, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::smtp::{SmtpConfig, SmtpProvider};
use crate::testing;
use crate::testing::relay::{LOOPBACK, config, relay};

const USER: &str = "shop@shop.example";

type Forms = Arc<Mutex<Vec<BTreeMap<String, String>>>>;

/// Starts a token endpoint that always gives this response. Returns its URL, and the forms that it has received.
async fn token_endpoint(status: u16, body: Json) -> (String, Forms) {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let url = format!("http://{}/token", listener.local_addr().unwrap());
    let forms = Forms::default();
    let received = Arc::clone(&forms);
    tokio::spawn(async move {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                assert!(stream.read_line(&mut head).await.unwrap() > 0);
            }
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
            let mut form = vec![0; length.parse().unwrap()];
            stream.read_exact(&mut form).await.unwrap();
            received.lock().unwrap().push(form_urlencoded::parse(&form).into_owned().collect());
            let response = format!("HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (url, forms)
}

fn client_login(url: &str, refresh_token: Option<&Secret>, scope: Option<&str>) -> MailLogin {
    let config = MailOAuthConfig {
        token_url: Some(url),
        client_id: Some("baton"),
        client_secret: Some(&Secret::new("hunter2!")),
        refresh_token,
        service_account: None,
        scope,
    };
    MailLogin::with_oauth(USER, config).unwrap()
}

async fn provider(login: MailLogin, script: &[&'static str]) -> SmtpProvider {
    let address = relay(script.to_vec().leak()).await;
    SmtpProvider::new(SmtpConfig { credentials: Some(login), ..config(address) }).unwrap()
}

#[tokio::test]
async fn each_grant_sends_its_form() {
    let (url, forms) = token_endpoint(200, json!({"access_token": "ya29"})).await;
    let key = BASE64_STANDARD.encode(include_bytes!("../../../../tests/api/providers/test-only-rsa.pk8"));
    let key = format!("-----BEGIN PRIVATE KEY-----\n{key}\n-----END PRIVATE KEY-----\n");
    let file =
        json!({"client_email": "robot@shop.example", "private_key": key, "private_key_id": "1", "token_uri": url});
    let file = Secret::new(file.to_string());
    for login in [
        client_login(&url, None, Some("mail")),
        client_login(&url, Some(&Secret::new("1//a")), None),
        MailLogin::with_oauth(USER, MailOAuthConfig { service_account: Some(&file), ..MailOAuthConfig::default() })
            .unwrap(),
    ] {
        let LoginProof::OAuth(tokens) = login.proof else { panic!("expected OAuth") };
        let response = tokens.response(Timestamp::UNIX_EPOCH).await.unwrap();
        assert_eq!(response.message.expose(), "user=shop@shop.example\x01auth=Bearer ya29\x01\x01");
    }
    let forms = forms.lock().unwrap();
    assert_eq!(json!(forms[0]), json!({"grant_type": "client_credentials", "scope": "mail"}));
    assert_eq!(json!(forms[1]), json!({"grant_type": "refresh_token", "refresh_token": "1//a"}));
    let claims = BASE64_URL_SAFE_NO_PAD.decode(forms[2]["assertion"].split('.').nth(1).unwrap()).unwrap();
    let claims: Json = serde_json::from_slice(&claims).unwrap();
    assert_eq!([&claims["iss"], &claims["sub"], &claims["scope"]], ["robot@shop.example", USER, GMAIL_SCOPE]);
}

const OFFERS: &str = "250-relay\r\n250 AUTH LOGIN XOAUTH2";

#[tokio::test]
async fn a_refused_token_is_fetched_again_and_the_error_has_advice() {
    let refused = "check that the OAuth client may send as `user`: a new token got 535";
    let table: [(&[&str], &str, &str, usize); 5] = [
        (&["220 hi", OFFERS, "235 ok", "250 ok", "250 ok", "354 go", "250 done"], "accepted", "", 1),
        (&["220 hi", OFFERS, "535 5.7.3 ya29 is unknown"], "our_fault", refused, 2),
        (&["220 hi", OFFERS, "334 eyJzdGF0dXMiOiI0MDEifQ==", "535 5.7.8 not accepted"], "our_fault", refused, 2),
        (&["220 hi", OFFERS, "454 4.7.0 later"], "retry", "454", 1),
        (&["220 hi", "250-relay\r\n250 AUTH LOGIN"], "our_fault", "the SMTP relay does not offer XOAUTH2", 1),
    ];
    for (script, name, reason, tokens) in table {
        let (url, forms) = token_endpoint(200, json!({"access_token": "ya29"})).await;
        let outcome = provider(client_login(&url, None, None), script).await.deliver(testing::email(1, 1)).await;
        assert_eq!((outcome.name(), forms.lock().unwrap().len()), (name, tokens), "{outcome:?}");
        assert!(outcome.reason().starts_with(reason) && !outcome.reason().contains("ya29"), "{outcome:?}");
    }
}

#[tokio::test]
async fn a_refused_grant_names_the_keys_to_check() {
    let (url, _) = token_endpoint(401, json!({"error": "hunter2! is invalid"})).await;
    let outcome = provider(client_login(&url, None, None), &[]).await.deliver(testing::email(1, 1)).await;
    let advice = "check `oauth_client_secret` and the other `oauth_` keys";
    let reason = format!("{advice}: cannot get a token: answered 401: {}", json!({"error": "(hidden) is invalid"}));
    assert_eq!(outcome, ProviderOutcome::AccountProblem { reason });
}

#[tokio::test]
async fn a_connection_is_not_used_after_its_token_has_expired() {
    let script = ["220 hi", OFFERS, "235 ok", "250 ok", "250 ok", "354 go", "250 done", "451 4.7.0 token expired"];
    for (expires_in, second, tokens) in [(3_600, "retry", 1), (0, "accepted", 2)] {
        let (url, forms) = token_endpoint(200, json!({"access_token": "ya29", "expires_in": expires_in})).await;
        let provider = provider(client_login(&url, None, None), &script).await;
        for expected in ["accepted", second] {
            assert_eq!(provider.deliver(testing::email(1, 1)).await.name(), expected);
        }
        assert_eq!(forms.lock().unwrap().len(), tokens);
    }
}
