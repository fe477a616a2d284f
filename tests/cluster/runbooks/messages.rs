//! The runbooks about messages.

use baton_providers::sink::SmtpSink;
use tests::waiting::eventually;

use super::shell::OperatorShell;
use crate::fixture::lock_cluster_tests;

const MESSAGES: &str = "docs/operations/messages.md";
const TROUBLESHOOTING: &str = "docs/operations/troubleshooting.md";

#[tokio::test(flavor = "multi_thread")]
async fn messages_are_held_retried_and_resent_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    shell.set_up();
    publish(&shell);

    for number in 0..20 {
        order(&shell, &format!("customer-{number}"), 1);
    }
    shell.until(shell.runbook(TROUBLESHOOTING, "A provider fails").command("health"), "provider relay: ").await;
    let relay = shell.start_relay().await;
    received(&relay, 20).await;

    // The template divides by the number of parts.
    for customer in ["ada", "bob"] {
        order(&shell, customer, 0);
        shell.until(&format!("baton message list --customer {customer}"), "render_error").await;
        shell.run(&format!("baton event send {customer} --trait parts=2"));
    }
    let failed = newest_message(&shell, "ada");
    let mut runbook = shell.runbook(MESSAGES, "Find out why a message did not arrive");
    assert!(runbook.run("message list").contains(&failed));
    assert!(runbook.fill(" ID", &format!(" {failed}")).run("explain").contains("receipt"));

    let mut runbook = shell.runbook(MESSAGES, "Retry failed messages");
    runbook.fill(" ID", &format!(" {failed}"));
    runbook.fill("--state failed", "--state render_error").run_blocks();
    received(&relay, 22).await;

    let mut runbook = shell.runbook(MESSAGES, "Support tasks");
    runbook.fill("CUSTOMER", "ada");
    shell.until("baton message list --customer ada", "accepted").await;
    runbook.fill("MESSAGE", &newest_message(&shell, "ada")).run("resend");
    received(&relay, 23).await;

    let switch = shell.runbook(MESSAGES, "Pause sending with a kill switch");
    switch.run("wrong price");
    shell.run("sleep 2; baton event send ada 'Cart Abandoned'");
    order(&shell, "cem", 1);
    received(&relay, 24).await;
    assert!(!shell.run("baton message list --journey cart-recovery").contains("accepted"));
    switch.run("--off");
    received(&relay, 25).await;
    assert!(switch.run("audit").contains("wrong price"));

    runbook.fill("JOURNEY", "cart-recovery").run("journey end");
    runbook.run("customer pause");
    let timeline = runbook.fill("customer timeline", "customer timeline ada").run("timeline");
    assert!(["it never came", "she called", "on holiday"].iter().all(|reason| timeline.contains(reason)), "{timeline}");

    shell.runbook(TROUBLESHOOTING, "Collect diagnostics for support").run("diagnose");
    assert!(shell.run("tar -tzf baton-diagnose.tar.gz").contains("metrics"));
}

pub(super) fn publish(shell: &OperatorShell) {
    std::fs::write(shell.path("shop.yaml"), include_str!("shop.yaml")).unwrap();
    shell.run("baton apply -f shop.yaml");
}

pub(super) fn order(shell: &OperatorShell, customer: &str, parts: u8) {
    let traits = format!("--trait email={customer}@example.com --trait parts={parts}");
    shell.run(&format!("baton event send {customer} 'Order Completed' --property total=40 {traits}"));
}

pub(super) async fn received(relay: &SmtpSink, count: usize) {
    eventually(&format!("{count} mails arrive"), async || (relay.receipts().sends() >= count).then_some(())).await;
    assert_eq!(relay.receipts().sends(), count);
}

fn newest_message(shell: &OperatorShell, customer: &str) -> String {
    let list = shell.json(&format!("baton message list --customer {customer}"));
    list["messages"][0]["id"].as_str().unwrap().to_owned()
}
