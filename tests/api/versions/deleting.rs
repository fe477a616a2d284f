//! Deleting documents: what refuses it, and what becomes of customers, statistics and data.

use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::{DOCUMENTS, enrol, operator, outline, sent_by, start};
use crate::harness::{NodeProcess, accepted, apply, eventually, identify, read_timeline, track};

/// Each document but the journey `offer` and the source is used by another one.
const LINKED: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Catalog, id: teas, fallback: {name: tea}}
---
{kind: Policy, id: gap, checks: [{min_gap: {gap: 1h}}]}
---
{kind: Segment, id: pros, rule: customer.traits.plan == 'pro'}
---
{kind: Segment, id: others, rule: {not: {segment: pros}}}
---
{kind: Template, id: footer, text: Bye}
---
{kind: Template, id: offer, text: \"{{ vars.tea.name }} {% render 'footer' %}\", vars: {tea: {catalog: teas, default: green}}}
---
{kind: Journey, id: next, category: service, entry: {api: true}, steps: [{id: wait, delay: {for: 1d}}]}
---
{kind: Source, id: shop, webhook: {}, format: cloudevents}
---
kind: Journey
id: offer
category: marketing
topic: news
purpose: ads
policies: [gap]
entry: {event: Enrolled}
audience: {segment: others}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: tell, message: {channel: app, template: offer}}
  - {id: more, start_journey: {journey: next}}
";

async fn live(node: &NodeProcess) -> u64 {
    let stats = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap();
    stats.into_inner().steps.iter().map(|step| step.live).sum()
}

