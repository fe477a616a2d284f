//! Marketing builds a list, sends newsletters, revises its journeys and advertises.

use jiff::SignedDuration;
use serde_json::json;
use tests::waiting::eventually;

use super::shop;
use crate::company::{Company, files, items};
use crate::providers::PROOFREADER;

const DOCUMENTS: &str = include_str!("documents/marketing.yaml");

/// A GIF of one pixel, in Base64.
const LOGO: &str = "R0lGODlhAQABAIAAAAAAAAAAACH5BAEAAAAALAAAAAABAAEAAAICRAEAOw==";

/// Imports the contacts of the previous product, and gains a subscriber through the sign-up form.
pub(crate) async fn build_the_list(company: &mut Company) {
    company.publish(DOCUMENTS).await;
    // The first upload goes to the wrong pool.
    let codes: Vec<_> = (0..20).map(|number| format!("TEA-{number}")).collect();
    company.call("CodeService/Upload", json!({"pool": "welcom", "codes": codes})).await;
    company.act("CodeService/Delete", json!({"pool": "welcom"})).await;
    company.call("CodeService/Upload", json!({"pool": "welcome", "codes": codes})).await;
    let contacts: Vec<_> = shop::customers().chain(["reader"]).map(|name| format!("{name}@example.com")).collect();
    let file = company.file("contacts.csv");
    std::fs::write(&file, format!("Email\n{}", contacts.join("\n"))).unwrap();
    company.cli.run(&format!("customer import {file} --status subscribed")).await;

    company.visit("/sign-up/news", &["--data", "email=visitor@example.com"]).await;
    company.advance_hours(1).await;
    let request = &company.providers.deliveries_of("sign-up")[0];
    let page = company.visit(request.link(), &[]).await;
    let wording = page.split_once("value=\"").unwrap().1.split('"').next().unwrap();
    company.visit(request.link(), &["--data", &format!("agreed={wording}")]).await;

    let misnamed = company.call("ImageService/Upload", json!({"content": LOGO, "file_name": "untitled.gif"})).await;
    company.act("ImageService/Delete", json!({"id": misnamed["id"]})).await;
    company.call("ImageService/Upload", json!({"content": LOGO, "file_name": "logo.gif"})).await;
}

/// The newsletter is proofread, held past its send time, and resumed. Then the reports come in.
pub(crate) async fn send_a_newsletter(company: &mut Company, id: &str) {
    let proof = json!({"customer_id": "ada", "template": "news", "channel": "email"});
    company.act("DefinitionService/SendTest", json!({"template": proof, "to": PROOFREADER, "with_holes": true})).await;
    company.publish(&newsletter(company, id)).await;
    if id == "january" {
        company.track("finn", "Timer Used", json!({})).await;
        let tip = company.call("MessageService/List", json!({"customer_id": "finn", "journey": "brewing-tip"})).await;
        assert!(tip.to_string().contains("waits for january/send"), "{tip}");
    }
    company.act("BroadcastService/Pause", json!({"id": id, "reason": "checking the prices"})).await;
    // A pause reaches every node within a second.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    company.advance_hours(3).await;
    assert!(company.providers.deliveries_of(id).is_empty());
    company.act("BroadcastService/Resume", json!({"id": id})).await;
    wait_for_the_broadcast(company, id).await;

    let emails = company.providers.deliveries_of(id);
    assert!(emails.len() >= 8, "{emails:?}");
    for email in emails {
        // Recipients share the layout, but none of its values.
        for own in
            [&format!("{id}: new teas for {}<", email.customer), &format!("={}&amp;utm_", email.id), email.link()]
        {
            assert!(email.html.as_ref().unwrap().contains(own), "{own} is not in {email:?}");
        }
        assert!(shop::TEAS.iter().any(|tea| email.text.contains(&format!("\n{tea}\n"))), "{email:?}");
        let view = email.text.split_once("/view/").unwrap().1.split_whitespace().next().unwrap();
        assert!(company.visit(&format!("/view/{view}"), &[]).await.contains(email.link()));
        let outcome = match email.customer.as_str() {
            "bouncing" => "BOUNCED",
            "ada" => "CLICKED",
            _ => "DELIVERED",
        };
        let report = json!({"customer_id": email.customer, "message_id": email.id, "outcome": format!("MESSAGE_OUTCOME_{outcome}")});
        company.call("MessageService/ReportOutcome", report).await;
        // Ada's privacy proxy opens the email after she has read it. Ben's is the only one that opens his.
        if ["ada", "ben"].contains(&email.customer.as_str()) {
            let outcome = "MESSAGE_OUTCOME_OPENED";
            let open =
                json!({"customer_id": email.customer, "message_id": email.id, "outcome": outcome, "machine": true});
            company.call("MessageService/ReportOutcome", open).await;
        }
        if email.customer == "leaving" {
            company.visit(email.link(), &["--data", "List-Unsubscribe=One-Click"]).await;
        }
        let has_opted_out = ["bouncing", "leaving"].contains(&email.customer.as_str()) && id != "january";
        assert!(!has_opted_out && !company.ledger.erased.contains(email.customer.as_str()), "{email:?}");
    }
}

