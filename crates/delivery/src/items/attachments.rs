//! Downloads and caches attachments. They are never written to disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::byte_order_mark::without_mark;
use baton_model::send::Category;
use baton_ports::channel::{EmailAttachment, RenderedMessage};
use baton_ports::clock::{Clock, MachineTime};
use baton_ports::items::ItemsError::{self, Permanent, Unavailable};
use baton_providers::ProviderCourier;
use bytes::Bytes;
use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{DefaultHashBuilder, OptionsBuilder, Weighter};
use tokio::sync::Semaphore;

/// The most bytes of cached files on a node, and about how many files that is.
const CACHE_BYTES: u64 = 128 << 20;
const CACHE_FILES: usize = 2_000;

/// A slow download outlasts its permit, so the file must still be cached after the longest wait for the next one.
const CACHED_FOR: Duration = Duration::from_mins(10);

/// Long enough for the next attempt to see a slow failure, and shorter than a person takes to fix it.
const FAILURE_CACHED_FOR: Duration = Duration::from_secs(5);

/// Concurrent downloads through one provider, and how long another waits for its turn.
const DOWNLOADS_MAX: usize = 16;
const SLOT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The provider and the URL.
type CacheKey = (String, String);

/// A file or a permanent failure, and when it was downloaded.
type CachedFile = (Result<Bytes, ItemsError>, MachineTime);

/// Downloads and caches the attachments of a node's emails.
pub struct AttachmentDownloader {
    courier: Arc<ProviderCourier>,
    clock: Arc<dyn Clock>,
    /// Each provider's download slots, as `[other, transactional]`, so that transactional messages never wait for
    /// others.
    download_slots: BTreeMap<String, [Semaphore; 2]>,
    cache: Cache<CacheKey, CachedFile, FileWeighter>,
}

#[derive(Clone)]
struct FileWeighter;

impl Weighter<CacheKey, CachedFile> for FileWeighter {
    fn weight(&self, (_, url): &CacheKey, (content, _): &CachedFile) -> u64 {
        (size_of::<(CacheKey, CachedFile)>() + url.len() + content.as_ref().map_or(0, Bytes::len)) as u64
    }
}

impl AttachmentDownloader {
    /// Starts with an empty cache.
    pub fn new(courier: Arc<ProviderCourier>, clock: Arc<dyn Clock>) -> Self {
        // With several cache shards, a large file would exceed the capacity of one.
        let options =
            OptionsBuilder::new().shards(1).estimated_items_capacity(CACHE_FILES).weight_capacity(CACHE_BYTES).build();
        let cache = Cache::with_options(
            options.expect("all options are set"),
            FileWeighter,
            DefaultHashBuilder::default(),
            DefaultLifecycle::default(),
        );
        let turns = courier.names().map(|name| (name.to_owned(), [DOWNLOADS_MAX; 2].map(Semaphore::new))).collect();
        Self { courier, clock, download_slots: turns, cache }
    }

    pub(super) async fn attach(&self, message: &mut RenderedMessage, category: Category) -> Result<(), ItemsError> {
        let (RenderedMessage::Email(email), mut total) = (message, 0) else { return Ok(()) };
        for file in &mut email.extras.attachments {
            let named = |reason| format!("cannot attach `{}`: {reason}", file.name);
            file.content = self.content(file, category).await.map_err(|error| match error {
                Permanent(reason) => Permanent(named(reason)),
                Unavailable(reason) => Unavailable(named(reason)),
            })?;
            if is_unexpected_page(file) {
                return Err(Permanent(named("the server returned an HTML page, such as a sign-in form".to_owned())));
            }
            total += file.content.len();
            if total > EmailAttachment::TOTAL_BYTES_MAX {
                return Err(Permanent(format!(
                    "the attachments exceed {} bytes: send a link instead",
                    EmailAttachment::TOTAL_BYTES_MAX
                )));
            }
        }
        Ok(())
    }

    async fn content(
        &self,
        EmailAttachment { provider, url, .. }: &EmailAttachment,
        category: Category,
    ) -> Result<Bytes, ItemsError> {
        let key = (provider.clone(), url.clone());
        self.cache.remove_if(&key, |(content, at)| {
            self.clock.machine_now().since(*at) >= if content.is_ok() { CACHED_FOR } else { FAILURE_CACHED_FOR }
        });
        if self.courier.is_isolated() {
            return Err(Unavailable("a rehearsal of a restore downloads nothing".to_owned()));
        }
        let download = self.courier.provider(provider).and_then(|provider| provider.download(url));
        let download =
            download.ok_or_else(|| Unavailable(format!("this node has no provider `{provider}` of type `call`")))?;
        let busy = |_| Unavailable(format!("provider `{provider}` is busy with other downloads"));
        // Messages with the same file wait for one download.
        let vacancy =
            match tokio::time::timeout(SLOT_WAIT_MAX, self.cache.get_value_or_guard_async(&key)).await.map_err(busy)? {
                Ok((content, _)) => return content,
                Err(vacancy) => vacancy,
            };
        let turns = &self.download_slots[provider][usize::from(category == Category::Transactional)];
        let _turn = tokio::time::timeout(SLOT_WAIT_MAX, turns.acquire()).await.map_err(busy)?;
        let content = download.await;
        if !matches!(content, Err(Unavailable(_))) {
            // This fails only if the entry was removed meanwhile.
            let _ = vacancy.insert((content.clone(), self.clock.machine_now()));
        }
        content
    }
}

/// Whether a file with the name of another type is a web page. Servers label files too carelessly to go by their media
/// type.
fn is_unexpected_page(file: &EmailAttachment) -> bool {
    // Spreadsheet and word processing programs open HTML under their older extensions.
    const MAY_BE_HTML: [&str; 7] = ["html", "htm", "xhtml", "txt", "xml", "xls", "doc"];
    let extension = file.name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
    let beginning = String::from_utf8_lossy(&file.content[..file.content.len().min(1_024)]).to_ascii_lowercase();
    let is_markup = without_mark(beginning.as_str()).trim_start().starts_with('<');
    let is_page = extension == "pdf" || ["<!doctype html", "<html"].iter().any(|tag| beginning.contains(tag));
    is_markup && is_page && !MAY_BE_HTML.contains(&extension.as_str())
}
