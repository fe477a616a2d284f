//! Syncs keep an ad audience equal to the consenting members of a segment.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::ad_platform::{AUDIENCE, FakeAdPlatform, hashed};
use tests::forensics::files_with;

use super::fixture::{ProviderFixture, unique_id};
use crate::erasure::{self, MONDAY, subscription};
use crate::harness::{eventually, identify, track};

pub(super) const BY_EMAIL: &str = "fields: {email: customer.traits.email}";

/// The segment `fans`, the purpose `ads`, and the sync `fans` with those further fields.
pub(super) fn documents(fields: &str) -> String {
    format!(
        "{{kind: Purpose, id: ads, legal_basis: consent}}\n---\n\
         {{kind: Segment, id: fans, rule: customer.traits.fan == true}}\n---\n\
         {{kind: Sync, id: fans, segment: fans, purpose: ads, every: 1s, repeat_after: 5s, {fields}}}"
    )
}

pub(super) fn consent(customer: &str, status: &str) -> pb::Event {
    track(customer, &unique_id(), "Consent Changed", &json!({"purpose": "ads", "status": status}))
}

pub(super) fn set(customer: &str, traits: &Value) -> pb::Event {
    identify(customer, &unique_id(), traits)
}

/// Consenting members, each with the address `NAME@example.org`.
pub(super) fn fans(names: &str) -> Vec<pb::Event> {
    let fan =
        |name| [set(name, &json!({"email": format!("{name}@example.org"), "fan": true})), consent(name, "granted")];
    names.split_whitespace().flat_map(fan).collect()
}

/// Waits until a list has these values in its status, and returns that status.
pub(super) async fn status(fixture: &ProviderFixture, expected: Value) -> Value {
    let fits = |sync: &&Value| {
        expected.as_object().unwrap().iter().all(|(name, value)| match value.as_str() {
            Some(part) => sync[name].as_str().unwrap_or_default().contains(part),
            None => sync[name] == *value,
        })
    };
    eventually(&expected.to_string(), async || lists(fixture).await?.iter().find(fits).cloned()).await
}

pub(super) async fn lists(fixture: &ProviderFixture) -> Option<Vec<Value>> {
    let listed: Value = fixture.operator.try_run("sync list -o json").await.ok()?.parse().unwrap();
    Some(listed["syncs"].as_array().cloned().unwrap_or_default())
}

pub(super) fn settings(meta: &FakeAdPlatform) -> String {
    format!("[delivery.providers.meta]\n{}", meta.settings())
}

pub(super) fn to_meta(fields: &str) -> String {
    documents(&format!("to: meta, list: '{AUDIENCE}', {fields}"))
}

pub(super) async fn start(meta: &FakeAdPlatform) -> ProviderFixture {
    let fixture = ProviderFixture::start(1, &[], &settings(meta)).await;
    fixture.operator.apply(&to_meta(BY_EMAIL)).await;
    fixture
}

