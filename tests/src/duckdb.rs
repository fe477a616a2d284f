//! Runs SQL over an export with the real `duckdb`, which is installed on first use.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tokio::process::Command;

use crate::page;

/// The guide that describes the export.
pub const GUIDE: &str = "docs/guides/export.md";

const INSTALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/external/libraries/install");

const PROGRAM: &str = "
import duckdb, json, sys
result = duckdb.execute(sys.argv[1])
names = [column[0] for column in result.description]
print(json.dumps([dict(zip(names, row)) for row in result.fetchall()], default=str))
";

/// Returns the queries of one section of the guide.
pub fn queries(heading: &str) -> Vec<String> {
    let guide = page::read(GUIDE);
    let blocks = page::blocks(page::section(&guide, heading)).into_iter();
    blocks.filter(|(language, _)| *language == "sql").map(|(_, sql)| sql.to_owned()).collect()
}

/// Returns the rows of a query that may use the views of the export in this directory. It runs in its parent.
pub async fn query(export: &Path, sql: &str) -> Vec<Value> {
    let views = fs::read_to_string(export.join("duckdb.sql")).unwrap();
    let environment = output(Command::new(INSTALL).arg("venv")).await;
    let mut python = Command::new(Path::new(environment.trim()).join("bin/python"));
    python.current_dir(export.parent().unwrap());
    serde_json::from_str(&output(python.args(["-c", PROGRAM, &(views + sql)])).await).unwrap()
}

async fn output(command: &mut Command) -> String {
    let output = command.kill_on_drop(true).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
