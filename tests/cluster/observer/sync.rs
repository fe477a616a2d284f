//! A sync of the campaign's recipients to an ad platform that fails and reorders requests.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use tests::ad_platform::{AUDIENCE, AudienceUpload, FakeAdPlatform, hashed};
use tests::events::{identify, track};
use tests::waiting::eventually;
use tokio::time::{Instant, sleep};

use super::campaign::{CAMPAIGN_MAX, CampaignChannel, RECIPIENTS, TestCampaign, customer, first_id, is_acknowledged};
use super::opt_outs;
use super::providers::CampaignProviders;

/// Additions take effect so late, and some get no response. The sync's `repeat_after` must be longer.
const LATE: Duration = Duration::from_secs(8);

pub(super) async fn platform() -> FakeAdPlatform {
    FakeAdPlatform::start(|number, upload, told| {
        if upload.is_addition {
            upload.applied_at += LATE;
        }
        if number % 5 == 0 {
            told.status = 0;
        }
    })
    .await
}

/// Everybody is in the segment. Those who will be erased consent now, and so does every tenth of the others.
pub(super) async fn prepare(campaign: &TestCampaign, platform: &FakeAdPlatform) {
    let documents = format!(
        "{{kind: Purpose, id: retargeting, legal_basis: consent}}\n---\n\
         {{kind: Segment, id: browsing, rule: {{not: {{did: {{event: Bought}}}}}}}}\n---\n\
         {{kind: Sync, id: retarget, segment: browsing, purpose: retargeting, to: meta, list: '{AUDIENCE}', \
           every: 1s, repeat_after: 15s, fields: {{email: 'has(customer.traits.work) ? customer.traits.work : customer.traits.email'}}}}"
    );
    campaign.operator.apply(&documents).await;
    let erased = opt_outs::plan().filter(|(_, route)| route.erases()).map(|(recipient, _)| recipient);
    let events: Vec<_> = erased.chain(steady()).map(|recipient| consent(&first_id(recipient), "granted")).collect();
    assert!(campaign.client.ingest(events.clone()).await.iter().all(is_acknowledged));
    eventually("they are in the audience", async || (platform.members().len() == events.len()).then_some(())).await;
}

/// Recipients consent during the faults. Shortly afterwards they withdraw, leave the segment or change their address.
pub(super) async fn run(campaign: &TestCampaign, providers: &CampaignProviders) {
    let come_and_go = async |recipient| {
        providers.wait_until_reached(recipient).await;
        let id = first_id(recipient);
        let change = match recipient % 3 {
            0 => consent(&id, "denied"),
            1 => track(&id, "bought", "Bought", &json!({})),
            _ => identify(&id, "moved", &json!({"work": work_address(recipient)})),
        };
        for event in [consent(&id, "granted"), change] {
            while !campaign.client.ingest(vec![event.clone()]).await.iter().all(is_acknowledged) {
                sleep(Duration::from_secs(1)).await;
            }
            sleep(LATE / 2).await;
        }
    };
    join_all(changing().map(come_and_go)).await;
}

/// Describes how the audience differs from the consenting members of the segment, unless it becomes equal.
pub(super) async fn find_violation(campaign: &TestCampaign, platform: &FakeAdPlatform) -> Option<String> {
    provoke_reordering(campaign, platform).await;
    let mut addresses: Vec<_> = steady().map(|recipient| CampaignChannel::Email.address(recipient)).collect();
    addresses.extend(changing().filter(|recipient| recipient % 3 == 2).map(work_address));
    // An erasure that was not acknowledged may or may not have happened.
    for (recipient, _) in opt_outs::plan().filter(|(_, route)| route.erases()) {
        let answers = campaign.client.ingest(vec![track(&first_id(recipient), "alive", "Viewed", &json!({}))]).await;
        addresses.extend(answers.iter().all(is_acknowledged).then(|| CampaignChannel::Email.address(recipient)));
    }
    let expected: BTreeSet<_> = addresses.iter().map(|it| hashed(it)).collect();
    let end = Instant::now() + CAMPAIGN_MAX;
    while platform.members() != expected && Instant::now() < end {
        sleep(Duration::from_millis(500)).await;
    }
    let members = platform.members();
    let reordered = reordered(platform);
    let extra = members.difference(&expected).count();
    let missing = expected.difference(&members).count();
    let summary = format!(
        "{reordered} additions took effect after their removal; {extra} members are extra and {missing} missing"
    );
    println!("{summary}");
    (extra + missing > 0 || reordered == 0).then_some(summary)
}

/// Faults may keep the sync from running while recipients come and go. These customers withdraw as soon as they are
/// uploaded.
async fn provoke_reordering(campaign: &TestCampaign, platform: &FakeAdPlatform) {
    for number in (0..5).take_while(|number| *number == 0 || reordered(platform) == 0) {
        let id = format!("latecomer-{number}");
        let email = format!("{id}@work.example");
        let joining = vec![identify(&id, "is", &json!({"work": email})), consent(&id, "granted")];
        for (events, is_addition) in [(joining, true), (vec![consent(&id, "denied")], false)] {
            assert!(campaign.client.ingest(events).await.iter().all(is_acknowledged));
            let is_it =
                |upload: &AudienceUpload| upload.is_addition == is_addition && upload.hashes.contains(&hashed(&email));
            eventually("the change is uploaded", async || {
                platform.uploads.lock().unwrap().iter().any(is_it).then_some(())
            })
            .await;
        }
        sleep(LATE).await;
    }
}

/// The number of additions that took effect after their removal.
fn reordered(platform: &FakeAdPlatform) -> usize {
    let uploads = platform.uploads.lock().unwrap();
    let is_overtaken = |(at, late): (usize, &AudienceUpload)| {
        let mut removals = uploads[at..].iter().filter(|it| !it.is_addition && it.applied_at < late.applied_at);
        removals.any(|removal| removal.hashes.iter().any(|hash| late.hashes.contains(hash)))
    };
    uploads.iter().enumerate().filter(|upload| is_overtaken(*upload)).count()
}

fn steady() -> impl Iterator<Item = usize> {
    (1..RECIPIENTS).step_by(10)
}

fn changing() -> impl Iterator<Item = usize> {
    (2..RECIPIENTS * 3 / 4).step_by(10)
}

fn work_address(recipient: usize) -> String {
    format!("{}@work.example", customer(recipient))
}

fn consent(customer: &str, status: &str) -> baton_wire::pb::v1::Event {
    track(
        customer,
        &format!("retargeting {status}"),
        "Consent Changed",
        &json!({"purpose": "retargeting", "status": status}),
    )
}
