//! Encrypted backups: only a restore needs the identity, and files are reused only for the same recipients.

use std::fs;

use super::{SHARDS, back_up, backup_path, node, refusal, run};
use crate::harness::NodeProcess;

/// Two key pairs from `age-keygen`, made for this test.
pub(super) const RECIPIENTS: [&str; 2] = [
    "age17tq07squ76ga6cllhnsv5464cet7crwjcc2f45eu9kcf6uy8496qffq8e2",
    "age157vsceuumeekex72gvtfxg5n7v4m7937uu32gkav9n4z8u2dhsaqnmsmyt",
];
pub(super) const IDENTITIES: [&str; 2] = [
    "AGE-SECRET-KEY-1CA5SN2FWHEV6JN8LCKJ03DD9F76GZP9EQDW8TCF85GDS8GP6WW6QJN6JLE",
    "AGE-SECRET-KEY-1WLK3PGEF6UXLZ8Z43A4PK049VHRSSZ90DV7VLP5SX90WUYYAEKUSL9FZ37",
];

#[tokio::test(flavor = "multi_thread")]
async fn files_are_reused_only_for_the_same_recipients() {
    let (node, backups) = node().await;
    let [one, other] = RECIPIENTS;
    for (flags, unchanged) in [
        (&[][..], 0),
        (&["--recipient", one], 0),
        (&["--recipient", one], SHARDS),
        (&["--recipient", one, "--recipient", other], 0),
        (&["--recipient", other, "--recipient", one], SHARDS),
        (&[], 0),
    ] {
        let backup = back_up(&node, &backups, &[flags, &["--keep", "1"]].concat()).await;
        assert_eq!(backup["unchanged"], unchanged, "{flags:?}");
        let (_, listed) = run(&node, &["backup", "list", backups.to_str().unwrap()]).await;
        let encrypted: Vec<_> = listed["backups"].as_array().unwrap().iter().map(|one| &one["encrypted"]).collect();
        assert_eq!(encrypted, [!flags.is_empty()]);
        for file in fs::read_dir(backup_path(&backup)).unwrap().map(|entry| entry.unwrap().path()) {
            let is_age = fs::read(&file).unwrap().starts_with(b"age-encryption.org/v1\n");
            assert_eq!(is_age, !flags.is_empty() && !file.ends_with("manifest.json"), "{}", file.display());
        }
    }
    let output = refusal(&node, &["backup", backups.to_str().unwrap(), "--recipient", IDENTITIES[0]]).await;
    assert!(output.contains("is not an age public key") && !output.contains(IDENTITIES[0]), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_right_identity_restores() {
    let (node, backups) = node().await;
    let backup = back_up(&node, &backups, &["--recipient", RECIPIENTS[0]]).await;
    let [right, wrong] = IDENTITIES.map(|identity| {
        let file = backups.with_file_name(&identity[16..24]);
        fs::write(&file, format!("# a comment\n{identity}\n")).unwrap();
        file.to_str().unwrap().to_owned()
    });
    let target = NodeProcess::start().await;
    let all = backups.to_str().unwrap();
    assert_eq!(run(&node, &["backup", "verify", all]).await.0, 0);
    assert_eq!(run(&node, &["backup", "verify", all, "--identity", &right]).await.0, 0);
    for (words, expected) in [
        (&["restore", all][..], "is encrypted"),
        (&["restore", all, "--identity", &wrong], "does not decrypt this backup"),
        (&["backup", "verify", all, "--identity", &wrong], "does not decrypt this backup"),
        (&["restore", all, "--identity", IDENTITIES[0]], "is not an age identity file"),
    ] {
        let output = refusal(&target, words).await;
        assert!(output.contains(expected) && !output.contains(IDENTITIES[0]), "{words:?}: {output}");
    }
    assert_eq!(target.restore(&format!("{all} --identity {right}")).await["decides"], true);
    assert_eq!(run(&target, &["customer", "get", "ada"]).await, run(&node, &["customer", "get", "ada"]).await);

    let file = backup_path(&backup).join("documents.rows.age");
    let mut bytes = fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&file, bytes).unwrap();
    assert_eq!(run(&node, &["backup", "verify", all]).await.0, 7);
}
