//! The recipient's pages in Chromium, with the documents of their guide. `recipient_pages/walk.mjs` uses them at phone
//! width.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use serde_json::json;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::page;

use crate::console::run_script;
use crate::{Skipped, libraries};

const WELCOME: &str = "
kind: Journey
id: welcome
category: marketing
topic: weekly
purpose: marketing
entry: {event: Consent Changed}
steps: [{id: send, message: {channel: email, template: welcome, ask: {question: effort, scale: [1, 2]}}}]
---
{kind: Template, id: welcome, subject: Welcome, text: '{{ unsubscribe_url }} {{ message.answers[0].url }}'}
";

pub(crate) async fn each_page_is_used() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    libraries::for_browser(directory.path()).await?;
    let mut config = LocalClusterConfig::temporary(baton(), 1);
    let settings = format!(
        "telemetry.json = true\npublic = {{listen = '127.0.0.1:0', url = 'https://news.shop.example'}}\n\
         delivery.providers.file = {{type = 'file', path = '{}/messages.jsonl'}}\ndelivery.channels.email.providers = ['file']",
        directory.path().display()
    );
    config.shard_count = 1;
    config.every_node.settings = settings.parse().unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    let guide = page::read("docs/guides/recipient-pages.md");
    let documents = page::blocks(&guide).into_iter().filter(|(language, _)| *language == "yaml").map(|(_, text)| text);
    operator.apply(&documents.chain([WELCOME]).collect::<Vec<_>>().join("\n---\n")).await;
    let origin = format!("http://{}", public_address(cluster.node(1).log()));
    let fixture = json!({"baton": baton(), "endpoint": operator.endpoint, "origin": origin});
    Ok(run_script(directory.path(), include_str!("recipient_pages/walk.mjs"), &fixture).await)
}
