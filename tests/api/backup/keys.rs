//! Keys are restored beside the keys that the new cluster already has.

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::waiting::now;

use crate::harness::start_secured_and_gated;

const SETTINGS: &str = "telemetry.json = true\npublic.listen = '127.0.0.1:0'";

#[tokio::test(flavor = "multi_thread")]
async fn services_and_apps_keep_their_keys() {
    let (old, old_admin) = start_secured_and_gated(SETTINGS).await;
    old_admin.apply("{kind: Channel, id: bell, type: inbox}").await;
    let shop = old_admin.with_key("create shop --role ingest,read").await;
    let leaked = old_admin.with_key("create leaked --role admin").await;
    let revoked = old_admin.with_key("create revoked --role read").await;
    old_admin.run("key revoke revoked").await;
    let site: Value = old_admin.run("key create site --browser -o json").await.parse().unwrap();
    let inbox = shop.post("/baton.v1.InboxService/CreateKey", r#"{"customer_id": "ada"}"#).await.json();
    let [with, without] = ["with", "without"].map(|name| old.directory().join(name).display().to_string());
    old_admin.run(&format!("backup {with}")).await;
    old_admin.run(&format!("backup {without} --without-keys")).await;

    let (new, admin) = start_secured_and_gated(SETTINGS).await;
    let moved = |caller: &TestCaller| TestCaller { key: caller.key.clone(), ..admin.clone() };
    let works = async |caller: &TestCaller| moved(caller).try_run("cluster status").await.is_ok();
    let output = admin.try_run(&format!("restore {without} --only-keys")).await.unwrap_err();
    assert!(output.contains("the backup has no API keys"), "{output}");
    let output = admin.restore(&without).await;
    assert!(output.contains("no API keys to restore") && !works(&shop).await, "{output}");

    for _ in 0..2 {
        let restored: Value =
            admin.run(&format!("restore {with} --only-keys --except-key leaked -o json")).await.parse().unwrap();
        assert_eq!(
            restored["keys"],
            json!({"admin": "admin-restored", "first-admin": "first-admin-restored", "shop": "shop", "site": "site"})
        );
    }
    for (caller, expected) in [(&admin, true), (&old_admin, true), (&shop, true), (&leaked, false), (&revoked, false)] {
        assert_eq!(works(caller).await, expected, "{caller:?}");
    }
    let public = format!("https://{}", public_address(new.node(1).log()));
    let app = TestCaller { key: inbox["inbox_key"].as_str().map(str::to_owned), ..admin.clone() };
    assert_eq!(app.curl(&format!("{public}/inbox"), &[]).await.status, 200);

    // An address is accepted only with a valid signature.
    let secret = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, site["signing_secret"].as_str().unwrap().as_bytes());
    let hash = hex::encode(ring::hmac::sign(&secret, b"ada"));
    let call = json!({
        "writeKey": site["secret"], "userId": "ada", "traits": {"email": "ada@example.com"},
        "context": {"userHash": hash},
    });
    let page = TestCaller { key: None, ..admin.clone() };
    assert_eq!(page.curl(&format!("{public}/v1/identify"), &["--json", &call.to_string()]).await.status, 200);
    assert!(admin.run("customer find ada@example.com").await.contains("ada"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_backup_gets_the_opt_outs_and_the_keys_of_the_newest_intact_one() {
    let (old, old_admin) = start_secured_and_gated(SETTINGS).await;
    old_admin.apply("{kind: Channel, id: bell, type: inbox}").await;
    old_admin.with_key("create leaked --role admin").await;
    let backup = format!("backup {} -o json", old.directory().join("backups").display());
    let older: Value = old_admin.run(&backup).await.parse().unwrap();
    old_admin.run("key revoke leaked").await;
    old_admin.run("suppression add ada@example.org").await;
    old_admin.run(&backup).await;
    let newest: Value = old_admin.run(&backup).await.parse().unwrap();
    std::fs::write(format!("{}/documents.rows", newest["place"].as_str().unwrap()), "damaged").unwrap();

    let (_new, admin) = start_secured_and_gated(SETTINGS).await;
    let restore = format!("restore {} -o json", older["place"].as_str().unwrap());
    let refusal = admin.try_run(&restore).await.unwrap_err();
    assert!(refusal.contains(newest["place"].as_str().unwrap()), "{refusal}");
    let restored: Value = admin.run(&format!("{restore} --skip-unreadable-erasures")).await.parse().unwrap();
    assert_eq!(restored["keys"], json!({"admin": "admin-restored", "first-admin": "first-admin-restored"}));
    assert!(restored.to_string().contains("skipped opt-outs and erasures"), "{restored}");
    let preview = admin.run(&format!("cluster release --failed-at {}", now())).await;
    let keys = "These API keys work: admin, admin-restored, first-admin, first-admin-restored.";
    assert!(preview.contains(keys), "{preview}");
    admin.release().await;
    assert!(admin.run("suppression list").await.contains("ada@example.org"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_backup_gets_the_opt_outs_and_the_keys_of_a_successor_but_not_of_a_stranger() {
    let directory = tempfile::tempdir().unwrap();
    let backup = async |admin: &TestCaller| {
        let taken: Value = admin.run(&format!("backup {} -o json", directory.path().display())).await.parse().unwrap();
        taken["place"].as_str().unwrap().to_owned()
    };
    let (_first, admin) = start_secured_and_gated(SETTINGS).await;
    admin.apply("{kind: Channel, id: bell, type: inbox}").await;
    admin.with_key("create leaked --role admin").await;
    let older = backup(&admin).await;

    let (_second, admin) = start_secured_and_gated(SETTINGS).await;
    admin.restore(&older).await;
    admin.run("key revoke leaked").await;
    admin.run("suppression add ada@example.org").await;
    backup(&admin).await;

    let (_unrelated, admin) = start_secured_and_gated(SETTINGS).await;
    admin.apply("{kind: Channel, id: bell, type: inbox}").await;
    admin.with_key("create stranger --role admin").await;
    let unrelated = backup(&admin).await;

    let (_third, admin) = start_secured_and_gated(SETTINGS).await;
    let refusal = admin.try_run(&format!("restore {older} --erasures {unrelated}")).await.unwrap_err();
    assert!(refusal.contains("is of an unrelated cluster"), "{refusal}");
    let restored: Value = admin.restore(&format!("{older} -o json")).await.parse().unwrap();
    let has_key = |name: &str| restored["keys"].get(name).is_some();
    assert_eq!(["admin", "leaked", "stranger"].map(has_key), [true, false, false], "{restored}");
    assert!(admin.run("suppression list").await.contains("ada@example.org"));
}
