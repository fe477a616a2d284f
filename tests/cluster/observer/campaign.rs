//! A campaign that sends each recipient one SMS and one email, and reads their outcomes from the API.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use baton_client::{Answer, Client};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::waiting::eventually;
use tokio::time::{sleep, timeout};

use super::merges;
use super::opt_outs::{self, OptOutRoute};
use super::providers::CampaignProviders;
use crate::fixture::ClusterFixture;

/// Enough to keep the providers busy through all faults.
pub(super) const RECIPIENTS: usize = 900;

/// The requests that the budget of the journey `paid` covers. It is spent throughout the faults.
pub(super) const BUDGETED: u64 = 500;

/// The text of the campaign.
pub(super) const SALE: &str = "Sale";

/// By then a campaign that has not reached a recipient never will.
pub(super) const CAMPAIGN_MAX: Duration = Duration::from_mins(2);

/// How long the campaign may take after the last fault.
const DRAIN_MAX: Duration = Duration::from_mins(2);

const DOCUMENTS: &str = "
{kind: Channel, id: sms, type: sms, providers: [twilio], at_most_once: true}
---
{kind: Channel, id: email, type: email, providers: [relay], at_most_once: true}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Template, id: sale, subject: Sale, text: Sale}
---
{kind: Template, id: welcome, subject: Welcome, text: Welcome}
---
{kind: Journey, id: welcome, category: service, topic: offers, entry: {event: Joined}, steps: [{id: send, message: {channel: email, template: welcome}}]}
---
{kind: Journey, id: sms, category: service, topic: offers, entry: {event: Sale}, steps: [{id: send, message: {channel: sms, template: sale}}]}
---
{kind: Journey, id: email, category: service, topic: offers, entry: {event: Sale}, steps: [{id: send, message: {channel: email, template: sale}}]}
---
{kind: Channel, id: app, type: webhook}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Policy, id: few, checks: [{frequency_cap: {scope: {channel: app}, limit: 3, window: rolling 7d}}]}
---
kind: Journey
id: offer
category: marketing
topic: offers
purpose: ads
policies: [few]
entry: {event: Offer, key: event.properties.offer}
reentry: {max_concurrent: 4}
steps: [{id: send, message: {channel: app, template: sale, on_capped: drop}}]
---
{kind: Channel, id: paid, type: webhook, cost: 0.25}
---
kind: Journey
id: paid
category: service
entry: {event: Sale}
budget: {amount: 125}
max_defer: 10s
steps: [{id: spread, delay: {random: {min: 1s, max: 45s}}}, {id: send, message: {channel: paid, template: sale}}]
---
{kind: Channel, id: coupon, type: webhook}
---
{kind: Template, id: coupon, text: '{{ vars.code }}', vars: {code: {pool: sale}}}
---
kind: Journey
id: coupon
category: service
entry: {event: Sale}
steps:
  - {id: spread, delay: {random: {min: 1s, max: 40s}}}
  - {id: send, message: {channel: coupon, template: coupon}}
  - {id: wait, delay: {for: 5s}}
  - {id: remind, message: {channel: coupon, template: coupon}}
";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CampaignChannel {
    Sms,
    Email,
}

impl CampaignChannel {
    pub(super) const ALL: [Self; 2] = [Self::Sms, Self::Email];

    /// The id of its channel and of its journey.
    pub(super) fn id(self) -> &'static str {
        match self {
            Self::Sms => "sms",
            Self::Email => "email",
        }
    }

    pub(super) fn address(self, recipient: usize) -> String {
        match self {
            Self::Sms => format!("+491511234{recipient:04}"),
            Self::Email => format!("reader{recipient:04}@example.org"),
        }
    }

    /// The inverse of [`address`](Self::address).
    pub(super) fn recipient(self, address: &str) -> usize {
        let numbered = match self {
            Self::Sms => address,
            Self::Email => address.split_once('@').unwrap().0,
        };
        numbered[numbered.len() - 4..].parse().unwrap()
    }
}

/// What the API says once all messages on one medium have ended.
pub(super) struct CampaignReport {
    /// The state of each recipient's message.
    pub(super) states: BTreeMap<usize, String>,
    pub(super) sent: usize,
    pub(super) unknown: usize,
}

pub(super) struct TestCampaign {
    pub(super) operator: TestCaller,
    pub(super) client: Client,
    /// The logs of the nodes, which name their public addresses.
    pub(super) logs: Vec<PathBuf>,
}

