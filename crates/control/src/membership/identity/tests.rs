//! Tests the identity file (`node.json`), which records the cluster and node that own a data directory, with empty,
//! foreign and damaged directories.

use super::*;

#[test]
fn identity_round_trips() {
    let temp_dir = tempfile::tempdir().unwrap();
    let data = temp_dir.path().join("data");
    assert_eq!(NodeIdentity::read(&data).unwrap(), None);
    let identity = NodeIdentity::new(ClusterId(7), NodeId(1), ReplicaId(1), 32, None);
    identity.write(&data).unwrap();
    assert_eq!(NodeIdentity::read(&data).unwrap(), Some(identity));
}

#[test]
fn directory_with_only_harmless_leftovers_counts_as_empty() {
    let identity = NodeIdentity::new(ClusterId(7), NodeId(1), ReplicaId(1), 32, None);
    let json = serde_json::to_string(&identity).unwrap();
    for (leftover, text) in [(TEMP_FILE, ""), (TEMP_FILE, &json[..20]), (TEMP_FILE, &json), (NONCE_FILE, "0123")] {
        let temp_dir = tempfile::tempdir().unwrap();
        for directory in ["lost+found", ".snapshot", "@eaDir"] {
            fs::create_dir(temp_dir.path().join(directory)).unwrap();
        }
        fs::write(temp_dir.path().join(".bashrc"), "").unwrap();
        fs::write(temp_dir.path().join(leftover), text).unwrap();
        assert_eq!(NodeIdentity::read(temp_dir.path()).unwrap(), None, "{leftover}: {text}");
        identity.write(temp_dir.path()).unwrap();
        assert_eq!(NodeIdentity::read(temp_dir.path()).unwrap().as_ref(), Some(&identity));
        fs::remove_file(temp_dir.path().join(FILE)).unwrap();
        fs::create_dir(temp_dir.path().join("log")).unwrap();
        assert!(
            matches!(NodeIdentity::read(temp_dir.path()), Err(IdentityError::Foreign { .. })),
            "data without an identity file must be refused"
        );
    }
}

#[test]
fn shard_count_must_match_unless_a_joined_node_uses_the_default() {
    let init = InitSettings { closed: false, nodes: 3, token_hash: String::new(), token: None, by: String::new() };
    let default = ClusterConfig::default().shard_count;
    for (init_settings, on_disk, configured, is_accepted) in [
        (Some(init.clone()), 64, 64, true),
        (Some(init), 64, default, false),
        (None, 64, 64, true),
        (None, 64, default, true),
        (None, default, 64, false),
    ] {
        let identity = NodeIdentity::new(ClusterId(7), NodeId(2), ReplicaId(2), on_disk, init_settings);
        let config = ClusterConfig { shard_count: configured, ..ClusterConfig::default() };
        assert_eq!(identity.check(&config).is_ok(), is_accepted, "{identity:?} and {configured}");
    }
}

#[test]
fn a_foreign_or_damaged_disk_is_refused() {
    let temp_dir = tempfile::tempdir().unwrap();
    fs::write(temp_dir.path().join("photos.zip"), "x").unwrap();
    let error = NodeIdentity::read(temp_dir.path()).unwrap_err().to_string();
    assert!(error.contains("contains `photos.zip` but no node.json"), "{error}");
    for (text, expected) in [
        ("{", "EOF"),
        (
            r#"{"format":2,"cluster":"00000000000000000000000000000007","node":1,"system_replica":1,"shard_count":1}"#,
            "it has format 2",
        ),
        (r#"{"format":1,"cluster":"x","node":1,"system_replica":1,"shard_count":1}"#, "not a cluster id"),
    ] {
        fs::write(temp_dir.path().join(FILE), text).unwrap();
        let error = NodeIdentity::read(temp_dir.path()).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}
