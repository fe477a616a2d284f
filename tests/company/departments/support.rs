//! Support answers customers, repairs failed messages and corrects profiles.

use serde_json::json;
use tests::events::identify;
use tests::waiting::eventually;

use crate::company::{Company, items};

pub(crate) async fn set_up(company: &Company) {
    company.publish(include_str!("documents/support.yaml")).await;
}

/// An angry email is handed over to an agent, who replies and approves a voucher.
pub(crate) async fn answer_a_complaint(company: &mut Company) {
    company
        .track("angry", "Message Received", json!({"type": "email", "text": "I am furious. Where is my tea?"}))
        .await;
    for (action, text) in
        [("Take", ""), ("AddNote", "Lost in transit"), ("Reply", "We are sorry."), ("Release", ""), ("Close", "")]
    {
        let thread = company.call("ConversationService/Get", json!({"customer_id": "angry"})).await;
        let request = json!({"customer_id": "angry", "revision": thread["conversation"]["revision"], "text": text});
        company.act(&format!("ConversationService/{action}"), request).await;
        company.advance_hours(1).await;
    }
    assert_eq!(company.providers.last("baton:reply", "angry").text, "We are sorry.");
    let approval = company.call("ApprovalService/List", json!({})).await["approvals"][0].take();
    let answer = json!({"customer_id": "angry", "approval_id": approval["id"], "answer": "APPROVAL_ANSWER_APPROVE"});
    company.act("ApprovalService/Decide", answer).await;
}

/// A stranger writes to the office's mail server, which also passes on the bounce of someone else's email.
pub(crate) async fn answer_a_stranger(company: &mut Company) {
    let stranger = "stranger@example.com";
    let question = format!("From: {stranger}\nContent-Type: text/html\n\n<p>Do you sell <b>matcha</b>?</p>");
    for email in [question.as_str(), "From: MAILER-DAEMON@example.com\n\n<cleo@example.com>: 550 No such user"] {
        company.visit("/providers/office?password=open", &["--data-raw", email]).await;
    }
    let thread = company.call("ConversationService/Get", json!({"customer_id": stranger})).await;
    assert_eq!(thread["entries"][0]["text"], "Do you sell matcha?");
    let answer = json!({"customer_id": stranger, "revision": thread["conversation"]["revision"], "text": "We do."});
    company.act("ConversationService/Reply", answer).await;
    company.advance_hours(1).await;
    assert_eq!(company.providers.last("baton:reply", stranger).text, "We do.");
    let providers = company.call("MessageService/ListProviders", json!({})).await;
    let office = items(&providers["providers"]).find(|provider| provider["name"] == "office").unwrap();
    assert_eq!(office["unmatched"][0]["reason"], "no_reference");
}

/// Three receipts fail. Support retries two, drops one, and sends one a second time.
pub(crate) async fn repair_failed_messages(company: &mut Company) {
    for (status, state, remedy) in [(500, "dead", "Drop"), (500, "dead", "Retry"), (422, "failed", "Retry")] {
        company.providers.respond("unlucky", status);
        company.track("unlucky", "Order Completed", json!({"order_id": format!("{state}-{remedy}"), "total": 0})).await;
        company.ledger.orders += 1;
        company.providers.respond("unlucky", 200);
        let listed = company
            .call("MessageService/List", json!({"customer_id": "unlucky", "journey": "receipt", "state": state}))
            .await;
        let message = json!({"customer_id": "unlucky", "message_id": listed["messages"][0]["id"]});
        company.act(&format!("MessageService/{remedy}"), message).await;
        company.advance_hours(1).await;
    }
    let receipt = company.providers.last("receipt", "unlucky");
    let resend = json!({"customer_id": "unlucky", "message_id": receipt.id, "reason": "not found", "request_id": "1"});
    company.act("MessageService/Resend", resend).await;
}

/// Cleo has a new address and brings a neighbour to a tasting, Dev and Eva want fewer messages, and Ben turns out to
/// have a second account.
pub(crate) async fn tidy_up_customers(company: &mut Company) {
    let address = json!({"customer_id": "cleo", "email": "cleo@new.example", "reason": "moved", "request_id": "1"});
    company.act("CustomerService/UpdateContact", address).await;
    company.cli.run("customer add neighbour@example.com --tag tasting").await;
    company.cli.run("customer edit cleo --add-tag tasting --trait favourite_tea=Sencha").await;
    let tagged = company.cli.run("customer list --tag tasting").await;
    assert!(tagged.lines().count() == 3 && tagged.contains("cleo@new.example"), "{tagged}");
    company
        .act("JourneyService/EndJourney", json!({"customer_id": "dev", "journey": "welcome", "reason": "asked"}))
        .await;
    company.act("CustomerService/Pause", json!({"customer_id": "eva", "reason": "on holiday"})).await;
    company.advance_hours(48).await;
    company.act("CustomerService/Resume", json!({"customer_id": "eva"})).await;

    // It is Friday, so this order is too late to be credited to Monday's cart reminder.
    company.ingest(vec![identify("ben-at-work", "account", &json!({"email": "ben@work.example"}))]).await;
    company.track("ben-at-work", "Order Placed", json!({"order_id": "office", "total": 12})).await;
    company.ledger.orders += 1;
    company.ledger.order_total += 1_200;
    let merge = json!({"customer_id": "ben", "from_customer_id": "ben-at-work", "reason": "same person"});
    let is_merged =
        async || (company.act("CustomerService/Merge", merge.clone()).await["state"] == "merged").then_some(());
    eventually("the merge has finished", is_merged).await;
}

/// A reader who came from a wrong file opens an account.
pub(crate) async fn unite_a_reader_and_their_account(company: &mut Company) {
    let contacts = [json!({"email": "lead@example.com", "subscribed": true})];
    company.act("ContactService/Import", json!({"contacts": contacts, "name": "leads.csv"})).await;
    let proven = json!({"email": "lead@example.com", "email_verified": true});
    company.ingest(vec![identify("lead", "account", &proven)]).await;
    let account = async || company.call("CustomerService/Get", json!({"customer_id": "lead"})).await;
    eventually("the account has the consent", async || account().await["consents"].is_array().then_some(())).await;
    company.cli.run("suppression undo leads.csv --reason wrong").await;
    assert!(account().await["consents"].is_null());
}
