//! Webhooks, signed and encoded as each provider does it.

use base64::prelude::{BASE64_STANDARD, Engine};
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair};
use serde_json::{Value, json};
use tests::curl::{CurlResponse, curl, public_address};
use tests::fake_http::RecordedRequest;
use tests::waiting::now;

use super::account::{FakeAccount, body};
use super::credentials::hmac_sha256;
use super::fixture::{PUBLIC_URL, ProviderFixture, unique_id};

/// A webhook request, as a path and arguments for curl.
#[derive(Clone)]
pub(super) struct ProviderWebhook {
    pub(super) path: String,
    pub(super) curl_args: Vec<String>,
}

impl ProviderWebhook {
    /// Builds the delivery report `which` for the message in a request, if the provider has such a report.
    pub(super) fn report(account: &FakeAccount, which: &str, received: &RecordedRequest) -> Option<Self> {
        let payload = account.sample["webhook"].get(which)?;
        let reference = reference(account, received);
        let has_callback = account.sample["request"].to_string().contains("$CALLBACK");
        let end = if has_callback { format!("/{reference}") } else { String::new() };
        Some(Self::signed(account, &end, &fill_placeholders(payload, &[("$REF", &reference)])))
    }

    /// Builds an inbound reply, if the provider supports replies.
    pub(super) fn reply(account: &FakeAccount, from: &str, text: &str) -> Option<Self> {
        let placeholders = [("$FROM", from), ("$TEXT", text), ("$NOW", &now().to_string()), ("$N", &unique_id())];
        let mut payload = fill_placeholders(account.sample["webhook"].get("reply")?, &placeholders);
        let mut words = Vec::new();
        let path = format!("/providers/{}", account.name);
        match account.name {
            "sendgrid" => words.extend(["--user", "baton:hook-password"].map(str::to_owned)),
            "mailgun" => payload.as_object_mut()?.extend(mailgun(account).as_object()?.clone()),
            _ => return Some(Self::signed(account, "", &payload)),
        }
        words.extend(fields(&payload).flat_map(|(name, text)| ["--form-string".to_owned(), format!("{name}={text}")]));
        words.extend(["--form", "attachment1=a picture;filename=cat.png"].map(str::to_owned));
        Some(Self { path, curl_args: words })
    }

