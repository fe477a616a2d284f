//! Tests that the archive from `baton cluster diagnose` is useful and safe to share.

use std::process::Command;

use serde_json::{Value, json};

use crate::harness::{NodeProcess, accepted, identify, track};

/// Values that must not appear in the archive.
const CUSTOMER: &str = "ada@example.com";
const PASSWORD: &str = "correct horse battery staple";
const HOOK: &str = "https://hooks.example/services/T0/B0/secret-path";

#[tokio::test]
async fn diagnostics_archive_has_no_personal_data_or_secrets() {
    let node = NodeProcess::start_with(&format!(
        "
[delivery.providers.relay]
type = \"smtp\"
host = \"127.0.0.1\"
port = 1
security = \"plaintext\"
user = \"shop@shop.example\"
password = \"{PASSWORD}\"
from = \"Shop <hello@shop.example>\"
[delivery.providers.hook]
type = \"webhook\"
url = \"{HOOK}\"
secret = \"whsec_YmF0b24gdGVzdHMsIG5vdCBhIHNlY3JldCBhdCBhbGw=\"
"
    ))
    .await;
    let events = [
        identify(CUSTOMER, "one", &json!({"email": CUSTOMER})),
        track(CUSTOMER, "two", "Ticket Closed", &json!({"ticket_id": 5})),
    ];
    accepted(node.connection(), events.into()).await;
    let token =
        parse_json(&node.command(&["cluster", "token"]).await.stdout)["join_token"].as_str().unwrap().to_owned();
    node.command(&["cluster", "kill-switch", "--everything", "--for", "1h", "--reason", "bo asked", "--by", "zoe-ops"])
        .await;
    let health = String::from_utf8(node.command(&["cluster", "health"]).await.stdout).unwrap();
    assert!(health.contains(CUSTOMER), "the cluster itself names the customer: {health}");

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("for-support.tar.gz");
    let packed = node.command(&["cluster", "diagnose", "--out", path.to_str().unwrap()]).await;
    assert!(packed.status.success(), "{}", String::from_utf8_lossy(&packed.stderr));
    let rerun = node.command(&["cluster", "diagnose", "--out", path.to_str().unwrap()]).await;
    assert!(!rerun.status.success(), "a file that is there stays");
    let unpacked = Command::new("tar").arg("-xzf").arg(&path).current_dir(directory.path()).status().unwrap();
    assert!(unpacked.success());
    let read = |name: &str| std::fs::read_to_string(directory.path().join("baton-diagnose").join(name)).unwrap();
    let names = ["README.txt", "cluster.json", "settings.json", "operations.json"].map(str::to_owned);
    let of_node =
        ["log.jsonl", "metrics.txt", "configuration.json", "machine.json"].map(|name| format!("node-1/{name}"));
    for name in names.into_iter().chain(of_node) {
        let text = read(&name);
        assert!(!text.is_empty() || name == "operations.json", "{name} is empty");
        for secret in [CUSTOMER, PASSWORD, "secret-path", "whsec_", "shop.example", "bo asked", "zoe-ops", &token] {
            assert!(!text.contains(secret), "{name} has {secret}: {text}");
        }
    }
    assert!(read("node-1/log.jsonl").contains("the node is listening"));
    assert!(read("node-1/metrics.txt").contains("baton_events_total{result=\"accepted\"} 2"));
    let settings = parse_json(read("node-1/configuration.json").as_bytes());
    assert_eq!(settings["delivery"]["providers"]["hook"]["url"], "https://hooks.example/…");
    assert_eq!(parse_json(read("cluster.json").as_bytes())["nodes"][0]["ready"], true);
}

fn parse_json(text: &[u8]) -> Value {
    serde_json::from_slice(text).unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(text)))
}