pub(super) async fn expect_members(meta: &FakeAdPlatform, names: &str) {
    let expected: BTreeSet<_> = names.split_whitespace().map(|name| hashed(&format!("{name}@example.org"))).collect();
    eventually(&format!("the audience is `{names:.80}`"), async || (meta.members() == expected).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_way_of_leaving_removes_a_member() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let fixture = start(&meta).await;
    let all_ids = "stays leaves withdraws unsubscribes erased moves parked paused suppressed returns";
    fixture.ingest(fans(all_ids)).await;
    fixture
        .ingest(vec![
            set("never-asked", &json!({"email": "never@example.org", "fan": true})),
            set("no-address", &json!({"email": "none", "fan": true})),
            consent("no-address", "granted"),
            set("twin", &json!({"email": " Stays@Example.ORG", "fan": true})),
            consent("twin", "granted"),
        ])
        .await;
    status(&fixture, json!({"state": "synced", "size": 10, "without_consent": 1, "invalid": 1, "lag_seconds": 0}))
        .await;
    expect_members(&meta, all_ids).await;

    fixture.operator.run("customer erase erased --reason asked").await;
    fixture.operator.run("customer pause paused --reason restricted").await;
    fixture.operator.run("suppression add Suppressed@example.org").await;
    for command in
        ["suppression add returns@example.org", "customer erase returns --reason asked", "customer allow returns"]
    {
        fixture.operator.run(command).await;
    }
    fixture
        .operator
        .apply(
            "{kind: Journey, id: inject-panic, category: service, entry: {event: Poison}, \
             steps: [{id: end, exit: completed}]}",
        )
        .await;
    for _ in 0..3 {
        fixture.operator.client().ingest(vec![track("parked", &unique_id(), "Poison", &json!({}))]).await;
    }
    fixture
        .ingest(vec![
            set("leaves", &json!({"fan": false})),
            set("twin", &json!({"fan": false})),
            consent("withdraws", "denied"),
            subscription("unsubscribes", "*", "unsubscribed"),
            set("moves", &json!({"email": "moved@example.org"})),
            set("suppressed", &json!({"email": "elsewhere@example.org"})),
            set("returns", &json!({"email": "returned@example.org", "fan": true})),
            consent("returns", "granted"),
        ])
        .await;
    expect_members(&meta, "stays moved").await;
    let naming =
        |address| meta.uploads.lock().unwrap().iter().filter(|it| it.hashes.contains(&hashed(address))).count();
    assert_eq!((naming("stays@example.org"), naming("never@example.org"), naming("returned@example.org")), (1, 0, 0));

    fixture.operator.run("cluster kill-switch --everything --reason test").await;
    fixture.ingest([fans("late"), vec![consent("moves", "denied")]].concat()).await;
    status(&fixture, json!({"error": "kill switch", "size": 1, "pending": 1})).await;
    expect_members(&meta, "stays").await;

    assert!(fixture.operator.try_run("delete segment fans").await.unwrap_err().contains("Sync"));
    fixture.operator.run("delete sync fans").await;
    eventually("the list is forgotten", async || lists(&fixture).await.filter(Vec::is_empty)).await;
    expect_members(&meta, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_addition_that_overtakes_its_removal_is_undone_after_a_crash() {
    let meta = FakeAdPlatform::start(|number, _, told| {
        if number == 0 {
            told.delay = Duration::from_mins(5);
        }
    })
    .await;
    let mut fixture = start(&meta).await;
    fixture.operator.apply(&to_meta(BY_EMAIL).replace("5s", "20s")).await;
    fixture.ingest(fans("ada")).await;
    expect_members(&meta, "ada").await;
    fixture.ingest(vec![consent("ada", "denied")]).await;
    fixture.crash().await;
    expect_members(&meta, "").await;
    {
        let mut uploads = meta.uploads.lock().unwrap();
        uploads[0].applied_at = uploads[1].applied_at + Duration::from_millis(1);
    }
    expect_members(&meta, "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_segment_is_sent_in_full_batches_of_current_members() {
    let meta = FakeAdPlatform::start(|number, _, told| told.delay *= if number == 0 { 25 } else { 1 }).await;
    let fixture = ProviderFixture::start(1, &[], &settings(&meta)).await;
    fixture.operator.apply(&documents(&format!("to: nobody, {BY_EMAIL}"))).await;
    let names: Vec<_> = (0..10_002).map(|number| format!("c{number}")).collect();
    fixture.ingest(fans(&names.join(" "))).await;
    status(&fixture, json!({"state": "failing", "pending": 10_002, "error": "`nobody` is not configured"})).await;

    fixture.operator.apply(&to_meta(BY_EMAIL)).await;
    let first = eventually("the first request", async || Some(meta.members()).filter(|it| !it.is_empty())).await;
    let waiting = names.iter().find(|name| !first.contains(&hashed(&format!("{name}@example.org")))).unwrap();
    fixture.ingest(vec![consent(waiting, "denied")]).await;
    status(&fixture, json!({"state": "synced", "size": 10_001})).await;
    assert_eq!(meta.uploads.lock().unwrap().iter().map(|it| it.hashes.len()).collect::<Vec<_>>(), [10_000, 1]);

    fixture
        .operator
        .apply(&to_meta(BY_EMAIL).replace("fans, rule", "renamed, rule").replace("segment: fans", "segment: renamed"))
        .await;
    fixture.ingest(fans("last")).await;
    status(&fixture, json!({"state": "synced", "size": 10_002})).await;
    assert!(meta.uploads.lock().unwrap().iter().all(|it| it.is_addition), "a new segment was read before it was built");
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_are_reported_and_a_new_key_replaces_the_old_one() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let fixture = ProviderFixture::start(1, &[], &settings(&meta)).await;
    fixture.ingest([fans("ada"), vec![set("ada", &json!({"phone": "+49 (0)151 1234-5678"}))]].concat()).await;
    fixture.operator.apply(&documents(&format!("to: meta, {BY_EMAIL}"))).await;
    status(&fixture, json!({"state": "failing", "pending": 1, "error": "The object does not exist"})).await;
    fixture.operator.apply(&to_meta("fields: {id: customer.id}")).await;
    status(&fixture, json!({"error": "set `key` to `email` or `phone`"})).await;
    fixture.operator.apply(&to_meta(BY_EMAIL)).await;
    expect_members(&meta, "ada").await;

    fixture.operator.apply(&to_meta("fields: {phone: customer.traits.phone}")).await;
    eventually("the number is added", async || (meta.members() == [hashed("4915112345678")].into()).then_some(()))
        .await;
    eventually("the former list is gone", async || lists(&fixture).await.filter(|lists| lists.len() == 1)).await;
    eventually("the numbers are sent last", async || {
        meta.uploads.lock().unwrap().last().cloned().filter(|last| last.schema == "PHONE_SHA256")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_that_cannot_be_emptied_lags_until_it_is_abandoned() {
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let mut fixture = start(&meta).await;
    fixture.ingest(fans("ada")).await;
    status(&fixture, json!({"size": 1})).await;
    fixture.wait_for_metric("baton_sync_lag_seconds{sync=\"fans\"} 0").await;
    assert!(fixture.operator.try_run("sync abandon fans").await.unwrap_err().contains("first delete the sync"));
    assert!(fixture.operator.run("delete sync fans --dry-run").await.contains("at provider `meta` will be removed"));
    drop(meta);
    fixture.operator.run("delete sync fans").await;
    let lag = async |fixture: &ProviderFixture| {
        status(fixture, json!({"state": "failing", "pending": 1})).await["lag_seconds"].as_u64()
    };
    eventually("the lag grows", async || lag(&fixture).await.filter(|seconds| *seconds >= 4)).await;
    fixture.crash().await;
    assert!(lag(&fixture).await >= Some(4));
    fixture.operator.run("sync abandon fans").await;
    assert_eq!(lists(&fixture).await, Some(Vec::new()));
    assert!(fixture.operator.run("cluster audit").await.contains("sync abandon"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_removes_an_erased_member_and_scrubs_the_address() {
    const ERASED: &str = "qzjxkvwbm";
    let meta = FakeAdPlatform::start(|_, _, _| {}).await;
    let old = erasure::CustomerFixture::configured(2, MONDAY, &settings(&meta)).await;
    let directory = tempfile::tempdir().unwrap();
    old.operator().apply(&to_meta(BY_EMAIL)).await;
    old.ingest(fans(&format!("ada {ERASED}"))).await;
    expect_members(&meta, &format!("ada {ERASED}")).await;
    let directory = directory.path().display();
    old.run(&format!("backup {directory}/backups")).await;
    drop(old);

    let new = erasure::CustomerFixture::configured(3, MONDAY, &settings(&meta)).await;
    new.run(&format!("restore {directory}/backups")).await;
    new.erase(ERASED).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(meta.members().len(), 2, "the list must not change before the release");
    new.operator().release_at_the_copy().await;
    expect_members(&meta, "ada").await;
    let is_scrubbed = async || {
        new.run("cluster scrub --wait").await;
        files_with(new.file("data").as_ref(), &[ERASED]).is_empty().then_some(())
    };
    eventually("no file has the address", is_scrubbed).await;
    assert!(new.run("sync list").await.contains("unverified"));
    new.run("sync resync fans").await;
    eventually("it is verified", async || new.run("sync list").await.contains("synced").then_some(())).await;
}
