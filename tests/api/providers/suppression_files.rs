//! The suppression list comes from files, goes to files, and is part of backups.

use std::fmt::Write;

use serde_json::json;

use super::account::FakeAccount;
use super::fixture::{ProviderFixture, state_and_reason};
use super::suppression::entries;

/// As a spreadsheet saves it: a byte order mark, semicolons and CRLF.
const EXPORT: &str = "\u{feff}Email Address;Cause;Time;Reason\r\n\
    Ada@Example.org;Hard Bounce;2024-03-01 10:00:00;=1+1\r\n\
    not an address;;;\r\n\
    ben@example.org;unsubscribed;;\r\n\
    +49 151 12345678;stop;;\r\n";

const IMPORTED: [&str; 4] = [
    "+4915112345678 stop everything",
    "+4915112345678 stop everything",
    "ada@example.org bounce everything",
    "ben@example.org unsubscribe marketing",
];

#[tokio::test(flavor = "multi_thread")]
async fn another_providers_list_is_imported_and_exported() {
    let accounts = [FakeAccount::start("resend").await];
    let directory = tempfile::tempdir().unwrap();
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let file = |name: &str| directory.path().join(name).display().to_string();
    std::fs::write(file("theirs.csv"), EXPORT).unwrap();
    let import = async || {
        fixture
            .operator
            .try_run(&format!("suppression import {} --timezone UTC", file("theirs.csv")))
            .await
            .unwrap_err()
    };
    let output = import().await;
    assert!(output.starts_with("3 accepted (3 new), 1 rejected\nline 3: "), "{output}");
    assert_eq!(entries(&fixture.operator).await, IMPORTED);
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "failed suppression_list");

    fixture.operator.run(&format!("suppression export {}", file("ours.csv"))).await;
    let exported = std::fs::read_to_string(file("ours.csv")).unwrap();
    assert!(exported.contains(",2024-03-01T10:00:00Z,") && exported.contains(",'=1+1"), "{exported}");
    let other = ProviderFixture::start(1, &accounts, "").await;
    other.operator.run(&format!("suppression import {}", file("ours.csv"))).await;
    assert_eq!(entries(&other.operator).await, IMPORTED);

    fixture.operator.run("suppression lift ben@example.org --reason mistake").await;
    assert!(import().await.starts_with("3 accepted (0 new)"), "the same file does not undo a lift");
    let audit = fixture.operator.run("cluster audit").await;
    assert!(["theirs.csv", "export", "mistake"].iter().all(|word| audit.contains(word)), "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_many_pages_survives_a_crash_and_a_restore() {
    const ENTRIES: usize = 2_500;
    let accounts = [FakeAccount::start("resend").await];
    let directory = tempfile::tempdir().unwrap();
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    let file = |name: &str| directory.path().join(name).display().to_string();
    let mut rows = "email\n".to_owned();
    (0..ENTRIES).for_each(|number| writeln!(rows, "reader{number}@example.org").unwrap());
    std::fs::write(file("list.csv"), rows).unwrap();
    fixture.operator.run(&format!("suppression import {}", file("list.csv"))).await;
    fixture.crash().await;
    fixture.operator.run(&format!("backup {}", file("backup"))).await;

    let mut config = baton_local_cluster::LocalClusterConfig::new(crate::harness::baton(), 1);
    config.shard_count = 3;
    let restored = baton_local_cluster::LocalCluster::start(config).await.unwrap();
    let operator = tests::caller::TestCaller::new(restored.node(1).endpoint());
    operator.run("suppression add early@example.org").await;
    operator.restore(&file("backup")).await;
    let output = operator.run(&format!("suppression export {}", file("all.csv"))).await;
    assert!(output.starts_with(&format!("{} entries written to ", ENTRIES + 1)), "{output}");
    for address in ["early@example.org", "reader7@example.org"] {
        assert!(operator.run(&format!("suppression list {address}")).await.contains("manual"), "{address}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_guesses_no_time_and_leaves_out_no_column() {
    let fixture = ProviderFixture::start(1, &[], "").await;
    let file = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
    let import = async |rows: &str| {
        std::fs::write(&file, rows).unwrap();
        fixture.operator.try_run(&format!("suppression import {}", file.path().display())).await
    };
    assert!(import("email,time\na@example.org,2024-01-01 10:00:00\n").await.unwrap_err().contains("--timezone"));
    assert!(import("email,phone\na@example.org,+4915112345678\n").await.unwrap_err().contains("once per column"));
    for day in ["01", "02"] {
        import(&format!("id,email,time\n77,a@example.org,2024-01-{day}T10:00:00Z\n")).await.unwrap();
    }
    let listed = fixture.operator.run("suppression list -o json").await;
    assert!(listed.contains("2024-01-02T10:00:00Z"), "the id of a contact is not that of a statement: {listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_the_same_nor_a_changed_file_undoes_a_lift() {
    let accounts = [FakeAccount::start("resend").await];
    let directory = tempfile::tempdir().unwrap();
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let file = directory.path().join("daily.csv");
    for (other, is_listed) in [("ben", true), ("ben", false), ("cat", false)] {
        std::fs::write(&file, format!("email\nada@example.org\n{other}@example.org\n")).unwrap();
        fixture.operator.run(&format!("suppression import {}", file.display())).await;
        assert_eq!(fixture.operator.run("suppression list").await.contains("ada@example.org"), is_listed, "{other}");
        fixture.operator.try_run("suppression lift ada@example.org --reason asked").await.ok();
    }
}