/// Waits until a broadcast that is due has no waiting message.
pub(crate) async fn wait_for_the_broadcast(company: &mut Company, id: &str) {
    eventually("the broadcast has finished", async || {
        company.advance_hours(0).await;
        let listed = company.call("BroadcastService/List", json!({"id": id})).await;
        (listed["broadcasts"][0]["progress"]["waiting"] == 0).then_some(())
    })
    .await;
}

/// Ends an experiment, deletes old journeys, cancels a sale, reviews two proposals and leaves a draft.
pub(crate) async fn revise_the_journeys(company: &Company) {
    let winner = json!({"journey": "cart-reminder", "experiment": "channel", "variant": "email"});
    company.act("DefinitionService/RollOut", winner).await;
    let old = json!({"names": ["Journey/welcome", "Template/hello", "Journey/january"], "running": "RUNNING_EXIT"});
    company.act("DefinitionService/Delete", old).await;
    company.publish(&newsletter(company, "sale")).await;
    company.act("BroadcastService/Cancel", json!({"id": "sale"})).await;

    for (name, decision) in [("Kettle and Leaf", "ProposalService/Approve"), ("K&L", "ProposalService/Reject")] {
        let brand = files(&format!("{{kind: Brand, id: default, name: {name}}}"));
        let proposal = company
            .call("ProposalService/Create", json!({"by": "jon", "files": brand, "title": name, "reason": "clearer"}))
            .await;
        company.act(decision, json!({"number": proposal["number"], "comment": "as discussed"})).await;
    }
    company.call("ProposalService/Review", json!({})).await;
    company
        .act("DraftService/Save", json!({"name": "Broadcast/april", "files": files(&newsletter(company, "april"))}))
        .await;
}

/// Moves the audience to a new list, abandons the old one, and then removes most of its members.
pub(crate) async fn narrow_the_advertising_audience(company: &Company) {
    let sync = json!({"sync": "retarget"});
    for method in ["SyncService/Pause", "SyncService/Resume", "SyncService/Resync"] {
        company.act(method, sync.clone()).await;
    }
    wait_for_list(company, "winter", "synced").await;
    company.providers.respond("winter", 404);
    let document = DOCUMENTS.lines().find(|line| line.contains("kind: Sync")).unwrap();
    company.publish(&document.replace("winter", "spring")).await;
    wait_for_list(company, "winter", "failing").await;
    company.act("SyncService/Abandon", sync.clone()).await;

    wait_for_list(company, "spring", "synced").await;
    company.publish("{kind: Segment, id: prospects, rule: customer.id == 'ada'}").await;
    wait_for_list(company, "spring", "braked").await;
    company.act("SyncService/Confirm", sync).await;
}

async fn wait_for_list(company: &Company, list: &str, state: &str) {
    eventually(&format!("the list {list} is {state}"), async || {
        let listed = company.call("SyncService/List", json!({})).await;
        items(&listed["syncs"]).any(|sync| sync["list"] == list && sync["state"] == state).then_some(())
    })
    .await;
}

/// A broadcast to all subscribers in two hours.
pub(crate) fn newsletter(company: &Company, id: &str) -> String {
    let at = (company.now + SignedDuration::from_hours(2)).strftime("%FT%R").to_string();
    format!(
        "{{kind: Journey, id: {id}, category: marketing, topic: news, purpose: marketing,
          entry: {{schedule: {{at: '{at}', audience: {{segment: subscribers}}}}}},
          steps: [{{id: send, message: {{channel: email, template: news}}}}]}}"
    )
}
