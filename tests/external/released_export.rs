//! An export that the command of the release in `BATON_RELEASED` began continues, and repeats no row.

use serde_json::Value;
use tests::caller::TestCaller;

use crate::harness::NodeProcess;
use crate::released_binary::released_binary;
use crate::{Skipped, shell};

pub(crate) async fn it_continues() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let released = released_binary()?;
    let node = NodeProcess::start().await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let export = format!("export {}/export -o json", directory.path().display());
    caller.run("event send ada Seen").await;
    shell::run(directory.path(), &format!("'{}' {export} --endpoint {}", released.display(), node.endpoint())).await;
    caller.run("event send ben Seen").await;
    let result: Value = caller.run(&export).await.parse().unwrap();
    assert_eq!([&result["rows"]["events"], &result["rows"]["profiles"]], [1, 1]);
    Ok("one new event and one new profile".to_owned())
}
