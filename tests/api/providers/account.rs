//! A fake provider account, which responds as the provider's file in `samples/` specifies.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::taxonomy::ChannelKind;
use baton_provider_recipe::{Recipe, built_in};
use serde_json::{Value, json};
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};

use super::credentials::TestKeyPair;
use crate::harness::eventually;

/// The `SubjectPublicKeyInfo` prefix of a P-256 point, in base64.
const KEY_INFO: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgA=";

/// A fake provider. Its recipe, channel and journey are all called `name`.
pub(super) struct FakeAccount {
    pub(super) name: &'static str,
    pub(super) recipe: Recipe,
    pub(super) sample: Value,
    /// Whichever key its recipe needs.
    pub(super) key_pair: TestKeyPair,
    pub(super) server: FakeHttpServer,
    state: Arc<Mutex<ServerState>>,
}

/// The scripted responses, and the message and token requests received.
#[derive(Default)]
struct ServerState {
    script: VecDeque<FakeResponse>,
    messages: Vec<RecordedRequest>,
    tokens: Vec<RecordedRequest>,
}

impl FakeAccount {
    pub(super) async fn start(name: &'static str) -> Self {
        let text = built_in().into_iter().find_map(|(known, text)| (known == name).then_some(text)).unwrap();
        let sample = std::fs::read(format!("{}/api/providers/samples/{name}.json", env!("CARGO_MANIFEST_DIR")));
        let sample: Value = serde_json::from_slice(&sample.expect("each recipe has a sample")).unwrap();
        let state = Arc::<Mutex<ServerState>>::default();
        let shared = Arc::clone(&state);
        let accepted = parse_response(&sample["accepted"]);
        let server = FakeHttpServer::start(move |received| {
            let mut state = shared.lock().unwrap();
            if received.line == "POST /token" {
                state.tokens.push(received);
                return parse_response(
                    &json!({"status": 200, "body": {"access_token": "fetched-token", "expires_in": 3599}}),
                );
            }
            state.messages.push(received);
            state.script.pop_front().unwrap_or_else(|| accepted.clone())
        });
        let pair = if name == "fcm" { TestKeyPair::rsa() } else { TestKeyPair::p256() };
        Self { name, recipe: Recipe::read(name, text).unwrap(), sample, key_pair: pair, server: server.await, state }
    }

    /// Its table in the configuration.
    pub(super) fn settings(&self) -> String {
        let name = self.name;
        let origin = self.server.origin();
        let pair = &self.key_pair;
        let mut keys = self.sample["keys"].clone();
        match name {
            "webpush" => {
                keys["hosts"] = json!([origin]);
                keys["public_key"] = BASE64_URL_SAFE_NO_PAD.encode(&pair.public).into();
                keys["private_key"] = BASE64_URL_SAFE_NO_PAD.encode(pair.scalar()).into();
            }
            "fcm" => {
                let file = json!({
                    "client_email": "push@shop.example",
                    "private_key": pair.pem(),
                    "private_key_id": "1",
                    "token_uri": format!("{origin}/token"),
                });
                keys["service_account"] = file.to_string().into();
            }
            "apns" => keys["key"] = pair.pem().into(),
            "sendgrid" => {
                keys["webhook_secret"] = BASE64_STANDARD
                    .encode([BASE64_STANDARD.decode(KEY_INFO).unwrap(), pair.public.clone()].concat())
                    .into();
            }
            _ => {}
        }
        if name != "webpush" {
            keys["endpoint"] = origin.into();
        }
        let keys: Vec<String> =
            keys.as_object().unwrap().iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        format!("[delivery.providers.{name}]\ntype = 'http'\nrecipe = '{name}'\n{}", keys.concat())
    }

    /// Its channel, and a journey that sends on it when the event of its name comes.
    pub(super) fn documents(&self) -> String {
        let name = self.name;
        let kind = self.recipe.channel.name();
        let chat = if self.recipe.channel == ChannelKind::Chat { ", trait: chat_id" } else { "" };
        format!(
            "---\n{{kind: Channel, id: {name}, type: {kind}, providers: [{name}]{chat}}}\n---\n\
             {{kind: Journey, id: {name}, category: service, entry: {{event: {name}}}, \
             steps: [{{id: tell, message: {{channel: {name}, template: tea, topic: offers, vars: {{cups: 2}}}}}}]}}\n"
        )
    }

    /// Returns the sample response called `which`, if there is one.
    pub(super) fn sample_response(&self, which: &str) -> Option<FakeResponse> {
        self.sample.get(which).map(parse_response)
    }

    /// Scripts the next responses. Later requests are accepted.
    pub(super) fn script(&self, answers: impl IntoIterator<Item = FakeResponse>) {
        self.state.lock().unwrap().script = answers.into_iter().collect();
    }

    /// The requests with messages that have come since the last call.
    pub(super) fn take_requests(&self) -> Vec<RecordedRequest> {
        std::mem::take(&mut self.state.lock().unwrap().messages)
    }

    /// Like `take_requests`, but waits for at least one.
    pub(super) async fn wait_for_requests(&self) -> Vec<RecordedRequest> {
        eventually(self.name, async || Some(self.take_requests()).filter(|received| !received.is_empty())).await
    }

    /// The requests for tokens so far.
    pub(super) fn token_requests(&self) -> Vec<RecordedRequest> {
        self.state.lock().unwrap().tokens.clone()
    }
}

/// Converts a response from the format of the sample files.
pub(super) fn parse_response(answer: &Value) -> FakeResponse {
    let body = answer["body"].as_str().map_or_else(|| answer["body"].to_string(), str::to_owned);
    let headers = serde_json::from_value(answer["headers"].clone()).unwrap_or_default();
    FakeResponse {
        status: serde_json::from_value(answer["status"].clone()).unwrap(),
        headers,
        body,
        ..FakeResponse::default()
    }
}

/// The body of a request: JSON, or a form as an object.
pub(super) fn body(received: &RecordedRequest) -> Value {
    serde_json::from_slice(&received.body).unwrap_or_else(|_| form_urlencoded::parse(&received.body).collect())
}
