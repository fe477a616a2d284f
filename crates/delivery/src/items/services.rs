//! The services behind catalogs, and what this node remembers of their answers.
//!
//! An item is asked for once at a time, however many messages wait for it. While a service fails, its last answer holds.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use baton_journey::catalog::CatalogEndpoint;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::text_id::{ChannelId, ItemId};
use baton_model::value::{Fields, Value, weight};
use baton_ports::channel::{ProviderOutcome, RenderedMessage, ServiceRequest};
use baton_ports::clock::{Clock, MachineTime};
use baton_providers::ProviderCourier;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::providers::standalone_delivery;

/// The most bytes of answers on a node, and about how many that is. Those that are asked for least leave.
const CACHE_BYTES: u64 = 32 << 20;
const CACHE_ITEMS: usize = 32_000;

/// For how long an item is not asked for again after a failure: else each message would wait for the time limit.
const REST: Duration = Duration::from_secs(5);

/// All but what RFC 3986 calls unreserved, so that an id stays one piece of the URL.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The item, if the service knows it; or why it does not say.
type Answer = Result<Option<Fields>, String>;

/// Who asks, and for which URL.
type Question = (Vec<String>, String);

/// Asks services.
pub struct Services {
    courier: Arc<ProviderCourier>,
    clock: Arc<dyn Clock>,
    cache: Cache<Question, Arc<Cached>, Bytes>,
}

struct Cached {
    answer: Answer,
    at: MachineTime,
    /// The service failed then; the answer is an older one, if there was one.
    has_failed: bool,
}

#[derive(Clone)]
struct Bytes;

impl Weighter<Question, Arc<Cached>> for Bytes {
    fn weight(&self, (_, url): &Question, cached: &Arc<Cached>) -> u64 {
        let answer = cached.answer.as_ref().map_or_else(String::len, |item| item.as_ref().map_or(0, weight));
        (size_of::<(Question, Cached)>() + url.len() + answer) as u64
    }
}

impl Services {
    /// Starts with an empty cache.
    pub fn new(courier: Arc<ProviderCourier>, clock: Arc<dyn Clock>) -> Self {
        Self { courier, clock, cache: Cache::with_weighter(CACHE_ITEMS, CACHE_BYTES, Bytes) }
    }

    /// What the service says of an item, or has said.
    pub(super) async fn ask(&self, service: &CatalogEndpoint, id: &ItemId) -> Answer {
        // They would lead to another place than the one that is written.
        if matches!(id.as_str(), "." | "..") {
            return Ok(None);
        }
        let url = service
            .url
            .replace(CatalogEndpoint::ID_PLACEHOLDER, &utf8_percent_encode(id.as_str(), ESCAPED).to_string());
        let question = (service.providers.clone(), url);
        let now = self.clock.machine_now();
        let is_old =
            |cached: &Arc<Cached>| now.since(cached.at) >= if cached.has_failed { REST } else { service.cache };
        let old = self.cache.remove_if(&question, is_old).and_then(|(_, cached)| cached.answer.clone().ok());
        let asked = async {
            let answer = self.get(service, question.1.clone()).await;
            let has_failed = answer.is_err();
            let answer = answer.or_else(|reason| old.ok_or(reason));
            Ok::<_, Infallible>(Arc::new(Cached { answer, at: self.clock.machine_now(), has_failed }))
        };
        let Ok(cached) = self.cache.get_or_insert_async(&question, asked).await;
        cached.answer.clone()
    }

    async fn get(&self, service: &CatalogEndpoint, url: String) -> Answer {
        let headers = [("accept".to_owned(), "application/json".to_owned())].into();
        let request =
            RenderedMessage::Request(ServiceRequest { method: "GET".to_owned(), url, headers, body: Fields::new() });
        let channel: ChannelId = CALL_CHANNEL.parse().expect("it is an id");
        let asked = self.courier.attempt(&channel, &service.providers, standalone_delivery(request, &*self.clock));
        let late = |_| format!("no response within {:?}", service.timeout);
        match tokio::time::timeout(service.timeout, asked).await.map_err(late)?.outcome {
            ProviderOutcome::Responded { status: 200..300, body: Value::Map(fields) } => Ok(Some(fields)),
            ProviderOutcome::Responded { status: 404 | 410, .. } => Ok(None),
            ProviderOutcome::Responded { status, .. } => {
                Err(format!("the service returned status {status}; expected 200 with a JSON object"))
            }
            outcome => Err(outcome.reason().to_owned()),
        }
    }
}
