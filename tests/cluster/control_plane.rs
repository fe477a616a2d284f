//! What an operator must be able to do whenever a majority of the nodes is healthy.

use std::sync::atomic::{AtomicUsize, Ordering};

use baton_local_cluster::LocalNode;
use tests::caller::TestCaller;
use tests::waiting::eventually;

/// Makes each publish a change.
static VERSION: AtomicUsize = AtomicUsize::new(0);

/// Publishes, turns a kill switch on and off, suppresses an address and takes a backup, through one healthy node. The
/// load is not affected.
pub(crate) async fn works_at(node: &LocalNode) {
    let directory = tempfile::tempdir().unwrap();
    let journey = directory.path().join("canary.yaml");
    let backup = directory.path().join("backup");
    let event = format!("Canary {}", VERSION.fetch_add(1, Ordering::Relaxed));
    let text = format!(
        "kind: Journey\nid: canary\ncategory: transactional\nentry: {{event: {event}}}\nsteps:\n  - {{id: done, exit: done}}\n"
    );
    std::fs::write(&journey, text).unwrap();
    let operator = TestCaller::new(node.endpoint());
    for command in [
        &format!("apply -f {} --edited {}", journey.display(), u64::MAX),
        "cluster kill-switch --journey canary --reason check --for 1m",
        "cluster kill-switch --journey canary --off",
        "suppression add canary@example.org --reason check",
        &format!("backup {}", backup.display()),
    ] {
        let tried =
            async || operator.try_run(command).await.inspect_err(|output| println!("  {command}: {output}")).ok();
        eventually(&format!("`{command}` at node {}", node.number()), tried).await;
    }
}
