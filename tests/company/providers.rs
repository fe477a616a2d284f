//! The service that delivers the company's messages and keeps its advertising lists. It has its own records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use baton_model::conversation::AGENT_REPLY_ID;
use serde_json::Value;
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};

use crate::company::text;

/// Test sends go to this address, and count nowhere.
pub(crate) const PROOFREADER: &str = "proofs@shop.example";

/// A message that was accepted.
#[derive(Debug, Clone)]
pub(crate) struct Delivery {
    pub(crate) id: String,
    pub(crate) customer: String,
    pub(crate) channel: String,
    pub(crate) text: String,
    pub(crate) html: Option<String>,
}

impl Delivery {
    /// Every template begins with its journey and a colon. Agents use no template.
    pub(crate) fn journey(&self) -> &str {
        self.text.split_once(':').map_or(AGENT_REPLY_ID, |(journey, _)| journey)
    }

    /// The path of the link that ends the text.
    pub(crate) fn link(&self) -> &str {
        self.text.rsplit_once("news.shop.example").expect(&self.text).1.trim()
    }
}

pub(crate) struct Providers {
    server: FakeHttpServer,
    records: Arc<Mutex<ProviderRecords>>,
}

#[derive(Default)]
struct ProviderRecords {
    deliveries: Vec<Delivery>,
    /// The ids of all accepted messages, which are their idempotency keys.
    known_ids: BTreeSet<String>,
    /// The HTTP status for a customer, a list or a consumer of the feed, if it is not 200.
    statuses: BTreeMap<String, u16>,
}

impl Providers {
    pub(crate) async fn start() -> Self {
        let records = Arc::new(Mutex::new(ProviderRecords::default()));
        let shared = Arc::clone(&records);
        let respond =
            move |request| FakeResponse { status: shared.lock().unwrap().receive(&request), ..FakeResponse::default() };
        Self { server: FakeHttpServer::start(respond).await, records }
    }

    /// The configuration of the providers `gateway`, `ads` and `crm`, and of `office` and `texts`, which only receive
    /// emails and SMS.
    pub(crate) fn settings(&self) -> String {
        let provider = format!(
            "{{type = 'webhook', url = '{}', secret = 'whsec_dGhlIHRlc3QgY29tcGFueQ=='}}",
            self.server.origin()
        );
        let office =
            "{type = 'smtp', host = '127.0.0.1', port = 1, from = 'shop@shop.example', webhook_password = 'open'}";
        let texts = format!(
            "{{type = 'http', recipe = 'infobip', endpoint = '{}', api_key = 'k', from = 'Shop', \
             webhook_password = 'open', stop_reply = ''}}",
            self.server.origin()
        );
        let inbound = format!("office = {office}, texts = {texts}");
        format!("delivery.providers = {{gateway = {provider}, ads = {provider}, crm = {provider}, {inbound}}}")
    }

    /// Responds with this status to all further requests about a customer, a list or a consumer.
    pub(crate) fn respond(&self, subject: &str, status: u16) {
        self.records.lock().unwrap().statuses.insert(subject.to_owned(), status);
    }

    /// An inbox has no provider, so the shop's app records what it has shown.
    pub(crate) fn record_inbox_message(&self, customer: &str, message: &Value) {
        let [id, channel, text] = ["id", "channel", "text"].map(|field| text(&message[field]).to_owned());
        self.records.lock().unwrap().deliveries.push(Delivery {
            id,
            customer: customer.to_owned(),
            channel,
            text,
            html: None,
        });
    }

    /// Leaves the last message out of the books, because it is newer than the moment that will be restored.
    pub(crate) fn leave_out_last_delivery(&self) -> Delivery {
        self.records.lock().unwrap().deliveries.pop().unwrap()
    }

    /// The accepted messages, oldest first.
    pub(crate) fn deliveries(&self) -> Vec<Delivery> {
        self.records.lock().unwrap().deliveries.clone()
    }

    pub(crate) fn deliveries_of(&self, journey: &str) -> Vec<Delivery> {
        self.deliveries().into_iter().filter(|delivery| delivery.journey() == journey).collect()
    }

    /// The last message that a customer got from a journey.
    pub(crate) fn last(&self, journey: &str, customer: &str) -> Delivery {
        let found = self.deliveries_of(journey).into_iter().rfind(|delivery| delivery.customer == customer);
        found.unwrap_or_else(|| panic!("{customer} got no message from {journey}"))
    }
}

impl ProviderRecords {
    fn receive(&mut self, request: &RecordedRequest) -> u16 {
        let body: Value = serde_json::from_slice(&request.body).unwrap();
        let data = &body["data"];
        let subject = text(data.get("list").or(data.get("consumer")).unwrap_or(&data["customer_id"]));
        let status = self.statuses.get(subject).copied().unwrap_or(200);
        let message = &data["message"];
        let is_accepted = status == 200 && body["type"] == "message.send" && message["to"] != PROOFREADER;
        if is_accepted && self.known_ids.insert(text(&data["send_id"]).to_owned()) {
            self.deliveries.push(Delivery {
                id: text(&data["send_id"]).to_owned(),
                customer: subject.to_owned(),
                channel: text(&data["channel"]).to_owned(),
                text: text(message.get("text").unwrap_or(&message["body"])).to_owned(),
                html: message["html"].as_str().map(str::to_owned),
            });
        }
        status
    }
}