async fn until_live(node: &NodeProcess, count: u64) {
    eventually("the enrolments are counted", async || (live(node).await == count).then_some(())).await;
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in:\n{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_document_that_is_still_used_is_not_deleted() {
    let node = start().await;
    let operator = operator(&node);
    apply(&node, LINKED).await;
    for (name, user) in [
        ("Channel app", "Journey/offer at `steps[1].message.channel`"),
        ("Topic news", "Journey/offer at `topic`"),
        ("Purpose ads", "Journey/offer at `purpose`"),
        ("Catalog teas", "Template/offer"),
        ("Policy gap", "Journey/offer at `policies[0]`"),
        ("Segment pros", "Segment/others"),
        ("Segment others", "Journey/offer"),
        ("Template footer", "Template/offer at `text`"),
        ("Template offer", "Journey/offer"),
        ("Journey next", "Journey/offer"),
    ] {
        let refused = operator.try_run(&format!("delete {name}")).await.unwrap_err();
        has(&refused, &format!("{} is used by {user}", name.replace(' ', "/")));
    }
    has(&operator.try_run("delete journey ofer").await.unwrap_err(), "Journey `ofer` does not exist");

    // An enrolment that finishes has its own templates, and needs everything else.
    enrol(&node, "ada").await;
    until_live(&node, 1).await;
    has(&operator.run("delete journey offer").await, "version 2: 1 document deleted");
    operator.run("delete template offer footer").await;
    for name in
        ["Channel app", "Topic news", "Purpose ads", "Catalog teas", "Policy gap", "Segment others", "Journey next"]
    {
        let refused = operator.try_run(&format!("delete {name} --dry-run")).await.unwrap_err();
        has(
            &refused,
            &format!(
                "{} is used by enrolments or pending messages of Journey/offer, version 1",
                name.replace(' ', "/")
            ),
        );
    }
    has(&operator.run("delete journey offer --running exit").await, "1 enrolment will exit");
    operator.run("delete channel app").await;
    until_live(&node, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_finish_a_deleted_journey_and_its_statistics_remain() {
    let mut node = start().await;
    apply(&node, DOCUMENTS).await;
    enrol(&node, "ada").await;
    until_live(&node, 1).await;
    has(&operator(&node).run("delete journey course --dry-run").await, "would be deleted: 1 enrolment will finish");
    assert_eq!(outline(&node, "course").await.state, "running");
    let deleted = operator(&node)
        .post("/baton.v1.DefinitionService/Delete", r#"{"names": ["Journey/course"], "by": "eve"}"#)
        .await;
    assert_eq!(deleted.status, 200, "{}", deleted.body);
    has(&operator(&node).run("delete journey course").await, "the current version is still 2");
    operator(&node).run("delete template note footer").await;
    enrol(&node, "bob").await;
    node.kill().await;
    node.start_again().await;

    let sent = sent_by(&node, "2026-01-02T10:00:00Z", 1).await;
    let operator = operator(&node);
    assert!(sent.len() == 1 && sent[0].contains("ada") && sent[0].contains("Hello, first footer"), "{sent:?}");
    assert!(!operator.run("list").await.contains("course"));
    assert_eq!(outline(&node, "course").await.state, "deleted");
    has(&operator.run("journey stats course --by step").await, "tell");
    has(&operator.run("customer explain ada --journey course").await, "completed");
    has(&operator.try_run("get journey course").await.unwrap_err(), "was deleted in version 2");
    has(&operator.run("cluster audit").await, "deleted in version 2, enrolments finish");

    // A rollback publishes the old texts again.
    let mut texts = Vec::new();
    for name in ["journey course", "template note", "template footer"] {
        texts.push(operator.run(&format!("get {name} --version 1")).await);
    }
    operator.apply(&texts.join("\n---\n")).await;
    let republished = outline(&node, "course").await;
    assert_eq!((republished.state.as_str(), republished.version, republished.versions.len()), ("running", 4, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_exit_even_if_the_id_is_published_again_at_once() {
    let node = start().await;
    apply(&node, DOCUMENTS).await;
    enrol(&node, "ada").await;
    operator(&node).run("delete journey course --running exit --no-wait").await;
    apply(&node, DOCUMENTS).await;
    enrol(&node, "bob").await;
    let backups = node.sink().with_file_name("backups");
    operator(&node).run(&format!("backup {}", backups.display())).await;
    let restored = start().await;
    operator(&restored).restore(backups.to_str().unwrap()).await;
    for node in [node, restored] {
        let exited = async || {
            let timeline = read_timeline(node.connection(), "ada").await;
            timeline.verdicts("exited").first().map(|record| format!("{record:?}"))
        };
        has(&eventually("the idle customer exits", exited).await, "journey_deleted");
        until_live(&node, 1).await;
        has(&operator(&node).try_run("get journey course --version 2").await.unwrap_err(), "was deleted in version 2");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_deletes_what_is_not_in_the_files_and_keeps_opt_outs() {
    let node = start().await;
    let operator = operator(&node);
    let file = node.sink().with_file_name("kept.yaml");
    std::fs::write(&file, LINKED).unwrap();
    operator.run(&format!("apply -f {}", file.display())).await;
    let opt_out = json!({"topic": "news", "status": "unsubscribed"});
    let events =
        vec![identify("ada", "1", &json!({"plan": "pro"})), track("ada", "2", "Subscription Changed", &opt_out)];
    accepted(node.connection(), events).await;
    let items = file.with_extension("csv");
    std::fs::write(&items, "id,name\ngreen,Green\nblack,Black\n").unwrap();
    operator.run(&format!("catalog upload teas {}", items.display())).await;
    let prune = format!("apply --prune -f {}", file.display());

    std::fs::write(&file, "# nothing").unwrap();
    has(&operator.try_run(&prune).await.unwrap_err(), "the files contain no documents");
    std::fs::write(&file, "{kind: Segment, id: others, rule: {not: {segment: pros}}}").unwrap();
    has(&operator.try_run(&prune).await.unwrap_err(), "Segment/pros is used by");
    std::fs::write(&file, "{kind: Topic, id: tips, default: subscribed}").unwrap();
    let planned = operator.run(&format!("{prune} --dry-run")).await;
    has(&planned, "Source/shop would be deleted");
    has(&planned, "deleting Catalog/teas also deletes its 2 uploaded items");
    has(&operator.run(&prune).await, "version 2: 1 document published, 12 deleted");
    has(&operator.run(&prune).await, "nothing changed");
    assert_eq!(operator.run("list").await.lines().count(), 2);
    let customer = async || operator.run("customer get ada -o json").await;
    eventually("the membership ends", async || (!customer().await.contains("pros")).then_some(())).await;

    apply(&node, LINKED).await;
    assert!(!operator.run("catalog list teas").await.contains("Green"));
    has(&customer().await, "unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_segment_leaves_no_timer_for_a_customer_who_would_have_joined_it() {
    let node = start().await;
    let operator = operator(&node);
    apply(&node, "{kind: Segment, id: quiet, rule: {not: {did: {event: Enrolled, within: 1d}}}}").await;
    enrol(&node, "ada").await;
    operator.run("delete segment quiet").await;
    operator.run("cluster advance-clock 2026-01-05T00:00:00Z").await;
    let timeline = operator.run("customer timeline ada").await;
    assert!(!timeline.contains("2026-01-02"), "{timeline}");
}

/// The id of Ada's only message in that state, once there is one.
async fn message(node: &NodeProcess, state: &str) -> String {
    let request =
        pb::ListMessagesRequest { customer_id: "ada".to_owned(), state: state.to_owned(), ..Default::default() };
    let listed = async || node.connection().messages().list(request.clone()).await.unwrap().into_inner().messages.pop();
    eventually(state, listed).await.id
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_counts_after_its_channel_was_renamed() {
    let node = start().await;
    let operator = operator(&node);
    let by_email = DOCUMENTS.replace("type: webhook", "type: email").replace("id: note,", "id: note, subject: Hi,");
    apply(&node, &by_email).await;
    accepted(node.connection(), vec![identify("ada", "is", &json!({"email": "ada@example.org"}))]).await;
    enrol(&node, "ada").await;
    sent_by(&node, "2026-01-02T10:00:00Z", 1).await;
    let sent = message(&node, "accepted").await;
    until_live(&node, 0).await;
    apply(&node, &by_email.replace("app", "post")).await;
    operator.run("delete channel app").await;
    operator.run(&format!("message report ada {sent} complained")).await;
    has(&operator.run("suppression list").await, "ada@example.org");
    let customer = operator.run("customer get ada -o json").await;
    assert!(customer.contains("complained") && customer.contains("post"), "{customer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_catalog_is_in_use_even_if_only_a_template_has_changed() {
    let node = start().await;
    apply(&node, DOCUMENTS).await;
    let with_tea =
        "{kind: Template, id: note, text: '{{ vars.tea.name }}', vars: {tea: {catalog: teas, default: green}}}";
    apply(&node, &format!("{{kind: Catalog, id: teas}}\n---\n{with_tea}")).await;
    enrol(&node, "ada").await;
    until_live(&node, 1).await;
    apply(&node, DOCUMENTS).await;
    let refused = operator(&node).try_run("delete catalog teas").await.unwrap_err();
    has(&refused, "Catalog/teas is used by enrolments or pending messages of Journey/course, version 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_is_in_use_until_a_retry_on_it_is_sent() {
    let node = start().await;
    let operator = operator(&node);
    let documents = DOCUMENTS.replace("Hello", "{{ customer.nickname }}");
    apply(&node, &documents).await;
    enrol(&node, "ada").await;
    operator.run("cluster advance-clock 2026-01-02T10:00:00Z").await;
    let failed = message(&node, "render_error").await;
    until_live(&node, 0).await;
    accepted(node.connection(), vec![identify("ada", "is", &json!({"nickname": "Ada"}))]).await;
    operator.run("cluster kill-switch --channel app --for 1d --reason test").await;
    operator.run(&format!("message retry ada {failed}")).await;
    apply(&node, &documents.replace("app", "post")).await;
    let refused = operator.try_run("delete channel app").await.unwrap_err();
    has(&refused, "Channel/app is used by enrolments or pending messages of Journey/course, version 1");
    operator.run("cluster kill-switch --channel app --off").await;
    message(&node, "accepted").await;
    operator.run("delete channel app").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_not_sent_again_without_a_document_that_it_uses() {
    let node = start().await;
    let operator = operator(&node);
    let used = "{kind: Segment, id: blocked, rule: customer.traits.blocked == true}\n---\n\
        {kind: Catalog, id: teas, fallback: {name: tea}}\n---\n";
    let documents = DOCUMENTS
        .replace("template: note}", "template: note, guard: {not: {segment: blocked}}}")
        .replace("id: note,", "id: note, vars: {tea: {catalog: teas, default: green}},")
        .replace("Hello", "{{ vars.tea.name }}");
    apply(&node, &format!("{used}{documents}")).await;
    enrol(&node, "ada").await;
    sent_by(&node, "2026-01-02T10:00:00Z", 1).await;
    let resend = format!("message resend ada {} --reason asked", message(&node, "accepted").await);
    until_live(&node, 0).await;
    apply(&node, DOCUMENTS).await;
    for name in ["Segment blocked", "Catalog teas"] {
        operator.run(&format!("delete {name}")).await;
        let refused = operator.try_run(&resend).await.unwrap_err();
        has(&refused, &format!("it uses {}, which was deleted", name.replace(' ', "/")));
        apply(&node, &format!("{used}{DOCUMENTS}")).await;
    }
    operator.run(&resend).await;
    sent_by(&node, "2026-01-02T10:00:01Z", 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pending_resend_is_cancelled_when_its_policy_was_deleted() {
    let node = start().await;
    let operator = operator(&node);
    let policy = "{kind: Policy, id: gap, checks: [{min_gap: {gap: 1h}}]}\n---\n";
    apply(&node, &format!("{policy}{}", DOCUMENTS.replace("entry:", "policies: [gap]\nentry:"))).await;
    enrol(&node, "ada").await;
    sent_by(&node, "2026-01-02T10:00:00Z", 1).await;
    let resend = format!("message resend ada {} --reason asked", message(&node, "accepted").await);
    operator.run("cluster kill-switch --channel app --for 1d --reason test").await;
    // What the deletion has ended does not count as a reference, and neither does a resend of it.
    operator.run("delete journey course --running exit").await;
    operator.run(&resend).await;
    operator.run("delete policy gap").await;
    operator.run("cluster kill-switch --channel app --off").await;
    message(&node, "cancelled").await;
    has(&operator.try_run(&resend).await.unwrap_err(), "it uses Policy/gap, which was deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_about_a_deleted_journey_says_that_it_was_deleted() {
    let node = start().await;
    let operator = operator(&node);
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ada", "is", &json!({"plan": "pro"}))]).await;
    operator.run("delete journey course").await;
    has(&operator.try_run("customer explain ada --journey course").await.unwrap_err(), "journey `course` was deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exit_cancels_a_waiting_retry_and_no_other_is_accepted() {
    let node = start().await;
    let operator = operator(&node);
    apply(&node, &DOCUMENTS.replace("Hello", "{{ customer.nickname }}")).await;
    enrol(&node, "ada").await;
    operator.run("cluster advance-clock 2026-01-02T10:00:00Z").await;
    let retry = format!("message retry ada {}", message(&node, "render_error").await);
    operator.run("cluster kill-switch --channel app --for 1d --reason test").await;
    operator.run(&retry).await;
    operator.run("delete journey course --running exit").await;
    message(&node, "cancelled").await;
    has(&operator.try_run(&retry).await.unwrap_err(), "journey `course` was deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_catalog_has_all_its_items_until_it_is_deleted_and_none_after_a_crash() {
    const CATALOG: &str = "{kind: Catalog, id: teas}";
    const ITEMS: u32 = 20_000;
    let count = async |node: &NodeProcess| {
        let request = pb::ListItemsRequest { catalog: "teas".to_owned(), page_size: 1, ..Default::default() };
        let page = node.connection().client().ask(request, async |node, request| node.catalogs().list(request).await);
        page.await.map(|page| page.item_count)
    };
    let mut node = start().await;
    apply(&node, CATALOG).await;
    let file = node.sink().with_file_name("teas.csv");
    std::fs::write(&file, (0..ITEMS).fold("id,name\n".to_owned(), |rows, id| rows + &format!("t{id},Tea\n"))).unwrap();
    operator(&node).run(&format!("catalog upload teas {}", file.display())).await;

    let _deleting = node.spawn_command(&["delete", "catalog", "teas"]);
    let has_changed = async || (count(&node).await.ok() != Some(ITEMS)).then_some(());
    eventually("the deletion begins", has_changed).await;
    node.kill().await;
    node.start_again().await;
    has(&operator(&node).try_run("get catalog teas").await.unwrap_err(), "deleted");
    apply(&node, CATALOG).await;
    assert_eq!(count(&node).await.unwrap(), 0);
}
