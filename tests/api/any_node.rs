//! Every node gives the same answer, wherever the customer's shard and the system group are led.

use baton_model::ids::{Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_testkit::seeded::SimRng;
use baton_wire::pb::admin::v1::ReadPartRequest;
use baton_wire::pb::admin::v1::backup_service_client::BackupServiceClient;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;

use crate::harness::{IngressFixture, identify};

const DOCUMENTS: &str = "
{kind: Channel, id: sms, type: sms}
---
{kind: Template, id: hello, text: 'Hello {{ customer.name }}'}
---
{kind: Template, id: hole, text: 'Hello {{ customer.nickname }}'}
";

const CUSTOMERS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn calls_are_answered_whichever_node_receives_them() {
    let directory = tempfile::tempdir().unwrap();
    let sink = directory.path().join("sent.jsonl");
    let settings = format!(
        "delivery.providers.out = {{type = 'file', path = '{}'}}\ndelivery.channels.sms.providers = ['out']",
        sink.display()
    );
    let shop = IngressFixture::start(2, &settings).await;
    TestCaller::new(shop.cluster.node(1).endpoint()).until_settled().await;
    shop.operator.apply(DOCUMENTS).await;
    let named = |number| identify(&format!("c{number}"), "is", &json!({"name": format!("Name {number}")}));
    shop.operator.client().ingest((0..CUSTOMERS).map(named).collect()).await;

    for node in [1, 2] {
        let caller = TestCaller::new(shop.cluster.node(node).endpoint());
        let call = async |method: &str, request: serde_json::Value| caller.post(method, &request.to_string()).await;
        for number in 0..CUSTOMERS {
            let test = |template: &str| {
                let template = json!({"customer_id": format!("c{number}"), "template": template, "channel": "sms"});
                json!({"template": template, "to": "+4915112345678", "by": "ada"})
            };
            let sent = call("/baton.v1.DefinitionService/SendTest", test("hello")).await;
            assert_eq!(sent.status, 200, "{sent:?}");
            let lines = std::fs::read_to_string(&sink).unwrap();
            assert_eq!(lines.matches(&format!("Hello Name {number}")).count(), node, "{lines}");
            let refused = call("/baton.v1.DefinitionService/SendTest", test("hole")).await;
            assert!(refused.body.contains("template: `hole` cannot be sent"), "{refused:?}");
            let stale = call("/baton.v1.CustomerService/Get", json!({"customer_id": "c0", "stale": true})).await;
            assert!(stale.json()["staleness"].is_object(), "{stale:?}");
        }
        for shard in [None, Some(0), Some(1)] {
            let request = ReadPartRequest { shard, ..Default::default() };
            let mut pieces =
                BackupServiceClient::new(caller.channel().await).read_part(request).await.unwrap().into_inner();
            assert!(pieces.message().await.unwrap().unwrap().as_of.is_some(), "{shard:?}");
            let mut bytes = 0;
            while let Some(piece) = pieces.message().await.unwrap() {
                bytes += piece.rows.len();
            }
            assert!(bytes > 0, "{shard:?}");
        }
        let request = ReadPartRequest { shard: Some(9), ..Default::default() };
        let refused = BackupServiceClient::new(caller.channel().await).read_part(request).await.unwrap_err();
        assert_eq!(refused.message(), "shard: 9 does not exist; the cluster has shards 0 to 1");
        let checked = call("/baton.admin.v1.ClusterService/Check", json!({})).await.json();
        assert_eq!(checked["customers"], CUSTOMERS, "{checked}");
        for other in [1, 2] {
            let diagnostics = call("/baton.admin.v1.ClusterService/GetDiagnostics", json!({"node": other})).await;
            assert!(diagnostics.body.contains(&format!("node-{other}")), "{diagnostics:?}");
            assert!(!diagnostics.body.contains(&format!("node-{}", 3 - other)), "{diagnostics:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_backup_stream_fails_when_its_source_dies() {
    let mut shop = IngressFixture::start(2, "").await;
    let operator = TestCaller::new(shop.cluster.node(1).endpoint());
    operator.until_settled().await;
    // 17 MB that hardly compress, which is more than the flow control windows of both hops hold.
    let mut random = SimRng::new(1);
    let mut noise =
        || -> String { (0..3_000).map(|_| format!("{:08x}", random.below(1 << 32))).collect::<Vec<_>>().concat() };
    let is_in_shard =
        |id: &String| Slot::for_customer(WorkspaceId(0), &CustomerId::new(id).unwrap()).initial_shard(2).0 == 0;
    let customers = (0..).map(|number| format!("c{number}")).filter(is_in_shard).take(700);
    let events = customers.map(|customer| track(&customer, "large", "Large", &json!({"text": noise()})));
    operator.client().ingest(events.collect()).await;

    let status: serde_json::Value = operator.run("cluster status -o json").await.parse().unwrap();
    let leader = if status["shards"][0]["leader"] == 1 { 1 } else { 2 };
    let forwarder = TestCaller::new(shop.cluster.node(3 - leader).endpoint());
    let request = ReadPartRequest { shard: Some(0), ..Default::default() };
    let mut pieces = BackupServiceClient::new(forwarder.channel().await).read_part(request).await.unwrap().into_inner();
    assert!(pieces.message().await.unwrap().unwrap().as_of.is_some());
    assert!(!pieces.message().await.unwrap().unwrap().rows.is_empty());
    shop.cluster.node_mut(leader).kill().await.unwrap();
    while let Ok(piece) = pieces.message().await {
        assert!(piece.is_some(), "the stream ended as if it were complete");
    }
}
