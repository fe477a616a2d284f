//! The demo's example: one customer's timeline, and why one message was sent and another was not.

use anyhow::Context;
use baton_ctl::display;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use serde::Serialize;
use serde_json::Value;

use super::cluster::DemoCluster;
use super::findings::{DemoFindings, ExampleCustomer, read_timeline};

/// One customer's timeline, with two explanations.
#[derive(Debug, Clone, Serialize)]
pub(super) struct CustomerStory {
    /// The customer's id.
    pub customer: String,
    /// Everything that happened, oldest first.
    pub timeline: Vec<Value>,
    /// Why one message was sent.
    pub sent: Value,
    /// Why another was not.
    pub not_sent: Value,
    /// The same content as text.
    #[serde(skip)]
    pub text: String,
}

/// Builds the story of the example customer. Returns `None` if the findings have no example.
pub(super) async fn build(cluster: &DemoCluster, findings: &DemoFindings) -> anyhow::Result<Option<CustomerStory>> {
    let Some(ExampleCustomer { customer, sent, not_sent }) = findings.example.clone() else { return Ok(None) };
    let timeline = read_timeline(cluster, &customer).await?;
    let sent = explain(cluster, &customer, sent).await?;
    let not_sent = explain(cluster, &customer, not_sent).await?;
    let text = format!(
        "Timeline of {customer}\n\n{}\n\nWhy one message was sent\n\n{}\n\nWhy another was not sent\n\n{}",
        display::timeline(&timeline),
        display::explanation(&sent, true),
        display::explanation(&not_sent, true),
    );
    Ok(Some(CustomerStory {
        customer,
        timeline: timeline.iter().map(json::from_pb).collect(),
        sent: json::from_pb(&sent),
        not_sent: json::from_pb(&not_sent),
        text,
    }))
}

async fn explain(cluster: &DemoCluster, customer: &str, send: String) -> anyhow::Result<pb::ExplainResponse> {
    let subject = Some(Subject::Message(send));
    let request =
        pb::ExplainRequest { workspace: 0, customer_id: customer.to_owned(), subject, stale: false, as_of: None };
    let client = cluster.connection.client();
    let explained = client.ask(request, async |node, request| node.customers().explain(request).await).await;
    explained.map_err(baton_ctl::CliError::from).context("cannot get the explanation of a decision")
}
