//! A consumer that rebuilds every customer's permissions and messages, and the suppression list, from the change feed
//! alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_client::Client;
use baton_wire::pb::v1 as pb;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::campaign::{CAMPAIGN_MAX, RECIPIENTS, TestCampaign, customer, visitor};

pub(super) struct TestFeedConsumer {
    copy: Arc<Mutex<FeedCopy>>,
    _task: JoinSet<()>,
}

#[derive(Clone, Default)]
struct FeedCopy {
    /// The id and the state of each customer, by key.
    customers: BTreeMap<String, (String, CustomerState)>,
    addresses: BTreeMap<String, Vec<pb::Suppression>>,
    /// The ids of the changes so far, by key.
    ids: BTreeMap<String, BTreeSet<String>>,
    violations: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct CustomerState {
    permissions: pb::PermissionsChange,
    /// The state of each message, by id.
    messages: BTreeMap<String, String>,
}

impl TestFeedConsumer {
    pub(super) async fn start(campaign: &TestCampaign) -> Self {
        campaign.operator.run("feed create observer").await;
        let copy = Arc::<Mutex<FeedCopy>>::default();
        let shared = Arc::clone(&copy);
        let mut changes = campaign.client.changes("observer", None);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                match changes.next().await {
                    Ok(batch) => batch.changes.into_iter().for_each(|change| shared.lock().unwrap().apply(change)),
                    Err(status) => {
                        println!("the feed failed: {status}");
                        sleep(Duration::from_secs(1)).await;
                    }
                }
            }
        });
        Self { copy, _task: task }
    }

    /// Describes how the copy differs from the answers of the API, unless it becomes equal.
    pub(super) async fn violations(self, campaign: &TestCampaign) -> Vec<String> {
        let end = Instant::now() + CAMPAIGN_MAX / 4;
        loop {
            // On a busy machine one comparison can outlast the whole wait, so the last one must begin after it.
            let is_last = Instant::now() > end;
            let copy = self.copy.lock().unwrap().clone();
            let violations = copy.compare(&campaign.client).await;
            if violations.is_empty() || is_last {
                return violations;
            }
        }
    }
}

impl FeedCopy {
    fn apply(&mut self, change: pb::Change) {
        let ids = self.ids.entry(change.key.clone()).or_default();
        if !ids.insert(change.id.clone()) {
            return;
        }
        if ids.last() != Some(&change.id) {
            self.violations.push(format!("out of order: {change:?}"));
        }
        match change.r#type.as_str() {
            "tombstone" => {}
            "erased" | "merged_into" => drop(self.customers.remove(&change.key)),
            "suppression" => drop(self.addresses.insert(change.key, change.suppression.unwrap().entries)),
            _ => {
                let (_, state) =
                    self.customers.entry(change.key).or_insert((change.customer_id, CustomerState::default()));
                state.messages.extend(change.message.map(|message| (message.id, message.state)));
                if let Some(permissions) = change.permissions {
                    state.permissions = pb::PermissionsChange { changed: Vec::new(), ..permissions };
                }
            }
        }
    }

    async fn compare(mut self, client: &Client) -> Vec<String> {
        let copies: BTreeMap<_, _> = self.customers.into_values().collect();
        let ids: BTreeSet<_> = (0..RECIPIENTS)
            .flat_map(|number| [customer(number), visitor(number)])
            .chain(copies.keys().cloned())
            .collect();
        for id in ids {
            let actual = state_of(client, &id).await;
            if actual.as_ref() != copies.get(&id) {
                self.violations.push(format!("{id}: the feed has {:?}, and the API {actual:?}", copies.get(&id)));
            }
        }
        let request = pb::ListSuppressionsRequest { include_lifted: true, page_size: 1_000, ..Default::default() };
        let listed = client
            .ask(request, async |node, request| node.suppressions().list(request).await)
            .await
            .unwrap()
            .suppressions;
        let copied: Vec<_> = self.addresses.into_values().flatten().collect();
        if listed.len() != copied.len() || listed.iter().any(|entry| !copied.contains(entry)) {
            self.violations.push(format!("the feed has the suppressions {copied:?}, and the API {listed:?}"));
        }
        self.violations
    }
}

/// `None` for an unknown id, and for an alias.
async fn state_of(client: &Client, id: &str) -> Option<CustomerState> {
    let request = pb::GetCustomerRequest { customer_id: id.to_owned(), ..Default::default() };
    let found = client.ask(request, async |node, request| node.customers().get(request).await).await;
    let pb::Customer { consents, subscriptions, suppressed, pause, .. } =
        found.ok().filter(|found| found.customer_id == id)?;
    let request = pb::ListMessagesRequest { customer_id: id.to_owned(), ..Default::default() };
    let listed = client.ask(request, async |node, request| node.messages().list(request).await).await.unwrap();
    Some(CustomerState {
        permissions: pb::PermissionsChange { changed: Vec::new(), consents, subscriptions, suppressed, pause },
        messages: listed.messages.into_iter().map(|message| (message.id, message.state)).collect(),
    })
}
