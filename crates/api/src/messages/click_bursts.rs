//! Recognises a scanner that poses as a browser, by its following several links of one email at once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::SendId;

/// No person clicks so many different links within this time.
const LINKS_MIN: usize = 3;
const WINDOW: Duration = Duration::from_millis(500);

type ClickedLinks = Mutex<BTreeSet<String>>;

/// The clicks that are waiting on the leader of their shard, by message.
#[derive(Default)]
pub struct ClickBursts(Mutex<BTreeMap<SendId, Weak<ClickedLinks>>>);

impl ClickBursts {
    /// Waits for further clicks, and returns whether this one is part of a burst.
    pub async fn is_in_burst(&self, send: SendId, link: &str) -> bool {
        let links = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            all.retain(|_, links| links.strong_count() > 0);
            let links = all.get(&send).and_then(Weak::upgrade).unwrap_or_default();
            all.insert(send, Arc::downgrade(&links));
            links
        };
        links.lock().unwrap_or_else(PoisonError::into_inner).insert(link.to_owned());
        tokio::time::sleep(WINDOW).await;
        links.lock().unwrap_or_else(PoisonError::into_inner).len() >= LINKS_MIN
    }
}
