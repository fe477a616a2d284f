//! Tests that the join nonce, the random id that distinguishes a retried join from a new node, is safe against crashes.

use super::*;

#[test]
fn nonce_is_reused_unless_partially_written() {
    let directory = tempfile::tempdir().unwrap();
    let first = load_or_create_nonce(directory.path()).unwrap();
    assert!(is_nonce(&first));
    assert_eq!(load_or_create_nonce(directory.path()).unwrap(), first, "a retry must use the same nonce");
    for left_by_a_crash in [&b""[..], &first.as_bytes()[..7], &[0xff; 32]] {
        fs::write(directory.path().join(NONCE_FILE), left_by_a_crash).unwrap();
        let another = load_or_create_nonce(directory.path()).unwrap();
        assert!(is_nonce(&another) && another != first, "{another}");
    }
}

#[test]
fn malformed_nonces_are_rejected() {
    for other in ["", "0", &"g".repeat(32), &"0".repeat(33)] {
        assert!(!is_nonce(other), "{other}");
    }
}
