//! Tests the console in Chromium, on the cluster from `baton demo --keep` and on one with approvals, dead letters and a
//! parked customer. `console/walk.mjs` clicks through both, and audits the pages with axe. `BATON_SCREENSHOTS` names a
//! directory for the manual's screenshots.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use baton_local_cluster::ReservedPort;
use serde_json::json;
use tests::binary::baton;
use tests::console_fixture::{ConsoleFixture, HOSTILE_STRINGS};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::mail_server::EximServer;
use crate::{Skipped, libraries};

/// The timeout for the demo, and for a node to become ready.
const WAIT_MAX: Duration = Duration::from_mins(10);

pub(crate) async fn each_page_is_used() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let (installed, (_demo, output), mut fixture) = tokio::join!(
        libraries::for_browser(directory.path()),
        demo(directory.path()),
        ConsoleFixture::with_spare(1, 1)
    );
    installed?;
    // A node without replicas, for an alarm and a plan.
    fixture.admin.run("cluster pause-balancer --for 1h --reason tests").await;
    fixture.cluster.node_mut(2).start().unwrap();
    fixture.cluster.node_mut(2).wait_until_ready(WAIT_MAX).await.unwrap();
    let mut keys = json!({});
    for role in ["read", "author", "approver", "operator", "privacy", "admin"] {
        keys[role] = fixture.admin.run(&format!("key create {role}s --role {role}")).await.into();
    }
    let admin = &fixture.admin;
    let key = fixture.admin.run("key create proposers --role proposer").await;
    let assistant = json!({"baton": baton(), "endpoint": admin.endpoint, "ca": admin.ca_certificate, "key": key});
    let setup = json!({
        "assistant": assistant,
        "demo": output,
        "troubles": fixture.console(1),
        "keys": keys,
        "odd": HOSTILE_STRINGS,
    });
    Ok(run_script(directory.path(), include_str!("console/walk.mjs"), &setup).await)
}

/// `console/work.mjs` does the tasks of marketers and support agents on a node of its own, with an independent identity
/// provider.
pub(crate) async fn work_gets_done() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 5].map(|()| ReservedPort::reserve().unwrap());
    libraries::for_browser(directory.path()).await?;
    std::fs::write(directory.path().join("shop.mjs"), include_str!("console/shop.mjs")).unwrap();
    let setup = json!({"baton": baton(), "ports": ports.each_ref().map(|port| port.address().port())});
    Ok(run_script(directory.path(), include_str!("console/work.mjs"), &setup).await)
}

/// `console/campaigns.mjs` takes mistakes back, on a node with a real clock and a rate-limited provider.
pub(crate) async fn a_broadcast_is_corrected() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 3].map(|()| ReservedPort::reserve().unwrap());
    libraries::for_browser(directory.path()).await?;
    let setup = json!({"baton": baton(), "ports": ports.each_ref().map(|port| port.address().port())});
    Ok(run_script(directory.path(), include_str!("console/campaigns.mjs"), &setup).await)
}

/// `console/onboarding.mjs` goes from an empty `baton dev` to a newsletter and a sign-up form, with a real mail server.
pub(crate) async fn a_company_starts() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 2].map(|()| ReservedPort::reserve().unwrap());
    libraries::for_browser(directory.path()).await?;
    let server = EximServer::start().await?;
    std::fs::write(directory.path().join("subscribers.xlsx"), include_bytes!("console/subscribers.xlsx")).unwrap();
    let numbers = ports.each_ref().map(|port| port.address().port());
    let setup = json!({"baton": baton(), "ports": numbers, "smtp": server.port, "mail": server.directory.path()});
    Ok(run_script(directory.path(), include_str!("console/onboarding.mjs"), &setup).await)
}

/// `console/conversations.mjs` follows an angry customer from a campaign to a survey, with the manual's documents and a
/// real model.
pub(crate) async fn an_agent_answers() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 5].map(|()| ReservedPort::reserve().unwrap());
    let _server = crate::embeddings::serve(ports[4].address(), "mean").await?;
    libraries::for_browser(directory.path()).await?;
    let guides = ["classifiers", "conversations"].map(|name| tests::page::read(&format!("docs/guides/{name}.md")));
    let setup =
        json!({"baton": baton(), "ports": ports.each_ref().map(|port| port.address().port()), "guides": guides});
    Ok(run_script(directory.path(), include_str!("console/conversations.mjs"), &setup).await)
}

/// `console/sign-on.mjs` tries the manual's paragraph about each identity provider.
pub(crate) async fn each_provider_signs_users_in() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let ports = [(); 4].map(|()| ReservedPort::reserve().unwrap());
    libraries::for_browser(directory.path()).await?;
    let manual = tests::page::read("docs/guides/console.md");
    let setup =
        json!({"baton": baton(), "ports": ports.each_ref().map(|port| port.address().port()), "manual": manual});
    Ok(run_script(directory.path(), include_str!("console/sign-on.mjs"), &setup).await)
}

/// Runs a script beside the installed packages, and returns its output.
pub(crate) async fn run_script(directory: &Path, script: &str, setup: &serde_json::Value) -> String {
    std::fs::write(directory.join("walk.mjs"), script).unwrap();
    std::fs::write(directory.join("browser.mjs"), include_str!("console/browser.mjs")).unwrap();
    let mut command = Command::new("node");
    command
        .arg("walk.mjs")
        .env("STAGE", setup.to_string())
        .current_dir(directory)
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let output = command.spawn().unwrap().wait_with_output().await.unwrap();
    assert!(output.status.success(), "the script failed: see its error above");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Runs the demo, and returns its process and the link that it prints.
async fn demo(directory: &Path) -> (Child, String) {
    let mut demo = Command::new(baton());
    demo.args(["demo", "--keep", "--customers", "120"])
        .env("TMPDIR", directory)
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let mut demo = demo.spawn().unwrap();
    let mut lines = BufReader::new(demo.stderr.as_mut().unwrap()).lines();
    loop {
        let line = timeout(WAIT_MAX, lines.next_line()).await.unwrap().unwrap().expect("the demo prints a link");
        if let Some(link) = line.strip_prefix("Console ") {
            return (demo, link.trim().to_owned());
        }
    }
}
