//! The privacy officer exports and erases a customer, and keeps the suppression list.

use serde_json::json;
use tests::events::identify;

use crate::company::Company;

pub(crate) async fn honour_requests(company: &mut Company) {
    let request = json!({"customer_id": "erased", "reason": "asked by letter"});
    company.act("CustomerService/StartExport", request.clone()).await;
    for email in ["former@example.com", "erased@example.com"] {
        company.ingest(vec![identify("erased", email, &json!({"email": email}))]).await;
        company.advance_hours(1).await;
    }
    company.track("erased", "Subscription Changed", json!({"topic": "news", "status": "unsubscribed"})).await;
    company.act("CustomerService/Erase", request).await;
    company.ledger.erased.insert("erased");
    // Older exports of the shop still have the person, under another id and under a former address.
    let contacts = [
        json!({"email": "erased@example.com", "customer_id": "erased-again", "subscribed": true}),
        json!({"email": "former@example.com", "subscribed": true}),
    ];
    let request = json!({"contacts": contacts, "topics": ["news"], "name": "shop.csv"});
    let imported = company.act("ContactService/Import", request).await;
    for row in 0..2 {
        assert_eq!(imported["results"][row]["change"], "CONTACT_CHANGE_SKIPPED", "{imported}");
    }
    company.act("CustomerService/Erase", json!({"customer_id": "mistyped", "reason": "asked by phone"})).await;
    company.act("CustomerService/Allow", json!({"customer_id": "mistyped"})).await;
    company.act("ClusterService/StartScrub", json!({})).await;

    company.cli.run("message opt-out +4915112345605 --stop").await;
    company.cli.run("suppression add finn@example.com").await;
    company.cli.run("suppression add eva@example.com").await;
    company.cli.run("suppression lift eva@example.com --reason mistaken").await;
    let entry = json!({"address": "ada@example.com", "channel_type": "email", "cause": "bounce"});
    company.act("SuppressionService/Import", json!({"suppressions": [entry], "name": "wrong.csv"})).await;
    let undone =
        company.act("SuppressionService/UndoImport", json!({"name": "wrong.csv", "reason": "wrong file"})).await;
    assert_eq!(undone["removed"], 1);
}
