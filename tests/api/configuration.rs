//! Tests that the documented configurations are valid, and how a node applies its settings.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use baton_wire::pb::admin::v1::GetSettingsRequest;
use serde_json::Value;
use tests::caller::TestCaller;
use tests::page;

use crate::harness::{NodeProcess, baton, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn changing_a_setting_fixed_at_bootstrap_is_reported() {
    let mut node = NodeProcess::start().await;
    node.stop().await;
    let file = node.sink().with_file_name("node.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("shard_count = 4\n", "shard_count = 4\nrecords_days = 30\n")).unwrap();
    node.start_again().await;

    let settings = node.command(&["cluster", "settings"]).await;
    let settings: Value = serde_json::from_slice(&settings.stdout).unwrap();
    let days_ms = |days: i64| (days * 24 * 3_600_000).to_string();
    assert_eq!(settings["records_retention_ms"].to_string().trim_matches('"'), days_ms(90), "{settings}");

    let log = std::fs::read_to_string(node.sink().with_file_name("node.log")).unwrap();
    let lines = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let logged: Vec<Value> = lines.filter(|line| line["setting"].is_string()).collect();
    assert_eq!(logged.len(), 1, "{logged:?}");
    let of = |field: &str| logged[0][field].as_str().unwrap().to_owned();
    assert_eq!(
        [of("level"), of("setting"), of("configured"), of("cluster")],
        ["WARN", "cluster.records_days", "30", "90"]
    );
}

#[test]
fn three_node_configs_are_valid_with_and_without_join_credentials() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster/config/three-nodes");
    let way_in =
        [("BATON__CLUSTER__ID", "00112233445566778899aabbccddeeff"), ("BATON__CLUSTER__JOIN_TOKEN", "a-token")];
    let (_certificate_directory, tls) = certificates();
    for number in 1..=3 {
        for environment in [&way_in[..], &[]] {
            let mut command = Command::new(baton());
            command.args(["config", "check", "--config"]).arg(directory.join(format!("node-{number}.toml")));
            let ended = command.envs(tls.clone()).envs(environment.iter().copied()).output().unwrap();
            let output = String::from_utf8(ended.stderr).unwrap();
            assert!(ended.status.success() && output.is_empty(), "node {number}: {}: {output}", ended.status);
        }
    }
}

#[test]
fn the_examples_of_the_providers_guide_are_accepted() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("twilio-token"), "a-token").unwrap();
    let text = page::read("docs/guides/providers.md").replace("whsec_…", "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz");
    let mut examples = page::blocks(&text);
    examples.retain(|(language, _)| *language == "toml");
    assert!(!examples.is_empty());
    for (_, example) in examples {
        std::fs::write(directory.path().join("baton.toml"), example).unwrap();
        let mut command = Command::new(baton());
        command.args(["config", "check", "--config", "baton.toml"]).current_dir(&directory);
        let ended = command.output().unwrap();
        assert!(ended.status.success() && ended.stderr.is_empty(), "{example}\n{ended:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_node_serves_as_soon_as_cluster_init_returns() {
    let (directory, tls) = certificates();
    let mut serve = tokio::process::Command::new(baton());
    serve.arg("serve").current_dir(&directory).envs(tls).env("BATON__CLUSTER__SHARD_COUNT", "1");
    for port in ["GRPC", "PEER", "HTTP"] {
        serve.env(format!("BATON__NODE__{port}"), "127.0.0.1:0");
    }
    let mut process = serve.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();
    let socket = directory.path().join("data/admin.sock");
    eventually("the socket exists", async || socket.exists().then_some(())).await;

    let caller = TestCaller::new(format!("unix:{}", socket.display()));
    let printed = caller.run("cluster init --nodes 3").await;
    assert!(!printed.contains("warning"), "{printed}");
    // Neither the connection nor the call is retried.
    let node = caller.client().reach(Duration::ZERO).await.unwrap();
    node.cluster().get_settings(GetSettingsRequest {}).await.unwrap();
    process.kill().await.unwrap();
}

/// Creates certificate files to replace those in the examples, and the environment variables that point to them.
fn certificates() -> (tempfile::TempDir, [(&'static str, std::path::PathBuf); 3]) {
    let directory = tempfile::tempdir().unwrap();
    for words in ["cert ca --dir .", "cert node node *.example.internal --dir ."] {
        assert!(
            Command::new(baton()).args(words.split(' ')).current_dir(&directory).output().unwrap().status.success()
        );
    }
    let files =
        [("BATON__TLS__CERTIFICATE", "node.pem"), ("BATON__TLS__KEY", "node.key"), ("BATON__TLS__CA", "ca.pem")];
    let files = files.map(|(variable, file)| (variable, directory.path().join(file)));
    (directory, files)
}

/// The lines `BATON__…: "value"` of a file that starts containers, with those empty that Compose fills in later.
fn settings_of(file: &str) -> Vec<(String, String)> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster").join(file);
    let text = std::fs::read_to_string(path).unwrap();
    let lines = text.lines().filter_map(|line| line.trim().split_once(": "));
    let value = |value: &str| if value.contains("${") { String::new() } else { serde_json::from_str(value).unwrap() };
    lines.filter(|(key, _)| key.starts_with("BATON__")).map(|(key, text)| (key.to_owned(), value(text))).collect()
}

#[test]
fn container_settings_are_valid() {
    let settings = settings_of("compose/compose.yaml");
    for needed in ["BATON__PUBLIC__LISTEN", "BATON__PUBLIC__URL", "BATON__DELIVERY__CHANNELS__EMAIL__PROVIDERS"] {
        assert!(settings.iter().any(|(key, _)| key == needed), "{needed} is missing");
    }
    let ended = Command::new(baton()).args(["config", "check"]).envs(settings).output().unwrap();
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
}

#[test]
fn dev_node_reads_node_environment_variables() {
    // If the node did start, the missing documents would stop it.
    let mut command = Command::new(baton());
    command.args(["dev", "--file", "missing.yaml", "--http", "127.0.0.1:0"]);
    let ended = command.env("BATON__NODE__GRPC", ":7400").output().unwrap();
    let output = String::from_utf8(ended.stderr).unwrap();
    assert!(
        output.contains("BATON__NODE__GRPC: node.grpc must include a host (found `:7400`): use `0.0.0.0:7400`"),
        "{output}"
    );
}
