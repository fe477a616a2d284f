//! An account at a provider that is played here, as its sample says.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::taxonomy::ChannelKind;
use baton_provider_recipe::{Recipe, built_in};
use serde_json::{Value, json};
use tests::stand_in::{Asked, StandIn, Told};

use super::credentials::Pair;
use crate::harness::eventually;

/// What a P-256 point stands behind as `SubjectPublicKeyInfo`.
const KEY_INFO: &str = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgA=";

/// The provider has the name of its recipe, and so have its channel and its journey.
pub(super) struct Account {
    pub(super) name: &'static str,
    pub(super) recipe: Recipe,
    pub(super) sample: Value,
    /// Whichever key its recipe needs.
    pub(super) pair: Pair,
    pub(super) server: StandIn,
    desk: Arc<Mutex<Desk>>,
}

#[derive(Default)]
struct Desk {
    script: VecDeque<Told>,
    messages: Vec<Asked>,
    tokens: Vec<Asked>,
}

impl Account {
    pub(super) async fn of(name: &'static str) -> Self {
        let text = built_in().into_iter().find_map(|(known, text)| (known == name).then_some(text)).unwrap();
        let sample = std::fs::read(format!("{}/api/providers/samples/{name}.json", env!("CARGO_MANIFEST_DIR")));
        let sample: Value = serde_json::from_slice(&sample.expect("each recipe has a sample")).unwrap();
        let desk = Arc::<Mutex<Desk>>::default();
        let shared = Arc::clone(&desk);
        let accepted = told(&sample["accepted"]);
        let server = StandIn::start(move |asked| {
            let mut desk = shared.lock().unwrap();
            if asked.line == "POST /token" {
                desk.tokens.push(asked);
                return told(&json!({"status": 200, "body": {"access_token": "fetched-token", "expires_in": 3599}}));
            }
            desk.messages.push(asked);
            desk.script.pop_front().unwrap_or_else(|| accepted.clone())
        });
        let pair = if name == "fcm" { Pair::rsa() } else { Pair::p256() };
        Self { name, recipe: Recipe::read(name, text).unwrap(), sample, pair, server: server.await, desk }
    }

    /// Its table in the configuration.
    pub(super) fn settings(&self) -> String {
        let name = self.name;
        let origin = self.server.origin();
        let pair = &self.pair;
        let mut keys = self.sample["keys"].clone();
        match name {
            "webpush" => {
                keys["hosts"] = json!([origin]);
                keys["public_key"] = BASE64_URL_SAFE_NO_PAD.encode(&pair.public).into();
                keys["private_key"] = BASE64_URL_SAFE_NO_PAD.encode(pair.scalar()).into();
            }
            "fcm" => {
                let file = json!({"client_email": "push@shop.example", "private_key": pair.pem(), "private_key_id": "1", "token_uri": format!("{origin}/token")});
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

    /// An answer of its sample, if the provider has such a one.
    pub(super) fn answer(&self, which: &str) -> Option<Told> {
        self.sample.get(which).map(told)
    }

    /// Answers the next requests so, and accepts those after them.
    pub(super) fn script(&self, answers: impl IntoIterator<Item = Told>) {
        self.desk.lock().unwrap().script = answers.into_iter().collect();
    }

    /// The requests with messages that have come since the last call.
    pub(super) fn asked(&self) -> Vec<Asked> {
        std::mem::take(&mut self.desk.lock().unwrap().messages)
    }

    /// The same, once there is one.
    pub(super) async fn next_asked(&self) -> Vec<Asked> {
        eventually(self.name, async || Some(self.asked()).filter(|asked| !asked.is_empty())).await
    }

    /// The requests for tokens so far.
    pub(super) fn asked_for_tokens(&self) -> Vec<Asked> {
        self.desk.lock().unwrap().tokens.clone()
    }
}

/// An answer as samples write it.
pub(super) fn told(answer: &Value) -> Told {
    let body = answer["body"].as_str().map_or_else(|| answer["body"].to_string(), str::to_owned);
    let headers = serde_json::from_value(answer["headers"].clone()).unwrap_or_default();
    Told { status: serde_json::from_value(answer["status"].clone()).unwrap(), headers, body, ..Told::default() }
}

/// The body of a request: JSON, or a form as an object.
pub(super) fn body(asked: &Asked) -> Value {
    serde_json::from_slice(&asked.body).unwrap_or_else(|_| form_urlencoded::parse(&asked.body).collect())
}
