//! Requesting erasures: from a file, with the right role, and reading the records of them afterwards.

use std::fs;

use serde_json::{Value, json};

use super::{CustomerFixture, MONDAY, THURSDAY, TUESDAY, columns, items, with_default_email};
use crate::harness::start_secured;
use crate::personal_data::assert_no_personal_data;

/// As a spreadsheet saves it: with a byte order mark, semicolons and CRLF. Finn is listed twice, and Ines is unknown.
const REQUESTS: &str = "\u{feff}User;Note\r\nfinn;by phone\r\n hal ;\r\nfinn;again\r\nines;\r\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_erased_only_if_every_row_is_valid_and_can_be_run_again() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest(["finn", "gwen", "hal"].map(with_default_email)).await;
    let file = fixture.file("requests.csv");
    let arguments = format!("--file {file} --column User");
    let counts = |response: Value| json!([response["found"], response["not_found"], response["events"]]);

    fs::write(&file, format!("{REQUESTS}{};too long\r\n", "x".repeat(257))).unwrap();
    let refusal = fixture.refusal(&format!("customer erase {arguments} --reason ticket-1")).await;
    assert!(refusal.contains("has 1 invalid row; nothing was erased") && refusal.contains("line 6: "), "{refusal}");
    fs::write(&file, REQUESTS).unwrap();
    let refusal = fixture.refusal(&format!("customer erase --file {file} --reason ticket-1")).await;
    assert!(refusal.contains("--column"), "{refusal}");
    assert_eq!(counts(fixture.erase(&format!("{arguments} --dry-run")).await), json!([2, 1, 2]));
    assert_eq!(fixture.run("erasure list").await, "no erasures");

    assert_eq!(counts(fixture.erase(&arguments).await), json!([2, 1, 2]));
    for customer in ["finn", "hal", "ines"] {
        fixture.assert_rejects(customer).await;
    }
    assert!(fixture.exists("gwen").await);
    let erasures = fixture.json("erasure list").await;
    assert_eq!(items(&erasures["erasures"]).len(), 3);

    fixture.advance(TUESDAY).await;
    let rerun = fixture.json(&format!("customer erase {arguments} --reason ticket-2")).await;
    assert_eq!(counts(rerun), json!([0, 3, 0]));
    assert_eq!(fixture.json("erasure list").await, erasures, "the records are those of the first run");
}

/// The ids of all erasures, read from the API in pages of one.
async fn ids_by_page(fixture: &CustomerFixture) -> Vec<String> {
    let mut request = json!({"page_size": 1});
    let mut ids = Vec::new();
    loop {
        let page = fixture.operator().post("/baton.v1.CustomerService/ListErasures", &request.to_string()).await.json();
        assert!(page["code"].is_null() && items(&page["erasures"]).len() <= 1, "{page}");
        ids.extend(items(&page["erasures"]).iter().map(|erasure| erasure["id"].to_string()));
        if page["next_page_token"].is_null() {
            return ids;
        }
        request["page_token"] = page["next_page_token"].clone();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn erasures_are_listed_shown_and_exported_without_naming_the_customer() {
    let fixture = CustomerFixture::start().await;
    fixture.run("customer erase ines --reason ticket-1 --by eve").await;
    fixture.ingest(["finn", "gwen", "hal"].map(with_default_email)).await;
    fixture.advance(TUESDAY).await;
    fixture.run("customer erase finn --reason ticket-2 --by eve").await;
    fixture.advance(THURSDAY).await;
    fixture.run("customer erase hal --reason ticket-3 --by bo --suppress").await;
    fixture.run("customer allow finn --by bo").await;

    let listed = fixture.json("erasure list").await["erasures"].take();
    assert_eq!(
        columns(&listed, &["erase_time", "by", "reason", "suppress_time", "allow_time", "allowed_by"]),
        json!([
            [THURSDAY, "bo", "ticket-3", THURSDAY, null, null],
            [TUESDAY, "eve", "ticket-2", null, THURSDAY, "bo"],
            [MONDAY, "eve", "ticket-1", null, null, null]
        ])
    );
    let newest = fixture.json("erasure list --limit 1").await;
    assert_eq!(newest, json!({"erasures": [listed[0]], "truncated": true}));
    assert_eq!(fixture.json("erasure show finn").await, listed[1]);
    assert_eq!(fixture.lookup("erasure show gwen").await, None);
    let mut ids: Vec<_> = items(&listed).iter().map(|erasure| erasure["id"].to_string()).collect();
    ids.sort();
    assert_eq!(ids_by_page(&fixture).await, ids);

    let file = fixture.file("erasures.jsonl");
    assert_eq!(fixture.json(&format!("erasure export {file}")).await["erasures"], 3);
    let exported = fs::read_to_string(file).unwrap();
    let lines: Vec<Value> = exported.lines().map(|line| line.parse().unwrap()).collect();
    assert!(lines.len() == 3 && items(&listed).iter().all(|erasure| lines.contains(erasure)), "{exported}");
    for output in [exported, fixture.run("erasure list").await] {
        assert!(output.contains("ticket-2"), "{output}");
        assert_no_personal_data(&output, &["finn", "ines", "example.org"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_roles_privacy_and_admin_may_erase() {
    let (cluster, admin) = start_secured("").await;
    let staff = admin.with_key("create staff --role ingest,author,approver,operator").await;
    let privacy = admin.with_key("create dpo --role privacy").await;
    staff.run("event send finn --trait plan=pro").await;
    let erase = "customer erase finn --reason ticket-1";
    for command in [erase, "customer allow finn", "erasure list", "erasure show finn"] {
        let refusal = staff.try_run(command).await.unwrap_err();
        assert!(refusal.contains("requires the role privacy"), "{command}: {refusal}");
    }
    let export = format!("customer export finn {}", cluster.directory().join("finn.json").display());
    for caller in [&staff, &privacy] {
        caller.run(&export).await;
    }
    assert!(privacy.try_run("customer pause finn --reason asked").await.unwrap_err().contains("requires the role"));

    for (caller, by) in [(&privacy, "ada (key dpo)"), (&admin, "ada (key ")] {
        caller.run(erase).await;
        caller.run("customer allow finn").await;
        let shown: Value = caller.run("erasure show finn -o json").await.parse().unwrap();
        assert!(shown["by"] == shown["allowed_by"] && shown["by"].to_string().contains(by), "{shown}");
    }
}
