//! In CI, a test that does not run is never reported as passed.

use std::path::Path;

use crate::Skipped;
use crate::shell::try_run;

pub(crate) async fn it_fails_in_ci() -> Result<String, Skipped> {
    let program = std::env::current_exe().unwrap();
    let run = async |variables: &str, filter: &str| {
        try_run(Path::new("."), &format!("env -i {variables} '{}' {filter}", program.display())).await
    };
    let local = run("", "a_release_assigns").await.unwrap();
    assert!(local.contains("0 passed; 0 failed; 1 ignored") && local.contains("BATON_RELEASED"), "{local}");
    let in_ci = run("CI=true", "a_release_assigns").await.unwrap_err();
    assert!(in_ci.contains("0 passed; 1 failed") && in_ci.contains("BATON_RELEASED"), "{in_ci}");
    let without_data = run("CI=true", "of_its_file").await.unwrap();
    assert!(without_data.contains("0 passed; 0 failed; 5 ignored"), "{without_data}");
    Ok("it is ignored elsewhere".to_owned())
}
