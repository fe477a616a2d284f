//! `baton segment export` writes every member once, with values that stay what they are.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::identify;

use crate::harness::{NodeProcess, accepted, eventually};

async fn start() -> (NodeProcess, TestCaller) {
    let node = NodeProcess::start_with("").await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    caller.apply("{kind: Segment, id: all, rule: has(customer.traits.note)}").await;
    let is_built = async || (!caller.run("segment list").await.contains("building")).then_some(());
    eventually("the segment is built", is_built).await;
    (node, caller)
}

/// The output of the command, and the file.
async fn export(caller: &TestCaller, name: &str, traits: &str) -> (String, String) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join(name);
    let output = caller.run(&format!("segment export all {} --trait {traits}", file.display())).await;
    (output, std::fs::read_to_string(file).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn cells_cannot_act_as_formulas_and_json_is_exact() {
    let (_node, caller) = start().await;
    let traits = r#"-t note==1+"1" -t debt=-5 -t id=9007199254740993 -t address={"city":"Köln;=2"} -t secret=1"#;
    caller.run(&format!("event send @ada {traits}")).await;
    caller.run("event send bob -t debt=1").await;
    let (output, csv) = export(&caller, "a.CSV", "note,debt,id,address.city,emial --without-permissions").await;
    assert!(output.contains("1 member written") && output.contains("no member has the trait `emial`"), "{output}");
    assert_eq!(csv.lines().nth(1).unwrap(), r#""'@ada","'=1+""1""",-5,9007199254740993,"Köln;=2","""#);
    let line: Value = export(&caller, "a.jsonl", "note,id --without-permissions").await.1.parse().unwrap();
    assert_eq!(line, json!({"customer_id": "@ada", "traits": {"note": "=1+\"1\"", "id": 9_007_199_254_740_993_u64}}));
    let header = r#""customer_id","debt","permitted_topics","permitted_purposes""#;
    assert_eq!(export(&caller, "a.csv", "debt").await.1.lines().next(), Some(header));
    assert!(caller.try_run("segment export al a.csv").await.unwrap_err().contains("does not exist"));
}

#[tokio::test(flavor = "multi_thread")]
async fn large_traits_shorten_the_pages_and_lose_no_member() {
    let (node, caller) = start().await;
    let traits = json!({"note": "x".repeat(30_000)});
    accepted(node.connection(), (0..100).map(|id| identify(&id.to_string(), "note", &traits)).collect()).await;
    let page =
        caller.post("/baton.v1.CustomerService/ListMembers", r#"{"segment": "all", "trait_names": ["note"]}"#).await;
    assert!((1_000_000..1_100_000).contains(&page.body.len()), "{}", page.body.len());
    let (_, file) = export(&caller, "a.jsonl", "note").await;
    assert_eq!((file.lines().count(), file.lines().collect::<BTreeSet<_>>().len()), (100, 100));
}
