//! What each kind of disk is answered.

use super::*;

#[test]
fn a_disk_remembers_whose_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    assert_eq!(Identity::read(&data).unwrap(), None);
    let identity = Identity::new(ClusterId(7), NodeId(1), ReplicaId(1), 32, None);
    identity.write(&data).unwrap();
    assert_eq!(Identity::read(&data).unwrap(), Some(identity));
}

#[test]
fn a_disk_on_which_nobody_was_born_is_taken() {
    let identity = Identity::new(ClusterId(7), NodeId(1), ReplicaId(1), 32, None);
    let whole = serde_json::to_string(&identity).unwrap();
    for (left, text) in [(UNFINISHED, ""), (UNFINISHED, &whole[..20]), (UNFINISHED, &whole), (NONCE_FILE, "0123")] {
        let folder = tempfile::tempdir().unwrap();
        for directory in ["lost+found", ".snapshot", "@eaDir"] {
            fs::create_dir(folder.path().join(directory)).unwrap();
        }
        fs::write(folder.path().join(".bashrc"), "").unwrap();
        fs::write(folder.path().join(left), text).unwrap();
        assert_eq!(Identity::read(folder.path()).unwrap(), None, "{left}: {text}");
        identity.write(folder.path()).unwrap();
        assert_eq!(Identity::read(folder.path()).unwrap().as_ref(), Some(&identity));
        fs::remove_file(folder.path().join(FILE)).unwrap();
        fs::create_dir(folder.path().join("log")).unwrap();
        assert!(matches!(Identity::read(folder.path()), Err(IdentityError::Foreign { .. })), "the file was lost");
    }
}

#[test]
fn the_number_of_shards_is_that_of_the_cluster_or_left_out() {
    let founded = Founding { closed: false, nodes: 3, token_hash: String::new(), token: None, by: String::new() };
    let default = ClusterConfig::default().shard_count;
    for (founding, on_disk, configured, is_taken) in [
        (Some(founded.clone()), 64, 64, true),
        (Some(founded), 64, default, false),
        (None, 64, 64, true),
        (None, 64, default, true),
        (None, default, 64, false),
    ] {
        let identity = Identity::new(ClusterId(7), NodeId(2), ReplicaId(2), on_disk, founding);
        let config = ClusterConfig { shard_count: configured, ..ClusterConfig::default() };
        assert_eq!(identity.check(&config).is_ok(), is_taken, "{identity:?} and {configured}");
    }
}

#[test]
fn a_foreign_or_damaged_disk_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("photos.zip"), "x").unwrap();
    let error = Identity::read(folder.path()).unwrap_err().to_string();
    assert!(error.contains("contains `photos.zip` but no node.json"), "{error}");
    for (text, said) in [
        ("{", "EOF"),
        (
            r#"{"format":2,"cluster":"00000000000000000000000000000007","node":1,"system_replica":1,"shard_count":1}"#,
            "it has format 2",
        ),
        (r#"{"format":1,"cluster":"x","node":1,"system_replica":1,"shard_count":1}"#, "not a cluster id"),
    ] {
        fs::write(folder.path().join(FILE), text).unwrap();
        let error = Identity::read(folder.path()).unwrap_err().to_string();
        assert!(error.contains(said), "{text}: {error}");
    }
}
