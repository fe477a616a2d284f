//! A repository and the console do not overwrite each other, as in `docs/guides/versions.md`.

mod fixture;
mod pulling;
mod two_clusters;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::page;

use crate::harness::{NodeProcess, apply, files, start_secured};
use fixture::{Checkout, TestCluster, has};

const OFFER: &str = "# Agreed with sales.\nkind: Template\nid: offer\nsubject: 50% off # per order\ntext: Today\n";
const CORRECTED: &str = "{kind: Template, id: offer, subject: 15% off, text: Today}";
const CHANNEL: &str = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Template, id: note, text: Hello}\n";

fn journey(id: &str, entry: &str) -> String {
    let steps = "steps: [{id: tell, message: {channel: app, template: note}}]";
    format!("{{kind: Journey, id: {id}, category: service, entry: {entry}, {steps}}}\n")
}

/// A cluster, and the checkout that has deployed [`OFFER`] to it.
async fn deployed() -> (TestCluster, Checkout) {
    let cluster = TestCluster::start("").await;
    let checkout = Checkout::new(&cluster, "acme/shop").await;
    checkout.write("journeys/offer.yaml", OFFER);
    checkout.commit().await;
    checkout.run("baton apply journeys --by ci").await;
    (cluster, checkout)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_edit_is_recorded_and_stops_a_deployment() {
    let (cluster, checkout) = deployed().await;
    let recorded = async || {
        let offer: Value = checkout.run("baton get template offer -o json").await.parse().unwrap();
        json!([offer["by"], offer["source"], offer["owner"]])
    };
    let file = "example.com/acme/shop/journeys/offer.yaml";
    assert_eq!(recorded().await, json!(["ci", file, file]));
    let mut version = 1;
    let mut check = async |edit: &str, change: &str| {
        let refusal = checkout.refused("baton apply journeys --by ci").await;
        has(&refusal, &format!(" in version {} at ", version + 1));
        has(&refusal, edit);
        has(&refusal, change);
        has(&refusal, "run `baton pull journeys`");
        has(&refusal, "`--discard Template/offer`");
        has(&refusal, &format!("`--edited {}`", version + 1));
        has(&checkout.run("baton diff journeys --no-effects").await, edit);
        checkout.refused("baton apply journeys --dry-run").await;
        checkout.refused(&format!("baton apply journeys --edited {version}")).await;
        let discard = format!("baton apply journeys --edited {}", version + 1);
        has(&checkout.run(&discard).await, "1 document published");
        has(&checkout.run(&discard).await, "nothing changed");
        version += 2;
    };

    cluster.edit_in_console(CORRECTED).await;
    assert_eq!(recorded().await, json!(["console", "the console", file]));
    has(&checkout.run("baton list").await, "the console");
    has(&cluster.console_page("publish?kind=Template&id=offer").await, "from <bdi>the console</bdi>");
    check("from the console", "+{kind: Template, id: offer, subject: 15% off").await;

    checkout.write("fix.yaml", CORRECTED);
    checkout.run("baton proposal create fix.yaml --title Fix --reason Wrong --by mara").await;
    checkout.run("baton proposal approve 1 --by lea").await;
    check("by lea from proposal 1 of mara", "-subject: 50% off").await;

    apply(&cluster.node, CORRECTED).await;
    check("from the API", "15% off").await;

    let rollback = "baton get template offer --version 2 | baton apply - --by ben";
    checkout.refused(rollback).await;
    checkout.run(&format!("{rollback} --edited 7")).await;
    assert_eq!(recorded().await, json!(["ben", "/dev/stdin", file]));
    check("by ben from /dev/stdin", "15% off").await;

    checkout.run("baton delete template offer --by eve").await;
    check("by eve from baton delete", "Template/offer was deleted").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_roll_out_stops_a_deployment_until_it_is_pulled() {
    let (_cluster, checkout) = deployed().await;
    let test = "kind: Journey
id: test
category: service
entry: {event: Looked}
steps:
  - id: pick
    split: {experiment: pace, variants: [{id: fast, weight: 0.5, then: done}, {id: slow, weight: 0.5, then: done}]}
  - {id: done, exit: done}
";
    checkout.write("journeys/test.yaml", test);
    checkout.run("baton apply journeys\nbaton journey roll-out test pace slow --by ben").await;
    has(&checkout.refused("baton apply journeys").await, "by ben from a roll-out");
    has(&checkout.run("baton pull journeys\nbaton apply journeys").await, "nothing changed");
    has(&checkout.read("journeys/test.yaml"), "winner: slow");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_form_is_pulled_and_pruned_only_with_its_owner() {
    let (cluster, checkout) = deployed().await;
    let welcome = |text: &str| {
        journey("welcome", "{event: Joined}").replace("template: note", &format!("template: {{text: {text}}}"))
    };
    checkout.write("journeys/shared.yaml", CHANNEL);
    checkout.write("journeys/welcome.yaml", &welcome("One"));
    checkout.write("journeys/code.yaml", "{kind: Template, id: code, send: {channel: app}, text: Code}");
    checkout.run("baton apply journeys").await;
    cluster.edit_in_console(&welcome("Two")).await;
    has(&checkout.refused("baton apply journeys").await, "overwrite 1 edit ");
    assert!(!checkout.run("baton pull journeys").await.contains("welcome-tell"));
    assert_eq!(checkout.read("journeys/welcome.yaml"), welcome("Two"));
    checkout.write("journeys/welcome.yaml", &welcome("Three"));
    has(&checkout.run("baton apply journeys --prune").await, "1 document published, 4 unchanged");

    checkout.run("mkdir copy\nbaton pull copy\nbaton validate copy").await;
    let pruned = checkout.run("rm journeys/code.yaml journeys/welcome.yaml\nbaton apply journeys --prune").await;
    has(&pruned, "4 documents deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_derived_journey_that_was_edited_is_pulled_as_a_document() {
    let (cluster, checkout) = deployed().await;
    checkout.write("journeys/shared.yaml", CHANNEL);
    checkout.write("journeys/code.yaml", "{kind: Template, id: code, send: {channel: app}, text: Code}");
    checkout.run("baton apply journeys").await;
    let journey = checkout.run("baton get journey code").await;
    cluster.edit_in_console(&format!("{{kind: Template, id: code, text: Code}}\n---\n{journey}\nname: Codes")).await;
    has(&checkout.run("baton pull journeys").await, "Journey/code added");
    has(&checkout.run("baton apply journeys --prune\nbaton get journey code").await, "name: Codes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_laptop_and_a_pipeline_are_one_source_and_another_repository_is_not() {
    let (cluster, pipeline) = deployed().await;
    let laptop = pipeline.clone_at("HEAD").await;
    laptop.run("git remote set-url origin git@example.com:acme/shop.git").await;
    laptop.write("journeys/offer.yaml", &OFFER.replace("Today", "Tomorrow"));
    laptop.run("cd journeys\nbaton apply offer.yaml").await;
    pipeline.write("journeys/offer.yaml", &OFFER.replace("Today", "Monday"));
    pipeline.run("baton apply journeys").await;
    pipeline.run("rm -rf .git\nsed -i s/Monday/Friday/ journeys/offer.yaml").await;
    pipeline.refused("baton apply journeys").await;
    pipeline.run("BATON_SOURCE=example.com/acme/shop baton apply journeys").await;

    let renamed = Checkout::new(&cluster, "acme/store").await;
    renamed.write("journeys/offer.yaml", CORRECTED);
    has(&renamed.refused("baton apply journeys").await, "from example.com/acme/shop/journeys/offer.yaml");
    renamed.write("journeys/offer.yaml", &pipeline.read("journeys/offer.yaml"));
    has(&renamed.run("baton apply journeys").await, "apply them once with `--edited 4`");
    has(&renamed.run("baton apply journeys --edited 4").await, "nothing changed");
    renamed.run("sed -i s/Friday/Sunday/ journeys/offer.yaml\nbaton apply journeys").await;
    laptop.refused("baton apply journeys").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prune_deletes_only_the_documents_of_its_source_and_apply_names_those_that_send() {
    let (cluster, checkout) = deployed().await;
    checkout.write("journeys/shared.yaml", CHANNEL);
    for id in ["gone", "edited"] {
        checkout.write(&format!("journeys/{id}.yaml"), &journey(id, "{event: Joined}"));
    }
    let ended = journey("ended", "{event: Joined}, valid: {until: 2026-03-03}");
    checkout.write("journeys/ended.yaml", &ended);
    checkout.write("billing/invoice.yaml", &journey("invoice", "{event: Billed}"));
    checkout.run("baton apply journeys\nbaton apply billing\nbaton cluster advance-clock 2026-03-09T00:00:00Z").await;
    cluster.edit_in_console(&journey("marketers", "{event: Joined}")).await;
    let other = Checkout::new(&cluster, "acme/blog").await;
    other.write("journeys/posts.yaml", &journey("posts", "{event: Posted}"));
    other.write("journeys/copy.yaml", OFFER);
    has(
        &other.run("baton apply journeys\nrm journeys/copy.yaml\nbaton apply journeys --prune").await,
        "nothing changed",
    );
    assert!(
        !checkout.run("baton apply journeys/offer.yaml").await.contains("still sends"),
        "other files still have them"
    );

    checkout.run("rm journeys/gone.yaml journeys/ended.yaml").await;
    for paths in ["journeys", "journeys/*.yaml"] {
        let output = checkout.run(&format!("baton apply {paths}")).await;
        has(&output, "Journey/gone has left example.com/acme/shop/journeys/gone.yaml, and still sends");
        assert_eq!(output.matches("still sends").count(), 1, "{output}");
    }
    cluster.edit_in_console(&journey("edited", "{event: Returned}")).await;
    checkout.run("rm journeys/edited.yaml").await;
    has(&checkout.refused("baton apply journeys --prune").await, "Journey/edited was changed");
    checkout.run("baton pull journeys --discard journey/edited\nrm journeys/journey-marketers.yaml").await;
    let pruned = checkout.run("baton apply journeys --prune").await;
    assert!(pruned.contains("3 documents deleted") && !pruned.contains("still sends"), "{pruned}");
    let left = checkout.run("baton list | tail -n +2 | awk '{print $2}' | xargs").await;
    assert_eq!(left.trim(), "app invoice marketers posts note offer");

    let request = pb::ApplyRequest { files: files(OFFER), prune: true, ..Default::default() };
    has(cluster.node.connection().definitions().apply(request).await.unwrap_err().message(), "source");
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_of_the_last_release_are_protected_until_a_source_adopts_them() {
    let directory = NodeProcess::directory_with_test_clock(1, fixture::START, "cluster.format_max = 10");
    let config = directory.path().join("node.toml");
    let mut cluster = TestCluster { node: NodeProcess::open(directory).await };
    let checkout = Checkout::new(&cluster, "acme/shop").await;
    checkout.write("journeys/offer.yaml", CORRECTED);
    checkout.write("journeys/shared.yaml", CHANNEL);
    checkout.run("baton apply journeys").await;
    checkout.write("journeys/offer.yaml", OFFER);
    has(&checkout.run("baton apply journeys").await, "until all nodes are upgraded");
    has(&checkout.refused("baton apply journeys --prune").await, "upgrade all nodes");
    apply(&cluster.node, &format!("{CORRECTED}\n---\n{{kind: Topic, id: news, default: subscribed}}")).await;

    cluster.node.stop().await;
    std::fs::write(&config, std::fs::read_to_string(&config).unwrap().replace("cluster.format_max = 10", "")).unwrap();
    cluster.node.start_again().await;
    let checkout = checkout.for_cluster(&cluster);
    let is_raised = async || checkout.try_run("baton pull journeys").await.err().filter(|it| it.contains("conflict"));
    crate::harness::eventually("the format is raised", is_raised).await;
    has(&checkout.refused("baton apply journeys").await, "before the cluster recorded sources");
    has(&checkout.run("baton apply journeys/shared.yaml --prune").await, "nothing changed");
    checkout.run("sed -i s/Hello/Welcome/ journeys/shared.yaml\nbaton apply journeys/shared.yaml").await;
    checkout.run("baton pull journeys --take conflicts\nbaton apply journeys").await;
    assert_eq!(checkout.read("journeys/offer.yaml"), OFFER.replace("50%", "15%"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_that_races_with_a_deployment_is_never_lost() {
    let (cluster, _) = deployed().await;
    let call = async |request: pb::ApplyRequest| cluster.node.connection().definitions().apply(request).await;
    let locations = [("test.yaml".to_owned(), "example.com/shop/test.yaml".to_owned())];
    let source = pb::DocumentSource { files: locations.into_iter().collect(), ..Default::default() };
    for round in 0..20 {
        let text = |text: &str| files(&format!("{{kind: Template, id: race-{round}, text: {text}}}"));
        let deploy = |files| call(pb::ApplyRequest { files, source: Some(source.clone()), ..Default::default() });
        deploy(text("first")).await.unwrap();
        let edit = call(pb::ApplyRequest { files: text("edited"), ..Default::default() });
        let (edit, _) = tokio::join!(edit, deploy(text("second")));
        edit.unwrap();
        has(&cluster.template(&format!("race-{round}")).await.unwrap(), "edited");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_generated_workflow_deploys_to_a_secured_cluster() {
    let (_cluster, admin) = start_secured("").await;
    let TestCaller { endpoint, key, .. } = admin.with_key("create deploy --role author").await;
    let checkout = Checkout::with_endpoint(endpoint, "acme/shop").await;
    checkout.run("baton init").await;
    let workflow: Value = serde_saphyr::from_str(&checkout.read(".github/workflows/baton.yml")).unwrap();
    let deploy = workflow["jobs"]["deploy"]["steps"].as_array().unwrap().last().unwrap()["run"].as_str().unwrap();
    let authority = admin.run("cluster ca").await;
    let key = key.unwrap();
    let documents = &workflow["env"]["DOCUMENTS"];
    let variables = format!("DOCUMENTS={documents} BATON_KEY={key} CA_PEM='{authority}' GITHUB_ACTOR=octo");
    let script = format!("export {variables} RUNNER_TEMP=.\n{deploy}");
    checkout.run(&script).await;
    has(&admin.run("list journeys").await, "octo (key deploy)");
    checkout.run("rm journeys/welcome.yaml").await;
    has(&checkout.run(&script).await, "Journey/welcome deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_guide_to_deployments_works_as_written() {
    let (_cluster, checkout) = deployed().await;
    checkout.write("fix.yaml", &OFFER.replace("50%", "15%"));
    checkout.run("baton proposal create fix.yaml --title Fix --reason Wrong --by mara\nrm fix.yaml").await;
    checkout.run("baton proposal approve 1 --by lea").await;
    let guide = page::read("docs/guides/versions.md");
    let [("text", refusal), ("sh", keep), ..] = page::blocks(page::section(&guide, "Git and the console"))[..] else {
        panic!("expected a refusal, and the commands that keep the edit");
    };
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(words(&checkout.refused("baton apply journeys").await), words(refusal));
    has(&checkout.run(keep).await, "nothing changed");
    checkout.clone_at("HEAD").await.run("baton apply journeys").await;
}