impl TestCampaign {
    /// Publishes the journeys and introduces that many recipients.
    pub(super) async fn prepare_for(fixture: &ClusterFixture, recipients: usize) -> Self {
        fixture.publish("campaign.yaml", DOCUMENTS.to_owned()).await;
        let operator = TestCaller::new(fixture.cluster.endpoints().join(","));
        let logs =
            fixture.cluster.nodes().iter().map(|node| node.log().to_owned()).filter(|log| log.exists()).collect();
        let campaign = Self { client: operator.client(), operator, logs };
        campaign.ingest((0..recipients).map(|recipient| introduce(&first_id(recipient), recipient)).collect()).await;
        campaign
    }

    /// Prepares the campaign for all recipients. Those who will opt out through an email are sent one.
    pub(super) async fn prepare(fixture: &ClusterFixture, providers: &CampaignProviders) -> Self {
        let campaign = Self::prepare_for(fixture, RECIPIENTS).await;
        let readers: Vec<_> =
            opt_outs::plan().filter_map(|(recipient, route)| Some((recipient, route.reader(recipient)?))).collect();
        let welcome = |(recipient, reader): &(usize, String)| {
            [introduce(reader, *recipient), track(reader, "joined", "Joined", &json!({}))]
        };
        campaign.ingest(readers.iter().flat_map(welcome).collect()).await;
        eventually("the welcome mails arrive", async || (providers.links().len() == readers.len()).then_some(())).await;
        campaign
    }

    /// Recipients enter in the order of their numbers, so their messages go out in about that order.
    pub(super) async fn launch(&self) {
        let events: Vec<_> = (0..RECIPIENTS).map(|it| track(&first_id(it), "sale", "Sale", &json!({}))).collect();
        for batch in events.chunks(50) {
            self.ingest(batch.to_vec()).await;
        }
    }

    /// Waits until every message has ended and is counted.
    pub(super) async fn report(&self, medium: CampaignChannel) -> CampaignReport {
        let settled = async {
            loop {
                if let Some(account) = self.settled(medium).await {
                    return account;
                }
                sleep(Duration::from_millis(500)).await;
            }
        };
        timeout(DRAIN_MAX, settled).await.unwrap_or_else(|_| panic!("the {medium:?} campaign does not end"))
    }

    async fn settled(&self, medium: CampaignChannel) -> Option<CampaignReport> {
        let stats = self.operator.try_run(&format!("journey stats {} -o json", medium.id())).await.ok()?;
        let stats: Value = serde_json::from_str(&stats).unwrap();
        let rows = stats["rows"].as_array()?;
        let count =
            |name: &str| usize::try_from(rows.iter().filter_map(|row| row[name].as_u64()).sum::<u64>()).unwrap();
        if count("decided") < RECIPIENTS || count("underway") > 0 {
            return None;
        }
        let journey = medium.id().to_owned();
        let mut request = pb::ListMessagesRequest { journey, ..Default::default() };
        let mut states = BTreeMap::new();
        loop {
            let page = self.client.ask(request.clone(), async |node, request| node.messages().list(request).await);
            let page = page.await.ok()?;
            states.extend(page.messages.into_iter().map(|it| (recipient(&it.customer_id), it.state)));
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() {
                return Some(CampaignReport { states, sent: count("sent"), unknown: count("unknown") });
            }
        }
    }

    pub(super) async fn ingest(&self, events: Vec<pb::Event>) {
        let answers = self.client.ingest(events).await;
        assert!(answers.iter().all(is_acknowledged), "{answers:?}");
    }
}

pub(super) fn is_acknowledged(answer: &Answer) -> bool {
    matches!(answer, Answer::Accepted(_) | Answer::Duplicate)
}

pub(super) fn customer(recipient: usize) -> String {
    format!("recipient-{recipient}")
}

pub(super) fn visitor(recipient: usize) -> String {
    format!("anonymous:browser-{recipient}")
}

/// The inverse of [`customer`] and [`visitor`].
pub(super) fn recipient(id: &str) -> usize {
    id.rsplit_once('-').unwrap().1.parse().unwrap()
}

/// The id that has the recipient's addresses, and enters the campaign.
pub(super) fn first_id(recipient: usize) -> String {
    let signs_in = merges::plan().any(|it| it == recipient)
        || opt_outs::plan().any(|it| it == (recipient, OptOutRoute::ErasureDuringMerge));
    if signs_in { visitor(recipient) } else { customer(recipient) }
}

fn introduce(customer: &str, recipient: usize) -> pb::Event {
    let traits =
        json!({"phone": CampaignChannel::Sms.address(recipient), "email": CampaignChannel::Email.address(recipient)});
    identify(customer, "traits", &traits)
}
