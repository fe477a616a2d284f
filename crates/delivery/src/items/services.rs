//! Fetches catalog items from external services, and caches them.
//!
//! Concurrent lookups of one item share a request. While a service fails, its last result is used.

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

/// The cache's capacity in bytes, and its estimated number of entries. The least used entries are evicted.
const CACHE_BYTES: u64 = 32 << 20;
const CACHE_ITEMS: usize = 32_000;

/// How long an item is not requested again after a failure. Otherwise every message would wait for the timeout.
const FAILURE_BACKOFF: Duration = Duration::from_secs(5);

/// All characters except RFC 3986's unreserved ones, so that an id stays one component of the URL.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The item, `None` if the service does not know it, or the reason why the lookup failed.
type LookupResult = Result<Option<Fields>, String>;

/// The names of the providers that make the call, and the URL.
type CacheKey = (Vec<String>, String);

/// A caching client for the services behind catalogs.
pub struct CatalogServiceClient {
    courier: Arc<ProviderCourier>,
    clock: Arc<dyn Clock>,
    cache: Cache<CacheKey, Arc<CachedLookup>, LookupWeighter>,
}

struct CachedLookup {
    result: LookupResult,
    at: MachineTime,
    /// Whether the request at `at` failed. `result` is then the previous result, if there was one.
    has_failed: bool,
}

#[derive(Clone)]
struct LookupWeighter;

impl Weighter<CacheKey, Arc<CachedLookup>> for LookupWeighter {
    fn weight(&self, (_, url): &CacheKey, cached: &Arc<CachedLookup>) -> u64 {
        let result = cached.result.as_ref().map_or_else(String::len, |item| item.as_ref().map_or(0, weight));
        (size_of::<(CacheKey, CachedLookup)>() + url.len() + result) as u64
    }
}

impl CatalogServiceClient {
    /// Starts with an empty cache.
    pub fn new(courier: Arc<ProviderCourier>, clock: Arc<dyn Clock>) -> Self {
        Self { courier, clock, cache: Cache::with_weighter(CACHE_ITEMS, CACHE_BYTES, LookupWeighter) }
    }

    /// Returns an item from the cache or from the service.
    pub(super) async fn look_up(&self, service: &CatalogEndpoint, id: &ItemId) -> LookupResult {
        // These ids would change the path of the URL.
        if matches!(id.as_str(), "." | "..") {
            return Ok(None);
        }
        let url = service
            .url
            .replace(CatalogEndpoint::ID_PLACEHOLDER, &utf8_percent_encode(id.as_str(), ESCAPED).to_string());
        let key = (service.providers.clone(), url);
        let now = self.clock.machine_now();
        let is_old = |cached: &Arc<CachedLookup>| {
            now.since(cached.at) >= if cached.has_failed { FAILURE_BACKOFF } else { service.cache }
        };
        let old = self.cache.remove_if(&key, is_old).and_then(|(_, cached)| cached.result.clone().ok());
        let lookup = async {
            let result = self.fetch(service, key.1.clone()).await;
            let has_failed = result.is_err();
            let result = result.or_else(|reason| old.ok_or(reason));
            Ok::<_, Infallible>(Arc::new(CachedLookup { result, at: self.clock.machine_now(), has_failed }))
        };
        let Ok(cached) = self.cache.get_or_insert_async(&key, lookup).await;
        cached.result.clone()
    }

    async fn fetch(&self, service: &CatalogEndpoint, url: String) -> LookupResult {
        let headers = [("accept".to_owned(), "application/json".to_owned())].into();
        let request =
            RenderedMessage::Request(ServiceRequest { method: "GET".to_owned(), url, headers, body: Fields::new() });
        let channel: ChannelId = CALL_CHANNEL.parse().expect("the id is valid");
        let lookup = self.courier.attempt(&channel, &service.providers, standalone_delivery(request, &*self.clock));
        let late = |_| format!("no response within {:?}", service.timeout);
        match tokio::time::timeout(service.timeout, lookup).await.map_err(late)?.outcome {
            ProviderOutcome::Responded { status: 200..300, body: Some(Value::Map(fields)) } => Ok(Some(fields)),
            ProviderOutcome::Responded { status: 200..300, body: None } => {
                Err("the service's response is larger than 16 KiB".to_owned())
            }
            ProviderOutcome::Responded { status: 404 | 410, .. } => Ok(None),
            ProviderOutcome::Responded { status, .. } => {
                Err(format!("the service returned status {status}; expected 200 with a JSON object"))
            }
            outcome => Err(outcome.reason().to_owned()),
        }
    }
}
