//! Every reading method, MCP tool and listing of the CLI succeeds.

use std::process::Stdio;

use baton_ctl::Verb;
use baton_wire::pb::admin::v1::WatchClusterRequest;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::feed_service_client::FeedServiceClient;
use clap::Subcommand as _;
use serde_json::{Value, json};
use tests::binary::baton;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use crate::company::{Company, files, items, text};
use crate::departments::{platform, shop};

const DRAFT: &str = "{kind: Segment, id: subscribers, rule: {did: {event: Order Completed}}}";

const LISTINGS: &[&str] = &[
    "approval list",
    "backup list BACKUPS",
    "backup verify BACKUPS",
    "broadcast list",
    "broadcast report march",
    "catalog list teas",
    "cluster audit",
    "cluster check",
    "cluster health --wait=1m",
    "cluster jobs",
    "cluster operations",
    "cluster plan",
    "cluster settings",
    "cluster status",
    "cluster token",
    "code list",
    "context list",
    "conversation list --state closed",
    "conversation show angry",
    "customer explain ada --journey cart-reminder",
    "customer find cleo@new.example",
    "customer get ben",
    "customer list --status subscribed --segment subscribers",
    "customer merge --subscribers --dry-run",
    "customer timeline ben",
    "erasure list",
    "erasure show erased",
    "event names",
    "fan-out list",
    "feed list",
    "get journey receipt",
    "image list",
    "insights --days 100",
    "journey audience cart-reminder email",
    "journey conflicts",
    "journey stats",
    "journey stats cart-reminder",
    "key list",
    "list",
    "measure",
    "message list",
    "message opt-out +4915112345605",
    "message show angry REPLY",
    "model classify tone lovely",
    "model list",
    "model show tone",
    "proposal list",
    "proposal show 1",
    "segment history subscribers",
    "segment list",
    "segment members subscribers",
    "source list",
    "source show carrier",
    "suppression list",
    "sync list",
    "sync preview retarget",
    "sync refused retarget",
    "trial",
];

/// Calls the methods that no listing calls, and those that take an id with every id that the company has.
pub(crate) async fn call_every_method_and_tool(company: &Company) {
    for (method, request) in [
        ("ClusterService/GetDiagnostics", json!({})),
        ("ClusterService/GetHealth", json!({})),
        ("CustomerService/Search", json!({"text": "example"})),
        ("DefinitionService/ListEdits", json!({})),
        ("DefinitionService/PreviewTemplate", json!({"customer_id": "ben", "template": "news"})),
        ("DraftService/Get", json!({"name": "Broadcast/april"})),
        ("InboxService/List", json!({"inbox_key": shop::inbox_key(company).await})),
        ("JourneyService/GetStats", json!({})),
        ("MessageService/Find", json!({"provider": "gateway", "provider_ids": ["1"]})),
        ("ModelService/CountEngagement", json!({})),
        ("ModelService/CountSignals", json!({"id": "lapsing"})),
        ("ModelService/Recommend", json!({"id": "also-bought", "customer_id": "ben"})),
        ("ModelService/SampleBaskets", json!({"id": "also-bought"})),
        ("SourceService/Try", json!({"source": "carrier", "body": "e30="})),
        ("SuppressionService/Export", json!({"by": "mara"})),
    ] {
        company.call(method, request).await;
    }
    for document in items(&company.call("DefinitionService/List", json!({})).await["definitions"]) {
        company.call("DefinitionService/Get", json!({"kind": document["kind"], "id": document["id"]})).await;
    }
    for customer in shop::customers().chain(["ben-at-work"]).filter(|id| !company.ledger.erased.contains(id)) {
        for method in ["CustomerService/Export", "JourneyService/Simulate"] {
            company.call(method, json!({"customer_id": customer})).await;
        }
    }
    for fan_out in items(&company.call("FanOutService/List", json!({})).await["fan_outs"]) {
        company.call("FanOutService/Get", json!({"id": fan_out["id"]})).await;
    }
    for message in items(&company.call("MessageService/List", json!({"customer_id": "ada"})).await["messages"]) {
        let id = json!({"customer_id": "ada", "message_id": message["id"]});
        assert_eq!(company.call("MessageService/Get", id).await["state"], message["state"]);
    }
    let follow = pb::ReadFeedRequest { consumer: "warehouse".to_owned(), ..Default::default() };
    let mut batches = FeedServiceClient::new(company.channel.clone()).follow(follow).await.unwrap().into_inner();
    assert!(batches.message().await.unwrap().is_some());
    let mut cluster = ClusterServiceClient::new(company.channel.clone());
    let mut updates = cluster.watch_cluster(WatchClusterRequest {}).await.unwrap().into_inner();
    assert_eq!(updates.message().await.unwrap().unwrap().nodes.len(), company.cluster.nodes().len());
    call_every_tool(company).await;
}

async fn call_every_tool(company: &Company) {
    let mut command = tokio::process::Command::new(baton());
    command.args(["mcp", "--endpoint", &company.cli.endpoint]).env("USER", "assistant");
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut input = server.stdin.take().unwrap();
    let mut output = BufReader::new(server.stdout.take().unwrap()).lines();
    let mut id = 0;
    let mut request = async |method: &str, params: Value| {
        id += 1;
        let request = json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params});
        input.write_all(format!("{request}\n").as_bytes()).await.unwrap();
        let mut response: Value = output.next_line().await.unwrap().unwrap().parse().unwrap();
        assert!(response["error"].is_null() && response["result"]["isError"] != true, "{request}: {response}");
        response["result"].take()
    };
    let client = json!({"name": "company", "version": "1"});
    request("initialize", json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client})).await;
    for tool in request("tools/list", json!({})).await["tools"].as_array().unwrap() {
        let arguments = match text(&tool["name"]) {
            "explain" => json!({"customer_id": "ben", "journey": "cart-reminder"}),
            "get_document" => json!({"kind": "Journey", "id": "receipt"}),
            "get_proposal" => json!({"number": 1}),
            "insights" => json!({"days": 100}),
            "preview" | "validate" => json!({"files": files(DRAFT)}),
            "propose" => json!({"files": files(DRAFT), "title": "Write to buyers", "reason": "They read more"}),
            "segment_history" => json!({"segment": "subscribers"}),
            "simulate" => json!({"customer_id": "ada"}),
            _ => json!({}),
        };
        request("tools/call", json!({"name": tool["name"], "arguments": arguments})).await;
    }
}

pub(crate) async fn run_every_listing(company: &Company) {
    for group in Verb::augment_subcommands(clap::Command::new("baton")).get_subcommands() {
        for verb in ["list", "show"].into_iter().filter(|verb| group.find_subcommand(verb).is_some()) {
            let command = format!("{} {verb}", group.get_name());
            assert!(LISTINGS.iter().any(|listing| listing.starts_with(&command)), "add `{command}` to LISTINGS");
        }
    }
    let reply = company.providers.last("baton:reply", "angry").id;
    for listing in LISTINGS {
        platform::admin(company)
            .run(&listing.replace("BACKUPS", &company.file("backups")).replace("REPLY", &reply))
            .await;
    }
}
