//! Tests of `HttpProvider` for the cases that the recipe suite in `tests/api` does not cover.

use std::collections::BTreeMap;

use baton_ports::channel::{EmailMessage, RenderedMessage, ShortMessage};
use baton_provider_recipe::Recipe;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::*;
use crate::testing;

fn provider(channel: &str, request: &str, given: &[(&str, &str)]) -> Result<HttpProvider, AccountError> {
    let needs: Vec<&str> = given.iter().map(|(key, _)| *key).collect();
    let responses = "[{when: status == 200, accepted: true}, {when: status == 401, our_fault: true}]";
    let recipe = Recipe::read(
        "r.yaml",
        &format!("{{channel: {channel}, needs: {needs:?}, request: {request}, answers: {responses}}}"),
    );
    let account = Arc::new(ProviderAccount::new(recipe.unwrap(), &given.iter().copied().collect::<BTreeMap<_, _>>())?);
    let timeout = Duration::from_secs(10);
    HttpProvider::new(HttpProviderConfig {
        name: "p".to_owned(),
        account,
        endpoint: None,
        hosts: None,
        platforms: None,
        connect_timeout: timeout,
        timeout,
    })
}

/// Starts a server that responds to one request per connection. The task returns all requests.
async fn server(responses: &'static [(u16, &'static str)]) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    let serve = async move {
        let mut requests = Vec::new();
        for (status, body) in responses {
            let mut stream = listener.accept().await.unwrap().0;
            let mut request = Vec::new();
            while !request.ends_with(b"send") {
                assert!(stream.read_buf(&mut request).await.unwrap() > 0);
            }
            stream
                .write_all(format!("HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{body}").as_bytes())
                .await
                .unwrap();
            requests.push(String::from_utf8(request).unwrap());
        }
        requests
    };
    (origin, tokio::spawn(serve))
}

