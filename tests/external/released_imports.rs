//! An import that the release in `BATON_RELEASED` has made is recognised when it is repeated.

use serde_json::Value;
use tests::caller::TestCaller;
use tokio::process::Command;

use crate::Skipped;
use crate::harness::NodeProcess;
use crate::released_binary::released_binary;

/// The release reads all of these cells as text. Two rows are identical.
const ORDERS: &str = "customer,total,gift,due,zip
ada,12.5,true,2026-04-01,'01234
ada,12.5,true,2026-04-01,'01234
ben,7,false,2026-04-02,53111
";

pub(crate) async fn their_events_are_duplicates() -> Result<String, Skipped> {
    let released = released_binary()?;
    let node = NodeProcess::start().await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    caller.apply("{kind: Channel, id: bell, type: inbox}").await;
    let file = node.sink().with_file_name("orders.csv");
    std::fs::write(&file, ORDERS).unwrap();
    let columns = ["total", "gift", "due", "zip"].map(|name| format!("--map properties.{name}={name}")).join(" ");
    let import =
        format!("event import {} --set name=Order --map customer_id=customer {columns} -o json", file.display());

    let first = Command::new(released).args(import.split(' ')).env("BATON_ENDPOINT", node.endpoint()).output().await;
    let first: Value = serde_json::from_slice(&first.unwrap().stdout).unwrap();
    let again: Value = serde_json::from_str(&caller.run(&import).await).unwrap();
    assert!(first["accepted"] == 3 && again["duplicates"] == 3, "{first} and then {again}");
    Ok("3 duplicates".to_owned())
}
