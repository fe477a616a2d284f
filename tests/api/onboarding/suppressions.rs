//! `baton suppression import` with other products' files, and `baton suppression undo`.

use serde_json::{Value, json};

use super::OnboardingFixture;

impl OnboardingFixture {
    async fn suppress(&self, text: &str, options: &str) -> Value {
        self.json(format!("suppression import {} {options}", self.file("list.csv", text)).trim_end()).await
    }

    async fn suppressed(&self) -> Vec<String> {
        let list = self.json("suppression list").await;
        let mut addresses: Vec<_> = list["suppressions"]
            .as_array()
            .unwrap()
            .iter()
            .map(|entry| entry["address"].as_str().unwrap().replace("@x.org", ""))
            .collect();
        addresses.sort();
        addresses
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reasons_and_statuses_become_causes() {
    let shop = OnboardingFixture::start().await;
    for (text, options, causes) in [
        (
            "EmailAddress,SuppressionReason\na@x.org,HardBounce\nb@x.org,Other",
            "--cause unsubscribe",
            json!({"bounce": 1, "unsubscribe": 1}),
        ),
        ("email,status\na@x.org,enabled\nb@x.org,blocklisted", "", json!({"unsubscribe": 1})),
        ("email,status\na@x.org,enabled\nb@x.org,blocklisted", "--all-rows", json!({"manual": 1, "unsubscribe": 1})),
        ("email,status\na@x.org,enabled", "--cause unsubscribe", json!({"unsubscribe": 1})),
        ("email,reason,status\na@x.org,550 unknown,5.1.1", "", json!({"manual": 1})),
        ("Address,Email Address,CLEAN_TIME\n1 Main St,a@x.org,2021-02-03 10:00:00", "", json!({"bounce": 1})),
        ("mailto:a@x.org\n*@x.org\nb@x.org", "", json!({"manual": 2})),
        ("email;when\na@x.org;03-04-2022", "--time when:time-dmy --timezone UTC", json!({"manual": 1})),
        ("email,status\na@x.org,active\nb@x.org,\nc@x.org,unsubscribed", "--cause manual", json!({"manual": 2})),
        ("email,unsubscribed\na@x.org,no", "", json!({})),
    ] {
        assert_eq!(shop.suppress(text, &format!("--dry-run {options}")).await["causes"], causes, "{text}");
    }
    let unknown = shop.file("list.csv", "email,status\na@x.org,active\nb@x.org,gone");
    assert!(
        shop.caller
            .try_run(&format!("suppression import {unknown}"))
            .await
            .unwrap_err()
            .contains("unknown status `gone`")
    );
    shop.suppress("address,added by\n+4915112345670,staff@x.org", "--type sms").await;
    assert_eq!(shop.suppressed().await, ["+4915112345670"]);
    assert!(
        shop.suppress("a@x.org", "--scope topic:nwes").await["warnings"]
            .to_string()
            .contains("`nwes` is not published")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undo_spares_what_other_statements_have_touched_and_a_corrected_file_undoes_no_lift() {
    let shop = OnboardingFixture::start().await;
    shop.caller.run("suppression add before@x.org").await;
    let list = "before@x.org\nafter@x.org\nwrong@x.org\nlifted@x.org\ntwice@x.org";
    let import = shop.suppress(list, "").await;
    shop.caller.run("suppression add after@x.org").await;
    shop.caller.run("suppression lift lifted@x.org --reason asked").await;
    shop.sent_by("03T09:00").await;
    assert_eq!(shop.suppress("lifted@x.org\ntwice@x.org", "").await["lifts_kept"], 1);

    let undone = shop
        .node
        .command(&["suppression", "undo", import["name"].as_str().unwrap(), "--reason", "wrong file", "--by", "ada"])
        .await;
    assert_eq!(serde_json::from_slice::<Value>(&undone.stdout).unwrap(), json!({"removed": 1, "kept": 4}));
    assert_eq!(shop.suppressed().await, ["after", "before", "twice"]);
    assert!(shop.caller.run("cluster audit").await.contains("suppression undo list.csv"));
    assert_eq!(shop.suppress(list, "").await["changed"], 1);
    assert_eq!(shop.suppress("email,time\nlifted@x.org,2026-03-03T08:00:00Z", "").await["changed"], 1);
}
