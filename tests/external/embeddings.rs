//! Classifiers with the real `llama-server`, and the model in `BATON_EMBEDDING_MODEL`.

use std::net::SocketAddr;
use std::process::Stdio;

use baton_local_cluster::{ReservedPort, get};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::track;
use tests::waiting::eventually;
use tokio::process::{Child, Command};

use crate::harness::{NodeProcess, accepted, read_timeline};
use crate::{Skipped, shell};

const CLASSIFIER: &str = "
kind: Classifier
id: intent
events: [Message Received]
text: event.properties.text
exclusive: true
labels:
  delivery: {description: Where is my parcel?}
  billing: {description: There is a problem with my invoice., words: [refund]}
  brewing: {}
";

/// Another `pooling` gives other embeddings under the same name.
pub(crate) async fn serve(address: SocketAddr, pooling: &str) -> Result<Child, Skipped> {
    let model = std::env::var("BATON_EMBEDDING_MODEL")
        .map_err(|_| Skipped("BATON_EMBEDDING_MODEL names no model; `BATON_FULL=1 .ci/run` installs one".to_owned()))?;
    let mut command = Command::new("llama-server");
    command.args(["--model", &model, "--embeddings", "--pooling", pooling, "--threads", "1"]);
    command.args(["--host", &address.ip().to_string(), "--port", &address.port().to_string()]);
    let server = command.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    eventually("the model is loaded", async || get(address, "/health").await.ok().filter(|reply| reply.status == 200))
        .await;
    Ok(server)
}

fn writes(customer: &str, text: &str) -> pb::Event {
    track(customer, "1", "Message Received", &json!({"text": text}))
}

/// What is stored with the customer's first event.
async fn result(node: &NodeProcess, customer: &str) -> Value {
    let timeline = read_timeline(node.connection(), customer).await;
    from_pb(timeline.entries[0].event.as_ref().unwrap())["context"]["classifiers"]["intent"].take()
}

pub(crate) async fn they_label_texts_and_fall_back() -> Result<String, Skipped> {
    let port = ReservedPort::reserve().unwrap();
    let mut server = serve(port.address(), "mean").await?;
    let node =
        NodeProcess::start_with(&format!("[embeddings]\nurl = 'http://{}/v1'\ntimeout_ms = 2000", port.address()))
            .await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let prints = async |command, part: &str| {
        eventually(part, async || caller.try_run(command).await.ok().filter(|output| output.contains(part))).await
    };
    caller.apply(CLASSIFIER).await;
    prints("model classify intent courier", "ahead of billing").await;
    let imported = pb::Event { historical: true, ..writes("imported", "The courier never came") };
    let keyword = track("stops", "1", "Message Received", &json!({"text": "STOP", "keyword": "stop"}));
    accepted(node.connection(), vec![writes("ada", &"The courier never came. ".repeat(300)), imported, keyword]).await;
    let stored = result(&node, "ada").await;
    assert_eq!([&stored["labels"][0], &stored["similarity"]["delivery"]["runner_up"]], ["delivery", "billing"]);
    for bypassing in ["imported", "stops"] {
        assert_eq!(result(&node, bypassing).await, json!({"labels": [], "words": {}, "fit": 0}));
    }

    let directory = tempfile::tempdir().unwrap();
    let examples = directory.path().join("examples.csv");
    std::fs::write(&examples, "text,label\nHow long should tea steep?,brewing\nHow hot must the water be?,brewing\n")
        .unwrap();
    caller.run(&format!("model upload intent {}", examples.display())).await;
    caller.run("proposal approve 1").await;
    prints("model classify intent kettle", "brewing").await;
    prints("model show intent", "all-MiniLM-L6-v2").await;

    shell::run(directory.path(), &format!("kill -STOP {}", server.id().unwrap())).await;
    let others = (0..50).map(|number| track(&format!("c{number}"), "1", "Seen", &json!({})));
    let positions =
        accepted(node.connection(), [writes("ben", "A refund, please")].into_iter().chain(others).collect()).await;
    let neighbour = positions[1..].iter().find(|position| position.shard == positions[0].shard).unwrap();
    assert!(neighbour.seq < positions[0].seq, "the other customers of the shard did not wait");
    let stored = result(&node, "ben").await;
    assert_eq!(json!([stored["labels"], stored["fallback"]]), json!([["billing"], true]));
    prints("cluster health", "did not answer within 2s").await;

    server.kill().await.unwrap();
    let _other = serve(port.address(), "cls").await?;
    prints("cluster health", "another model").await;
    prints("model classify intent kettle", "no label").await;
    caller.run("delete fit intent").await;
    prints("model classify intent courier", "similarity").await;
    Ok("by descriptions and examples, and by words while the model is slow or another".to_owned())
}
