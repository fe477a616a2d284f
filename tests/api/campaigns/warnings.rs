//! Errors and warnings have codes and positions, and warnings refuse nothing.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::waiting::eventually;

use super::{CampaignFixture, journey, message, note};
use crate::harness::files;

/// The code of each error and warning, with the word at its position.
async fn findings(shop: &CampaignFixture, text: &str) -> Vec<String> {
    let request = pb::ValidateRequest { workspace: 0, files: files(text), detailed: true };
    let response = shop.node.connection().definitions().validate(request).await.unwrap().into_inner();
    assert_eq!(response.warnings.len(), response.warning_details.len());
    let describe = |found: &pb::DocumentError| {
        let [line, column] = [found.line, found.column].map(|number| usize::try_from(number - 1).unwrap());
        let rest = text.lines().nth(line).and_then(|line| line.get(column..)).unwrap_or_default();
        format!("{} {}", found.code, rest.split([' ', '}', ',']).next().unwrap())
    };
    response.errors.iter().chain(&response.warning_details).map(describe).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_mistake_has_its_code_and_position() {
    let shop = CampaignFixture::start().await;
    shop.join("ada", json!({"name": "Ada"})).await;
    let misspelt = note("Hi {{ customer.traits.nmae }}");
    eventually("names are known", async || {
        (findings(&shop, &misspelt).await == ["unseen_name customer.traits.nmae"]).then_some(())
    })
    .await;
    let segment = |rule: &str| format!("{{kind: Segment, id: some, rule: {rule}}}");
    let linked = note("{% if unsubscribe_url %}{{ unsubscribe_url }}{% endif %}");
    let offer = |template: &str, fields: &str| {
        format!("{template}\n---\n{}", journey("offer", &format!("entry: {{api: true}}{fields}")))
    };
    let check = async |text: String, expected: &[&str]| assert_eq!(findings(&shop, &text).await, expected, "{text}");

    check(note("{{ customer.traits.name }} customer.service@shop.example"), &[]).await;
    check(note("{{ custmer.name }}"), &["invalid_template custmer.name"]).await;
    check(note("Hi *|FNAME|* !"), &["foreign_merge_tag *|FNAME|*"]).await;
    check(note("See https://example.com/ !"), &["placeholder_link example.com/"]).await;
    check(note("{{ context.digest.items | map: 'total' | sum }}"), &["invalid_template sum"]).await;
    let summed = "{kind: Template, id: sum, subject: S, text: '{{ vars.all | sum }}', vars: {all: {}}}";
    shop.apply(summed).await;
    let passed = journey("sales", "entry: {api: true}").replace("note", "sum, vars: {all: context.digest.items}");
    check(passed, &["invalid_value {all:"]).await;
    check(segment("{segment: minors}"), &["unknown_document {segment:"]).await;
    check(segment("has(customer.consents.adds)"), &["unknown_document has(customer.consents.adds)"]).await;
    check(segment("{message: {within: 900d}}"), &["window_too_long 900d"]).await;
    check(offer(&linked, ""), &[]).await;

    check(offer(&linked, ", goal: {status: opened}"), &["unmeasurable opened"]).await;

    let experiment = ", holdout: {share: 0.1}, goal: {event: Consent Changed, within: 7d}";
    shop.apply(&offer(&linked, experiment)).await;
    check(offer(&linked, &experiment.replace("7d", "9d")), &["verdict_restarts {kind:"]).await;
    let loans = |rest: &str| {
        format!(
            "{{kind: Journey, id: loans, category: service, entry: {{event: Due, key: event.properties.id}}, {rest}}}"
        )
    };
    shop.apply(&loans("steps: [{id: collect, digest: {window: {fixed: 1h}}}, {id: end, exit: done}]")).await;
    let redirected = loans("steps: [{id: end, exit: done}], running: {policy: follow, redirects: {collect: end}}");
    check(redirected, &["invalid_value {collect:"]).await;
    let shared =
        format!("{}\n---\n{}", note("http://localhost/ {{ customer.city }}"), journey("other", "entry: {api: true}"));
    let applied = shop.run(&format!("apply --edited {}", u64::MAX), &shared).await;
    for words in ["2 documents published", "also affects the journey `offer`", "own machine"] {
        assert!(applied.contains(words), "{applied}");
    }
    let audience = shop.caller.run("journey audience other").await;
    assert!(audience.contains("own machine") && audience.contains("`customer.city` has no valid value"), "{audience}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_document_that_would_be_refused_blocks_no_other_and_shows_in_health() {
    let shop = CampaignFixture::start().await;
    let segment = |within: &str| format!("{{kind: Segment, id: mailed, rule: {{message: {{within: {within}}}}}}}");
    let with_note = |text| format!("{}\n---\n{}", note(text), segment("300d"));
    shop.apply(&with_note("Wrong")).await;
    shop.caller.run("cluster settings --history-days 200").await;
    let health = shop.caller.run("cluster health").await;
    assert!(health.contains("Segment/mailed could not be published today"), "{health}");

    assert!(message(&shop.apply(&with_note("Corrected")).await, "window_too_long").contains("`300d`"));
    let request = pb::ApplyRequest { files: files(&segment("301d")), ..Default::default() };
    shop.node.connection().definitions().apply(request).await.unwrap_err();
    shop.apply(&segment("200d")).await;
    assert!(!shop.caller.run("cluster health").await.contains("Segment/mailed"));
}
