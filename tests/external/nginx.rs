//! The nginx configuration of `docs/operations/deployment.md`, in front of a node with default security.

use std::fs;

use baton_client::Answer;
use baton_local_cluster::{LocalCluster, LocalClusterConfig, ReservedPort};
use baton_wire::pb::v1::IngestRequest;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::identify;
use tests::page;
use tests::waiting::eventually;
use tokio::process::Command;

use crate::Skipped;
use crate::shell::{require, run};

pub(crate) async fn it_passes_batches_and_logins() -> Result<String, Skipped> {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    require(directory, "nginx -v").await?;
    let ports = [(); 4].map(|()| ReservedPort::reserve().unwrap());
    let [public, news, console, api] = ports.each_ref().map(ReservedPort::address);
    let mut config = LocalClusterConfig { secured: true, shard_count: 1, ..LocalClusterConfig::temporary(baton(), 1) };
    config.every_node.settings = format!("public.listen = '{public}'").parse().unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let admin = TestCaller::admin(&cluster, 1);

    let manual = page::read("docs/operations/deployment.md");
    let (_, block) = page::blocks(page::section(&manual, "Put nginx in front"))[0];
    let mut block = block.replace("/etc/nginx/", &format!("{}/", directory.display()));
    for (port, address) in [(7400, cluster.node(1).grpc()), (7402, cluster.node(1).http()), (7403, public)] {
        for node in [1, 2] {
            block = block.replace(&format!("node-{node}.example.internal:{port}"), &address.to_string());
        }
    }
    // Ports stand in for the names of the servers.
    for address in [news, console, api] {
        block = block.replacen("listen 443", &format!("listen {address}"), 1);
    }
    let main = "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}";
    let temporary_files = "access_log off; client_body_temp_path bodies; proxy_temp_path responses;";
    fs::write(directory.join("nginx.conf"), format!("{main}\nhttp {{\n{temporary_files}\n{block}}}")).unwrap();
    fs::copy(cluster.ca_certificate().unwrap(), directory.join("ca.pem")).unwrap();
    let baton = baton().display();
    run(directory, &format!("{baton} cert ca; {baton} cert node shop 127.0.0.1; mv certs/shop.* .")).await;
    let mut nginx = Command::new("nginx");
    let _nginx = nginx.arg("-p").arg(directory).args(["-c", "nginx.conf"]).kill_on_drop(true).spawn().unwrap();

    let ca_certificate = Some(directory.join("certs/ca.pem"));
    let proxied = TestCaller { endpoint: format!("https://{api}"), ca_certificate, key: admin.key.clone() };
    eventually("nginx listens", async || proxied.try_run("list").await.ok()).await;
    // The client would send its batch straight to the node, so this one is a plain call.
    let traits = json!({"notes": "x".repeat(3_000)});
    let events = Vec::from_iter((0..1_000).map(|number| identify(&format!("c{number}"), "large", &traits)));
    let request = IngestRequest { events: events.clone(), ..Default::default() };
    let mut service = EventServiceClient::new(proxied.channel().await);
    assert_eq!(service.ingest(request).await.unwrap().into_inner().results.len(), 1_000);
    let answers = proxied.client().ingest(events).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
    assert_eq!(proxied.post("/baton.v1.CustomerService/Get", r#"{"customer_id": "c7"}"#).await.status, 200);

    let batch = json!({"batch": vec![json!({"type": "identify", "userId": "ada", "traits": traits}); 160]});
    fs::write(directory.join("batch.json"), batch.to_string()).unwrap();
    fs::write(directory.join("email"), "x".repeat(20 << 20)).unwrap();
    let upload = async |path: &str, file: &str| {
        let body = format!("@{}", directory.join(file).display());
        proxied.curl(&format!("https://{news}{path}"), &["--data-binary", &body]).await
    };
    assert_eq!(upload("/v1/batch", "batch.json").await.status, 200);
    assert_ne!(upload("/providers/relay", "email").await.status, 413);

    let browser = TestCaller { key: None, ..proxied.clone() };
    let customer = format!("https://{console}/console/customer?id=ada");
    assert_eq!(browser.curl(&customer, &[]).await.status, 401);
    let link = admin.run(&format!("console --url https://{console}")).await;
    let (login, form) = link.split_once('?').unwrap();
    let reply = browser.curl(login, &["--data", form]).await;
    let cookie = reply.header("set-cookie").unwrap();
    assert!(cookie.ends_with("; Secure"), "{cookie}");
    assert_eq!(browser.curl(&customer, &["--cookie", cookie.split(';').next().unwrap()]).await.status, 200);
    Ok("a batch of 3 MB and a login passed".to_owned())
}