    /// Builds a signed request to the provider's webhook path followed by `end`.
    pub(super) fn signed(account: &FakeAccount, end: &str, payload: &Value) -> Self {
        let mut path = format!("/providers/{}{end}", account.name);
        let mut body = payload.to_string();
        let secret = account.sample["keys"]["webhook_secret"].as_str().unwrap_or_default();
        let mut headers = vec!["content-type: application/json".to_owned()];
        let now = now().as_second();
        match account.sample["webhook"]["proof"].as_str().unwrap() {
            "twilio" => {
                let signed =
                    fields(payload).fold(format!("{PUBLIC_URL}{path}"), |signed, (name, text)| signed + name + text);
                let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"twilio-secret");
                headers = vec![format!(
                    "x-twilio-signature: {}",
                    BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()))
                )];
                body = form(payload);
            }
            "query" => {
                return Self {
                    path: format!("{path}?password=hook-password&{}", form(payload)),
                    curl_args: Vec::new(),
                };
            }
            "callback" if end.is_empty() => path += "?password=hook-password",
            "password" => {
                headers.push(format!("authorization: Basic {}", BASE64_STANDARD.encode("baton:hook-password")));
            }
            "meta" => {
                headers.push(format!(
                    "x-hub-signature-256: sha256={}",
                    hex::encode(hmac_sha256(secret.as_bytes(), &body))
                ));
            }
            "mailgun" => body = json!({"signature": mailgun(account), "event-data": payload["event-data"]}).to_string(),
            "svix" => {
                let key = BASE64_STANDARD.decode(secret.trim_start_matches("whsec_")).unwrap();
                let signature = BASE64_STANDARD.encode(hmac_sha256(&key, &format!("msg_1.{now}.{body}")));
                headers.extend([
                    "svix-id: msg_1".to_owned(),
                    format!("svix-timestamp: {now}"),
                    format!("svix-signature: v1,{signature}"),
                ]);
            }
            "sendgrid" => {
                let key = EcdsaKeyPair::from_pkcs8(
                    &ECDSA_P256_SHA256_ASN1_SIGNING,
                    &account.key_pair.pkcs8,
                    &SystemRandom::new(),
                );
                let signature = key.unwrap().sign(&SystemRandom::new(), format!("{now}{body}").as_bytes()).unwrap();
                headers.push(format!("x-twilio-email-event-webhook-timestamp: {now}"));
                headers.push(format!("x-twilio-email-event-webhook-signature: {}", BASE64_STANDARD.encode(signature)));
            }
            _ => {}
        }
        let headers = headers.into_iter().flat_map(|header| ["--header".to_owned(), header]);
        Self { path, curl_args: headers.chain(["--data-raw".to_owned(), body]).collect() }
    }

    /// Sends the webhook to a node.
    pub(super) async fn post(&self, fixture: &ProviderFixture, node: usize) -> CurlResponse {
        let url = format!("http://{}{}", public_address(fixture.cluster.node(node).log()), self.path);
        curl(&[&url].into_iter().chain(&self.curl_args).map(String::as_str).collect::<Vec<_>>(), b"").await
    }

    /// Sends the webhook to the first node, which must accept it.
    pub(super) async fn deliver(&self, fixture: &ProviderFixture) {
        let reply = self.post(fixture, 1).await;
        assert_eq!(reply.status, 200, "{}: {reply:?}", self.path);
    }
}

/// Returns the value that the request has where the sample has the placeholder.
pub(super) fn placeholder_value(sample: &Value, request: &Value, placeholder: &str) -> Option<String> {
    match sample {
        Value::String(text) => {
            let (before, after) = text.split_once(placeholder)?;
            Some(request.as_str()?.strip_prefix(before)?.strip_suffix(after)?.to_owned())
        }
        Value::Array(items) => {
            items.iter().enumerate().find_map(|(at, item)| placeholder_value(item, &request[at], placeholder))
        }
        Value::Object(fields) => {
            fields.iter().find_map(|(name, field)| placeholder_value(field, &request[name], placeholder))
        }
        _ => None,
    }
}

/// The `ref` that a request has, by itself or at the end of its callback address.
pub(super) fn reference(account: &FakeAccount, received: &RecordedRequest) -> String {
    let at = |placeholder| placeholder_value(&account.sample["request"]["body"], &body(received), placeholder);
    at("$REF").or_else(|| Some(at("$CALLBACK")?.rsplit_once('/')?.1.to_owned())).unwrap_or_default()
}

pub(super) fn fill_placeholders(sample: &Value, placeholders: &[(&str, &str)]) -> Value {
    serde_json::from_str(
        &placeholders.iter().fold(sample.to_string(), |text, (placeholder, value)| text.replace(placeholder, value)),
    )
    .unwrap()
}

fn mailgun(account: &FakeAccount) -> Value {
    let key = account.sample["keys"]["webhook_secret"].as_str().unwrap();
    json!({
        "timestamp": "1529006854",
        "token": "a8ce0edb",
        "signature": hex::encode(hmac_sha256(key.as_bytes(), "1529006854a8ce0edb")),
    })
}

/// Returns the payload's fields, sorted by name.
fn fields(payload: &Value) -> impl Iterator<Item = (&str, &str)> {
    let mut fields: Vec<_> =
        payload.as_object().unwrap().iter().map(|(name, text)| (name.as_str(), text.as_str().unwrap())).collect();
    fields.sort_unstable();
    fields.into_iter()
}

fn form(payload: &Value) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(fields(payload)).finish()
}
