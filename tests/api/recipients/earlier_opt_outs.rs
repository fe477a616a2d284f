//! What happens while the opt-outs of data format 10 are being listed for their addresses. The job begins up to a
//! second after the cluster has them, and these tests act within that time.

use serde_json::{Value, json};
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, consent, subscription, traits};

/// Ada has withdrawn her consent at the address that she shares with Ben, and Cleo has unsubscribed by a link.
async fn shop_of_format_10() -> RecipientFixture {
    let shop = RecipientFixture::with_settings("cluster.format_max = 10", "").await;
    for id in ["ada", "ben"] {
        shop.ingest([traits(id, &json!({"email": "home@example.org"})), consent(id, "granted")]).await;
    }
    shop.ingest([consent("ada", "denied")]).await;
    assert_eq!(shop.trigger("ben", "offer-email").await.len(), 1);
    shop.join("cleo").await;
    shop.follow(&shop.trigger("cleo", "offer-email").await[0], Some("List-Unsubscribe=One-Click")).await;
    shop
}

async fn check(shop: &RecipientFixture) {
    assert_eq!(shop.ingest([subscription("cleo", "offers", "subscribed")]).await, [""; 0]);
    assert!(shop.trigger("ben", "offer-email").await.is_empty());
    assert_eq!(shop.trigger("cleo", "offer-email").await.len(), 1);
    assert!(shop.operator.last_run("earlier-opt-outs-end").await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn after_an_upgrade_marketing_waits_for_the_list_and_an_opt_in_counts() {
    let mut shop = shop_of_format_10().await;
    shop.allow_newest_format();
    shop.crash().await;
    let is_raised = async || {
        let cluster: Value = shop.operator.post("/baton.admin.v1.ClusterService/GetCluster", "{}").await.json();
        (cluster["format"] == 11).then_some(())
    };
    eventually("the cluster has format 11", is_raised).await;
    check(&shop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_restore_of_the_current_format_no_customer_owns_the_opt_out_of_two() {
    let directory = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::start("").await;
    for id in ["ada", "ben"] {
        let stated = traits(id, &json!({"email": "home@example.org"}));
        shop.ingest([stated, consent(id, "granted"), consent(id, "denied")]).await;
    }
    shop.ingest([traits("ben", &json!({"email": "ben@example.org"}))]).await;
    shop.operator.run(&format!("backup {}", directory.path().display())).await;
    shop.replace(1).await;
    shop.operator.restore(directory.path().to_str().unwrap()).await;
    eventually("the job has run", async || shop.operator.last_run("earlier-opt-outs").await).await;
    assert_eq!(shop.ingest([consent("ada", "granted")]).await, ["opt_out_kept"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_restore_of_an_older_format_marketing_waits_for_the_list_and_an_opt_in_counts() {
    let directory = tempfile::tempdir().unwrap();
    let mut shop = shop_of_format_10().await;
    shop.operator.run(&format!("backup {}", directory.path().display())).await;
    shop.allow_newest_format();
    shop.replace(2).await;
    shop.operator.restore(directory.path().to_str().unwrap()).await;
    check(&shop).await;
}
