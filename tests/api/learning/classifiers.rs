//! Events get labels from word lists, from uploaded examples, or from their sender.

use std::time::Duration;

use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::replay;
use crate::harness::{eventually, track};
use crate::statistics::StatsFixture;

const DOCUMENTS: &str = "
kind: Classifier
id: tone
events: [Wrote]
text: [event.properties.subject, event.properties.text]
labels: {frustrated: {words: [useless, fed up]}, urgent: {words: [asap]}}
approve: automatic
---
kind: Journey
id: offer
category: service
entry: {event: Wrote, where: \"'frustrated' in event.labels.tone\"}
steps: [{id: tell, message: {channel: bell, template: note}}]
";

const ANGRY: &str = "Why must I chase you again about the";

/// Complaints that no word list has, and thanks. `more` follows them.
fn examples(more: &str) -> NamedTempFile {
    let things = ["record", "poster", "shirt", "book", "mug", "lamp", "scarf", "cable", "radio", "chair"];
    let kinds = ["red", "blue", "old", "new", "large"].map(|kind| things.map(|thing| format!("{kind} {thing}")));
    let pair = |thing| format!("{ANGRY} {thing},frustrated\n\"Thanks, I like my {thing}\",\n");
    let rows: Vec<_> = kinds.into_iter().flatten().map(pair).collect();
    let file = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
    std::fs::write(&file, format!("text,label\n{}{more}", rows.concat())).unwrap();
    file
}

async fn upload(shop: &StatsFixture, more: &str) -> Result<String, String> {
    let file = examples(more);
    shop.caller.try_run(&format!("model upload tone {}", file.path().display())).await
}

fn wrote(customer: &str, text: &str) -> pb::Event {
    track(customer, "wrote", "Wrote", &json!({"text": text}))
}

async fn recipients(shop: &StatsFixture, by: &str) -> Vec<String> {
    shop.advance_to(by).await;
    let mut ids: Vec<_> = shop.messages().await.into_iter().map(|message| message.customer_id).collect();
    ids.sort();
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn examples_improve_on_word_lists_and_earlier_decisions_stay() {
    let shop = StatsFixture::open(3, DOCUMENTS).await;
    let own = |labels: Value| to_struct(json!({"classifiers": {"tone": {"labels": labels}}}).as_object().unwrap());
    let overruled = pb::Event { context: Some(own(json!([]))), ..wrote("cy", "useless") };
    let sent = pb::Event { context: Some(own(json!(["frustrated"]))), ..wrote("di", "fine") };
    shop.ingest([wrote("ada", "I am FED UP."), wrote("ben", &format!("{ANGRY} hat")), overruled, sent]).await;
    assert_eq!(recipients(&shop, "2024-01-01T19:00:00Z").await, ["ada", "di"]);
    let before = [replay(&shop, "ada").await, replay(&shop, "ben").await];

    assert!(upload(&shop, "").await.unwrap().contains("fit 1 is published"));
    assert!(shop.caller.run("model show tone").await.contains("F1 of frustrated"));
    shop.ingest([wrote("eve", &format!("{ANGRY} hat, fix it asap")), wrote("fay", "Thanks, I like my hat")]).await;
    assert_eq!(recipients(&shop, "2024-01-01T19:00:01Z").await, ["ada", "di", "eve"]);
    let timeline = shop.json("customer timeline eve").await.to_string();
    assert!(
        timeline.contains(r#""labels":["urgent","frustrated"]"#) && timeline.contains(r#""urgent":["asap"]"#),
        "{timeline}"
    );
    assert_eq!([replay(&shop, "ada").await, replay(&shop, "ben").await], before);

    let backups = tempfile::tempdir().unwrap();
    shop.caller.run(&format!("backup {}", backups.path().display())).await;
    let successor = StatsFixture::empty(1).await;
    successor.caller.restore(backups.path().to_str().unwrap()).await;
    let labels = async || successor.caller.try_run("model classify tone chase").await.ok();
    assert_eq!(
        eventually("the classifier is restored", labels).await,
        shop.caller.run("model classify tone chase").await
    );
    assert_eq!(successor.json("model classify tone chase").await["fit"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_upload_names_its_line_and_old_tables_are_deleted() {
    let shop = StatsFixture::open(1, DOCUMENTS).await;
    for (row, error) in [
        ("Oh no,frustated\n", "line 102: the classifier has no label `frustated`"),
        (",urgent\n", "line 102: the text is empty"),
    ] {
        let refusal = upload(&shop, row).await.unwrap_err();
        assert!(refusal.contains(error), "{refusal}");
    }
    assert!(upload(&shop, &"Hurry,urgent\n".repeat(10_001)).await.unwrap().contains("`urgent` has 1 and 100"));
    assert!(shop.caller.run("model show tone").await.starts_with("Baton uses its word lists"));
    for number in 1..=5 {
        upload(&shop, &format!("Thanks for parcel {number},\n")).await.unwrap();
    }
    assert!(shop.caller.try_run("model restore tone 1").await.unwrap_err().contains("too old"));
    assert_eq!(shop.json("model restore tone 3").await["number"], 6);
    assert_eq!(shop.json("model classify tone chase").await["fit"], 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_during_an_upload_leaves_a_whole_fit_in_effect() {
    let mut shop = StatsFixture::open(1, DOCUMENTS).await;
    upload(&shop, "").await.unwrap();
    let many: Vec<_> = (0..20_000).map(|number| format!("Thanks for the parcel with the number {number},\n")).collect();
    let file = examples(&many.concat());
    let words = format!("model upload tone {}", file.path().display());
    tokio::select! {
        ended = shop.caller.try_run(&words) => drop(ended.unwrap()),
        // The fit takes longer than this, except with a release build.
        () = tokio::time::sleep(Duration::from_secs(1)) => {}
    }
    shop.cluster.node_mut(1).kill().await.unwrap();
    shop.cluster.node_mut(1).start().unwrap();
    shop.cluster.wait_until_ready(Duration::from_mins(1)).await.unwrap();
    shop.caller.until_settled().await;
    shop.ingest([wrote("ada", &format!("{ANGRY} hat"))]).await;
    assert_eq!(recipients(&shop, "2024-01-01T19:00:00Z").await, ["ada"]);
    assert!(upload(&shop, "Thank you,\n").await.unwrap().contains("is published"));
}
