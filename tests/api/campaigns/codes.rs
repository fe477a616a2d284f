//! Single-use codes: who gets one, who uses none, and what happens when they run out or the cluster is restored.

use std::collections::BTreeSet;

use serde_json::json;
use tests::events::{identify, track};

use super::reports::assert_shows;
use super::{CampaignFixture, NOW, journey};
use crate::harness::accepted;

const OFFER: &str = "{kind: Template, id: note, subject: Offer, text: '{{ vars.code }}', vars: {code: {pool: spring}}}";

/// Sends the offer, and again after a day.
const WITH_REMINDER: &str = "{kind: Journey, id: offer, category: marketing, topic: news, purpose: ads,
    entry: {event: Visited}, reentry: {policy: after_exit},
    steps: [{id: send, message: {channel: email, template: note}}, {id: wait, delay: {for: 1d}},
            {id: remind, message: {channel: email, template: note}}]}";

impl CampaignFixture {
    async fn upload(&self, pool: &str, codes: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, codes.replace(' ', "\r\n")).unwrap();
        self.words(&format!("code upload {pool} {}", file.path().display())).await
    }

    async fn visit(&self, customer: &str, message_id: &str) {
        accepted(self.node.connection(), vec![track(customer, message_id, "Visited", &json!({}))]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_enrolment_keeps_its_code_and_an_empty_pool_defers_the_message() {
    let mut shop = CampaignFixture::start().await;
    for customer in ["ada", "bob", "cy"] {
        shop.join(customer, json!({})).await;
    }
    shop.apply(&[OFFER, WITH_REMINDER].join("\n---\n")).await;
    assert_shows(&shop.words("code list").await, &["spring 0 0 0 note"]);
    assert_shows(
        &shop.upload("spring", "Code A1 B2 a1").await,
        &["found 2 codes in the column `Code`, and 1 repetition added 2 codes"],
    );
    assert_shows(&shop.upload("autumn", "B2").await, &["added 0 codes"]);

    // None of these uses a code.
    assert_shows(&shop.words("template preview note --customer ada").await, &["SAMPLE-CODE"]);
    shop.caller.run("template send-test note --customer ada --channel email --to proofs@example.org").await;
    assert_shows(
        &shop.run("journey audience sale", &journey("sale", NOW)).await,
        &["the pool `spring` has 2 codes left"],
    );
    accepted(shop.node.connection(), vec![identify("no-consent", "1", &json!({"email": "n@example.org"}))]).await;
    shop.join("bounced", json!({})).await;
    shop.caller.run("suppression add bounced@example.org --cause bounce --reason imported").await;
    for customer in ["no-consent", "bounced"] {
        shop.visit(customer, "first").await;
    }
    assert_eq!(shop.sent_by("02T09:10").await, ["ada SAMPLE-CODE"]);

    for (customer, time) in [("ada", "02T09:20"), ("bob", "02T09:30"), ("cy", "02T09:31")] {
        shop.visit(customer, "first").await;
        shop.sent_by(time).await;
    }
    assert_shows(&shop.words("customer timeline cy").await, &["the pool `spring` has no code left"]);
    assert_shows(&shop.page("overview").await, &["1 message is waiting for a code"]);
    shop.crash().await;
    shop.upload("spring", "C3 D4").await;
    assert_eq!(shop.sent_by("02T09:40").await, ["ada A1", "ada SAMPLE-CODE", "bob B2", "cy C3"]);
    assert_shows(&shop.page("overview").await, &["Nothing is waiting"]);

    // A resend and the reminders repeat the codes, and a second enrolment gets another.
    let first = shop.json("message list --customer bob").await["messages"][0]["id"].take();
    shop.caller.run(&format!("message resend bob {} --reason lost", first.as_str().unwrap())).await;
    shop.sent_by("03T12:00").await;
    shop.visit("cy", "second").await;
    let sent = shop.sent_by("03T13:00").await;
    assert_eq!(sent, ["ada A1", "ada A1", "ada SAMPLE-CODE", "bob B2", "bob B2", "bob B2", "cy C3", "cy C3", "cy D4"]);
    assert_shows(&shop.words("code list").await, &["spring 0 4 0 note"]);
    assert_shows(&shop.words(&format!("message show bob {}", first.as_str().unwrap())).await, &["B2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_readers_who_see_a_block_use_its_code() {
    let shop = CampaignFixture::start().await;
    for (customer, is_vip) in [("ada", true), ("bob", false), ("cy", false), ("dan", true)] {
        shop.join(customer, json!({"vip": is_vip})).await;
    }
    shop.upload("vips", "A1 B2").await;
    let design = "{kind: Template, id: note, subject: Offer, blocks: [{text: Hello}, {code: vips, if: customer.vip}]}";
    shop.apply(&[design, &journey("sale", NOW)].join("\n---\n")).await;
    let sent = shop.sent_by("02T10:00").await;
    let code = |line: &String| ["A1", "B2"].into_iter().find(|code| line.ends_with(&format!("\n{code}")));
    let codes: Vec<_> = sent.iter().map(code).collect();
    assert_eq!(codes.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, false, true], "{sent:?}");
    assert_eq!(codes.iter().flatten().collect::<BTreeSet<_>>().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_retires_the_available_codes_and_a_deletion_frees_only_those() {
    let shop = CampaignFixture::start().await;
    for customer in ["ada", "bob"] {
        shop.join(customer, json!({})).await;
    }
    shop.apply(&[OFFER, WITH_REMINDER].join("\n---\n")).await;
    shop.upload("spring", "A1 B2 C3").await;
    shop.visit("ada", "first").await;
    shop.sent_by("02T10:00").await;
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("nightly");
    shop.caller.run(&format!("backup {}", backup.display())).await;
    shop.visit("bob", "first").await;
    assert_eq!(shop.sent_by("02T11:00").await, ["ada A1", "bob B2"]);

    let restored = CampaignFixture::empty().await;
    restored.caller.restore(backup.to_str().unwrap()).await;
    assert_shows(&restored.words("code list").await, &["spring 0 1 2 note"]);
    assert_shows(&restored.upload("spring", "A1 B2 C3 D4").await, &["added 1 code, and skipped 3"]);
    restored.sent_by("02T12:00").await;
    restored.visit("bob", "second").await;
    assert_eq!(restored.sent_by("03T10:30").await, ["ada A1", "bob D4"]);

    let refusal = shop.caller.try_run("code delete spring").await.unwrap_err();
    assert_shows(&refusal, &["the template `note` uses the pool"]);
    shop.apply("{kind: Template, id: note, subject: Over, text: Over}").await;
    shop.caller.run("code delete spring").await;
    assert!(!shop.words("code list").await.contains("spring"));
    assert_shows(&shop.upload("summer", "A1 B2 C3").await, &["added 1 code, and skipped 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_cannot_go_to_a_second_person_and_bad_uploads_are_refused() {
    let shop = CampaignFixture::start().await;
    let to_manager = "{kind: Journey, id: j, category: service, entry: {event: E},
        steps: [{id: s, message: {channel: email, template: note, to: customer.traits.manager}}]}";
    let with_value = to_manager.replace("to: customer.traits.manager", "vars: {code: context.code}");
    for (documents, expected) in [
        (OFFER.replace("subject", "bcc: archive@example.org, subject"), "a second person: remove `bcc`"),
        (format!("{OFFER}\n---\n{to_manager}"), "this message goes to someone else"),
        (format!("{OFFER}\n---\n{with_value}"), "the template fills `code` itself"),
        (OFFER.replace("pool", "default: X, pool"), "has only the code"),
    ] {
        let request = json!({"files": [{"name": "a.yaml", "text": documents}]}).to_string();
        assert_shows(&shop.caller.post("/baton.v1.DefinitionService/Validate", &request).await.body, &[expected]);
    }
    for (request, expected) in [
        (json!({"pool": "", "codes": ["A1"]}), "pool"),
        (json!({"pool": "spring", "codes": []}), "expected 1 to 1000 codes"),
        (json!({"pool": "spring", "codes": ["A1", "B 2"]}), "entry 1: expected one code, without spaces"),
    ] {
        let response = shop.caller.post("/baton.v1.CodeService/Upload", &request.to_string()).await;
        assert_eq!(response.status, 400);
        assert_shows(&response.body, &[expected]);
    }
    assert!(!shop.words("code list").await.contains("spring"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_names_the_deleted_pool_that_it_forgets() {
    let shop = CampaignFixture::start().await;
    for pool in 0..1_000 {
        let request = json!({"pool": format!("week-{pool}"), "codes": [format!("C{pool}")]}).to_string();
        assert_eq!(shop.caller.post("/baton.v1.CodeService/Upload", &request).await.status, 200);
    }
    shop.caller.run("code delete week-7").await;
    let request = json!({"pool": "spring", "codes": ["A1"]}).to_string();
    let response = shop.caller.post("/baton.v1.CodeService/Upload", &request).await.json();
    assert_eq!(response["forgotten_pools"], json!(["week-7"]));
}
