//! Recipients who are visitors when the campaign starts, and sign in at about the time when their messages are due.
//!
//! Each of them also sends events under both ids, and is offered more messages than a frequency cap allows.

use std::ops::Range;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use serde_json::json;
use tests::events::{identify, track};
use tokio::time::{Instant, sleep};

use super::campaign::{CAMPAIGN_MAX, RECIPIENTS, TestCampaign, customer, visitor};
use super::providers::{CampaignProviders, PER_SECOND};
use crate::checker::settled;

/// The limit of the frequency cap. One offer goes to each id before the merge, so only one of the two offers after it
/// fits.
const OFFERS_MAX: usize = 3;

/// A merge that is complete.
pub(super) struct ObservedMerge {
    recipient: usize,
    /// From the sign-in until the API showed the merge as complete.
    pub(super) lasted: Range<Instant>,
    /// The message ids of the person's events, all of which were acknowledged.
    events: Vec<String>,
}

/// The recipients who sign in.
pub(super) fn plan() -> impl Iterator<Item = usize> {
    (105..RECIPIENTS).step_by(10)
}

/// Carries out the plan. People sign in up to three seconds early, so a merge finds their messages waiting, in flight
/// or sent.
pub(super) async fn run(campaign: &TestCampaign, providers: &CampaignProviders) -> Vec<ObservedMerge> {
    let person = async |(recipient, seconds): (usize, usize)| {
        providers.wait_until_reached(recipient - seconds * PER_SECOND).await;
        merge(campaign, recipient).await
    };
    join_all(plan().zip((0..=3).cycle()).map(person)).await
}

/// The event that merges a recipient's visitor into their customer.
pub(super) fn sign_in(recipient: usize) -> pb::Event {
    let event = identify(&customer(recipient), "sign-in", &json!({"signed_in": true}));
    pb::Event { anonymous_id: visitor(recipient), ..event }
}

/// Describes each person who lacks an event, has one twice, or did not get exactly the offers that the cap allows.
pub(super) async fn find_violations(
    merges: &[ObservedMerge],
    campaign: &TestCampaign,
    providers: &CampaignProviders,
) -> Vec<String> {
    let mut violations = Vec::new();
    for ObservedMerge { recipient, events, .. } in merges {
        let timeline = settled(&campaign.client, &customer(*recipient)).await;
        let stored = timeline.entries.iter().filter_map(|entry| entry.event.as_ref());
        let (notes, stored): (Vec<_>, Vec<_>) = stored.partition(|event| event.name == "Customer Merged");
        let mut stored: Vec<&str> = stored.iter().map(|event| event.message_id.as_str()).collect();
        let mut sent: Vec<&str> = events.iter().map(String::as_str).chain(["traits", "sale"]).collect();
        stored.sort_unstable();
        sent.sort_unstable();
        if stored != sent || notes.len() != 1 {
            violations.push(format!("{recipient} sent {sent:?}, and has {stored:?} and {} merges", notes.len()));
        }
        let offers = providers.offers(*recipient);
        if offers != OFFERS_MAX {
            violations.push(format!("{recipient} got {offers} offers under a cap of {OFFERS_MAX}"));
        }
    }
    violations
}

async fn merge(campaign: &TestCampaign, recipient: usize) -> ObservedMerge {
    let known = customer(recipient);
    let visitor = visitor(recipient);
    let granted = json!({"purpose": "ads", "status": "granted"});
    let consent = |id: &str| track(id, &format!("consent of {id}"), "Consent Changed", &granted);
    let offer = |id: &str, name: &str| track(id, name, "Offer", &json!({"offer": name}));
    let mut events = vec![consent(&known), offer(&known, "first"), consent(&visitor), offer(&visitor, "second")];
    campaign.ingest(events.clone()).await;

    let began = Instant::now();
    events.push(sign_in(recipient));
    campaign.ingest(vec![sign_in(recipient)]).await;
    loop {
        let view = track(&visitor, &format!("view {}", events.len()), "Viewed", &json!({}));
        events.push(view.clone());
        campaign.ingest(vec![view]).await;
        if is_merged(campaign, &known).await {
            break;
        }
        assert!(began.elapsed() < CAMPAIGN_MAX, "the merge of {known} does not complete");
        sleep(Duration::from_millis(500)).await;
    }
    let lasted = began..Instant::now();

    // The cap counts both pasts only from here on. The earlier events are sent again, and must be recognised as
    // duplicates.
    events.extend([offer(&visitor, "third"), offer(&known, "fourth")]);
    campaign.ingest(events.clone()).await;
    ObservedMerge { recipient, lasted, events: events.into_iter().map(|event| event.message_id).collect() }
}

async fn is_merged(campaign: &TestCampaign, customer: &str) -> bool {
    let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    let found = campaign.client.ask(request, async |node, request| node.customers().get(request).await).await;
    found.is_ok_and(|customer| customer.aliases.iter().any(|alias| !alias.in_progress))
}