#[tokio::test]
async fn oauth_token_is_reused_until_the_provider_rejects_it() {
    let first = r#"{"access_token": "first", "expires_in": "3600"}"#;
    let responses = [
        (200, first),
        (200, ""),
        (401, "first has ended"),
        (503, ""),
        (400, "invalid_client"),
        (200, r#"{"access_token": "second"}"#),
        (200, ""),
    ];
    let (origin, requests) = server(Vec::from(responses).leak()).await;
    let request = format!(
        "{{post: '{origin}/sms', form: {{a: send}}, auth: {{oauth: {{url: token_url, id: client, secret: secret, scope: send}}}}}}"
    );
    let provider =
        provider("sms", &request, &[("token_url", &format!("{origin}/token")), ("client", "a b"), ("secret", "c:d")])
            .unwrap();
    for (name, reason) in [
        ("accepted", ""),
        ("our_fault", "answered 401: (hidden) has ended"),
        ("not_asked", "cannot get a token: answered 503"),
        ("our_fault", "cannot get a token: answered 400: invalid_client"),
        ("accepted", ""),
    ] {
        let outcome = provider.deliver(sms()).await;
        assert_eq!((outcome.name(), outcome.reason()), (name, reason));
    }
    let requests = requests.await.unwrap();
    // The credentials are the base64 of `a+b:c%3Ad`.
    assert!(
        requests[0].contains("Basic YStiOmMlM0Fk\r\n")
            && requests[0].ends_with("grant_type=client_credentials&scope=send")
    );
    assert!(requests[2].contains("Bearer first\r\n") && requests[6].contains("Bearer second\r\n"));
}

#[tokio::test]
async fn unsent_request_never_has_an_unknown_outcome() {
    let (origin, ended) = server(&[]).await;
    ended.await.unwrap();
    let provider = provider("email", &format!("{{post: '{origin}'}}"), &[]).unwrap();
    assert_eq!(provider.deliver(testing::email(1, 1)).await.name(), "retry");
    assert_eq!(provider.deliver(sms()).await.name(), "failed");
    let mut two = testing::email(1, 1);
    let RenderedMessage::Email(EmailMessage { to, .. }) = &mut two.message else { panic!("expected an email") };
    *to = "ada@example.org, eve@example.org".to_owned();
    assert_eq!(
        provider.deliver(two).await.reason(),
        "to `ada@example.org, eve@example.org` is not a valid email address"
    );
}

#[test]
fn invalid_credentials_are_rejected_without_being_quoted() {
    for (auth, expected) in [
        ("{bearer: a}", "a contains characters that are not allowed"),
        ("{google: {key: a, scope: s}}", "a is not a service account key"),
        ("{apns: {key: a, key_id: a, team_id: a}}", "a is not an APNs private key"),
        ("{vapid: {public_key: a, private_key: a, subject: a}}", "a is not the private key for `a`"),
        ("{aws: {service: s, region: a, id: a, secret: a}}", "a contains characters that are not allowed"),
    ] {
        let error = provider("sms", &format!("{{post: 'https://a.example', auth: {auth}}}"), &[("a", "hunter\n2")])
            .err()
            .unwrap();
        assert!(error.to_string().starts_with(expected) && !error.reason.contains("hunter"), "{error}");
    }
}

#[test]
fn wildcard_allows_subdomains() {
    for (host, is_it) in [
        ("web.push.example", true),
        ("push.example", false),
        ("evilpush.example", false),
        ("http://web.push.example", false),
    ] {
        assert_eq!(is_allowed(host, "*.push.example"), is_it, "{host}");
    }
}

#[test]
fn a_message_has_the_variables_that_recipes_can_name() {
    for (channel, delivery) in [("email", testing::email(1, 1)), ("sms", sms())] {
        let account =
            provider(channel, "{post: 'https://a.example'}", &[("from", "Shop <a@shop.example>")]).unwrap().account;
        let reference = variables::SendReference { text: "r".to_owned(), callback: Some("c".to_owned()) };
        let known: Vec<&str> = baton_provider_recipe::variables(account.recipe.channel).collect();
        let message = variables::for_delivery(&delivery, &account, Some(reference)).unwrap();
        assert!(message.len() > 10 && message.keys().all(|name| known.contains(&name.as_str())), "{message:?}");
    }
}

fn built_in(name: &str, keys: &[&str]) -> ProviderAccount {
    let (_, text) = baton_provider_recipe::built_in().into_iter().find(|(known, _)| *known == name).unwrap();
    let given = keys.iter().map(|key| (*key, "Shop <Hello@shop.example>")).collect();
    ProviderAccount::new(Recipe::read(name, text).unwrap(), &given).unwrap()
}

fn short_message(change: impl FnOnce(&mut ShortMessage)) -> DeliveryAttempt {
    let mut delivery = testing::push_message(1, 1);
    let RenderedMessage::Note(note) = &mut delivery.message else { panic!("expected a short message") };
    change(note);
    delivery
}

fn sms() -> DeliveryAttempt {
    short_message(|note| "+12025550123".clone_into(&mut note.to))
}

#[test]
fn a_national_number_is_not_sent() {
    let account = built_in("twilio", &["account", "token", "from"]);
    let to =
        |written: &str| variables::for_delivery(&short_message(|note| note.to = written.to_owned()), &account, None);
    assert_eq!(to("001 202 555 0123").unwrap().get("to").unwrap().as_str(), Some("+12025550123"));
    assert!(matches!(to("(202) 555-0123"), Err(ProviderOutcome::FailedPermanently { .. })));
}

#[test]
fn reserved_keys_are_left_out_of_the_data() {
    let fcm = built_in("fcm", &["project", "service_account"]);
    let sent = |names: &[&str]| {
        let delivery =
            short_message(|note| note.data = names.iter().map(|name| ((*name).to_owned(), "1".into())).collect());
        let body = fcm.request(&variables::for_delivery(&delivery, &fcm, None).unwrap()).unwrap().body;
        serde_json::from_str::<serde_json::Value>(&body).unwrap()["message"]["data"].to_string()
    };
    assert_eq!(sent(&["from", "from_city", "message_type", "google.a", "gcm_b"]), r#"{"from_city":"1"}"#);
    assert_eq!(sent(&["from"]), "null");
}

#[test]
fn email_variables_include_uuid_text_as_html_and_sender_origin() {
    let account = built_in("resend", &["api_key", "from"]);
    let of = |send, from: Option<&str>, name: &str| {
        let mut delivery = testing::email(send, 1);
        let RenderedMessage::Email(email) = &mut delivery.message else { panic!("expected an email") };
        email.from = from.map(str::to_owned);
        email.text = Some("<a> & b\r\nc".to_owned());
        variables::for_delivery(&delivery, &account, None).unwrap().get(name).unwrap().clone()
    };
    assert_eq!(of(0, None, "uuid").as_str(), Some("00000000-0000-4000-8000-000000000000"));
    assert_eq!(of(u128::MAX, None, "uuid").as_str(), Some("ffffffff-ffff-4fff-bfff-ffffffffffff"));
    assert_eq!(of(1, None, "text_as_html").as_str(), Some("<html><body>&lt;a&gt; &amp; b<br>\nc</body></html>"));
    for (from, expected) in
        [(None, true), (Some("News <hello@shop.example>"), true), (Some("news@shop.example"), false)]
    {
        assert_eq!(of(1, from, "from_is_default"), expected.into(), "{from:?}");
    }
}

#[tokio::test]
async fn a_host_that_is_down_does_not_count_against_the_other_hosts() {
    let (origin, ended) = server(&[]).await;
    ended.await.unwrap();
    let mut provider = provider("sms", &format!("{{post: '{origin}'}}"), &[]).unwrap();
    provider.hosts = Some(vec![origin]);
    let outcome = provider.deliver(sms()).await;
    assert!(matches!(outcome, ProviderOutcome::Postponed { .. }), "{outcome:?}");
}

#[tokio::test]
async fn a_recipe_gets_the_deadline() {
    let (origin, requests) = server(&[(200, "")]).await;
    let request = format!("{{post: '{origin}/{{{{ deadline }}}}/{{{{ seconds_to_deadline }}}}', form: {{a: send}}}}");
    let delivery = DeliveryAttempt {
        attempted_at: Timestamp::from_second(100).unwrap(),
        deadline: Timestamp::from_second(1_000).ok(),
        ..sms()
    };
    assert_eq!(provider("sms", &request, &[]).unwrap().deliver(delivery).await.name(), "accepted");
    assert!(requests.await.unwrap()[0].starts_with("POST /1000/900 "));
}
