//! What recipients get after a restore.

use baton_client::Answer;
use serde_json::{Value, json};
use tests::waiting::{eventually, now};

use super::fixture::{RecipientFixture, archive_settings, consent, event, recipients, subscription, traits};
use super::subscribers::FORM;

#[tokio::test(flavor = "multi_thread")]
async fn a_supplement_brings_what_no_service_can_send_again() {
    let directory = tempfile::tempdir().unwrap();
    let backups = directory.path().display();
    let mut shop = RecipientFixture::start("").await;
    for customer in ["ada", "ben", "cleo", "dan", "eve", "finn"] {
        shop.join(customer).await;
    }
    shop.ingest([traits("gus", &json!({"email": "gus@example.org"}))]).await;
    shop.import_subscriber("hal@example.org", "hal").await;
    let supplement = format!("backup {backups} --supplement");
    assert!(shop.operator.try_run(&supplement).await.unwrap_err().contains("take one first"));
    shop.operator.run(&format!("backup {backups}")).await;
    shop.follow(&shop.trigger("ada", "offer-email").await[0], Some("List-Unsubscribe=One-Click")).await;
    shop.operator.run(&supplement).await;
    let undated = baton_wire::pb::v1::Event { historical: true, ..consent("ben", "granted") };
    shop.ingest([consent("ben", "denied"), undated, consent("gus", "granted")]).await;
    shop.operator.run("suppression add cleo@example.org --reason asked").await;
    shop.operator.run("suppression undo list.csv --reason wrong").await;
    shop.call("Customer/Erase", &json!({"customer_id": "dan", "by": "sam", "reason": "asked"})).await;
    shop.call(
        "Customer/Merge",
        &json!({"from_customer_id": "eve", "customer_id": "finn", "by": "sam", "reason": "twice"}),
    )
    .await;
    shop.until_merged("eve", "finn").await;
    shop.operator.run(&supplement).await;

    for shard_count in [3, 2] {
        shop.replace(shard_count).await;
        shop.operator.run(&format!("restore {backups}")).await;
        shop.operator.release().await;
        shop.until_merged("eve", "finn").await;
        assert!(matches!(shop.client.ingest(vec![consent("dan", "granted")]).await[0], Answer::Rejected(_)));
        for (customer, offers) in [("ada", 0), ("ben", 0), ("cleo", 0), ("finn", 1), ("gus", 1), ("hal", 0)] {
            assert_eq!(shop.trigger(customer, "offer-email").await.len(), offers, "{customer}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_backup_gets_the_opt_out_events_of_a_newer_one_but_not_its_opt_ins() {
    let directory = tempfile::tempdir().unwrap();
    let backup = format!("backup {} -o json", directory.path().display());
    let mut shop = RecipientFixture::start("").await;
    for customer in ["ada", "ben", "cleo", "dan", "finn", "gus", "ida", "jon", "kim"] {
        shop.join(customer).await;
    }
    shop.ingest([traits("eve", &json!({"email": "eve@example.org"}))]).await;
    shop.import_subscriber("hal@example.org", "hal").await;
    let merge = async |alias: &str, primary: &str| {
        shop.operator.run(&format!("customer merge {alias} {primary} --reason twice")).await;
        shop.until_merged(alias, primary).await;
    };
    merge("jon", "kim").await;
    // The older backup has this opt-out, so the later merge must not pass it on.
    shop.ingest(["unsubscribed", "subscribed"].map(|status| subscription("ida", "offers", status))).await;
    let older: Value = shop.operator.run(&backup).await.parse().unwrap();
    shop.ingest([consent("ada", "denied"), subscription("ben", "offers", "unsubscribed"), consent("eve", "granted")])
        .await;
    shop.operator.run("suppression undo list.csv --reason wrong").await;
    // Two merges are in the newer backup, and the third only in its supplement.
    merge("finn", "ben").await;
    merge("ida", "dan").await;
    let newer: Value = shop.operator.run(&backup).await.parse().unwrap();
    merge("gus", "ada").await;
    shop.ingest([consent("cleo", "denied")]).await;
    shop.operator.run(&format!("{backup} --supplement")).await;

    let restore = format!("restore {}", older["place"].as_str().unwrap());
    for shard_count in [3, 2] {
        shop.replace(shard_count).await;
        let output = shop.operator.run(&restore).await;
        assert!(output.contains("lacks 3 later merges") && output.contains("ada + gus, ben + finn"), "{output}");
        shop.operator.release().await;
        let mut reached = Vec::new();
        for customer in ["ada", "ben", "cleo", "dan", "eve", "finn", "gus", "hal", "ida"] {
            reached.extend(shop.trigger(customer, "offer-email").await);
        }
        assert_eq!(recipients(&reached), ["dan@example.org", "ida@example.org"]);
    }

    let files = std::fs::read_dir(newer["place"].as_str().unwrap()).unwrap().map(|entry| entry.unwrap());
    let shard = files.into_iter().find(|file| file.file_name().to_string_lossy().starts_with("shard")).unwrap();
    // An unchanged shard is a link to the file of the older backup.
    std::fs::remove_file(shard.path()).unwrap();
    std::fs::write(shard.path(), "damaged").unwrap();
    shop.replace(3).await;
    shop.operator.run(&restore).await;
    shop.operator.release().await;
    for (customer, offers) in [("ada", 0), ("ben", 0), ("cleo", 0), ("dan", 1)] {
        assert_eq!(shop.trigger(customer, "offer-email").await.len(), offers, "{customer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_that_no_event_replays_outlasts_a_restore_under_each_id() {
    let directory = tempfile::tempdir().unwrap();
    let backup = format!("backup {} -o json", directory.path().display());
    let mut shop = RecipientFixture::start("").await;
    for id in ["ada", "ada-app", "ben", "cleo"] {
        let context = json!({"device": {"token": format!("{id}-phone"), "type": "ios"}}).to_string();
        shop.ingest([baton_wire::pb::v1::Event { context_json: context, ..consent(id, "granted") }]).await;
    }
    shop.ingest([consent("dan", "granted"), traits("dan", &json!({"email": "dan@example.org"}))]).await;
    shop.ingest([traits("cleo", &json!({"email": "cleo@example.org"})), subscription("cleo", "*", "unsubscribed")])
        .await;
    let older: Value = shop.operator.run(&backup).await.parse().unwrap();
    // The restore undoes this merge, and leaves `dan` without the opt-out that preceded it.
    shop.operator.run("customer merge dan cleo --reason mistake").await;
    shop.until_merged("dan", "cleo").await;
    shop.ingest([consent("cleo", "granted"), subscription("cleo", "other", "unsubscribed")]).await;
    shop.operator.run("customer merge ada-app ada --reason twice").await;
    shop.until_merged("ada-app", "ada").await;
    let offer = shop.trigger("ada", "offer-push").await.remove(0);
    shop.operator.run(&format!("message report ada {} unsubscribed", offer.id)).await;
    shop.join("eve").await;
    let offer = shop.trigger("eve", "offer-email").await.remove(0);
    shop.operator.run(&format!("message report eve {} unsubscribed", offer.id)).await;
    shop.operator.run(&backup).await;

    shop.replace(3).await;
    shop.operator.restore(older["place"].as_str().unwrap()).await;
    for (id, offers) in [("ada", 0), ("ada-app", 0), ("ben", 1)] {
        assert_eq!(shop.trigger(id, "offer-push").await.len(), offers, "{id}");
    }
    assert_eq!(shop.trigger("ada", "receipt-push").await.len(), 1);
    let permissions = shop.customer("dan").await.unwrap().permissions;
    assert!(permissions.iter().all(|it| it.topics == ["offers"]), "{permissions:?}");
    shop.ingest([subscription("ada", "offers", "subscribed")]).await;
    assert_eq!(shop.trigger("ada", "offer-push").await.len(), 1);

    // The backup lacks this customer, so only the list has their opt-out when they are merged.
    eventually("the job has run", async || shop.operator.last_run("restored-opt-outs").await).await;
    shop.ingest([consent("eve", "granted")]).await;
    shop.operator.run("customer merge eve ben --reason twice").await;
    shop.until_merged("eve", "ben").await;
    assert_eq!(shop.trigger("ben", "offer-push").await.len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lift_since_the_backup_lets_receipts_through() {
    let directory = tempfile::tempdir().unwrap();
    let backup = format!("backup {} -o json", directory.path().display());
    let mut shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    let receipt = shop.trigger("ada", "receipt-email").await.remove(0);
    shop.operator.run(&format!("message report ada {} bounced", receipt.id)).await;
    let older: Value = shop.operator.run(&backup).await.parse().unwrap();
    shop.operator.run("suppression lift ada@example.org --reason repaired").await;
    shop.operator.run(&backup).await;

    shop.replace(3).await;
    shop.operator.restore(older["place"].as_str().unwrap()).await;
    eventually("the job has run", async || shop.operator.last_run("restored-opt-outs").await).await;
    assert_eq!(shop.trigger("ada", "receipt-email").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_gets_the_opt_outs_and_erasures_of_a_newer_archive() {
    let archive = tempfile::tempdir().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), "").await;
    let customers = ["ada", "ben", "cleo", "dan"];
    for customer in customers {
        shop.join(customer).await;
    }
    shop.operator.until_archived().await;
    let old_archive = std::fs::read_dir(archive.path()).unwrap().next().unwrap().unwrap().path();
    let mut restores = Vec::new();
    for location in [&archive, &elsewhere] {
        let backup = shop.operator.run(&format!("backup {} -o json", location.path().display())).await;
        restores.push(format!("restore {}", backup.parse::<Value>().unwrap()["place"].as_str().unwrap()));
    }
    shop.ingest([consent("ada", "denied")]).await;
    shop.operator.run("suppression add ben@example.org --reason asked").await;
    shop.operator.run("customer erase cleo --reason asked").await;
    shop.operator.until_archived().await;

    for (shard_count, restore) in [3, 2].into_iter().zip(restores) {
        shop.replace(shard_count).await;
        let output = shop.operator.run(&restore).await;
        assert!(output.contains(&format!("opt-outs, erasures and keys in {}", old_archive.display())), "{output}");
        shop.operator.release().await;
        assert_eq!(shop.customer("cleo").await, None);
        for (customer, offers) in [("ada", 0), ("ben", 0), ("dan", 1)] {
            assert_eq!(shop.trigger(customer, "offer-email").await.len(), offers, "{customer}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_that_may_have_left_become_unknown_and_are_resent_once() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), "").await;
    shop.respond_with(503);
    for customer in ["ada", "ben"] {
        shop.join(customer).await;
    }
    shop.ingest([event("ada", "receipt-email", &json!({"mark": "before"}))]).await;
    shop.operator.run("suppression add ben@example.org --reason asked").await;
    shop.restore("").await;
    shop.respond_with(200);
    let release = format!("cluster release --failed-at {}", now());
    assert!(shop.operator.run("cluster kill-switch --everything --off").await.contains("cluster release"));
    shop.ingest(["ada", "ben"].map(|customer| event(customer, "receipt-email", &json!({"mark": "after"})))).await;
    let preview = shop.operator.run(&release).await;
    assert!(preview.contains("would send 1 message and drop 1"), "{preview}");
    shop.operator.run(&format!("{release} --yes")).await;
    assert_eq!(recipients(&shop.received("ada", "after").await), ["ada@example.org"]);
    assert!(shop.received_so_far("before").is_empty());
    for expected in ["sending again", "already resent"] {
        let output =
            shop.operator.run("message resend --state unknown --journey receipt-email --reason restored").await;
        assert!(output.contains(expected), "{output}");
        assert_eq!(shop.received("ada", "before").await.len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rehearsal_sends_and_archives_nothing() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), "").await;
    shop.join("ada").await;
    shop.restore("--rehearsal").await;
    shop.crash().await;
    eventually("the customer is read", async || shop.customer("ada").await).await;
    let tested = shop
        .operator
        .try_run("template send-test note --allow-missing --customer ada --channel email --to ada@example.org")
        .await;
    assert!(format!("{tested:?}").contains("not sent to ada@example.org"), "{tested:?}");
    assert!(shop.operator.try_run("cluster health").await.unwrap_err().contains("rehearsal"));
    let release = format!("cluster release --failed-at {} --yes", now());
    assert!(shop.operator.try_run(&release).await.unwrap_err().contains("rehearsal cannot be released"));
    let listed: Value =
        shop.operator.run(&format!("backup list {} -o json", archive.path().display())).await.parse().unwrap();
    assert_eq!(listed["archives"].as_array().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_during_the_catch_up_covers_a_visitor_whose_sign_in_is_only_stored() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), "").await;
    shop.join("ada").await;
    shop.ingest([traits("anonymous:phone", &json!({"name": "Ada"}))]).await;
    shop.restore("").await;
    shop.ingest([baton_wire::pb::v1::Event { anonymous_id: "phone".to_owned(), ..traits("ada", &json!({})) }]).await;
    assert!(shop.customer("anonymous:phone").await.is_some());
    shop.operator.run("customer erase ada --reason asked").await;
    shop.operator.release().await;
    assert_eq!(shop.customer("anonymous:phone").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_whose_rows_arrive_in_several_pieces_keep_their_profiles() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), "").await;
    let ids: Vec<_> = (0..100).map(|number| format!("c{number}")).collect();
    let for_all = |make: &dyn Fn(&str) -> _| ids.iter().map(|id| make(id)).collect::<Vec<_>>();
    shop.ingest(for_all(&|id| traits(id, &json!({"name": id})))).await;
    for _ in 0..30 {
        shop.ingest(for_all(&|id| event(id, "Uploaded", &json!({"text": "x".repeat(20_000)})))).await;
    }
    shop.restore("").await;
    shop.operator.release().await;
    shop.ingest(for_all(&|id| traits(id, &json!({"plan": "pro"})))).await;
    for id in &ids {
        assert_eq!(shop.customer(id).await.unwrap().traits.unwrap().fields.len(), 2, "{id}");
    }
    shop.operator.run("cluster check").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_who_signed_in_and_ordered_during_the_outage_gets_no_reminder() {
    let journey = "---
{kind: Journey, id: cart, category: service, entry: {event: Cart}, exit: [{event: Ordered}], steps: [
  {id: wait, delay: {for: 2s}}, {id: send, message: {channel: email, template: note}}]}";
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), journey).await;
    shop.restore("").await;
    let release = format!("cluster release --failed-at {} --yes", now());
    for customer in ["ada", "ben"] {
        let visitor = format!("anonymous:{customer}");
        shop.ingest([
            traits(&visitor, &json!({"email": format!("{customer}@example.org")})),
            event(&visitor, "Cart", &json!({"mark": "cart"})),
        ])
        .await;
        shop.ingest([baton_wire::pb::v1::Event { anonymous_id: customer.to_owned(), ..traits(customer, &json!({})) }])
            .await;
    }
    shop.ingest([event("ada", "Ordered", &json!({}))]).await;
    // Both reminders become overdue.
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    shop.operator.run(&release).await;
    for customer in ["ada", "ben"] {
        shop.until_merged(&format!("anonymous:{customer}"), customer).await;
        shop.received(customer, "cart").await;
    }
    assert_eq!(recipients(&shop.received_so_far("cart")), ["ben@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_backup_does_not_bring_back_the_pending_sign_up_of_an_erased_customer() {
    let archive = tempfile::tempdir().unwrap();
    let mut shop = RecipientFixture::with_settings(&archive_settings(&archive), FORM).await;
    shop.join("ada").await;
    shop.sign_up("ada@example.org").await;
    let pending = shop.call("Message/List", &json!({"journey": "form"})).await["messages"][0]["customer_id"].take();
    let backup = shop.operator.run(&format!("backup {} -o json", archive.path().display())).await;
    shop.erase("ada").await;
    shop.operator.until_archived().await;

    shop.replace(3).await;
    shop.operator.restore(backup.parse::<Value>().unwrap()["place"].as_str().unwrap()).await;
    assert_eq!(shop.customer(pending.as_str().unwrap()).await, None);
}
