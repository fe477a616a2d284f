//! Hold-outs and splits assign every customer as the release in `BATON_RELEASED` does.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::PathBuf;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::track;

use crate::Skipped;
use crate::released_binary::released_binary;

const CUSTOMERS: usize = 200;

/// The hold-out and the fields of the split of each journey.
const FORMS: [(f64, &str); 7] = [
    (0.3, ""),
    (0.0, "seed: other,"),
    (0.1, "hash_version: 1,"),
    (0.0, "coverage: 0.5, control: b,"),
    (0.5, "namespace: {id: mails, from: 0.2, to: 0.7},"),
    (0.0, "unit: enrolment,"),
    (0.0, "unit: context.household,"),
];

pub(crate) async fn they_are_the_same() -> Result<String, Skipped> {
    let released = released_binary()?;
    let (then, now) = tokio::join!(arms(released), arms(baton().into()));
    assert_eq!(then, now);
    let different = now.iter().map(Value::to_string).collect::<BTreeSet<_>>().len();
    assert!(different > CUSTOMERS / 2, "{now:?}");
    Ok(format!("{CUSTOMERS} customers in {} journeys", FORMS.len()))
}

/// The traits of each customer, which say what variant they got in the journeys that they entered.
async fn arms(program: PathBuf) -> Vec<Value> {
    let mut documents = String::new();
    for (number, (share, fields)) in FORMS.into_iter().enumerate() {
        let mark = |arm| format!("{{id: {arm}, update_profile: {{set: {{j{number}: \"'{arm}'\"}}}}, next: done}}");
        writeln!(
            documents,
            "---\n{{kind: Journey, id: j{number}, category: service, entry: {{event: Looked}}, \
             holdout: {{share: {share}}}, \
             steps: [{{id: sort, split: {{experiment: e{number}, {fields} variants: [{{id: a, weight: 0.2, then: a}}, \
             {{id: b, weight: 0.5, then: b}}, {{id: c, weight: 0.3, then: c}}]}}}}, {}, {}, {}, \
             {{id: done, exit: done}}]}}",
            mark("a"),
            mark("b"),
            mark("c")
        )
        .unwrap();
    }
    let cluster = LocalCluster::start(LocalClusterConfig::new(program, 1)).await.unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(&documents).await;
    let client = caller.client();
    let mut all = Vec::new();
    let looked =
        |number| track(&format!("c{number}"), "looked", "Looked", &json!({"household": format!("h{}", number / 2)}));
    client.ingest((0..CUSTOMERS).map(looked).collect()).await;
    for number in 0..CUSTOMERS {
        let request = pb::GetCustomerRequest { customer_id: format!("c{number}"), ..Default::default() };
        let customer = client.ask(request, async |node, request| node.customers().get(request).await).await.unwrap();
        all.push(from_pb(&customer)["traits"].take());
    }
    all
}
