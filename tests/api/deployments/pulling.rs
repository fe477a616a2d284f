//! `baton pull`

use std::fmt::Write;

use super::fixture::{Checkout, has};
use super::{CORRECTED, OFFER, deployed};
use crate::harness::apply;

const NEWS: &str = "{kind: Topic, id: news, default: subscribed}\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_pulled_edit_can_be_changed_but_an_old_checkout_cannot_undo_it() {
    let (cluster, checkout) = deployed().await;
    let old = checkout.clone_at("HEAD").await;
    cluster.edit_in_console(CORRECTED).await;
    cluster.edit_in_console(NEWS).await;
    checkout.run("baton pull journeys").await;
    assert_eq!(checkout.read("journeys/offer.yaml"), OFFER.replace("50%", "15%"));
    assert_eq!(checkout.read("journeys/topic-news.yaml"), NEWS);
    has(&checkout.run("baton pull journeys").await, "the files have seen every edit");
    old.refused("baton apply journeys").await;

    checkout.run("sed -i s/15%/20%/ journeys/offer.yaml").await;
    checkout.commit().await;
    checkout.clone_at("HEAD").await.run("baton apply journeys --prune").await;
    let refusal = old.refused("baton apply journeys --prune").await;
    for part in ["2 edits", "Template/offer was changed in version 2", "+subject: 20% off", "Topic/news was changed"] {
        has(&refusal, part);
    }
    old.run("baton pull journeys\nbaton apply journeys --prune").await;
    has(&cluster.template("offer").await.unwrap(), "20% off");
    has(&checkout.run("rm journeys/topic-news.yaml\nbaton apply journeys --prune").await, "Topic/news deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn pull_keeps_unpublished_changes_and_writes_nothing_if_there_is_a_conflict() {
    let (cluster, checkout) = deployed().await;
    let mine = OFFER.replace("Today", "Tomorrow");
    checkout.write("journeys/offer.yaml", &mine);
    cluster.edit_in_console(CORRECTED).await;
    checkout.run("baton pull journeys\nbaton apply journeys").await;
    assert_eq!(cluster.template("offer").await.unwrap(), mine.replace("50%", "15%"));

    let mine = mine.replace("50%", "30%");
    checkout.write("journeys/offer.yaml", &mine);
    apply(&cluster.node, &format!("{}\n---\n{NEWS}", CORRECTED.replace("15%", "10%"))).await;
    checkout.commit().await;
    has(&checkout.refused("baton pull journeys").await, "both have changed `subject`");
    assert_eq!(checkout.run("git status --short").await, "");
    let taken = checkout.clone_at("HEAD").await;
    taken.run("baton pull journeys --take Template/offer").await;
    assert_eq!(taken.read("journeys/offer.yaml"), OFFER.replace("50%", "10%"));
    checkout.run("baton pull journeys --discard Template/offer\nbaton apply journeys").await;
    assert_eq!(cluster.template("offer").await.unwrap(), mine);

    checkout.run("echo '<<<<<<< HEAD' >> journeys/baton.lock").await;
    has(&checkout.refused("baton apply journeys").await, "journeys/baton.lock:5: expected a document");
}

#[tokio::test(flavor = "multi_thread")]
async fn pull_changes_only_the_edited_documents_of_a_file() {
    let (cluster, checkout) = deployed().await;
    let file = |documents: &[&str]| documents.concat().replace('\n', "\r\n");
    let second = "---\n# The second.\nkind: Template\nid: b\ntext: B\n";
    let last = "...\n# The end.\n---\n{kind: Template, id: c, text: C}";
    checkout.write("journeys/more/all.yaml", &file(&["# All.\n{kind: Template, id: a, text: A}\n", second, last]));
    checkout.run("baton apply journeys\nbaton delete template a offer").await;
    apply(&cluster.node, "{kind: Template, id: b, text: Bee}").await;
    checkout.run("baton pull journeys\nbaton apply journeys").await;
    assert_eq!(checkout.read("journeys/more/all.yaml"), file(&["# All.\n", &second.replace(": B", ": Bee"), last]));
    assert_eq!(checkout.try_read("journeys/offer.yaml"), None);

    cluster.edit_in_console(NEWS).await;
    checkout.run("baton pull journeys/more/all.yaml\nbaton apply journeys/more/all.yaml").await;
    assert!(checkout.read("journeys/more/all.yaml").ends_with(&format!("text: C}}\n---\n{NEWS}")));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_that_was_copied_by_hand_is_accepted_and_recorded_by_a_pull() {
    let (cluster, checkout) = deployed().await;
    cluster.edit_in_console(CORRECTED).await;
    checkout.write("journeys/offer.yaml", &OFFER.replace("50%", "15%"));
    has(&checkout.run("baton apply journeys").await, "pull it with `--discard` before you change it");
    checkout.run("baton pull journeys --discard Template/offer").await;
    checkout.run("sed -i s/15%/20%/ journeys/offer.yaml\nbaton apply journeys").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_empty_directory_gets_the_documents_of_other_sources() {
    let (cluster, _) = deployed().await;
    let other = Checkout::new(&cluster, "acme/blog").await;
    other.write("journeys/news.yaml", NEWS);
    has(&other.run("baton pull journeys").await, "--take Template/offer");
    assert_eq!(other.try_read("journeys/template-offer.yaml"), None);
    other.run("baton pull journeys --take Template/offer").await;
    assert_eq!(other.read("journeys/template-offer.yaml"), OFFER);

    // More than fit on one page.
    let mut many = String::new();
    for number in 0..501 {
        writeln!(many, "---\n{{kind: Template, id: t{number}, text: Hello}}").unwrap();
    }
    apply(&cluster.node, &many).await;
    has(&other.run("mkdir all\nbaton pull all").await, "502 documents pulled");
    has(&other.run("sed -i s/Hello/Bye/ all/template-t99.yaml\nbaton apply all").await, " published");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_checkout_that_is_behind_cannot_pull_a_rollback_to_its_own_text() {
    let (cluster, checkout) = deployed().await;
    let behind = checkout.clone_at("HEAD").await;
    checkout.run("sed -i s/50%/70%/ journeys/offer.yaml\nbaton apply journeys").await;
    cluster.edit_in_console(OFFER).await;
    has(&behind.refused("baton pull journeys").await, "if your checkout is behind");
    assert_eq!(behind.run("git status --short").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn pulled_digits_stay_a_string_and_a_json_file_stays_json() {
    let (cluster, checkout) = deployed().await;
    cluster.edit_in_console(&OFFER.replace("50% off # per order", "'007'")).await;
    checkout.run("baton pull journeys\nbaton apply journeys").await;

    let json = r#"{"kind": "Template", "id": "plain", "text": "Plain"}"#;
    checkout.write("other/plain.json", json);
    checkout.run("baton apply other").await;
    cluster.edit_in_console(NEWS).await;
    checkout.run("baton pull other/plain.json").await;
    assert_eq!([checkout.read("other/plain.json"), checkout.read("other/topic-news.yaml")], [json, NEWS]);
}
