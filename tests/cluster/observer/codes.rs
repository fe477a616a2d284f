//! Each recipient gets a single-use code and a reminder of it, from a pool that has not one code to spare.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use tests::waiting::{eventually, eventually_within};

use super::campaign::{CAMPAIGN_MAX, RECIPIENTS, TestCampaign};
use super::opt_outs;
use super::providers::CampaignProviders;

pub(super) async fn upload(campaign: &TestCampaign) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let codes: Vec<_> = (0..RECIPIENTS).map(|number| format!("SALE-{number}")).collect();
    std::fs::write(&file, codes.join("\n")).unwrap();
    let upload = format!("code upload sale {}", file.path().display());
    eventually("the codes are uploaded", async || campaign.operator.try_run(&upload).await.ok()).await;
}

pub(super) async fn find_violations(campaign: &TestCampaign, providers: &CampaignProviders) -> Vec<String> {
    let has_ended = async || {
        let stats: Value = campaign.operator.try_run("journey stats coupon -o json").await.ok()?.parse().unwrap();
        stats["rows"].as_array()?.iter().all(|row| row["waiting"] == 0).then_some(())
    };
    eventually_within(CAMPAIGN_MAX, "every enrolment has had its code", has_ended).await;
    let mut by_recipient = BTreeMap::<_, BTreeSet<_>>::new();
    let mut by_code = BTreeMap::<_, BTreeSet<_>>::new();
    for (recipient, code) in providers.codes() {
        by_recipient.entry(recipient).or_default().insert(code.clone());
        by_code.entry(code).or_default().insert(recipient);
    }
    let erased: BTreeSet<_> = opt_outs::plan().filter(|(_, route)| route.erases()).map(|(it, _)| it).collect();
    let count = |recipient| by_recipient.get(&recipient).map_or(0, BTreeSet::len);
    let wrong = (0..RECIPIENTS).filter(|it| count(*it) > 1 || (count(*it) == 0 && !erased.contains(it)));
    let wrong = wrong.map(|recipient| format!("recipient {recipient} got {} different codes", count(recipient)));
    let shared = by_code.iter().filter(|(_, recipients)| recipients.len() > 1);
    shared.map(|(code, recipients)| format!("{code} went to the recipients {recipients:?}")).chain(wrong).collect()
}
